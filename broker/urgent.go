package broker

import (
	"slices"

	"github.com/holdfast-mqtt/holdfast/broker/inflight"
)

// An urgent message gets the next entry of the mailbox like any other, with the same bounds and the same
// Packet Identifier. But it does not wait for its turn: it is sent beside the window as soon as another
// delivery may be in flight. If the client acknowledges it, the entry is removed. If its turn comes first,
// it moves into the window without being sent again. So whatever goes wrong here, the mailbox still
// delivers it.

// fastLane holds what an awake Session knows of its urgent messages.
type fastLane struct {
	waiting []uint64 // entries that have yet to be sent, in order; some may be gone
	flying  []item   // sent ahead of their turn, and not acknowledged
	settled []uint64 // acknowledged while a page was being read, which may still have them
	sent    uint64   // urgent entries up to this one may have been sent on an earlier connection
}

// lane returns nil while there are no urgent messages.
func (l *live) lane() *fastLane {
	if l.extra == nil {
		return nil
	}
	return l.extra.urgent
}

// newLane returns a lane for the given entries, or nil if there are none.
func newLane(waiting []uint64, sent uint64) *fastLane {
	if len(waiting) == 0 {
		return nil
	}
	return &fastLane{waiting: waiting, sent: sent}
}

// inFlight returns the number of deliveries beside the window. Like all methods of f, it works on nil.
func (f *fastLane) inFlight() int {
	if f == nil {
		return 0
	}
	return len(f.flying)
}

// sentAhead returns f.sent. It is apart from reader.sent because the entries in between were not sent,
// and so can still expire or be withdrawn.
func (f *fastLane) sentAhead() uint64 {
	if f == nil {
		return 0
	}
	return f.sent
}

// repeats reports whether the next urgent message may have been sent before.
func (f *fastLane) repeats() bool { return f != nil && len(f.waiting) > 0 && f.waiting[0] <= f.sent }

// find returns the index in flying of the delivery with that Packet Identifier, or -1.
func (f *fastLane) find(id PacketID) int {
	for i := range f.inFlight() {
		if inflight.PacketIDOf(f.flying[i].seq) == id {
			return i
		}
	}
	return -1
}

// flies reports whether entry seq is in flight beside the window.
func (f *fastLane) flies(seq uint64) bool {
	return f != nil && slices.ContainsFunc(f.flying, func(it item) bool { return it.seq == seq })
}

// blocks reports whether the Packet Identifier of entry seq is in use for another entry.
func (f *fastLane) blocks(seq uint64) bool {
	return f != nil && f.find(inflight.PacketIDOf(seq)) >= 0 && !f.flies(seq)
}

// hasSettled reports whether entry seq was acknowledged after its page was asked for.
func (f *fastLane) hasSettled(seq uint64) bool { return f != nil && slices.Contains(f.settled, seq) }

// owed returns the entries that another connection must be sent first.
func (f *fastLane) owed() (seqs []uint64) {
	if f == nil {
		return nil
	}
	for i := range f.flying {
		seqs = append(seqs, f.flying[i].seq)
	}
	return append(seqs, f.waiting...)
}

// urgent reports whether the message may overtake others.
func (it *item) urgent() bool { return it.addressed && it.qos == 1 && it.msg.Urgent }

// hurry notes that the newest entry of the mailbox is urgent.
func (s *Session) hurry(seq uint64) {
	x := s.more()
	if x.urgent == nil {
		x.urgent = new(fastLane)
	}
	f := x.urgent
	if f.waiting = append(f.waiting, seq); len(f.waiting) > s.bounds().messages { // so some are gone
		f.waiting = f.waiting[1:]
	}
}

// overtake sends urgent messages. It returns false if all others must wait for one of them.
func (s *Session) overtake(sc *Scratch) bool {
	f := s.lane()
	if f == nil {
		return true
	}
	if s.client.has(pulls) { // it relies on numbers that grow
		f.waiting = nil
	}
	for ; len(f.waiting) > 0; f.waiting = f.waiting[1:] {
		seq := f.waiting[0]
		if seq > s.extra.reader.loaded {
			if s.windowOpen() && !s.busy(mailboxWork) {
				s.order(loadUrgent)
			}
			return false
		}
		if it := s.findStored(seq); it != nil && !s.sendAhead(sc, it) {
			return false
		}
	}
	if len(f.flying) == 0 && !s.busy(loadPage) {
		s.extra.urgent = nil
	}
	return true
}

// sendAhead sends an urgent message beside the window. It returns false if that must be tried again. A
// message that cannot be sent at all is left for its turn.
func (s *Session) sendAhead(sc *Scratch, it *item) bool {
	f, id := s.lane(), inflight.PacketIDOf(it.seq)
	taken := f.find(id) >= 0 || s.window != nil && s.window.Index(id) >= 0
	if _, unwanted := s.unwanted(it); unwanted || taken || it.lost {
		return true
	}
	if s.paused != 0 || !s.windowOpen() {
		return false
	}
	switch s.send(sc, it, id) {
	case Sent:
		it.dup = true // so it neither expires nor is withdrawn while it waits for its turn
		f.flying = append(f.flying, *it)
		sc.of(s.app).inflight.add(1)
	case Full:
		s.paused |= linkFull
		return false
	case Gone:
		return false
	case Oversized:
	}
	return true
}

// leaveLane takes the delivery with that Packet Identifier out of the lane.
func (s *Session) leaveLane(sc *Scratch, id PacketID) item {
	f := s.lane()
	i := f.find(id)
	it := f.flying[i]
	f.flying = slices.Delete(f.flying, i, i+1)
	sc.of(s.app).inflight.add(-1)
	return it
}

// completeAhead settles a delivery that the client has acknowledged before its turn.
func (s *Session) completeAhead(sc *Scratch, id PacketID) {
	it := s.leaveLane(sc, id)
	s.completed(sc, id, &it)
	if it.seq > s.extra.reader.loaded {
		s.unstore(sc, &it)
		if f := s.lane(); s.busy(loadPage) {
			f.settled = append(f.settled, it.seq)
		} else {
			f.settled = nil
		}
		return
	}
	b := s.pending()
	for range b.queued.Len() {
		if b.queued.At(0).seq == it.seq {
			s.dequeue(sc, true)
		} else {
			b.queued.Push(b.queued.Pop())
		}
	}
}

// groundLane makes the deliveries in the lane wait again, because their connection has ended.
func (s *Session) groundLane(sc *Scratch) {
	f := s.lane()
	if n := f.inFlight(); n > 0 {
		f.sent = max(f.sent, f.flying[n-1].seq) // they come again with DUP: v5 [MQTT-3.3.1-1]
		f.waiting, f.flying = f.owed(), nil
		sc.of(s.app).inflight.add(-n)
	}
}

// urgentRequest is a request for urgent messages that are only in the Store.
type urgentRequest struct {
	session *Session
	box     Mailbox
	first   uint64 // the entry that was next then
}

// send asks the Store for no more than can be sent at once. s.mu must not be held.
func (p urgentRequest) send() {
	s := p.session
	s.mu.Lock()
	if !s.in(awake) || s.lane() == nil || len(s.lane().waiting) == 0 {
		s.done(loadUrgent)
		s.mu.Unlock()
		s.app.broker.resumer.post(s) // something may have waited until nothing was under way
		return
	}
	waiting := s.lane().waiting
	p.box, p.first = s.box.id, waiting[0]
	limit := max(min(len(waiting), page, s.windowSize()-s.unacknowledged()), 1)
	s.mu.Unlock()
	s.app.broker.store.Load(p.box, p.first-1, limit, pageBytes, p.loaded)
}

// loaded receives the entries. The Store may call it from any goroutine. After an error there are none,
// and the message is left for its turn.
func (p urgentRequest) loaded(es []Entry, _ bool, _ error) {
	s := p.session
	s.answered(loadUrgent, func(sc *Scratch) {
		if !s.in(awake) {
			return
		}
		if f := s.lane(); f != nil && len(f.waiting) > 0 && f.waiting[0] == p.first && s.box.id == p.box && !s.repeating() && !s.client.has(pulls) {
			p.sendAll(sc, f, es)
		}
		s.goOnWaiting(sc)
	})
}

// sendAll sends the urgent ones of es, and forgets those that should be among them and are gone.
func (p urgentRequest) sendAll(sc *Scratch, f *fastLane, es []Entry) {
	s, last := p.session, p.first
	if len(es) > 0 {
		last = es[len(es)-1].Seq
	}
	for r := &s.extra.reader; len(f.waiting) > 0 && f.waiting[0] <= last; f.waiting = f.waiting[1:] {
		seq := f.waiting[0]
		i := slices.IndexFunc(es, func(e Entry) bool { return e.Seq == seq })
		if i >= 0 && !s.sendAhead(sc, &item{msg: es[i].Message, qos: 1, seq: seq, addressed: true, dup: r.dropBefore <= seq && seq <= max(r.sent, f.sent)}) {
			return
		}
	}
}
