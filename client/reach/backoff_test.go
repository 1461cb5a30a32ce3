package reach

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

func TestBackoff(t *testing.T) {
	b := Backoff{window: 5000, rest: 2500, place: 0x8000}
	for i, want := range []int64{6250, 9375, 14062, 21094, 31640, 47460, 71190, 102714, 120000, 120000} {
		if got := b.Next().Milliseconds(); got != want {
			t.Errorf("wait %d: got %d ms, want %d", i+2, got, want)
		}
	}
	b.Reset()
	if got := b.Next(); got >= firstWindow {
		t.Errorf("after Reset: got %v, want less than %v", got, firstWindow)
	}
}

// peakOverMean returns the logins in the busiest second, divided by their mean from the server's
// return to the last login. newClient returns the waits of one client.
func peakOverMean(outage time.Duration, newClient func() func() time.Duration) float64 {
	const clients = 100_000
	var logins [maxWindow/time.Second + 1]int
	last := 0
	for range clients {
		next := newClient()
		at := next()
		for at < outage {
			at += 50*time.Millisecond + next() // a refused attempt takes a round trip
		}
		second := int((at - outage) / time.Second)
		logins[second]++
		last = max(last, second)
	}
	return float64(slices.Max(logins[:])*(last+1)) / clients
}

// 100,000 clients lose their server at the same moment.
func TestCrowd(t *testing.T) {
	for _, seconds := range []time.Duration{0, 2, 4, 11, 22, 30, 60, 100, 240, 600} {
		got := peakOverMean(seconds*time.Second, func() func() time.Duration { return new(Backoff).Next })
		t.Logf("outage of %d s: the peak is %.2f times the mean", seconds, got)
		if got > 2 {
			t.Errorf("outage of %d s: got a peak of %.2f times the mean, want 2 at most", seconds, got)
		}
	}
	got := peakOverMean(time.Minute, func() func() time.Duration {
		window := firstWindow / 2
		return func() time.Duration { window = min(2*window, maxWindow); return rand.N(window) }
	})
	t.Logf("outage of 60 s, each wait drawn anew from a doubling range: %.2f", got)
	if got <= 2 {
		t.Errorf("waits drawn anew: got %.2f, want the simulation to show their peak", got)
	}
}
