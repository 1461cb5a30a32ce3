package client

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker/mqtt/packet"
	"github.com/holdfast-mqtt/holdfast/internal/memnet"
)

// natTimeouts says how long each network keeps a silent connection. After that it drops its packets
// and tells nobody.
var natTimeouts = map[string]time.Duration{"home": 30 * time.Minute, "office": 8 * time.Minute, "mobile": 4 * time.Minute}

const (
	roundTrip = 300 * time.Millisecond
	radioTail = 5 * time.Second // traffic after a longer pause is a wake-up
)

// phone is the world around a real Client. The Client is told of a change of network, but not of a
// tunnel.
type phone struct {
	wg sync.WaitGroup

	mu                 sync.Mutex
	network            string
	tunnelEnd, downEnd time.Time
	link               *peer     // the connection that the server has; nil if none, or if its path is gone
	used               time.Time // when a packet last passed on it
	radio              time.Time
	wakeUps            map[string]int
	tunnels, restarts  int
}

func (ph *phone) with(f func()) {
	ph.mu.Lock()
	defer ph.mu.Unlock()
	f()
}

// transmit counts a wake-up, and returns when the packet gets through: TCP repeats it in a tunnel.
func (ph *phone) transmit() <-chan time.Time {
	ph.mu.Lock()
	defer ph.mu.Unlock()
	if time.Since(ph.radio) > radioTail {
		ph.wakeUps[ph.network]++
	}
	ph.radio = time.Now()
	return time.After(max(0, time.Until(ph.tunnelEnd)) + roundTrip)
}

// reachableLocked reports whether a push would arrive now.
func (ph *phone) reachableLocked() bool {
	return ph.link != nil && time.Since(ph.used) < natTimeouts[ph.network] && time.Now().After(ph.tunnelEnd)
}

// socket is the client's end. Once it is closed, no push arrives, whatever the server believes.
type socket struct {
	net.Conn
	ph     *phone
	closed bool // guarded by ph.mu
}

func (s *socket) Close() error {
	s.ph.with(func() { s.ph.link, s.closed = nil, true })
	return s.Conn.Close()
}

func (ph *phone) dial(ctx context.Context, _, _ string) (net.Conn, error) {
	select {
	case <-ph.transmit():
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	ph.mu.Lock()
	defer ph.mu.Unlock()
	if time.Now().Before(ph.downEnd) {
		return nil, syscall.ECONNREFUSED
	}
	near, far := memnet.Pipe()
	s, p := &socket{Conn: near, ph: ph}, &peer{Conn: far}
	ph.wg.Go(func() {
		for f, err := p.next(); err == nil; f, err = p.next() {
			<-ph.transmit()
			ph.with(func() {
				switch {
				case f.Type == packet.TypeConnect && !s.closed && time.Now().After(ph.downEnd):
					ph.link, ph.used = p, time.Now()
					p.send([]byte(welcome))
				case f.Type == packet.TypePingReq && ph.link == p && ph.reachableLocked():
					ph.used = time.Now()
					p.send(packet.AppendPingResp(nil))
				}
			})
		}
	})
	return s, nil
}

// day has 5 hours on the mobile network.
var day = []struct {
	network string
	hours   int
}{{"home", 7}, {"mobile", 1}, {"office", 4}, {"mobile", 1}, {"office", 4}, {"mobile", 3}, {"home", 4}}

// stepLocked lets things happen in one step: on average a tunnel of 20 s to 3 min each hour on the
// mobile network, and a restart of 30 s each day.
func (ph *phone) stepLocked(random *rand.Rand, step time.Duration) {
	if ph.network == "mobile" && random.Int64N(int64(time.Hour/step)) == 0 {
		ph.tunnels++
		ph.tunnelEnd = time.Now().Add(time.Duration(20+random.IntN(160)) * time.Second)
	}
	if random.Int64N(int64(24*time.Hour/step)) == 0 {
		if ph.reachableLocked() {
			ph.link.Reset()
		}
		ph.restarts++
		ph.link, ph.downEnd = nil, time.Now().Add(30*time.Second)
	}
}

// The time in which the server is down counts against the client.
func TestWeekOnAPhone(t *testing.T) {
	const step = 10 * time.Second
	synctest.Test(t, func(t *testing.T) {
		random := rand.New(rand.NewPCG(1, 2))
		ph := &phone{network: "home", wakeUps: make(map[string]int)}
		defer ph.wg.Wait()
		c, err := Start(Config{Addresses: []string{"mqtt://a"}, ClientID: "phone", Network: "home", DialContext: ph.dial})
		wantErr(t, err, nil)
		hours, covered, reached := map[string]int{}, map[string]int{}, map[string]int{}
		for i := range 7 * len(day) {
			name := day[i%len(day)].network
			if name != ph.network {
				ph.with(func() { ph.network, ph.link, ph.tunnelEnd = name, nil, time.Time{} })
				c.SetNetwork(name)
			}
			hours[name] += day[i%len(day)].hours
			for range day[i%len(day)].hours * int(time.Hour/step) {
				ph.with(func() {
					ph.stepLocked(random, step)
					if time.Now().After(ph.tunnelEnd) {
						covered[name]++
					}
					if ph.reachableLocked() {
						reached[name]++
					}
				})
				time.Sleep(step)
			}
		}
		wantErr(t, c.Close(), nil)
		ph.wg.Wait()
		t.Logf("%d tunnels, %d restarts", ph.tunnels, ph.restarts)
		equal(t, "an eventful week", ph.tunnels >= 20 && ph.restarts >= 3, true)
		for _, names := range [][]string{{"home"}, {"office"}, {"mobile"}, {"home", "office", "mobile"}} {
			percent, wakeUps := 100*sum(reached, names)/sum(covered, names), sum(ph.wakeUps, names)/sum(hours, names)
			result := fmt.Sprintf("%v: reachable %.2f %%, %.1f wake-ups an hour", names, percent, wakeUps)
			t.Log(result)
			if len(names) > 1 && (percent < 99 || wakeUps > 15) {
				t.Errorf("got %s, want at least 99 %% and at most 15", result)
			}
		}
	})
}

func sum(counts map[string]int, names []string) (n float64) {
	for _, name := range names {
		n += float64(counts[name])
	}
	return n
}
