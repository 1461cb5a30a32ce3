package mqttlink

import (
	"hash/maphash"
	"sync"
	"time"
)

// fingerprint stands for the local Topic Name and the payload of a message.
type fingerprint uint64

var fingerprintSeed = maphash.MakeSeed()

func fingerprintOf(localName string, payload []byte) fingerprint {
	return fingerprint(maphash.String(fingerprintSeed, localName)*31 + maphash.Bytes(fingerprintSeed, payload))
}

const (
	// maxTraces bounds each of the two generations of a memory. Beyond it the older one is forgotten early.
	maxTraces = 1 << 15
	// suspectCopies is how many equal messages within the window look like a circle.
	suspectCopies = 16
	// warnCopies is how many equal messages in a row, each within the window of the last, get a warning.
	warnCopies = 2 * suspectCopies
)

// memory recognises messages that come back without their marks. The difficulty is that a device
// may well send the same message twice. So what ordinary clients publish is never dropped, and
// each message that was sent accounts for at most one that comes back. It is safe for concurrent use.
type memory struct {
	window time.Duration // negative means that nothing is remembered

	mu         sync.Mutex
	young, old map[fingerprint]*trace
	turned     time.Time // when young was begun
	trial      trial
}

// trace is what is known of equal messages.
type trace struct {
	first, last time.Time // when one crossed

	own     int32 // sent without a mark for a client of this broker, and not back yet
	transit int32 // all others that were sent, and are not back yet
	mirrors int32 // expected from the remote broker itself

	passed int // fetched although they may go round

	returns, pulls tally // those that came from other bridges, and through this Link
}

// tally counts the events of one window.
type tally struct {
	since time.Time
	n     int
}

func (t *tally) add(now time.Time, window time.Duration) int {
	if now.Sub(t.since) > window {
		*t = tally{since: now}
	}
	t.n++
	return t.n
}

// findLocked returns the trace of f, or nil if no such message has crossed within the window.
func (m *memory) findLocked(f fingerprint, now time.Time) *trace {
	t := m.young[f]
	if t == nil {
		t = m.old[f]
	}
	if t == nil || now.Sub(t.last) > m.window {
		return nil
	}
	return t
}

// touchLocked notes that a message crosses, and returns its trace.
func (m *memory) touchLocked(f fingerprint, now time.Time) *trace {
	t := m.findLocked(f, now)
	if t == nil {
		t = &trace{first: now}
	}
	if m.young == nil || len(m.young) >= maxTraces || now.Sub(m.turned) > m.window.Abs() {
		m.old, m.young, m.turned = m.young, make(map[fingerprint]*trace), now
	}
	t.last, m.young[f] = now, t
	return t
}

// sent notes an outgoing message. own means that a client of this broker has published it, and that it
// leaves without a mark. echoed means that the remote broker will send it back.
func (m *memory) sent(f fingerprint, own, echoed bool) {
	if m.window < 0 {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	t := m.touchLocked(f, time.Now())
	if own {
		t.own++
	} else {
		t.transit++
	}
	if echoed {
		t.mirrors++
	}
}

// returned reports whether a message that another bridge publishes now is one that this Link has sent.
func (m *memory) returned(f fingerprint) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	now := time.Now()
	t := m.findLocked(f, now)
	return t != nil && t.redeem(now.Before(m.trial.proven))
}

// circles is like returned, for a message that the Link is about to send. In a cluster, the Guard that has
// seen it arrive may be on another node. circles also conducts the trials.
func (m *memory) circles(f fingerprint, arrived time.Time) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	now := time.Now()
	t := m.findLocked(f, now)
	if t == nil || arrived.UnixMilli() < t.first.UnixMilli() { // it was here before any had left
		return false
	}
	m.trial.observe(f, arrived, now)
	if t.redeem(now.Before(m.trial.proven)) {
		return true
	}
	if n := t.returns.add(now, m.window); n >= suspectCopies {
		m.trial.begin(f, now, now.Sub(t.returns.since)/time.Duration(n))
	}
	return false
}

// redeem reports whether a message that was sent accounts for one that has come, and counts it as back.
// proven means that there is known to be a circle.
func (t *trace) redeem(proven bool) bool {
	switch {
	case t.own > 0:
		t.own--
	case t.transit > 0 && proven:
		t.transit--
	default:
		return false
	}
	t.mirrors++ // in a circle of two-way bridges, a second copy goes round the other way
	return true
}

// mirrored reports whether a message from the remote broker is a copy of one that has been here.
// leaks means that another broker may fetch it from here without a mark. No Link sends it then, and so no
// trial is possible: there is only a bound on equal messages. A circle that is slow, as after a burst, stays
// below it, and looks just like devices that repeat themselves. doubtful is true once for such a message.
func (m *memory) mirrored(f fingerprint, leaks bool) (drop, doubtful bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	now := time.Now()
	if t := m.findLocked(f, now); t != nil && t.mirrors > 0 {
		t.mirrors--
		return true, false
	}
	if m.window < 0 || !leaks && !now.Before(m.trial.proven) {
		return false, false
	}
	t := m.touchLocked(f, now)
	if t.pulls.add(now, m.window) > suspectCopies {
		return true, false
	}
	t.passed++
	return false, t.passed == warnCopies
}

// hold returns how long the Link must send nothing because of a trial.
func (m *memory) hold() time.Duration {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.trial.round == 0 {
		return 0
	}
	return time.Until(m.trial.resume)
}
