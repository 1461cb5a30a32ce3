package route

import (
	"math/rand/v2"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/broker/fifo"
	"github.com/holdfast-mqtt/holdfast/cluster/shard"
)

const (
	// patience is how long a message waits for a shard that has no leader.
	patience = 10 * time.Second
	// lastChance is the same for a message that nobody will send again, such as a Will.
	lastChance = 5 * time.Minute

	// Bounds in bytes for the messages of a shard that cannot leave yet. Further ones are refused.
	maxHeld         = 64 << 20
	maxHeldFleeting = 32 << 20 // for QoS 0
)

// dispatcher decides where the messages of one shard go, and when. Most leave at once. A message is held
// while the table is stale, until it is retained, and until its ticket is stored. Later messages of its sender
// wait behind it, and nobody else's.
type dispatcher struct {
	outbox
	table *table
	began time.Duration
	now   time.Duration // the owner sets it before each call

	held      map[string]*line // by sender
	heldBytes int
	stalled   bool // something is held because the table is stale
	ended     bool
	found     found
	turns     turns

	// what the owner must do once its lock is free
	toRecord []*errand // call Record, and then unblock
	toTell   []*parcel // pass the result on
}

// line holds the messages of one sender.
type line struct {
	errands fifo.Queue[*errand]
	begun   int // so many of the first are being retained or recorded, or are past that
}

// errand is a message before it leaves.
type errand struct {
	parcel
	blocks int // steps that are under way
}

// forward takes a message.
func (d *dispatcher) forward(f *broker.Forward) {
	e := &errand{parcel: parcel{forward: f, deadline: d.now + patience, reached: shard.Set(f.Skip), matched: f.Skip != 0}}
	if !f.Attended && f.Message.QoS > 0 {
		e.deadline = d.now + lastChance
	}
	l := d.held[f.Sender]
	switch {
	case d.ended:
		d.refuse(&e.parcel, broker.StoreFailed)
	case l == nil && !f.Retain && f.Slot == 0 && d.mayRoute(f):
		d.begin(e)
		d.release(e)
	case d.heldBytes > maxHeld, d.heldBytes > maxHeldFleeting && e.fleeting():
		d.counts.full.Add(1)
		d.refuse(&e.parcel, broker.QuotaExceeded)
	default:
		if l == nil {
			l = new(line)
			d.held[f.Sender] = l
		}
		l.errands.Push(e)
		d.heldBytes += e.size()
		d.advance(f.Sender)
	}
}

func (d *dispatcher) refuse(p *parcel, why broker.Result) {
	p.refusal = why
	d.toTell = append(d.toTell, p)
}

// mayRoute reports whether the table is good enough for f. QoS 0 takes it as it is.
func (d *dispatcher) mayRoute(f *broker.Forward) bool {
	return f.Message.QoS == 0 || f.Inbox != "" || d.table.fresh(d.began, d.now)
}

// awaitsTable reports whether e must wait for the table. If it has for too long, it is marked as refused.
func (d *dispatcher) awaitsTable(e *errand) bool {
	switch {
	case !e.refusal.OK() || d.mayRoute(e.forward):
		return false
	case d.now >= e.deadline:
		d.counts.unreachable.Add(1)
		e.refusal = broker.StoreFailed
		return false
	}
	d.stalled = true
	return true
}

// advance takes the held messages of a sender as far as they can go.
func (d *dispatcher) advance(sender string) {
	l := d.held[sender]
	if l == nil {
		return
	}
	for ; l.begun < l.errands.Len() && !d.awaitsTable(*l.errands.At(l.begun)); l.begun++ {
		if e := *l.errands.At(l.begun); e.refusal.OK() {
			d.begin(e)
		}
	}
	for ; l.begun > 0 && (*l.errands.At(0)).blocks == 0 && !d.awaitsTable(*l.errands.At(0)); l.begun-- {
		e := l.errands.Pop()
		d.heldBytes -= e.size()
		if !e.refusal.OK() {
			d.refuse(&e.parcel, e.refusal)
			continue
		}
		d.address(e) // again: who has subscribed meanwhile may have read the retained message before this one
		d.release(e)
	}
	if l.errands.Len() == 0 {
		delete(d.held, sender)
	}
}

// address finds the shards whose subscribers are owed e, and leaves its groups in d.found.
func (d *dispatcher) address(e *errand) {
	f := e.forward
	if f.Inbox != "" {
		e.subscribers, d.found.groups = shard.Only(shard.Of(f.Inbox, len(d.lanes))), d.found.groups[:0]
		return
	}
	switch d.table.match(f.App, f.Message.TopicName, &d.found); {
	case f.Everywhere:
		e.subscribers = shard.All(len(d.lanes))
	case f.Group == "":
		e.subscribers = d.found.shards
	}
}

// begin decides about e, and starts what must be done before it leaves.
func (d *dispatcher) begin(e *errand) {
	f := e.forward
	d.address(e)
	if f.Recorded != nil {
		e.recall(d.found.groups, len(d.lanes))
	} else {
		e.groups = d.turns.choose(d.found.groups, f.Group, d.shard)
		if f.Message.QoS == 2 {
			e.ticket = ticketMark | rand.Uint64N(ticketMark)
		}
	}
	if f.Slot != 0 { // a repetition, too: the first write may have failed
		e.blocks++
		d.toRecord = append(d.toRecord, e)
	}
	if f.Retain && f.Skip == 0 {
		e.blocks++
		d.post(&parcel{forward: f, retainFor: e, deadline: e.deadline}, shard.Only(shard.OfTopic(f.Message.TopicName, len(d.lanes))))
	}
}

func (d *dispatcher) release(e *errand) {
	e.subscribers &^= shard.Set(e.forward.Skip)
	to := e.subscribers
	for _, g := range e.groups {
		to |= shard.Only(g.shard)
	}
	d.post(&e.parcel, to)
}

// unblock records the end of a step of e.
func (d *dispatcher) unblock(e *errand, r broker.Result) {
	if d.ended {
		return
	}
	if e.blocks--; !r.OK() {
		e.refusal = r
	}
	d.advance(e.forward.Sender)
}

// ask sends a query.
func (d *dispatcher) ask(q *query) {
	p := &parcel{query: q, deadline: d.now + patience}
	if d.ended {
		d.refuse(p, broker.StoreFailed)
		return
	}
	d.post(p, shard.Only(q.Shard))
}

// refresh goes on after the table has changed, or time has passed.
func (d *dispatcher) refresh() {
	d.follow(d.table.target)
	if d.stalled {
		d.stalled = false
		for sender := range d.held {
			d.advance(sender)
		}
	}
}

// collect deals with the parcels that have their result. The owner calls it after each other method.
func (d *dispatcher) collect() {
	for i := 0; i < len(d.done); i++ { // unblock may add some
		switch p := d.done[i]; {
		case p.retainFor != nil:
			d.unblock(p.retainFor, p.refusal)
		default:
			d.toTell = append(d.toTell, p)
		}
	}
	clear(d.done)
	d.done = d.done[:0]
}

// idle reports whether all messages have their result.
func (d *dispatcher) idle() bool { return len(d.held)+len(d.open) == 0 }

// end refuses all messages, those to come too.
func (d *dispatcher) end() {
	d.ended = true
	d.outbox.end()
	for _, l := range d.held {
		for l.errands.Len() > 0 {
			d.refuse(&l.errands.Pop().parcel, broker.StoreFailed)
		}
	}
	clear(d.held)
	d.heldBytes = 0
}
