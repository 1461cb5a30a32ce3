package broker

// recordRequest is a request for the record of a Session that is loading. It is either known and was
// asleep, or has just been created, because somebody needs whatever the Store has under its Client
// Identifier.
type recordRequest struct{ session *Session }

// loaded receives the record, or nil if there is none. It continues whatever the record was loaded
// for. The Store may call it from any goroutine.
func (q recordRequest) loaded(r *SessionRecord, err error) {
	s := q.session
	s.app.broker.withScratch(func(sc *Scratch) {
		s.mu.Lock()
		s.done(loadRecord)
		s.enter(lingering)
		var p *pendingConnect
		if x := s.extra; x != nil {
			p, x.connect = x.connect, nil
		}
		if err != nil {
			q.failed(sc, p, err)
			return
		}
		if s.box.id != 0 && (r == nil || r.outlived(s.app.broker.deadlines.wallNow().UnixMilli())) {
			q.expired(sc, p, r)
			return
		}
		r = q.remains(r)
		if r != nil {
			s.restore(sc, r)
		}
		switch {
		case p == nil: // a publish has woken the Session
			q.goOn(sc, r)
			s.unlock(sc)
		case p.Connect == nil:
			s.finish(sc)
			if r == nil {
				err = ErrNoSession
			}
			p.done(Connected{Err: err})
		case r == nil:
			p.attach(sc, s, false)
		default:
			p.takeIn(sc, s)
		}
	})
}

// remains returns r while its Session lives. After its end it returns a record of the mailbox if that
// still holds messages addressed to the device, or else nil. A record without an expiry is that of a
// transient Session, whose Will was due if the node went down.
func (q recordRequest) remains(r *SessionRecord) *SessionRecord {
	b := q.session.app.broker
	switch {
	case r == nil || r.Expiry > 0 && !r.outlived(b.deadlines.wallNow().UnixMilli()):
		return r
	case r.Expiry > 0 && r.Mail && r.Count > 0:
		r.Will = nil
		b.orphan(r)
		return r
	}
	b.store.DeleteSession(q.session.key(), r.Mailbox, nil)
	return nil
}

// goOn stores the messages that arrived while the record was loading. If r is nil, they are addressed
// to a device without a Session, and need a new mailbox.
func (q recordRequest) goOn(sc *Scratch, r *SessionRecord) {
	s, b := q.session, q.session.app.broker
	tx := b.store.Begin() // the entries of a new mailbox would be lost without its record
	if r == nil {
		s.expiry = b.cfg.inboxExpiry()
		s.keepMailbox()
		x := s.more()
		x.sleptAt, x.reader.dropBefore = b.deadlines.wallNow().UnixNano(), noSession
		s.recordMail(nil)
	}
	s.goOnWaiting(sc)
	b.store.End(tx)
	s.linger(sc)
}

// expired ends a Session that has expired while its record was being loaded, and lets a waiting client
// begin another. It is called with the Session's mu held and unlocks it.
func (q recordRequest) expired(sc *Scratch, p *pendingConnect, r *SessionRecord) {
	if r != nil { // the record is kept for messages addressed to the device
		q.session.restore(sc, r)
	}
	q.session.finish(sc)
	switch {
	case p == nil:
	case p.Connect == nil: // an operator has ended the Session
		p.done(Connected{})
	default:
		p.enter(sc)
	}
}

// failed puts a Session whose record cannot be read back to sleep. It is called with the Session's mu
// held and unlocks it.
func (q recordRequest) failed(sc *Scratch, p *pendingConnect, err error) {
	s, b := q.session, q.session.app.broker
	if others, ok := b.unreadable.take(b.deadlines.now()); ok { // one message may have woken all Sessions
		b.cfg.Logger.Error("session_unreadable", "client_id", s.clientID, "error", err, "others", others)
	}
	s.refuseWaiting(StoreFailed)
	if s.box.id == 0 { // it is unknown whether there is one
		s.finish(sc)
	} else {
		left := leftovers{session: s}
		if s.extra != nil {
			left.shared = s.extra.refused
		}
		s.done(handOn)
		s.facts |= uncounted
		s.enter(asleep)
		s.mu.Unlock()
		left.settle(sc)
	}
	if p != nil {
		p.done(Connected{Err: err})
	}
}
