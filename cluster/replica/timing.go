package replica

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"
)

// tick is how often conditions are checked that have no event. Raft sends a heartbeat every one to
// two ticks.
func (c *Config) tick() time.Duration { return c.Timeout / 10 }

// lease is for how long a leader relies on a promise of Timeout. The rest allows for clocks that run at
// different speeds.
func (c *Config) lease() time.Duration { return c.Timeout - c.Timeout/20 }

// stall is how long a write to the log may take before the node leaves the shard to the others.
func (c *Config) stall() time.Duration { return c.Timeout * 8 / 5 }

// patience is how long the node waits for a peer or a database that is alive but makes no progress.
func (c *Config) patience() time.Duration { return 6 * c.Timeout }

// origin is far enough back for an uptime to be positive under a fake clock, too.
var origin = time.Now().Add(-100 * 365 * 24 * time.Hour)

// uptime reads the monotonic clock, which goes on while the process is stopped.
func uptime() time.Duration { return time.Since(origin) }

// pause waits for d. It returns false if ctx has ended.
func pause(ctx context.Context, d time.Duration) bool {
	if d > 0 {
		select {
		case <-ctx.Done():
		case <-time.After(d):
		}
	}
	return ctx.Err() == nil
}

// spread returns d or up to a quarter less, so that the shards of a node do not all work at once.
func spread(d time.Duration) time.Duration { return d - rand.N(d/4) }

// rate spreads bytes over time.
type rate struct {
	perSecond int64

	mu   sync.Mutex
	free time.Time // when all earlier bytes have had their time
}

// wait blocks until n bytes may be sent. It returns false if ctx has ended.
func (r *rate) wait(ctx context.Context, n int) bool {
	r.mu.Lock()
	now := time.Now()
	d := max(r.free.Sub(now), 0)
	r.free = now.Add(d + time.Duration(int64(n)*int64(time.Second)/r.perSecond))
	r.mu.Unlock()
	return pause(ctx, d)
}
