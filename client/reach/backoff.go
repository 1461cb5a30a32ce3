package reach

import (
	"cmp"
	"math/rand/v2"
	"time"
)

// Windows of a Backoff.
const (
	firstWindow = 5 * time.Second
	busyWindow  = 30 * time.Second
	maxWindow   = 2 * time.Minute
)

// Stable is how long a connection must have lasted before [Backoff.Reset] is due. A server that
// accepts clients and drops them at once then sees them less and less often.
const Stable = 30 * time.Second

// Backoff says how long to wait before the next attempt. The zero value is ready. It is not safe
// for concurrent use.
//
// The time after a loss is cut into windows, each half as long again as the one before. A client
// tries once in each, at a place drawn from the whole window (full jitter), and keeps that place
// until Reset. So a crowd arrives evenly whenever its server returns. If each wait were drawn anew,
// most would come early and a few late, with a peak of twice the mean at best.
type Backoff struct {
	// First is the first window. Default 5 s. All clients of a server that is back at once return
	// within it.
	First time.Duration
	// Max is the longest window. Default 2 min.
	Max time.Duration

	window int64 // milliseconds; 0 before the first
	rest   int64 // milliseconds from the last attempt to the end of its window
	place  int64 // in 65,536ths of a window
	busy   bool
}

// Next returns the time to wait after a lost connection or a failed attempt.
func (b *Backoff) Next() time.Duration {
	if b.window == 0 {
		b.place, b.rest = rand.Int64N(1<<16), 0
		b.window = cmp.Or(b.First, firstWindow).Milliseconds()
	} else {
		b.window += b.window / 2
	}
	if b.busy {
		b.window, b.busy = max(b.window, busyWindow.Milliseconds()), false
	}
	b.window = max(2, min(b.window, cmp.Or(b.Max, max(b.First, maxWindow)).Milliseconds()))
	at := b.window * b.place >> 16
	wait := b.rest + at
	b.rest = b.window - at
	return time.Duration(wait) * time.Millisecond
}

// Busy records that the server has said that it is busy. The next window is 30 s or longer, unless
// Max is less.
func (b *Backoff) Busy() { b.busy = true }

// Reset begins again with the first window.
func (b *Backoff) Reset() { b.window, b.busy = 0, false }
