package broker

// offer gives the message to the Session, within its bounds. it.msg and it.ids may be borrowed.
func (s *Session) offer(p *publishing, it *item) Result {
	s.mu.Lock()
	r := s.offerLocked(p, it)
	s.unlock(p.sc)
	return r
}

func (s *Session) offerLocked(p *publishing, it *item) (r Result) {
	sc := p.sc
	if s.owesRetained() {
		s.retainedFirst(sc, it)
	}
	switch {
	case s.in(ended):
		return Accepted // the Session is owed nothing any more
	case p.reached(s, it) || it.qos > 0 && it.log != 0 && s.leftToLog(it):
		return Accepted
	case s.facts.has(overflowing) && it.qos > 0 && !it.addressed && s.persistent() && s.jammed():
		s.dropped(sc, it.msg, DropOldest)
		s.wantTrim()
		return Accepted
	case s.asleep():
		return s.offerAsleep(p, it)
	case it.qos == 0:
		s.offerQoS0(sc, it)
		if s.backlog != nil && it.msg.Retain {
			s.dropReplaced(sc, it.msg.TopicName)
		}
		return Accepted
	case s.started() && s.caughtUp() && s.windowOpen() && !s.persistent() && !it.addressed:
		r = s.sendNow(p, it)
	default:
		r = s.take(p, it)
	}
	if r.OK() {
		s.took(it.msg)
	}
	return r
}

// offerQoS0 sends the message now or drops it.
func (s *Session) offerQoS0(sc *Scratch, it *item) {
	if s.link == nil || !s.started() {
		s.dropped(sc, it.msg, DropOffline)
		return
	}
	if s.app.broker.relief.sheds(s.link) {
		s.dropped(sc, it.msg, DropOverload)
		return
	}
	switch s.send(sc, it, 0) {
	case Full, Gone:
		s.dropped(sc, it.msg, DropSlow)
	case Oversized:
		s.dropped(sc, it.msg, DropOversized)
	case Sent:
		s.took(it.msg)
	}
}

// sendNow is the fast path of QoS 1 and 2: nothing older waits, and the window has space.
func (s *Session) sendNow(p *publishing, it *item) Result {
	sc := p.sc
	switch s.send(sc, it, s.nextID) {
	case Sent:
		s.inFlight(sc, it)
		return Accepted
	case Oversized: // v5 [MQTT-3.1.2-25]: as if it had been sent
		s.dropped(sc, it.msg, DropOversized)
		return Accepted
	case Gone:
		if it.group == nil {
			return Accepted // a transient Session ends with its connection
		}
		return s.take(p, it) // but the group lives on
	}
	s.paused |= linkFull
	return s.take(p, it)
}

// keep returns a copy of it that borrows no memory and has no waiting publisher.
func (it *item) keep() item {
	k := *it
	k.msg, k.op = it.msg.Keep(), nil
	if len(it.ids) > 0 {
		k.ids = append([]uint32(nil), it.ids...)
	}
	return k
}

// take keeps the message until it can be sent, makes its publisher wait, or refuses it.
func (s *Session) take(p *publishing, it *item) Result {
	if !s.mayKeep(it) {
		return QuotaExceeded
	}
	unknown := s.in(opening) // the content of the mailbox is unknown
	first := s.backlog == nil || s.backlog.waiting.Len() == 0
	if !unknown && first && s.makeSpace(p.sc, it) {
		k := it.keep()
		var op *publishOp
		if s.persistent() || it.addressed {
			op = p.waits() // until the mailbox has the message
		}
		s.accept(p.sc, &k, op)
		if k.seq != 0 {
			p.gave(s.box.id)
		}
		return Accepted // or later, through op
	}
	if s.link == nil && !unknown && (first || !s.keepsNewest()) {
		return QuotaExceeded
	}
	return s.park(p, it)
}

// offerAsleep puts the message into the mailbox of a sleeping Session. It wakes the Session if the
// content of the mailbox is unknown, or if the mailbox is full and the message might have to be
// refused.
func (s *Session) offerAsleep(p *publishing, it *item) Result {
	if it.group == nil && s.outlived() { // a member may have expired since it was picked, and will hand the message on
		return Accepted // the Session has expired, but is not removed yet
	}
	if it.qos == 0 {
		s.dropped(p.sc, it.msg, DropOffline)
		return Accepted
	}
	if !s.mayKeep(it) {
		return QuotaExceeded
	}
	mayRefuse := it.addressed || !s.keepsNewest()
	if !s.facts.has(uncounted) && (!mayRefuse || s.fits(it.msg.size())) && (!it.addressed || s.mailRecorded()) {
		k := it.keep()
		s.appendMailbox(p.sc, &k, p.waits())
		p.gave(s.box.id)
		return Accepted
	}
	s.enter(loading)
	return s.take(p, it)
}

// accept keeps k in the queue or, for a persistent Session, in the mailbox, and sends it if
// possible. op is notified when the mailbox has it. k must own its memory: see item.keep.
func (s *Session) accept(sc *Scratch, k *item, op *publishOp) {
	s.put(sc, k, op)
	if k.seq != 0 && s.sendKept(sc, k) {
		return
	}
	if s.queue(k) && s.started() && !s.paused.has(linkFull) && s.backlog.queued.Len() == 1 {
		s.pump(sc)
	}
}

// enqueue is accept without sending. It reports whether k is in the queue in RAM.
func (s *Session) enqueue(sc *Scratch, k *item, op *publishOp) bool {
	s.put(sc, k, op)
	return s.queue(k)
}

// put gives k its place in the mailbox. A Session without one only counts it.
func (s *Session) put(sc *Scratch, k *item, op *publishOp) {
	if k.addressed && !s.mailRecorded() {
		s.keepMailbox()
		tx := s.app.broker.store.Begin() // without the record the entry would be lost
		defer s.app.broker.store.End(tx)
		s.recordMail(op)
	}
	if s.persistent() {
		s.appendMailbox(sc, k, op)
	} else {
		s.count(1, k.msg.size(), false)
	}
}

// queuesInRAM reports whether the next entry of the mailbox is kept in RAM, too.
func (s *Session) queuesInRAM() bool {
	return !s.asleep() && s.link != nil && !s.behind() && (s.backlog == nil || s.backlog.queued.Len() < page)
}

// queue puts k behind what waits in RAM. If there is too much, k stays only in the mailbox, and
// queue returns false.
func (s *Session) queue(k *item) bool {
	if k.urgent() {
		s.hurry(k.seq)
	}
	b := s.pending()
	if k.seq != 0 && !s.queuesInRAM() {
		s.more().reader.behind = true
		s.relax()
		return false
	}
	if k.seq != 0 {
		s.more().reader.loaded = k.seq
	}
	b.queued.Push(*k)
	b.bytes += k.msg.size()
	return true
}
