package broker

// sharedTries bounds how often another member is picked because the one before has just ended.
const sharedTries = 16

// offerShared offers the message to one member of its group. v5 4.8.2 leaves the choice to the
// server.
func (p *publishing) offerShared(g *group, it item) Result {
	hasIt := func(m groupMember) bool {
		mb, _ := m.Subscriber.who().(Mailbox)
		return p.reachedBox(mb)
	}
	if len(p.had) > 0 && g.Any(hasIt) {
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
		r := s.offerLocked(p, &it)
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
	if it.group.Len() == 0 && a.handAway(groupFilter(it.group), it.msg, 0, op) {
		return
	}
	p := publishing{sc: sc, Publish: Publish{App: a, Message: it.msg}, op: op, attended: op != nil}
	r := QuotaExceeded
	switch {
	case it.group.Len() == 0:
		r = Accepted
	case it.refused < sharedTries:
		r = p.offerShared(it.group, it)
	}
	if op == nil && (!r.OK() || it.group.Len() == 0) {
		sc.drop(a, ConnectionID{App: a.name}, it.msg, DropSessionEnd)
	}
	if p.op != nil { // if op is nil, the offer has made p.op, and nobody waits for it
		p.op.finish(r)
	}
}

// scanPage is how many entries are read at a time from the mailbox of an ended Session.
const scanPage = 64

// sharedScan searches the mailbox of an ended Session for messages of Shared Subscriptions, which
// are owed to other members.
type sharedScan struct {
	app   *App
	box   Mailbox  // 0 means none
	after uint64   // entries up to this one have been dealt with
	until uint64   // later entries belong to the mailbox's new owner
	sent  uint64   // entries up to this one may have been sent to the client
	erase bool     // the mailbox is deleted afterwards
	heir  *Session // has the mailbox now; nil if nobody has
}

// ownedAfter returns the entry after which a mailbox may hold messages that its Session owes to
// others. Entries up to loaded are in RAM. Entries before dropBefore were owed by an older Session.
func ownedAfter(loaded, dropBefore uint64) uint64 {
	if dropBefore == noSession {
		return loaded
	}
	return max(loaded, max(dropBefore, 1)-1)
}

// scanned records that one scan of the mailbox has finished.
func (s *Session) scanned() {
	var heir *Session
	s.app.broker.withScratch(func(sc *Scratch) {
		s.mu.Lock()
		s.extra.scans--
		if heir = s.extra.heir; heir == nil && !s.in(ended) {
			s.goOnWaiting(sc)
		}
		s.unlock(sc)
	})
	if heir != nil {
		heir.scanned()
	}
}

// run starts the scan. It does not block.
func (c sharedScan) run() {
	b := c.app.broker
	b.store.Load(c.box, c.after, scanPage, pageBytes, func(es []Entry, more bool, err error) {
		if err != nil {
			b.cfg.Logger.Error("mailbox_unreadable", "mailbox", uint64(c.box), "error", err)
		}
		b.withScratch(func(sc *Scratch) {
			for i := range es {
				c.handOn(sc, &es[i])
			}
		})
		switch {
		case more && len(es) > 0 && es[len(es)-1].Seq < c.until:
			c.after = es[len(es)-1].Seq
			c.run()
		case c.erase:
			b.store.DeleteMailbox(c.box, nil)
		case c.heir != nil:
			c.heir.scanned()
		}
	})
}

func (c *sharedScan) handOn(sc *Scratch, e *Entry) {
	// A QoS 2 message that was sent to this client must not go to another: v5 [MQTT-4.8.2-5].
	if e.Group == "" || e.QoS == 2 && e.Seq <= c.sent || e.Seq > c.until {
		return
	}
	if !c.erase { // whoever reads the mailbox hands on what is left: see pageRequest.add
		st := c.app.broker.store
		tx := st.Begin()
		defer st.End(tx)
		defer st.Remove(c.box, e.Seq, e.Message.Body)
	}
	if g := c.app.index.Group(e.Group); g != nil {
		c.app.handOn(sc, item{msg: e.Message, group: g})
		return
	}
	if !c.app.handAway(e.Group, e.Message, 0, nil) {
		sc.drop(c.app, ConnectionID{App: c.app.name}, e.Message, DropSessionEnd)
	}
}
