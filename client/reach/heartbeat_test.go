package reach

import (
	"path/filepath"
	"slices"
	"testing"
	"time"
)

// pings returns the next n intervals in seconds, behind a NAT with that time-out.
func pings(d *Dialer, n, timeout int) (seconds []int) {
	h := d.Heartbeat(10 * time.Minute)
	for i := range n {
		if seconds = append(seconds, int(h.Interval().Seconds())); seconds[i] < timeout {
			h.Held()
		} else {
			h.Lost()
		}
	}
	return seconds
}

func TestHeartbeat(t *testing.T) {
	check := func(what string, got []int, want ...int) {
		t.Helper()
		if got = got[len(got)-len(want):]; !slices.Equal(got, want) {
			t.Errorf("%s: got %v, want %v", what, got, want)
		}
	}
	cfg := Config{Addresses: []string{"mqtt://a"}, Network: "mobile", File: filepath.Join(t.TempDir(), "networks.json")}
	d := newDialer(t, cfg)
	check("4 min", pings(d, 10, 240), 180, 225, 281, 210, 245, 183, 214, 229, 237, 237)
	d.SetNetwork("home")
	check("another network", pings(d, 8, 9999), 180, 225, 281, 351, 438, 547, 600, 600)
	d = newDialer(t, cfg)
	check("after a restart", pings(d, 2, 240), 237, 237)
	d.cfg.File = ""
	check("all lost", pings(d, 20, 0), 30, 30)
	check("the limit is gone", pings(d, 120, 9999), 600, 600)
}
