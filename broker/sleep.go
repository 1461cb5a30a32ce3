package broker

import (
	"math"
	"sync/atomic"
	"time"

	"github.com/holdfast-mqtt/holdfast/internal/usage"
)

// flash counts the Sessions that have just lost their connection. They stay in RAM, within bounds,
// so that a client that soon returns needs nothing from the Store.
type flash struct {
	count, bytes         atomic.Int64
	nodeCount, nodeBytes *usage.Count // of all shards of the node; nil outside a cluster
}

// fits reports whether there is space for a Session of that many bytes.
func (f *flash) fits(cfg *Config, bytes int) bool {
	count, used := f.count.Load(), f.bytes.Load()
	if f.nodeCount != nil {
		count, used = f.nodeCount.Own(), f.nodeBytes.Own()
	}
	return count < int64(cfg.FlashSessions) && used+int64(bytes) <= int64(cfg.FlashBytes)
}

// take counts a Session of that many bytes, even if there is no space: sometimes a Session has to
// stay.
func (f *flash) take(x *extra, bytes int) {
	f.giveBack(x)
	f.count.Add(1)
	x.flash = int32(min(bytes, math.MaxInt32))
	f.bytes.Add(int64(x.flash))
}

// giveBack reverses take.
func (f *flash) giveBack(x *extra) {
	if x.flash > 0 {
		f.count.Add(-1)
		f.bytes.Add(-int64(x.flash))
		x.flash = 0
	}
}

// goOffline handles the loss of a lasting Session's connection. It returns the Will if that must be
// published now.
func (s *Session) goOffline(sc *Scratch) (due *Will) {
	x := s.more()
	now := s.app.broker.deadlines.now()
	x.sleptAt = s.app.broker.deadlines.wallNow().UnixNano()
	x.at.slow, x.at.will, x.at.release = 0, 0, 0
	if x.will != nil {
		if x.will.Delay > 0 {
			x.at.will = now + x.will.Delay
		} else {
			due, x.will = x.will, nil
		}
	}
	if x.will != nil || x.record.will || x.record.expiry != s.expiry {
		s.saveRecord(nil) // so that the delay continues after a restart
	}
	s.linger(sc)
	return due
}

// linger keeps an off-line Session awake for a while, or puts it to sleep if too many are awake.
func (s *Session) linger(sc *Scratch) {
	b := s.app.broker
	x := s.more()
	b.flash.giveBack(x)
	x.at.expiry = 0
	if s.expiry != NeverExpires {
		x.at.expiry = b.deadlines.of(x.awaySince().Add(time.Duration(s.expiry) * time.Second))
	}
	x.at.doze = b.deadlines.now()
	bytes := s.footprint()
	if b.flash.fits(&b.cfg, bytes) {
		x.at.doze += b.cfg.FlashTimeout
	} else if s.retreat(sc) {
		return
	}
	b.flash.take(x, bytes)
	s.schedule()
}

// retreat frees the RAM of an off-line Session. The Session goes to sleep or, if it has a Will to
// publish, stays with little more than that. It returns false if the Session must stay for now; it
// is tried again after a second.
func (s *Session) retreat(sc *Scratch) bool {
	x := s.more()
	if !s.in(lingering) || !s.persistent() || s.underWay != 0 || s.backlog != nil && s.backlog.waiting.Len() > 0 || x.unfinished() {
		x.at.doze = s.app.broker.deadlines.now() + time.Second
		return false
	}
	if x.will == nil {
		s.doze(sc)
		return true
	}
	x.at.doze = 0
	sc.of(s.app).inflight.add(-s.unload(&s.box))
	s.app.broker.flash.take(x, s.footprint())
	s.schedule()
	return true
}

// doze puts an off-line Session to sleep. There must be no Will, and nothing unfinished. Its state is
// in the Store, and only its subscriptions stay in RAM.
func (s *Session) doze(sc *Scratch) {
	b := s.app.broker
	x := s.more()
	if s.box.count == 0 {
		s.facts &^= leftGroup
	}
	s.saveRecord(nil)
	if s.begun() || s.facts.has(overflowing) {
		b.overflows.of(s).sent = x.reader.sent
	}
	b.flash.giveBack(x)
	b.deadlines.set(x, 0)
	sc.of(s.app).inflight.add(-s.dropWindow())
	if s.facts.has(hasMail) && !s.mailRecorded() {
		s.facts |= mailUnrecorded
	}
	s.epoch.Store(0)
	s.slept = uint32(x.awaySince().Unix())
	indexed := 0
	for i := range s.subs {
		if s.app.logged(&s.subs[i]) {
			s.app.removeFromIndex(s.subs[i].TopicFilter, s)
			continue
		}
		indexed++
	}
	orphan := s.orphaned()
	s.enter(asleep)
	switch {
	case indexed == 0 && !s.facts.has(leftGroup): // in the Store alone, it would expire unnoticed
		s.app.shelve(s, orphan)
		s.app.usage.sessions.Add(-1)
		s.app.hold(-int(s.box.count), -int(s.box.bytes))
		b.overflows.end(s)
		s.enter(ended)
		sc.gone = append(sc.gone, s)
	case s.expiry != NeverExpires:
		b.sweeper.expect(s.ends())
	}
}

// ends returns when a sleeping Session expires, on the broker's clock. 0 means never, or that the
// Session does not sleep.
func (s *Session) ends() time.Duration {
	if !s.in(asleep) || s.expiry == NeverExpires {
		return 0
	}
	// Rounded up: it must not end early.
	return s.app.broker.deadlines.of(time.Unix(int64(s.slept)+int64(s.expiry)+1, 0))
}

// outlived reports whether the Session has expired in its sleep.
func (s *Session) outlived() bool {
	ends := s.ends()
	return ends != 0 && ends <= s.app.broker.deadlines.now()
}
