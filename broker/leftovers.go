package broker

import "github.com/holdfast-mqtt/holdfast/broker/inflight"

// leftovers is the work that remains after a Session has ended, to be done with no lock held.
type leftovers struct {
	session *Session
	subs    []Subscribe
	had     box  // its mailbox
	stored  bool // the Store has a record of it
	will    *Will
	ops     []*publishOp // publishers that no longer wait for the Session
	shared  []item       // messages of Shared Subscriptions, for other members
	mail    []item       // messages addressed to the device
	scan    sharedScan   // a mailbox that may hold more of shared
	box     Mailbox      // mailbox that stays for the device, without the messages in shared; 0 if none
}

// takeWindow takes the messages that are in flight.
func (l *leftovers) takeWindow(sc *Scratch) {
	s := l.session
	w := s.window
	if w == nil {
		return
	}
	for i := range w.Span() {
		// A QoS 2 message that was sent to this client must not go to another: v5 [MQTT-4.8.2-5].
		// Nor must one whose publisher was refused.
		if it := w.Held(i); it != nil && it.group != nil && !it.lost && w.State(i) == inflight.AwaitAck {
			it.refused = 0
			l.shared = append(l.shared, *it)
		}
	}
	sc.of(s.app).inflight.add(-s.dropWindow())
}

// takeBacklog takes the messages that wait.
func (l *leftovers) takeBacklog(sc *Scratch) {
	s := l.session
	b := s.backlog
	if b == nil {
		return
	}
	for b.queued.Len() > 0 {
		it := b.queued.Pop()
		if it.addressed || it.lost {
			continue // it is in the mailbox, or its publisher was refused
		}
		if it.group != nil && !it.released {
			it.refused = 0
			l.shared = append(l.shared, it)
			continue
		}
		s.dropped(sc, it.msg, DropSessionEnd)
	}
	for b.waiting.Len() > 0 {
		it := b.waiting.Pop()
		s.app.await(-1, -it.msg.size())
		switch { // its publisher waits for the outcome
		case it.group != nil:
			l.shared = append(l.shared, it)
			continue
		case it.addressed:
			l.mail = append(l.mail, it)
			continue
		}
		l.ops = append(l.ops, it.op)
	}
	s.backlog = nil
}

// erase deletes what the Store has of the Session. If the mailbox must still be searched, erase leaves
// it, and settle starts the search. Locks may be held.
func (l *leftovers) erase() {
	mb := l.had.id
	if l.scan.box != 0 {
		l.scan.erase = true
		mb = 0
	}
	if mb != 0 || l.stored {
		l.session.app.broker.store.DeleteSession(l.session.key(), mb, nil)
	}
}

// settle does the remaining work. No lock may be held.
func (l *leftovers) settle(sc *Scratch) {
	s := l.session
	b := s.app.broker
	for _, sub := range l.subs {
		s.app.removeFromIndex(sub.TopicFilter, s)
	}
	for _, it := range l.shared {
		s.app.handOn(sc, it)
		if l.box != 0 && it.seq != 0 {
			b.store.Remove(l.box, it.seq, it.msg.Body)
		}
	}
	for _, it := range l.mail {
		s.app.handMail(sc, s.clientID, it)
	}
	for _, op := range l.ops {
		op.finish(Accepted)
	}
	if l.scan.box != 0 {
		l.scan.save()
		l.scan.run()
	}
	if l.will != nil {
		b.publishWill(sc, s, l.will)
	}
}
