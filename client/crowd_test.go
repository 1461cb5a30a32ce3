package client

import (
	"context"
	"flag"
	"io"
	"net"
	"slices"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-mqtt/holdfast/internal/memnet"
)

var crowd = flag.Int("crowd", 1000, "number of Clients in TestCrowdOfClients; 100,000 need some GB")

// Whole Clients lose their server for a minute. TestCrowd in package reach has 100,000 and many
// outages, with only their back-off.
func TestCrowdOfClients(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var mu sync.Mutex
		var conns []*memnet.Conn
		var logins []time.Duration
		back := time.Now()
		cfg := Config{Addresses: []string{"mqtt://a"}, Network: "home"}
		cfg.DialContext = func(context.Context, string, string) (net.Conn, error) {
			mu.Lock()
			defer mu.Unlock()
			if time.Now().Before(back) {
				return nil, syscall.ECONNREFUSED
			}
			near, far := memnet.PipeSize(128)
			conns, logins = append(conns, far), append(logins, time.Since(back))
			_, err := io.WriteString(far, welcome)
			return near, err
		}
		var wg sync.WaitGroup
		for range *crowd {
			c, err := Dial(t.Context(), cfg)
			wantErr(t, err, nil)
			wg.Add(1)
			time.AfterFunc(4*time.Minute, func() { defer wg.Done(); _ = c.Close() })
		}
		time.Sleep(time.Minute)
		mu.Lock()
		for _, c := range conns {
			c.Reset()
		}
		conns, logins, back = nil, nil, time.Now().Add(time.Minute)
		mu.Unlock()
		wg.Wait()
		equal(t, "clients that are back", len(logins), *crowd)
		// A slice of time has enough logins for chance not to make the peak, and lasts a second or more.
		took := slices.Max(logins) + 1
		counts := make([]int, max(1, min(*crowd/150, int(took/time.Second))))
		for _, at := range logins {
			counts[at*time.Duration(len(counts))/took]++
		}
		ratio := float64(slices.Max(counts)*len(counts)) / float64(*crowd)
		t.Logf("%d clients are back in %v, with a peak of %.2f times the mean", *crowd, took.Round(time.Second), ratio)
		if ratio > 2 || took < 10*time.Second {
			t.Errorf("got logins %v in %v, want them spread out", counts, took)
		}
	})
}
