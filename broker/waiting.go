package broker

// A publish waits for a Session that cannot keep the message yet: the client is connected and there
// is no space, or it is not known what the mailbox holds. slow.go measures how long.

// park makes the publisher wait until the Session takes the message, if the list of waiting publishes
// has space. A QoS 2 publish is taken only once its receipt is known.
func (s *Session) park(p *publishing, it *item) Result {
	cfg := &s.app.broker.cfg
	most := bounds{cfg.MaxQueuedMessages, cfg.MaxQueuedBytes}
	if p.attended {
		most = bounds{cfg.MaxWaitingMessages, cfg.MaxWaitingBytes}
	}
	if b := s.backlog; b != nil && !most.fit(b.waiting.Len(), b.waitingBytes, it.msg.size()) {
		return QuotaExceeded
	}
	k := it.keep()
	k.op = p.waits()
	if p.box != 0 {
		k.op.unsettled.Store(true)
		p.parkedAt = append(p.parkedAt, s)
	}
	b := s.pending()
	b.waiting.Push(k)
	b.waitingBytes += k.msg.size()
	s.app.await(1, k.msg.size())
	if b.waiting.Len() == 1 && s.link != nil {
		s.watchWaits(p.sc)
	}
	return Accepted
}

// popWaiting takes the first message out of the list of waiting publishes.
func (s *Session) popWaiting() item {
	b := s.backlog
	it := b.waiting.Pop()
	size := it.msg.size()
	b.waitingBytes -= size
	s.app.await(-1, -size)
	return it
}

// admit accepts messages of waiting publishers while there is space. It reports whether something
// was queued.
func (s *Session) admit(sc *Scratch) bool {
	b := s.backlog
	some := false
	for b.waiting.Len() > 0 {
		it := b.waiting.At(0)
		if it.op.unsettled.Load() || !s.makeSpace(sc, it) {
			break
		}
		w := s.popWaiting()
		if s.extra != nil && s.extra.waits != nil {
			s.extra.waits.admitted++
		}
		some = s.acceptWaiting(sc, w) || some
	}
	return some
}

// acceptWaiting keeps a message whose publisher has been waiting. It reports whether the message is
// in the queue.
func (s *Session) acceptWaiting(sc *Scratch, it item) bool {
	op := it.op
	it.op = nil
	if it.tracksMail() {
		b := s.app.broker
		defer b.endTracked(b.beginTracked(op), op)
	}
	if s.persistent() || it.addressed { // the Store notifies the op, since Publish has returned already
		rc := op.receipt.Load()
		if rc == nil {
			return s.enqueue(sc, &it, op)
		}
		s.keepMailbox()
		if rc.has(s.box.id, &it) { // unknown when the message was offered
			op.finish(Accepted)
			return false
		}
		if it.group != nil {
			tx := rc.store.Begin()
			defer rc.store.End(tx)
			rc.give(op.listed(groupMark(groupFilter(it.group))), func() {})
		}
		queued := false
		rc.give(s.box.id, func() { queued = s.enqueue(sc, &it, op) })
		return queued
	}
	s.enqueue(sc, &it, nil)
	op.finish(Accepted)
	return true
}

// goOnWaiting continues a Session whose publishers may be waiting. It pumps a connected Session.
// For others it accepts or refuses the waiting messages. Messages of a QoS 2 publish that is still
// being offered continue with settle.
func (s *Session) goOnWaiting(sc *Scratch) {
	switch {
	case s.link != nil:
		s.pump(sc)
	case s.backlog != nil && !s.in(opening):
		s.releaseWaiting(sc)
	}
}

// releaseWaiting releases the publishers that wait for a Session whose client has gone. Their
// messages are kept, left to the group, or refused. Those of a publish that is still being offered
// continue with settle.
func (s *Session) releaseWaiting(sc *Scratch) {
	for s.backlog != nil && s.backlog.waiting.Len() > 0 {
		b := s.backlog
		left := b.waiting.Len()
		switch first := b.waiting.At(0); {
		case first.op.unsettled.Load():
			return
		case first.group != nil && s.keepsNewest():
			s.leaveToGroup(s.popWaiting())
			continue
		}
		if s.admit(sc); b.waiting.Len() < left {
			continue
		}
		if !s.keepsNewest() {
			s.refuseWaiting(QuotaExceeded)
			return
		}
		it := s.popWaiting() // mail for which there is no space
		s.refuse(it, QuotaExceeded)
		s.refuseWaitingMail(it.urgent())
	}
	s.relax()
}

// refuseWaitingMail refuses the waiting messages that are addressed to the Session. They are behind one that was
// refused. A smaller one might fit, and would overtake its repetition. An urgent one may, unless that was urgent, too.
func (s *Session) refuseWaitingMail(wasUrgent bool) {
	waiting := &s.backlog.waiting
	for range waiting.Len() {
		if it := waiting.At(0); it.addressed && (wasUrgent || !it.urgent()) && !it.op.unsettled.Load() {
			s.refuse(s.popWaiting(), QuotaExceeded)
		} else {
			waiting.Push(waiting.Pop())
		}
	}
}

// refuseWaiting refuses all publishes that wait for the Session, since nobody knows when it will take
// anything. An owed message, whose publisher has been answered, is left to its group.
func (s *Session) refuseWaiting(why Result) {
	for s.backlog != nil && s.backlog.waiting.Len() > 0 {
		if it := s.popWaiting(); it.owed {
			s.leaveToGroup(it)
		} else {
			s.refuse(it, why)
		}
	}
	s.relax()
}

// refuse tells the publisher of a waiting message that the Session will not take it.
func (s *Session) refuse(it item, why Result) {
	if it.group != nil {
		it.op.lack(it.group)
	} else {
		it.op.lack(s.identity())
	}
	it.op.finish(why)
}

// leaveToGroup leaves a message of a Shared Subscription to another member of its group.
func (s *Session) leaveToGroup(it item) {
	it.refused++
	s.more().refused = append(s.more().refused, it)
	s.order(handOn)
}
