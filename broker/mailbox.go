package broker

import (
	"errors"
	"sync/atomic"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker/inflight"
)

// A persistent Session keeps the messages it is owed in its mailbox, one entry for each, with
// consecutive numbers. The Packet Identifier of a delivery follows from the number of its entry. So
// a message that is sent again has the same identifier, even after a restart of the node, as QoS 2
// requires. It is also why a QoS 2 message is sent only once its entry is on disk: a number lost in
// a crash is given to another message.

// keepMailbox makes the Session persistent, unless it already is.
func (s *Session) keepMailbox() {
	if s.persistent() {
		return
	}
	s.box.id = s.app.broker.store.NewMailbox()
	// The first entry gets the Packet Identifier after those already used.
	next := s.nextID
	if b := s.backlog; b != nil {
		next = next.After(b.queued.Len())
	}
	s.box.next = inflight.FirstNumber(s.app.broker.deadlines.wallNow().Unix(), next)
	x := s.more()
	x.reader, x.log = reader{loaded: s.box.next - 1, sent: s.box.next - 1}, logReader{}
	if x.at.spare != 0 {
		if now := s.app.broker.deadlines.now(); !rang(&x.at.spare, now) {
			x.at.spare = now + spareMailbox
			s.schedule()
		}
	}
}

// spareMailbox is how long a Session that ends with its connection keeps its mailbox, empty or not, if it
// had another one within that time before. Making and deleting one costs several times as much as a message.
const spareMailbox = 10 * time.Second

// dropMailbox makes a Session that ends with its connection transient again, once its mailbox is
// empty.
func (s *Session) dropMailbox() {
	if s.lasting() || !s.persistent() || s.box.count > 0 || s.behind() || s.logBehind() || s.extra.at.spare != 0 {
		return
	}
	if b := s.backlog; b != nil && b.queued.Len() > 0 {
		return
	}
	s.nextID = inflight.PacketIDOf(s.box.next)
	s.app.broker.store.DeleteSession(s.key(), s.box.id, nil)
	s.box = box{}
	s.facts &^= hasMail | mailUnrecorded
	s.extra.reader, s.extra.log, s.extra.urgent = reader{}, logReader{}, nil
	s.extra.record = recordState{}
	s.extra.at.spare = s.app.broker.deadlines.now() + spareMailbox // for keepMailbox; it need not ring
	if s.extra.will != nil {
		s.saveRecord(nil) // so that the Will is published if the node goes down
	}
}

// appended is an entry that is being written, or whose release is being written: see noteReceived.
// It is the Store's Commit.
type appended struct {
	session *Session
	op      *publishOp // the publisher's; nil if nobody waits
	seq     uint64
	log     uint64        // its place in the App's log; 0 for none
	logs    *atomic.Int32 // number of entries with such a place that are being written; nil if this one has none
	size    int
	will    *keptWill // kept if the write fails; nil unless it is a Will
	mail    bool      // it was addressed to the device
	qos2    bool      // the Session waits for the write
	shared  bool      // it came through a Shared Subscription, while the client was connected
	inRAM   bool      // the Session has kept the message in RAM, too
	release bool      // see noteReceived
	state   atomic.Uint32
}

// States of an appended.
const (
	appendCalled   = iota // Store.Append has not returned
	appendReturned        // the entry is not safe yet
	appendSafe
)

// safe reports whether the entry is on disk. A nil a is safe.
func (a *appended) safe() bool { return a == nil || a.state.Load() == appendSafe }

// Committed implements Commit.
func (a *appended) Committed(err error) { a.committed(err, nil) }

// committed is Committed for an entry that came through the Shared Subscription g, or through none.
func (a *appended) committed(err error, g *group) {
	if err != nil && !a.release {
		if a.op != nil {
			a.op.appendFailed()
		}
		if a.session.appendFailed(a, g != nil) {
			switch {
			case a.op == nil:
			case g != nil:
				a.op.lack(g)
			default:
				a.op.lack(a.session.who())
			}
			if a.will != nil {
				a.session.app.broker.wills.keep(a.will, err)
			}
		}
	} else if was := a.state.Swap(appendSafe); a.qos2 && was == appendReturned {
		a.session.app.broker.resumer.post(a.session)
	}
	if a.logs != nil {
		a.logs.Add(-1)
	}
	if a.op != nil && (err != nil || !a.awaitHandOn()) {
		a.op.Committed(err)
	}
}

// awaitHandOn reports whether the Session may have ended, and handed the message on. That can cancel the Append.
// So the publisher then waits for all that has been written since.
func (a *appended) awaitHandOn() bool {
	if !a.shared || a.session.epoch.Load() != 0 {
		return false
	}
	st, ok := a.session.app.broker.store.(ValueStore)
	if ok {
		st.SetValue("", scanPrefix, nil, time.Time{}, a.op) // the Store keeps the order, so any write will do
	}
	return ok
}

// appendMailbox gives k the next place in the mailbox. op is told when the entry is on disk.
func (s *Session) appendMailbox(sc *Scratch, k *item, op *publishOp) {
	a := &appended{session: s, op: op, log: k.log, size: k.msg.size(), mail: k.addressed, qos2: k.qos == 2, will: newKeptWill(s, k, op)}
	b := &s.box
	a.seq, a.inRAM = b.next, s.queuesInRAM()
	k.seq = b.next
	b.next++
	s.count(1, a.size, k.addressed)
	if !k.msg.Expires.IsZero() {
		s.facts |= mayExpire
	}
	if s.asleep() || s.behind() {
		s.wantTrim()
	}
	e := &sc.entry
	*e = Entry{
		Seq: k.seq, Log: k.log, Message: k.msg, QoS: k.qos, Retain: k.retain, Addressed: k.addressed, Urgent: k.urgent(), SubscriptionIDs: k.ids,
	}
	var c Commit = a
	if g := k.group; g != nil {
		e.Group, a.shared = groupFilter(g), s.in(online)
		c = commitFunc(func(err error) { a.committed(err, g) })
	}
	if k.log != 0 {
		a.logs = &s.more().logs
		a.logs.Add(1)
	}
	s.app.broker.store.Append(b.id, e, c)
	s.trackEntry(k)
	if sc.tracing() {
		s.traceItem("stored", k, 0)
	}
	if a.qos2 && !a.state.CompareAndSwap(appendCalled, appendReturned) {
		return // safe already
	}
	if a.qos2 {
		k.unsafe = a
	}
}

// groupFilter returns the Topic Filter with which the members of g have subscribed.
func groupFilter(g *group) string { return "$share/" + g.Name + "/" + g.Filter }

// unstore removes a message that is owed no more from the queue or mailbox.
func (s *Session) unstore(sc *Scratch, it *item) {
	if it.lost {
		return // it was subtracted when the Store failed
	}
	s.count(-1, -it.msg.size(), it.addressed)
	if it.seq != 0 {
		s.extra.log.unstore(s.app.broker.store, s.box.id, earlyEntry{it.seq, it.log, it.msg.Body})
	}
}

// count adds to the figures of the queue or mailbox; both numbers may be negative. mail means that the
// messages were addressed to the device. Those of a sleeping Session are counted when it wakes.
func (s *Session) count(messages, bytes int, mail bool) {
	s.box.add(s.app, messages, bytes)
	if mail && !s.asleep() && s.extra != nil {
		s.extra.reader.addMail(messages, bytes)
	}
}

// appendFailed subtracts an entry that the Store has failed to keep, and reports whether the Session needs the
// publisher's repetition. It does even if the message is on its way to the client, which may never get it. Then it
// comes twice, as QoS 1 allows; QoS 2 is not sent before it is safe. Only a Will that was sent is not repeated:
// nobody is told that it is safe, and it would come with each attempt. forGroup means that the entry came through
// a Shared Subscription, which outlives the Session.
func (s *Session) appendFailed(a *appended, forGroup bool) (lacks bool) {
	s.app.broker.withScratch(func(sc *Scratch) {
		s.mu.Lock()
		defer s.mu.Unlock()
		loaded := !s.asleep() && s.extra != nil && a.seq <= s.extra.reader.loaded
		if s.in(ended) {
			handedOn := a.inRAM && loaded
			onlyOnce := a.qos2 || a.will != nil // others do not rely on the hand-on, which may have failed, too
			lacks = forGroup && (!handedOn || !onlyOnce)
			return
		}
		lacks = a.will == nil || !a.inRAM
		if loaded {
			it := s.findStored(a.seq)
			if it == nil || it.lost { // acknowledged meanwhile, or the mailbox has been read without it
				return
			}
			it.lost, it.unsafe = true, nil
		}
		lacks = lacks || !s.sent(a.seq)
		if a.log != 0 && s.in(online|lingering) && s.extra != nil { // the log delivers it again
			x := s.extra
			x.log.rewind(a.log)
			s.eachKept(func(it *item) {
				if !it.lost {
					x.log.hold(it.log)
				}
			})
			s.app.broker.store.SetCursor(s.box.id, x.log.cursor)
			x.at.log = s.app.broker.deadlines.now() + logRetry
			s.schedule()
		}
		s.app.broker.resumer.post(s) // something may wait behind it
		s.count(-1, -a.size, a.mail)
	})
	return lacks
}

// resultOf converts the error of a write to a Result.
func resultOf(err error) Result {
	switch {
	case err == nil:
		return Accepted
	case errors.Is(err, ErrStoreFull):
		return QuotaExceeded
	}
	return StoreFailed
}

// unixMilli returns t in ms since 1970, and 0 for the zero time.
func unixMilli(t time.Time) int64 {
	if t.IsZero() {
		return 0
	}
	return t.UnixMilli()
}
