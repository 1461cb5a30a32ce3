package broker

import "time"

// alarms are the times at which something must be done for a Session, on the broker's clock. 0 means
// that there is nothing to do.
type alarms struct {
	will    time.Duration // publish the delayed Will
	expiry  time.Duration // end the Session, which has no connection
	slow    time.Duration // check how long publishers have waited: see checkWaits
	doze    time.Duration // put the Session to sleep
	release time.Duration // continue deliveries that are held back: see reconnects.go
	log     time.Duration // read the broadcast log again after a failure of the Store
	spare   time.Duration // drop the mailbox if it is not needed, or forget that there was one: see spareMailbox
}

// first returns the earliest alarm.
func (a *alarms) first() time.Duration {
	at := a.will
	for _, t := range [...]time.Duration{a.expiry, a.slow, a.doze, a.release, a.log, a.spare} {
		at = earlier(at, t)
	}
	return at
}

// rings reports whether the time of an alarm has come.
func rings(at, now time.Duration) bool { return at != 0 && at <= now }

// rang is rings for an alarm that it then switches off.
func rang(at *time.Duration, now time.Duration) bool {
	if !rings(*at, now) {
		return false
	}
	*at = 0
	return true
}

// schedule sets the Session's deadline to its first alarm.
func (s *Session) schedule() { s.app.broker.deadlines.set(s.extra, s.extra.at.first()) }

// onDeadline is called when a Session's deadline has come.
func (b *Broker) onDeadline(s *Session) {
	b.withScratch(func(sc *Scratch) {
		s.mu.Lock()
		if !s.in(awake) || s.extra == nil {
			s.mu.Unlock()
			return
		}
		x := s.extra
		now := b.deadlines.now()
		if rings(x.at.expiry, now) && s.link == nil {
			s.finish(sc)
			return
		}
		var will *Will
		if rang(&x.at.will, now) {
			tx := b.store.Begin() // the Will is published and removed from the record, or neither
			defer b.store.End(tx)
			will, x.will = x.will, nil
			x.at.doze = now + time.Second
			s.saveRecord(nil)
		}
		if rang(&x.at.slow, now) {
			s.checkWaits(sc, now)
		}
		if rang(&x.at.release, now) {
			s.paused &^= heldBack
			s.pump(sc)
		}
		if rang(&x.at.log, now) {
			s.pump(sc)
		}
		if rang(&x.at.spare, now) {
			s.pump(sc)
		}
		if rings(x.at.doze, now) {
			s.retreat(sc)
		}
		if !s.asleep() {
			s.schedule()
		}
		s.unlock(sc)
		if will != nil {
			b.publishWill(sc, s, will)
		}
	})
}
