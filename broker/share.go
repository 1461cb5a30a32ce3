package broker

// sharedTries bounds how often another member is picked because the one before has just ended.
const sharedTries = 16

// offerShared offers the message to one member of its group. v5 4.8.2 leaves the choice to the
// server.
func (p *publishing) offerShared(g *group, it item) Result {
	if len(p.had) > 0 && p.reachedGroup(g) {
		return Accepted
	}
	for range sharedTries {
		sub, found := pickMember(g, &it)
		if !found {
			if p.App.broker.cfg.Router != nil {
				p.handAway(groupFilter(g), it.msg)
			}
			return Accepted
		}
		it.qos = min(it.msg.QoS, QoS(sub.Options.QoS()))
		it.retain = it.msg.Retain && sub.Options.RetainAsPublished()
		it.ids = nil
		if sub.ID != 0 {
			p.sc.ids = append(p.sc.ids[:0], sub.ID)
			it.ids = p.sc.ids
		}
		s := sub.Subscriber
		s.mu.Lock()
		if s.in(ended) || s.outlived() { // since it was picked
			s.mu.Unlock()
			continue
		}
		if it.qos > 0 && s.in(online|lingering) && s.lasting() && s.extra != nil && !s.extra.safe() {
			s.saveRecord(nil) // after a crash, a mailbox is scanned only if the record has the subscription
		}
		before := len(p.given)
		r := s.offerLocked(p, &it)
		if len(p.given) > before {
			p.gave(p.op.listed(groupMark(groupFilter(g))))
		}
		s.unlock(p.sc)
		return r
	}
	return QuotaExceeded
}

// pickMember picks a member of g, members of equal rank in turn. Its order of preference: connected
// with nothing waiting; connected with space to keep the message; connected; away with space; any
// other, which refuses the message.
//
// An owed message goes to a member with space rather than to a connected one without: if the node
// went down while it waited, nobody would send it again.
func pickMember(g *group, it *item) (m groupMember, found bool) {
	if m, found = g.Pick(memberIdle); found {
		return m, true
	}
	size := it.msg.size()
	keeps := func(m groupMember) bool { return memberKeeps(m, size) }
	both := func(m groupMember) bool { return memberConnected(m) && keeps(m) }
	order := [...]func(groupMember) bool{both, memberConnected, keeps, memberLives}
	if it.owed {
		order[1], order[2] = keeps, memberConnected
	}
	for _, ok := range order {
		if m, found = g.Pick(ok); found {
			return m, true
		}
	}
	return m, false
}

func memberIdle(m groupMember) bool {
	s := m.Subscriber
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.in(online) && s.paused == 0 && s.caughtUp() && s.windowOpen()
}

// memberConnected reports whether a member is connected, and not treated as if it were away.
func memberConnected(m groupMember) bool {
	s := m.Subscriber
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.in(online) && !s.client.has(unawaited)
}

func memberKeeps(m groupMember, size int) bool {
	s := m.Subscriber
	s.mu.Lock()
	defer s.mu.Unlock()
	return !s.in(ended) && !s.outlived() && s.fits(size)
}

func memberLives(m groupMember) bool {
	s := m.Subscriber
	s.mu.Lock()
	defer s.mu.Unlock()
	return !s.in(ended) && !s.outlived()
}

// handOn gives a message that a member has left unacknowledged to another member, v5 4.8.2. If its
// publisher still waits, handOn answers it. If all members are full, the message may come here
// again, but not forever.
func (a *App) handOn(sc *Scratch, it item) {
	op := it.op
	if it.owed = it.owed || op == nil; it.owed {
		op = nil // it belongs to an earlier offer, whose publisher has been answered
	}
	it.seq, it.log, it.dup, it.released, it.unsafe, it.op = 0, 0, false, false, nil, nil
	switch {
	case a.broker.cfg.Router == nil:
	case op == nil: // members in other shards may be connected while those here are away
		a.broker.consigned.add(&Forward{App: a.name, Message: it.msg, Group: groupFilter(it.group)})
		return
	case it.group.Len() == 0:
		a.handAway(groupFilter(it.group), it.msg, 0, false, op)
		return
	}
	p := publishing{sc: sc, Publish: Publish{App: a, Message: it.msg}, op: op, attended: op != nil}
	r := QuotaExceeded
	switch {
	case it.group.Len() == 0:
		r = Accepted
	case it.refused < sharedTries:
		r = p.offerAgain(it)
	}
	if op == nil && (!r.OK() || it.group.Len() == 0) {
		sc.drop(a, ConnectionID{App: a.name}, it.msg, DropSessionEnd)
	}
	if op != nil && !r.OK() {
		op.lack(it.group)
	}
	if p.op != nil { // if op is nil, the offer has made p.op, and nobody waits for it
		p.op.finish(r)
	}
}

// offerAgain is offerShared for a message that is handed on. If its QoS 2 publish is still under way, the new
// mailbox enters the receipt together with the message. Otherwise a repetition would reach the group again.
func (p *publishing) offerAgain(it item) Result {
	var rc *publishReceipt
	if p.op != nil {
		rc = p.op.receipt.Load()
	}
	if rc == nil {
		return p.offerShared(it.group, it)
	}
	tx := rc.store.Begin()
	defer rc.store.End(tx)
	p.handedOn = true
	r := p.offerShared(it.group, it)
	for _, mb := range p.given {
		rc.give(mb, func() {})
	}
	return r
}
