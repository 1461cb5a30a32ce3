package broker

import (
	"sync/atomic"

	"github.com/holdfast-mqtt/holdfast/broker/missed"
)

// publishing is one publish on its way: what is published, who has it, and what its publisher waits
// for. Whoever offers a message to Sessions makes one: Publish, but also a message that goes on to
// another member of its group, or a Will that is offered again. So if one publish begins within
// another, neither disturbs the other.
//
// It lasts as long as the call, and must not leave the stack: most publishes need nothing on the
// heap. What has not ended when the call returns goes on in op.
type publishing struct {
	sc *Scratch
	Publish

	op       *publishOp // nil while there is nothing to wait for
	attended bool       // somebody waits for the result

	// If the message was published before: see again.go.
	again *missed.Message // what was refused and now comes again; nil for a new message
	had   []Mailbox       // mailboxes that have the message on disk, in order

	// In case the publish is refused: see again.go.
	spread     bool   // the message is owed to several
	subscribed uint32 // App.subscribed before it was offered to anybody
	lack       []any  // who has refused it, as in missed.Message

	// For the receipt of a QoS 2 publish: see partial.go.
	box      Mailbox    // keeps the receipt; 0 if none is stored
	print    uint64     // of the message as the client sent it, if hooks may have changed it; else 0
	given    []Mailbox  // mailboxes that have the message
	parkedAt []*Session // Sessions that have yet to take it
	relayed  bool       // the devices of a group, or the Fetcher, have yet to take it
	toGroups bool       // it is owed to a Shared Subscription: see groupmark.go
	handedOn bool       // op has the receipt already: see offerAgain

	routing  bool      // the message is offered to subscribers right after it has been retained
	retained *retained // what is kept of it then

	// In a cluster.
	forwarded bool     // the Router has it, and stores the receipt: see forward.go
	arrival   *Arrival // it comes from the Router; else nil
	sender    *Session // has published it, for No Local; nil if that is not here
}

// Publish offers the message to every Session that is owed it, and stores it if it is to be
// retained. It never blocks. Messages from one publisher to one Topic Name reach each Session in
// the order of the calls.
func (b *Broker) Publish(sc *Scratch, what *Publish) Result {
	m := what.Message
	if m.QoS > 0 && m.Published == 0 {
		m.Published = b.cfg.Clock.Now().UnixMilli()
	}
	p := publishing{sc: sc, Publish: *what, attended: what.Deferrer != nil, sender: what.Session}
	if s := what.Session; s != nil {
		if s.epoch.Load() != what.Epoch {
			return Stale
		}
		if what.PacketID != 0 {
			var r Result
			if r, p.box, p.had = s.receive(what); r != Accepted {
				return r
			}
		}
		c := sc.of(what.App)
		c.Received[m.QoS].add(1)
		c.BytesIn.add(uint64(len(m.Payload)))
	}
	if sc.tracing() {
		p.trace("published")
	}
	verdict := Pass
	if h := sc.hooks; h != nil && len(h.interceptors) > 0 {
		verdict = p.intercept(h)
	}
	if what.Note != nil {
		return what.Note.accept(&p, verdict)
	}
	if p.box != 0 {
		return p.conclude(p.passOnce(verdict, b.store))
	}
	return p.conclude(p.pass(verdict))
}

// pass carries out the interceptors' decision about the message, and tells observers.
func (p *publishing) pass(verdict Interception) Result {
	switch verdict {
	case Reject:
		p.sc.of(p.App).Rejected.add(1)
		return Rejected
	case Drop:
		p.sc.of(p.App).Discarded.add(1)
		return Accepted
	case Pass:
	}
	var result Result
	switch {
	case p.arrival != nil:
		return p.arrive()
	case p.sc.broker.cfg.Router != nil && p.leaves():
		result = p.forward()
	default:
		p.sc.broker.passes(p.App, p.Message)
		result = p.route()
	}
	if result == NoSubscribers && p.sc.tracing() {
		p.trace("unmatched")
	}
	if h := p.sc.hooks; h != nil && len(h.published) > 0 && result.OK() {
		tell(h.published, &Published{ConnectionID: p.from(), Message: p.Message.Keep(), Matched: result != NoSubscribers})
	}
	return result
}

// route offers the message to everybody it is owed to.
func (p *publishing) route() Result {
	m, a := p.Message, p.App
	if id, ok := inboxOwner(m.TopicName); ok {
		return p.offerMail(item{msg: m, qos: m.QoS, addressed: true}, id)
	}
	if group, ok := a.broker.groupOf(m.TopicName); ok {
		return p.relay(group)
	}
	if p.fetches() {
		return p.fetch()
	}
	if p.Session != nil && (m.Retain || a.namesPublishers.Load()) {
		m.Publisher = p.Session.clientID
	}
	result := Accepted
	if m.Retain && (p.arrival == nil || isSystem(m.TopicName)) { // else the Router has seen to it
		p.routing = true
		if result = p.retain(); !result.OK() {
			return result
		}
		if p.retained != nil {
			defer p.retained.offering.Store(false)
		}
	}
	if m.QoS > 0 && m.TopicName == a.broadcastTopic {
		if f := a.whatIsFull(m.size()); !f.store.OK() {
			return f.store // the log could not store it
		}
		return max(result, p.broadcast())
	}
	return max(result, p.offerAll(m, 0))
}

// offerAll offers m to all subscribers. log is its place in the App's log, or 0.
func (p *publishing) offerAll(m *Message, log uint64) Result {
	subscribed := p.App.subscribed.Load()
	to := p.sc.lendMatches()
	defer p.sc.returnMatches(to)
	p.App.index.Match(m.TopicName, p.sender, to)
	n := 0
	if p.arrival != nil {
		n = p.narrow(m, to)
	}
	n += len(to.Subs) + len(to.Shared)
	if n > 1 && m.QoS > 0 {
		m.share()
		if log == 0 {
			if r := p.foresee(m, to); !r.OK() {
				return r
			}
			p.spread, p.subscribed = true, subscribed
		}
	}
	if log == 0 && !p.App.broker.missed.Empty() {
		p.repeated()
	}
	result := Accepted
	for i := range to.Subs {
		r := p.offerMatch(m, to, i, log)
		if !r.OK() {
			p.lack = append(p.lack, to.Subs[i].Subscriber.who())
		}
		result = max(result, r)
	}
	for _, g := range to.Shared {
		p.toGroups = true
		if p.again != nil && !p.missedByGroup(g) {
			continue
		}
		r := p.offerShared(g, item{msg: m, qos: m.QoS, retain: m.Retain, group: g})
		if !r.OK() {
			p.lack = append(p.lack, g)
		}
		result = max(result, r)
	}
	if n == 0 && log == 0 {
		p.sc.of(p.App).NoMatch.add(1)
		result = NoSubscribers
	}
	return result
}

// offerMatch offers m to the i-th of the matching Sessions.
func (p *publishing) offerMatch(m *Message, to *matches, i int, log uint64) Result {
	sub := &to.Subs[i]
	it := item{
		msg:    m,
		qos:    min(m.QoS, QoS(sub.Options.QoS())),
		retain: m.Retain && sub.Options.RetainAsPublished(),
		log:    log,
	}
	if sub.ID != 0 {
		sc := p.sc
		sc.ids = append(sc.ids[:0], sub.ID)
		if sub.HasMoreIDs() {
			sc.ids = to.AppendIDs(sc.ids[:0], i)
		}
		it.ids = sc.ids
	}
	return sub.Subscriber.offer(p, &it)
}

// conclude returns the result, or Pending if it comes later.
func (p *publishing) conclude(result Result) Result {
	op := p.op
	switch {
	case op == nil:
	case op.left.Load() == 1 && !p.relayed: // everything has ended already
		result = max(result, Result(op.worst.Load()))
	case p.Deferrer != nil:
		p.sc.of(p.App).Deferred.add(1)
		p.hand(op, p.Message.keptAlready())
		op.done = p.Deferrer.Defer()
		op.finish(result)
		return Pending
	default:
		op.finish(result)
	}
	if !result.OK() && result != Rejected {
		p.sc.of(p.App).Refused.add(1)
		if op == nil {
			op = new(publishOp)
		}
		p.hand(op, p.Message)
		op.refused(false)
	}
	if p.PacketID != 0 {
		if again := p.Session.Conclude(p.PacketID, result); again != nil {
			again.Published(result) // the client has repeated it on another connection meanwhile
		}
	}
	return result
}

// publishOp is what remains of a publish that waits for Sessions or for the Store.
type publishOp struct {
	left  atomic.Int32  // how many things it waits for, including the call of Publish itself
	worst atomic.Uint32 // Result
	done  Completion
	note  *Note // of a QoS 2 message from the Router; else nil

	from       *Session                // the publisher; nil if nothing must be remembered should the publish be refused
	msg        *Message                // not borrowed
	subscribed uint32                  // as in publishing
	attempt    uint8                   // as in Publish
	lacking    atomic.Pointer[lacking] // those who will not get it

	receipt    atomic.Pointer[publishReceipt] // stored when all else is done, and waited for as well; nil if none
	incomplete atomic.Bool                    // the Store has failed to keep the message for a mailbox

	// unsettled is true while the message is being offered and its receipt is not known yet. Until
	// then a Session must not take it out of its waiting items.
	unsettled atomic.Bool
}

// waits adds one more thing for the publisher to wait for.
func (p *publishing) waits() *publishOp {
	if p.op == nil {
		p.op = &publishOp{attempt: p.attempt}
		p.op.left.Store(1)
	}
	p.op.left.Add(1)
	return p.op
}

// appendFailed records that the Store has failed to keep the message for one of its mailboxes. It
// must be called before finish.
func (op *publishOp) appendFailed() {
	op.incomplete.Store(true) // first: see publishReceipt.begin
	if rc := op.receipt.Load(); rc != nil {
		rc.forget()
	}
}

// finish reports that one of the things the op waits for has ended with result r.
func (op *publishOp) finish(r Result) {
	for {
		old := op.worst.Load()
		if uint32(r) <= old || op.worst.CompareAndSwap(old, uint32(r)) {
			break
		}
	}
	if op.left.Add(-1) > 0 {
		return
	}
	if rc := op.receipt.Load(); rc != nil && !rc.ended() {
		st := rc.keeper
		op.receipt.Store(nil)
		op.left.Store(1)
		if Result(op.worst.Load()).OK() {
			st.AddReceipt(rc.box, rc.id, op)
		} else { // a repetition is then a new publish
			st.RemoveReceipt(rc.box, rc.id, op)
		}
		return
	}
	if op.done != nil {
		r := Result(op.worst.Load())
		if !r.OK() {
			op.refused(true)
		}
		op.done.Published(r)
	}
}

// Committed implements Commit.
func (op *publishOp) Committed(err error) {
	op.finish(resultOf(err))
}

// gave records that a mailbox has the message.
func (p *publishing) gave(mb Mailbox) {
	if p.box != 0 || p.handedOn {
		p.given = append(p.given, mb)
	}
}
