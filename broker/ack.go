package broker

import "github.com/holdfast-mqtt/holdfast/broker/inflight"

// Outcome is what became of an acknowledgement.
type Outcome uint8

// Outcomes.
const (
	// Settled means that the acknowledgement was expected and has been processed.
	Settled Outcome = iota
	// Unknown means that no such delivery is in flight.
	Unknown
	// OutOfStep means that the delivery is at another step of its protocol.
	OutOfStep
	// Deferred means that the acknowledgement was expected. The Link's Release is called once it is
	// on disk.
	Deferred
)

// Unacknowledged returns the number of deliveries that the client has been sent and has not
// acknowledged.
func (s *Session) Unacknowledged() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.asleep() {
		return 0
	}
	return s.unacknowledged()
}

// OwnedBy reports whether the connection with that epoch still owns the Session. If not, its acknowledgements are
// Unknown, and the front must not answer them: the client would rely on something that is not recorded.
func (s *Session) OwnedBy(epoch uint64) bool { return s.epoch.Load() == epoch }

// Ack settles a QoS 1 delivery (PUBACK).
func (s *Session) Ack(sc *Scratch, epoch uint64, id PacketID) Outcome {
	return s.step(sc, epoch, id, inflight.AwaitAck, false)
}

// Received records that the client has received a QoS 2 delivery (PUBREC). If ok is false, the
// client has refused it and nothing follows. Otherwise the front sends the release (PUBREL), unless
// the outcome is Deferred.
func (s *Session) Received(sc *Scratch, epoch uint64, id PacketID, ok bool) Outcome {
	return s.step(sc, epoch, id, inflight.AwaitReceipt, ok)
}

// Complete settles a QoS 2 delivery (PUBCOMP).
func (s *Session) Complete(sc *Scratch, epoch uint64, id PacketID) Outcome {
	return s.step(sc, epoch, id, inflight.AwaitDone, false)
}

// step moves delivery id on from state want: to AwaitDone if release is true, otherwise out of the
// window. Then there may be space for what waits.
func (s *Session) step(sc *Scratch, epoch uint64, id PacketID, want inflight.State, release bool) Outcome {
	s.mu.Lock()
	defer s.unlock(sc)
	if s.epoch.Load() != epoch || s.asleep() {
		return Unknown
	}
	if want == inflight.AwaitAck && s.lane().find(id) >= 0 {
		s.completeAhead(sc, id)
		return s.goOnSettled(sc)
	}
	if s.window == nil {
		return Unknown
	}
	i, outcome := s.window.expects(id, want, release)
	switch {
	case i < 0:
		return outcome
	case release:
		s.acknowledgedSome()
		return s.noteReceived(s.window, i)
	}
	s.complete(sc, i)
	return s.goOnSettled(sc)
}

// goOnSettled uses the space that an acknowledgement has made.
func (s *Session) goOnSettled(sc *Scratch) Outcome {
	s.progress()
	s.acknowledgedSome()
	if s.unfinished() {
		s.pump(sc)
	} else {
		s.dropMailbox()
	}
	return Settled
}

// expects returns the place of delivery id if an acknowledgement moves it on from state want. Otherwise
// it returns -1, and what becomes of the acknowledgement.
func (w *window) expects(id PacketID, want inflight.State, release bool) (place int, otherwise Outcome) {
	i := w.Index(id)
	if i < 0 {
		return -1, Unknown
	}
	switch st := w.State(i); {
	case st == want:
		return i, Settled
	case st == inflight.Acknowledged:
		return -1, Unknown
	case release && st == inflight.AwaitDone: // a repeated PUBREC
		return -1, Settled
	case release && st == inflight.AwaitSafe: // repeated before the first is on disk
		return -1, Deferred
	}
	return -1, OutOfStep
}

// noteReceived records that the client has received the delivery at place i of the window. The
// release may be sent only once that is on disk: the client forgets the message when it gets the
// release, and would take a repetition for a new message. If the Store fails, the release is sent
// all the same. A repetition after a crash is better than an exchange that never ends.
func (s *Session) noteReceived(w *window, i int) Outcome {
	it := w.Held(i)
	if it == nil || it.seq == 0 || it.lost {
		w.Advance(i, inflight.AwaitDone)
		return Settled
	}
	it.released = true
	a := &appended{session: s, seq: it.seq, qos2: true, release: true}
	s.app.broker.store.Released(s.box.id, it.seq, a)
	if !a.state.CompareAndSwap(appendCalled, appendReturned) {
		w.Advance(i, inflight.AwaitDone)
		return Settled
	}
	w.Advance(i, inflight.AwaitSafe)
	x := s.more()
	x.releasing = append(x.releasing, a)
	return Deferred
}

// sendReleases sends the releases whose receipt is now on disk.
func (l *live) sendReleases(sc *Scratch) {
	x := l.extra
	if x == nil || len(x.releasing) == 0 {
		return
	}
	n := 0
	for n < len(x.releasing) && x.releasing[n].safe() {
		n++
	}
	for _, a := range x.releasing[:n] {
		id := inflight.PacketIDOf(a.seq)
		w := l.window
		if w == nil {
			break
		}
		if i := w.Index(id); i >= 0 && w.State(i) == inflight.AwaitSafe {
			w.Advance(i, inflight.AwaitDone)
			repeated := x.resend != 0 && i >= w.Index(x.resend) // it follows with what is repeated
			if l.link != nil && l.started() && !repeated {
				l.link.Release(id, sc.via)
			}
		}
	}
	if x.releasing = x.releasing[n:]; len(x.releasing) == 0 {
		x.releasing = nil
	}
}

// complete takes place i out of the window, because the client has acknowledged it.
func (s *Session) complete(sc *Scratch, i int) {
	s.completed(sc, s.window.ID(i), s.window.Held(i)) // first: with the entry gone, a crash would leave it unknown
	s.discharge(sc, i)
}

// completed tells the Tracker and hooks of an acknowledgement. it is nil if the message was not held.
func (s *Session) completed(sc *Scratch, id PacketID, it *item) {
	var m *Message
	if it != nil {
		m = it.msg
		s.track(EventAcknowledged, m, it.qos)
	}
	if sc.tracing() {
		s.traceItem("acknowledged", it, id)
	}
	if h := sc.hooks; h != nil {
		h.tellCompleted(s.connection(), id, m)
	}
}

// discharge takes place i out of the window, and its message out of the mailbox.
func (s *Session) discharge(sc *Scratch, i int) {
	w := s.window
	it := w.settle(i)
	sc.of(s.app).inflight.add(-1)
	if it.seq != 0 {
		s.unstore(sc, &it)
	}
	if w.Span() == 0 {
		w.recycle()
		s.window = nil
	}
}
