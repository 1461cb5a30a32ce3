package route

import (
	"cmp"
	"math/rand/v2"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/broker/topic"
	"github.com/holdfast-mqtt/holdfast/cluster/shard"
)

const (
	// patience is how long a message waits for a shard that has no leader.
	patience = 10 * time.Second
	// lastChance is the same for a message that nobody will send again, such as a Will.
	lastChance = 5 * time.Minute
	// retryEvery is how often a leftover is offered again.
	retryEvery = time.Second

	// Bounds in bytes for the messages of a shard that cannot leave yet. Further ones are refused.
	maxHeld         = 64 << 20
	maxHeldFleeting = 32 << 20  // for QoS 0
	maxHeldFinal    = 128 << 20 // see parcel.final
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
	leftovers []*parcel        // left to their groups by ended Sessions, and refused for want of space
	retried   time.Duration    // when they were last offered
	heldBytes int              // of both
	stalled   bool             // something is held because the table is stale, or a shard has no leader
	ended     bool
	found     found
	turns     turns

	// what the owner must do once its lock is free
	toRecord []*errand // call Record, and then unblock
	toTell   []*parcel // pass the result on
}

// errand is a message before it leaves.
type errand struct {
	parcel
	blocks int // steps that are under way
}

// senderOf names the messages among which f must keep its place. The server speaks for many, so each of its
// Topic Names counts as a sender.
func senderOf(f *broker.Forward) string { return cmp.Or(f.Sender, f.Message.TopicName) }

// forward takes a message.
func (d *dispatcher) forward(f *broker.Forward) {
	e := &errand{parcel: parcel{forward: f, deadline: d.now + patience, reached: shard.Set(f.Skip), matched: f.Skip != 0}}
	if e.final() {
		e.deadline = d.now + lastChance
	}
	d.admit(e)
}

// admit sends, holds or refuses e.
func (d *dispatcher) admit(e *errand) {
	f, sender := e.forward, senderOf(e.forward)
	l := d.held[sender]
	switch {
	case d.ended:
		d.refuse(&e.parcel, broker.StoreFailed)
	case topic.ValidateName(f.Message.TopicName) != nil: // the other node would end the link, again and again
		d.refuse(&e.parcel, broker.Rejected)
	case d.behindRefusal(&e.parcel):
		d.refuse(&e.parcel, e.refusal)
	case l == nil && !f.Retain && f.Slot == 0 && d.mayRoute(f):
		d.begin(e)
		d.release(e)
	case d.heldBytes > maxHeldFinal, d.heldBytes > maxHeld && !e.final(), d.heldBytes > maxHeldFleeting && e.fleeting():
		d.counts.full.Add(1)
		d.refuse(&e.parcel, broker.QuotaExceeded)
	default:
		if l == nil {
			l = new(line)
			d.held[sender] = l
		}
		l.errands.Push(e)
		d.heldBytes += e.size()
		d.advance(sender, f.Message.TopicName)
	}
}

func (d *dispatcher) refuse(p *parcel, why broker.Result) {
	d.fail(p, why)
	d.toTell = append(d.toTell, p)
}

// mayRoute reports whether the table is good enough for f. QoS 0 takes it as it is.
func (d *dispatcher) mayRoute(f *broker.Forward) bool {
	return f.Message.QoS == 0 || f.Inbox != "" || d.table.fresh(d.began, d.now)
}

// awaitsTable reports whether e must wait for the table. If it has for too long, or is behind a message that was
// refused, it is marked as refused.
func (d *dispatcher) awaitsTable(e *errand) bool {
	switch {
	case !e.refusal.OK() || d.behindRefusal(&e.parcel) || d.mayRoute(e.forward):
		return false
	case d.now >= e.deadline:
		d.counts.unreachable.Add(1)
		d.fail(&e.parcel, broker.StoreFailed)
		d.giveUp(publisherOf(&e.parcel))
		return false
	}
	d.stalled = true
	return true
}

// expire is that of the outbox, and also refuses what is held behind the parcels that it gives up.
func (d *dispatcher) expire(now time.Duration) {
	for who := range d.outbox.expire(now) {
		d.giveUp(who)
		d.advance(who.id, "")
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
		e.groups = d.turns.choose(d.found.groups, f, d.shard)
		if f.Message.QoS == 2 || f.Slot != 0 {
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
	if e.blocks--; !r.OK() && !e.forward.Will { // subscribers get a Will even if it is not retained
		d.fail(&e.parcel, r)
	}
	d.advance(senderOf(e.forward), e.forward.Message.TopicName)
}

// ask sends a query. It does not wait for a shard without a leader.
func (d *dispatcher) ask(q *query) {
	p := &parcel{query: q, deadline: d.now}
	if d.ended {
		d.refuse(p, broker.StoreFailed)
		return
	}
	d.post(p, shard.Only(q.Shard))
}

// refresh goes on after the table has changed, or time has passed.
func (d *dispatcher) refresh() {
	d.follow(d.table.target, d.now)
	if d.now-d.retried >= retryEvery {
		d.retry()
	}
	if d.stalled {
		d.stalled = false
		for sender := range d.held {
			d.advance(sender, "")
		}
	}
}

// retry offers the leftovers again, each to the shard whose turn it is.
func (d *dispatcher) retry() {
	for _, p := range d.leftovers {
		d.heldBytes -= p.size()
		d.admit(&errand{parcel: parcel{forward: p.forward, deadline: p.deadline}})
	}
	d.leftovers, d.retried = nil, d.now
}

// mayRetry reports whether p is a leftover that can wait. Its publisher has been told that it is safe.
func (d *dispatcher) mayRetry(p *parcel) bool {
	return p.refusal == broker.QuotaExceeded && p.final() && p.forward.Group != "" && d.now < p.deadline && d.heldBytes < maxHeldFleeting
}

// collect deals with the parcels that have their result. The owner calls it after each other method.
func (d *dispatcher) collect() {
	for i := 0; i < len(d.done); i++ { // unblock may add some
		switch p := d.done[i]; {
		case p.retainFor != nil:
			d.unblock(p.retainFor, p.refusal)
		case d.mayRetry(p):
			d.leftovers = append(d.leftovers, p)
			d.heldBytes += p.size()
		default:
			d.toTell = append(d.toTell, p)
		}
	}
	clear(d.done)
	d.done = d.done[:0]
}

// idle reports whether all messages have their result.
func (d *dispatcher) idle() bool { return len(d.held)+len(d.leftovers)+len(d.open) == 0 }

// end refuses all messages, those to come too.
func (d *dispatcher) end() {
	d.ended = true
	d.retry()
	d.outbox.end()
	for _, l := range d.held {
		for e := range l.each {
			d.refuse(&e.parcel, broker.StoreFailed)
		}
	}
	clear(d.held)
	d.heldBytes = 0
}
