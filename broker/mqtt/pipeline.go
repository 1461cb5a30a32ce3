package mqtt

import (
	"math/rand/v2"
	"strings"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/broker/mqtt/packet"
)

// When a publish is refused, those that wait behind it must not overtake its repetition. The broker sees to those
// that it has: see broker.Pipeline. This file refuses the parked ones. Only MQTT 5 has any left, because an MQTT 3
// connection ends.

// pipelining is the part of an ackQueue that keeps the order after a refusal.
type pipelining struct {
	pipeline           uint64 // ID of the publishes in the queue
	parkings, unparked uint64 // publishes that have been parked, and processed since; unparked <= parkings
	// refusals has the last refusal by Topic Name while publishes are parked. That under "" is for all names.
	refusals map[string]parkedRefusal
}

// parkedRefusal applies to the publishes that were parked at its time.
type parkedRefusal struct {
	why      broker.Result
	parkings uint64
}

// pipeline returns the place of the next publish.
func (c *conn) pipeline() broker.Pipeline {
	p := broker.Pipeline{Stops: c.version != packet.V5}
	if q := c.acks; q != nil {
		if p.Number, p.Oldest = q.base+uint64(q.len()), q.base; q.len() > 0 {
			p.ID = q.pipeline
		}
	}
	if p.ID == 0 {
		p.ID = rand.Uint64() | 1
	}
	return p
}

// refuseParked makes a result apply to the publishes that are parked now, if it is a refusal. name is the Topic Name,
// and may be in the read buffer.
func (c *conn) refuseParked(name string, why broker.Result) {
	q := c.acks
	if q == nil || q.unparked == q.parkings || why != broker.QuotaExceeded && why != broker.StoreFailed {
		return
	}
	if q.refusals == nil {
		q.refusals = make(map[string]parkedRefusal)
	}
	if c.pipeline().RefusesAll(why) || len(q.refusals) >= maxParkedRefusals {
		name = ""
	}
	q.refusals[strings.Clone(name)] = parkedRefusal{why, q.parkings}
}

// maxParkedRefusals bounds the Topic Names in pipelining.refusals. Beyond it, a refusal applies to all names.
const maxParkedRefusals = 2 * maxDeferred

// behindRefusal returns why p must be refused, or Accepted. It must be called once for each publish.
func (c *conn) behindRefusal(p *packet.Publish, name string) (why broker.Result) {
	q := c.acks
	if q == nil || q.unparked == q.parkings { // no publish overtakes a parked one
		return broker.Accepted
	}
	q.unparked++
	for _, key := range [...]string{"", name} {
		if r := q.refusals[key]; q.unparked <= r.parkings {
			why = r.why
		}
	}
	if q.unparked == q.parkings {
		q.refusals = nil
	}
	if p.QoS == packet.ExactlyOnce && p.Dup { // it may have been accepted before, which only the broker knows
		return broker.Accepted
	}
	return why
}
