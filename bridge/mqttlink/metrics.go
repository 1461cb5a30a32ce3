package mqttlink

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/broker/metric"
)

// fate is what has become of a message at a Link.
type fate uint8

const (
	forwarded fate = iota
	looped
	refused
	oversized
	expired
	unrouted
	fates
)

var fateNames = [fates]string{"forwarded", "looped", "refused", "oversized", "expired", "unrouted"}

// stats counts what a Link does, and logs some of it. It is safe for concurrent use.
type stats struct {
	log *slog.Logger

	messages       [2][fates]atomic.Uint64 // by direction
	retries        [2]atomic.Uint64
	failures       atomic.Uint64
	connected      atomic.Uint64 // 1 or 0
	refusedFilters atomic.Uint64

	dropLines   [2][fates]rarely
	retryLines  [2]rarely
	circleLines rarely
}

// rarely lets something happen once a minute at most.
type rarely struct {
	mu   sync.Mutex
	next time.Time
}

func (r *rarely) due() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := time.Now()
	if now.Before(r.next) {
		return false
	}
	r.next = now.Add(time.Minute)
	return true
}

// drop notes that a message does not cross.
func (s *stats) drop(d direction, why fate, name string) {
	s.messages[d][why].Add(1)
	if why != expired && s.dropLines[d][why].due() {
		s.log.Warn("bridge_drops", "direction", d.String(), "reason", fateNames[why], "topic", shortened(name))
	}
}

// retry notes that the destination does not take a message at present.
func (s *stats) retry(d direction, name string, err error) {
	s.retries[d].Add(1)
	if s.retryLines[d].due() {
		s.log.Warn("bridge_waits", "direction", d.String(), "topic", shortened(name), "error", err)
	}
}

// shortened returns a copy of the beginning of a Topic Name, for the log.
func shortened(name string) string { return string([]byte(name[:min(len(name), 200)])) }

// Measure implements metric.Source for all Links that run with this Guard. It may wait a second for
// their Stores.
func (g *Guard) Measure(set *metric.Set) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	for _, l := range g.running() {
		l.measure(ctx, set)
	}
}

func (l *Link) measure(ctx context.Context, set *metric.Set) {
	s, name := &l.stats, l.cfg.Name
	set.Gauge("bridge_connected", "Whether a bridge is connected to its remote broker: 1 or 0.", "bridge").Count(s.connected.Load(), name)
	set.Counter("bridge_failures_total", "Connections of a bridge that were lost or could not be made.", "bridge").Count(s.failures.Load(), name)
	set.Gauge("bridge_subscriptions_refused", "Topic Filters that the remote broker has refused, or granted with a lower QoS.", "bridge").Count(s.refusedFilters.Load(), name)
	messages := set.Counter("bridge_messages_total", "Messages at a bridge by direction (in, out) and result: forwarded, or dropped as looped, refused, oversized, expired or unrouted.", "bridge", "direction", "result")
	retries := set.Counter("bridge_retries_total", "Times that the destination did not take a message, which the bridge then repeats.", "bridge", "direction")
	for _, d := range []direction{in, out} {
		retries.Count(s.retries[d].Load(), name, d.String())
		for f := range fates {
			messages.Count(s.messages[d][f].Load(), name, d.String(), fateNames[f])
		}
	}
	queued := set.Gauge("bridge_queued_messages", "Messages that wait for the remote broker.", "bridge")
	fill := set.Gauge("bridge_queue_fill_ratio", "How full the queue of a bridge is; at 1 it has reached a bound.", "bridge")
	for _, c := range l.broker.ClientsOf(ctx, []broker.SessionKey{l.session}) {
		queued.Add(float64(c.Queued), name)
		fill.Add(c.Fill, name)
	}
}
