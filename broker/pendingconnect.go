package broker

import (
	"sync/atomic"
)

// pendingConnect is a client that its App has admitted, on its way to a Session: enter finds the
// Session, takeIn decides whether it continues, and attach gives it the client's Link. In between, the
// client may have to wait for the Store.
type pendingConnect struct {
	*Connect // nil if the Session is to end: see EndSession
	done     func(Connected)
}

// enter connects the client to the Session of its Client Identifier, now or when the Session's record
// has been loaded. An older connection may first finish what it has sent: a client that says DISCONNECT and
// connects again at once is not taken over.
func (p pendingConnect) enter(sc *Scratch) { p.enterAfter(sc, 0, maxTakeoverWaits) }

// maxTakeoverWaits is for how many older connections a client waits: another may get the Session meanwhile.
const maxTakeoverWaits = 2

// enterAfter is enter for a client that has waited for the connection with that epoch, and may wait for some more.
func (p pendingConnect) enterAfter(sc *Scratch, finished uint64, waits int) {
	s := p.App.obtain(sc, p.ClientID)
	if epoch := s.epoch.Load(); s.in(online) && epoch != finished && waits > 0 {
		if older, ok := s.link.(InputFinisher); ok {
			older.FinishInput(func() { p.App.broker.withScratch(func(sc *Scratch) { p.enterAfter(sc, epoch, waits-1) }) })
			s.unlock(sc)
			return
		}
	}
	if s.in(opening | asleep) {
		p.await(sc, s)
		return
	}
	p.takeIn(sc, s)
}

// await makes the client wait until the record of s is loaded. If s is asleep, it wakes. It is called
// with s.mu held and unlocks it.
func (p pendingConnect) await(sc *Scratch, s *Session) {
	if s.asleep() {
		s.enter(loading)
	}
	x := s.more()
	older := x.connect // only the newest one gets the Session
	if p.Connect != nil && p.Mark != "" && older != nil && (older.Connect == nil || older.Mark != p.Mark) {
		s.unlock(sc)
		p.done(Connected{Err: ErrOccupied})
		return
	}
	x.connect = &p
	s.unlock(sc)
	if older != nil {
		older.done(Connected{Err: ErrTakenOver})
	}
}

// takeIn connects the client to s, which is in RAM, or to a new Session in its place. It is called
// with s.mu held and unlocks it.
func (p pendingConnect) takeIn(sc *Scratch, s *Session) {
	switch {
	case p.Mark != "" && s.note() != p.Mark && (s.link != nil || !s.orphaned()):
		s.unlock(sc)
		p.done(Connected{Err: ErrOccupied})
	case s.orphaned() && s.link == nil: // the mailbox becomes that of a new Session
		x := s.extra
		x.receipts.unstore(s.app.broker.store, s.box.id)
		x.receipts.m, x.reconnects, x.reader.dropBefore = nil, 0, s.box.next
		p.attach(sc, s, false)
	case p.CleanStart || !s.lasting():
		// If the Session ends with the connection that is being taken over, it does not continue:
		// v5 3.1.2.11.2, v3.1.1 [MQTT-3.1.2-6].
		s.mu.Unlock()
		p.replace(sc, s)
	default:
		p.attach(sc, s, true)
	}
}

// replace connects the client to a new Session in place of old.
func (p pendingConnect) replace(sc *Scratch, old *Session) {
	b := p.App.broker
	s := newSession(p.App, p.ClientID, beginning)
	takesOver := p.App.Connected(p.ClientID)
	tx := b.store.Begin() // the older Session's messages for others and its removal are stored together
	left, ok := p.App.replace(sc, old, s)
	if !ok {
		b.store.End(tx)
		p.enter(sc)
		return
	}
	if takesOver {
		b.takenOver(p.Connect)
	}
	p.App.usage.sessions.Add(1)
	left.settle(sc)
	b.store.End(tx)
	s.mu.Lock()
	var next *pendingConnect
	if s.extra != nil {
		next, s.extra.connect = s.extra.connect, nil
	}
	p.attach(sc, s, false)
	if next != nil {
		next.enter(sc)
	}
}

// attach makes the client's Link the connection of s. present means that s continues. It is called
// with s.mu held and unlocks it.
func (p pendingConnect) attach(sc *Scratch, s *Session, present bool) {
	b := p.App.broker
	resumed := p.Rebind && present && (s.link != nil || s.extra != nil && b.deadlines.wallNow().Sub(s.extra.awaySince()) <= b.cfg.FlashTimeout)
	will := p.takeOver(sc, s)
	var tx Tx
	if will != nil {
		tx = b.store.Begin() // the Will is published and removed from the record, or neither
	}
	s.enter(online)
	s.link = p.Link
	epoch := b.epochs.Add(1) // larger than any earlier one of this Client Identifier
	s.epoch.Store(epoch)
	p.adapt(sc, s)
	r := Connected{Session: s, Epoch: epoch, Present: present, Expiry: s.expiry, Seq: s.lastSeq(), ReceiveMaximum: s.limit, Note: s.note()}
	p.App.usage.connected.Add(1)
	s.traceConnected(p.Connect, present)
	sc.hooks.tellEstablished(s.connection(), p.Connect, &r, resumed)
	saving := p.save(s, r)
	if x := s.extra; x != nil && !s.persistent() && x.idle() {
		b.deadlines.set(x, 0)
		s.extra = nil
	}
	if s.client.has(kickedOut) {
		s.expiry = 0
	}
	if s.client.has(kicked) {
		s.link.End(ErrKicked)
	}
	s.client &^= kicked | kickedOut
	s.unlock(sc)
	if will != nil {
		b.publishWill(sc, s, will)
		b.store.End(tx)
	}
	if saving == nil || saving.early() {
		p.done(r)
	}
}

// takeOver ends the older connection of s, if there is one. It returns its Will if that must be
// published now. A Will whose delay has not passed is not published, because the Session continues:
// v5 [MQTT-3.1.3-9].
func (p pendingConnect) takeOver(sc *Scratch, s *Session) *Will {
	if s.link == nil {
		return nil
	}
	p.App.broker.takenOver(p.Connect)
	p.App.broker.takeovers.Add(1)
	s.link.End(ErrTakenOver)
	s.offline(sc, Disconnected{Reason: ErrTakenOver})
	if x := s.extra; x != nil && x.will != nil && x.will.Delay == 0 && !x.will.LostOnly {
		return x.will
	}
	return nil
}

// adapt gives s what its new client has asked for, and cancels what was scheduled while there was no
// connection.
func (p pendingConnect) adapt(sc *Scratch, s *Session) {
	b := p.App.broker
	s.client &= kicked | kickedOut
	if p.Pulls || p.NumberAll {
		s.client |= pulls
	}
	if p.Internal {
		s.client |= internal
	}
	lasted := s.lasting()
	if s.expiry = p.Expiry; s.lasting() {
		s.keepMailbox()
	} else if lasted && s.persistent() && s.app.logSubscription(s.subs) != nil {
		s.more().log.behind = true // the Session ends with this connection, but first gets what it missed
	}
	s.limit = uint16(b.cfg.MaxInflight)
	if p.ReceiveMaximum > 0 {
		s.limit = min(s.limit, p.ReceiveMaximum)
	}
	if s.extra != nil || p.Will != nil {
		x := s.more()
		b.flash.giveBack(x)
		x.will, x.at, x.sleptAt = p.Will, alarms{slow: x.at.slow}, 0
		if bl := s.backlog; bl != nil && bl.waiting.Len() > 0 {
			if w := x.waits; w != nil { // the new connection gets the full time to take something; waits already measured still count
				w.lastTook = b.deadlines.now()
			}
			s.watchWaits(sc)
		}
		s.schedule()
	}
	if p.Mark != "" {
		s.more().note = p.Mark
	}
	p.autoSubscribe(s)
}

// save saves in the record of s that the client is connected. It returns nil if nobody has to wait for
// that.
func (p pendingConnect) save(s *Session, r Connected) *connectSave {
	var has, needs recordState
	if s.extra != nil {
		has = s.extra.record
	}
	if s.persistent() {
		needs = recordState{saved: true, awake: true, expiry: s.expiry}
	}
	switch {
	case has == needs && p.Will == nil && s.persistent() == s.lasting(): // as for a client that soon comes back
		return nil
	case s.persistent():
		c := &connectSave{r: r, done: p.done}
		s.saveRecord(c)
		return c
	case s.extra.will != nil: // so that the Will is published if the node goes down
		c := &connectSave{r: r, done: p.done, onlyWill: true}
		s.saveRecord(c)
		return c
	default: // nothing is left of what was stored
		s.app.broker.store.DeleteSession(s.key(), 0, nil)
		s.extra.record = recordState{}
		s.subscriptionsChanged()
	}
	return nil
}

// connectSave is the write of the record of a Session whose client has just been attached. It is the
// Store's Commit.
type connectSave struct {
	r     Connected
	done  func(Connected)
	state atomic.Uint32 // as in appended

	onlyWill bool // the Session ends with its connection
}

// early reports whether the Store answered before its call returned. If not, Committed calls done.
func (c *connectSave) early() bool {
	return !c.state.CompareAndSwap(appendCalled, appendReturned) && c.state.Load() == appendSafe
}

// Committed implements Commit. If the Store has no space for the record, an existing Session
// continues with its older record, and a transient one has its Will only in RAM, until there is space. A new
// persistent Session would not survive a restart, and is refused.
func (c *connectSave) Committed(err error) {
	if err == nil || c.r.Present || c.onlyWill {
		if err != nil {
			c.r.Session.saveRecordLater(c.r.Epoch)
		}
		if c.state.Swap(appendSafe) == appendReturned {
			c.done(c.r)
		}
		return
	}
	c.state.Store(appendReturned)
	s := c.r.Session
	s.app.broker.withScratch(func(sc *Scratch) {
		s.mu.Lock()
		if s.epoch.Load() != c.r.Epoch || !s.in(online) {
			s.mu.Unlock()
			return
		}
		s.offline(sc, Disconnected{Reason: err, Ended: true}) // the front closes the connection
		s.extra.will = nil
		s.finish(sc)
	})
	c.done(Connected{Epoch: c.r.Epoch, Err: err}) // already counted out, here or when it was taken over
}
