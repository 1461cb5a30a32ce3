package door

import (
	"sync/atomic"

	"github.com/holdfast-mqtt/holdfast/broker/metric"
)

type stats struct {
	relayed, carried, waiting, links       atomic.Int64
	unavailable, linksLost, sent, received atomic.Uint64
}

// Measure implements [metric.Source].
func (d *Door) Measure(s *metric.Set) {
	st := &d.stats
	conns := s.Gauge("door_connections", "Connections that this node passes on (passed_on), serves for another node (taken), or holds until their shard is served (waiting).", "state")
	conns.Add(float64(st.relayed.Load()), "passed_on")
	conns.Add(float64(st.carried.Load()), "taken")
	conns.Add(float64(st.waiting.Load()), "waiting")
	s.Counter("door_unavailable_total", "Clients refused because no node that serves their shard could be reached.").Count(st.unavailable.Load())
	s.Gauge("door_links", "Links that carry connections to or from other nodes.").Add(float64(st.links.Load()))
	s.Counter("door_links_lost_total", "Such links that ended with connections inside, or because the other node broke the protocol.").Count(st.linksLost.Load())
	bytes := s.Counter("door_bytes_total", "Bytes in such links.", "direction")
	bytes.Count(st.sent.Load(), "sent")
	bytes.Count(st.received.Load(), "received")
}
