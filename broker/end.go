package broker

// Leave says how a Network Connection ended.
type Leave struct {
	// Graceful means that the client sent a DISCONNECT, or the like, and wants no Will published.
	Graceful bool
	// Expiry replaces the Session Expiry Interval if it is not nil.
	Expiry *uint32
	// Reason is why the connection ended, for hooks. nil means unknown.
	Reason error
}

// Detach records that the connection with that epoch has ended. It does nothing if a newer
// connection owns the Session.
func (s *Session) Detach(sc *Scratch, epoch uint64, how Leave) {
	s.mu.Lock()
	if s.epoch.Load() != epoch || !s.in(online) {
		s.mu.Unlock()
		return
	}
	if how.Expiry != nil && s.lasting() { // v5 3.14.2.2.2: a Session that was to end with the connection still does
		s.expiry = s.app.broker.clampExpiry(*how.Expiry)
	}
	if x := s.extra; x != nil && how.Graceful {
		x.will = nil // v5 [MQTT-3.14.4-3], v3.1.1 [MQTT-3.1.2-10]
	}
	s.offline(sc, Disconnected{Graceful: how.Graceful, Reason: how.Reason, Ended: !s.lasting()})
	if !s.lasting() {
		s.finish(sc)
		return
	}
	s.releaseWaiting(sc)
	tx := s.app.broker.store.Begin() // the Will is published and removed from the record, or neither
	will := s.goOffline(sc)
	s.unlock(sc)
	if will != nil {
		s.app.broker.publishWill(sc, s, will)
	}
	s.app.broker.store.End(tx)
}

// offline records that the Session has no connection any more, and tells hooks. e.ConnectionID is
// filled in.
func (s *Session) offline(sc *Scratch, e Disconnected) {
	s.traceDisconnected(&e)
	if h := sc.hooks; h != nil && len(h.disconnected) > 0 {
		e.ConnectionID = s.connection()
		tell(h.disconnected, &e)
	}
	if gone := s.subs.dropFleeting(); len(gone) > 0 {
		s.unindex(gone)
	}
	s.groundLane(sc)
	s.enter(lingering)
	s.app.left(s.client.has(internal))
}

// DropWill drops the Will of a client that has taken leave gracefully, before Detach is called.
// Earlier publishes of the client may still be waiting then, and the connection could end in
// another way meanwhile. It does nothing if a newer connection owns the Session.
func (s *Session) DropWill(epoch uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.epoch.Load() == epoch && s.in(online) && s.extra != nil {
		s.extra.will = nil
	}
}

// finish ends the Session for good. It is called with s.mu held and unlocks it. A Session that is
// asleep must have expired. If it owes messages to the other members of a group, it wakes first, since
// only its record says which: see recordRequest.expired.
func (s *Session) finish(sc *Scratch) {
	b := s.app.broker
	if s.asleep() && s.mayOweGroup() && (s.box.count > 0 || s.facts.has(uncounted)) {
		s.enter(loading)
		s.unlock(sc)
		return
	}
	var orphan *SessionRecord
	if s.leavesMail() {
		orphan = &SessionRecord{Mailbox: s.box.id, Next: s.box.next, Head: 1}
		if !s.asleep() {
			orphan = s.makeRecord()
			orphan.Will, orphan.WillAt = nil, 0
		}
		b.orphan(orphan)
	}
	left := s.retire(sc)
	s.mu.Unlock()
	tx := b.store.Begin() // the Will is published if and only if the Session ends
	s.app.forgetStored(s, func() {
		if orphan == nil {
			left.erase()
			return
		}
		left.box = left.had.id
		if left.scan.box == 0 { // else it is unknown how much of it is for others
			s.app.shelf.put(shelfHour(orphan.SleptAt/1000, orphan.Expiry), shelved{messages: int64(left.had.count), bytes: int64(left.had.bytes)})
		}
		b.store.SaveSession(s.key(), orphan, nil)
	})
	left.settle(sc)
	b.store.End(tx)
}

// leavesMail reports whether the mailbox of an ending Session holds messages addressed to the
// device. Those are kept for it.
func (s *Session) leavesMail() bool {
	switch {
	case !s.facts.has(hasMail):
		return false
	case s.asleep():
		return s.box.count > 0 || s.facts.has(uncounted)
	}
	return s.behind() || s.extra != nil && s.extra.reader.mail > 0
}

// forgetStored removes s from the registry, after it has called first to change the Store. Both
// happen under the shard's lock, so whoever connects next with this Client Identifier reads the
// Store after the change.
func (a *App) forgetStored(s *Session, first func()) {
	sh := a.shard(s.clientID)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	if sh.m[s.clientID] != s {
		return
	}
	first()
	delete(sh.m, s.clientID)
}

// retire takes the Session out of service. It must not have ended yet. s.mu must be held.
func (s *Session) retire(sc *Scratch) leftovers {
	left := leftovers{session: s, subs: s.subs, had: s.box, stored: s.box.id != 0 || s.recorded()}
	s.app.broker.overflows.end(s)
	s.app.hold(-int(s.box.count), -int(s.box.bytes))
	if !s.asleep() && s.behind() && s.mayOweGroup() {
		r := &s.extra.reader
		c := sharedScan{app: s.app, box: s.box.id, after: ownedAfter(r.loaded, r.dropBefore), until: s.box.next - 1, sent: r.sent}
		if c.after < c.until { // an empty scan would have the key of the one before it
			left.scan = c
		}
	}
	s.subs = nil
	s.app.usage.sessions.Add(-1)
	if s.asleep() {
		s.epoch.Store(0)
		s.enter(ended)
		return left
	}
	if s.link != nil {
		s.app.broker.takeovers.Add(1)
		s.link.End(ErrTakenOver)
		s.offline(sc, Disconnected{Reason: ErrTakenOver, Ended: true})
	}
	s.epoch.Store(0)
	s.enter(ended)
	if x := s.extra; x != nil {
		left.will, x.will = x.will, nil
		left.shared, x.refused = x.refused, nil
		x.at = alarms{}
		s.app.broker.deadlines.set(x, 0)
		s.app.broker.flash.giveBack(x)
	}
	left.takeWindow(sc)
	left.takeBacklog(sc)
	return left
}
