package reach

import "time"

const (
	minBeat   = 30  // seconds
	firstBeat = 180 // seconds
	trustFor  = 64  // answered pings after which a failed interval is approached again
)

// beat is what is known about how long a network keeps a silent connection.
type beat struct {
	Seconds int `json:"seconds"` // the interval; 0 means firstBeat
	Failed  int `json:"failed"`  // the interval that was last lost; 0 means none
	Streak  int `json:"streak"`  // pings answered since then, up to trustFor
}

// Heartbeat finds the longest time between pings that one network allows. It begins with 3 min and
// adds a quarter while pings are answered. After a loss it takes off a quarter, and then approaches
// the interval that failed to within a sixteenth. It is safe for concurrent use. Held and Lost may
// block to write Config.File.
type Heartbeat struct {
	d   *Dialer
	b   *beat // guarded by d.mu
	max int   // seconds
}

// Heartbeat returns the Heartbeat for a connection on the present network. Its interval is at least
// 30 s, but never above keepAlive.
func (d *Dialer) Heartbeat(keepAlive time.Duration) *Heartbeat {
	d.mu.Lock()
	defer d.mu.Unlock()
	return &Heartbeat{d: d, b: &d.round.network.Heartbeat, max: max(1, int(keepAlive/time.Second))}
}

func (h *Heartbeat) clamp(seconds int) int {
	if seconds == 0 {
		seconds = firstBeat
	}
	return min(max(seconds, minBeat), h.max)
}

// Interval returns how long the connection may be silent before a ping.
func (h *Heartbeat) Interval() time.Duration {
	h.d.mu.Lock()
	defer h.d.mu.Unlock()
	return time.Duration(h.clamp(h.b.Seconds)) * time.Second
}

// Held records that a ping after a whole interval of silence was answered.
func (h *Heartbeat) Held() {
	h.update(func(b *beat) {
		if b.Streak < trustFor {
			b.Streak++
		} else if b.Failed > 0 { // it may have been a tunnel, and not the network's limit
			b.Failed += b.Failed/16 + 1
		}
		if b.Failed > 2*h.max {
			b.Failed = 0
		}
		switch {
		case b.Failed <= 0:
			b.Seconds += b.Seconds / 4
		case b.Failed > b.Seconds+b.Seconds/16:
			b.Seconds += (b.Failed - b.Seconds) / 2
		}
	})
}

// Lost records that a ping after a whole interval of silence was not answered.
func (h *Heartbeat) Lost() {
	h.update(func(b *beat) { *b = beat{Seconds: b.Seconds * 3 / 4, Failed: b.Seconds} })
}

func (h *Heartbeat) update(change func(*beat)) {
	h.d.mu.Lock()
	before := h.clamp(h.b.Seconds)
	h.b.Seconds = before
	change(h.b)
	h.b.Seconds = h.clamp(h.b.Seconds)
	changed := h.b.Seconds != before
	h.d.mu.Unlock()
	if changed { // not for each ping: flash wears out
		h.d.save()
	}
}
