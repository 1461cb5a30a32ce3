package route

import (
	"strconv"
	"sync/atomic"

	"github.com/holdfast-mqtt/holdfast/broker/metric"
)

// counters are those of all Ports of a Router.
type counters struct{ sent, repeated, dropped, full, unreachable, behind atomic.Uint64 }

// Measure implements [metric.Source].
func (r *Router) Measure(s *metric.Set) {
	c := &r.counts
	s.Counter("route_sent_total", "Messages and queries that this node's shards have sent to a node, this one included.").Count(c.sent.Load())
	s.Counter("route_repeated_total", "Messages sent again, to a new leader or on a new connection.").Count(c.repeated.Load())
	failed := s.Counter("route_failed_total", "Messages that did not reach a shard, by reason.", "reason")
	failed.Count(c.dropped.Load(), "qos0_dropped")
	failed.Count(c.full.Load(), "full")
	failed.Count(c.unreachable.Load(), "no_leader")
	failed.Count(c.behind.Load(), "behind_refusal")

	waiting := 0
	for p := range r.eachPort {
		p.dispatch(func(d *dispatcher) {
			waiting += d.heldBytes
			for _, l := range d.lanes {
				waiting += l.bytes
			}
		})
	}
	s.Gauge("route_waiting_bytes", "Bytes of the messages that wait for an answer of a shard.").Add(float64(waiting))

	routes := s.Gauge("routes", "Topic Filters to which a shard subscribes, as this node knows them.", "shard")
	reachable := s.Gauge("route_reachable", "1 while this node is connected to the leader of a shard, else 0.", "shard")
	r.mu.RLock()
	defer r.mu.RUnlock()
	for n, v := range r.table.views {
		routes.Add(float64(len(v.exact)+v.wide), strconv.Itoa(n))
		reachable.Count(flagIf(v.from != nil, 1), strconv.Itoa(n))
	}
}
