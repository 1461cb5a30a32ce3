package broker

import (
	"sync"
	"time"
)

// overflow describes a mailbox that has dropped its oldest messages, or whose Session sleeps during
// a QoS 2 delivery.
type overflow struct {
	looked  uint64 // entries up to this one were removed, or must stay
	sent    uint64 // reader.sent of a sleeping Session
	dropped uint64 // messages dropped since the overflow began

	retry time.Duration // when to try again after a failure of the Store; 0 if there was none
}

// overflows holds the overflow of each Session whose facts say overflowing. There are few, so all other
// Sessions save the memory.
type overflows struct {
	mu sync.Mutex
	m  map[*Session]*overflow

	begun, failed sparseLog
}

// of returns the overflow of s, and creates one if there is none. s.mu must be held; it also guards
// the fields.
func (t *overflows) of(s *Session) *overflow {
	t.mu.Lock()
	defer t.mu.Unlock()
	o := t.m[s]
	if o == nil {
		o = new(overflow)
		if t.m == nil {
			t.m = make(map[*Session]*overflow)
		}
		t.m[s] = o
		s.facts |= overflowing
	}
	return o
}

// end removes the overflow of s. s.mu must be held.
func (t *overflows) end(s *Session) {
	if !s.facts.has(overflowing) {
		return
	}
	s.facts &^= overflowing
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.m, s)
}

// count counts messages that the full mailbox of s has dropped. It logs the first ones. s.mu must be
// held.
func (t *overflows) count(s *Session, messages int) {
	o := t.of(s)
	first := o.dropped == 0
	o.dropped += uint64(messages)
	b := s.app.broker
	if !first {
		return
	}
	if others, ok := t.begun.take(b.deadlines.now()); ok {
		b.cfg.Logger.Warn("mailbox_overflows", "client_id", s.clientID, "app", s.app.name, "connected", s.in(online),
			"max_queued_messages", s.bounds().messages, "max_queued_bytes", s.bounds().bytes, "others", others)
	}
}

// trimRetry is the pause before the next attempt after a failure of the Store.
const trimRetry = time.Minute

// fail records that the Store cannot say what to remove from the mailbox of s. s.mu must be held.
func (t *overflows) fail(s *Session, err error) {
	b := s.app.broker
	now := b.deadlines.now()
	t.of(s).retry = now + trimRetry
	if others, ok := t.failed.take(now); ok {
		b.cfg.Logger.Error("mailbox_unreadable", "client_id", s.clientID, "error", err, "others", others)
	}
}
