package mqtt

import (
	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/broker/mqtt/packet"
	"github.com/holdfast-mqtt/holdfast/broker/netloop"
)

// How the server answers a PUBLISH, with PUBACK or PUBREC. Answers leave in the order in which the
// messages came. While the broker has yet to say what became of a message, its answer and all later
// ones wait in the ackQueue.

// unanswered returns how many QoS 1 and 2 publishes of the client are unfinished. Those of QoS 2
// count until PUBREL, whether or not PUBREC has been sent.
func (c *conn) unanswered() int {
	n := int(c.qos2)
	if c.acks != nil {
		n += c.acks.pubAcks
	}
	return n
}

// answer answers p, whose Topic Name is name, unless its result comes later: see Defer.
func (c *conn) answer(p *packet.Publish, name string, r broker.Result) {
	if p.QoS == packet.ExactlyOnce && r != broker.Stale && r != broker.Repeated && r != broker.Rejected {
		c.qos2++
	}
	switch r {
	case broker.Pending:
		return
	case broker.Stale: // taken over; the connection is about to be closed
		return
	case broker.Repeated: // v5 [MQTT-4.3.3-10], v3.1.1 [MQTT-4.3.3-2]: not published again
		c.putAck(packet.TypePubRec, p.PacketID, packet.Success)
		return
	case broker.Rejected:
		c.tellResult(r, name)
		c.forbid(p.PacketID, p.QoS)
		return
	}
	if !r.OK() {
		c.tellResult(r, name)
	}
	if p.QoS == packet.AtMostOnce {
		return
	}
	if !r.OK() && c.version != packet.V5 {
		c.refusePublish()
		return
	}
	a := newAck(p)
	a.ready, a.code = true, reasonOf(r)
	if a.typ == packet.TypePubRec && a.code.Failed() { // v5 4.3.3: the exchange ends here
		c.endQoS2()
	}
	c.putInOrder(a)
}

// putInOrder sends an answer after those to earlier publishes.
func (c *conn) putInOrder(a ack) {
	if c.acks != nil && c.acks.len() > 0 { // an earlier answer is waiting
		c.acks.push(a)
		c.hold()
		return
	}
	c.putAck(a.typ, a.id, a.code)
}

// endQoS2 records that one QoS 2 publish of the client is finished.
func (c *conn) endQoS2() {
	if c.qos2 > 0 {
		c.qos2--
	}
}

// reasonOf returns the Reason Code for the result of a publish.
func reasonOf(r broker.Result) packet.ReasonCode {
	switch r {
	case broker.Accepted:
		return packet.Success
	case broker.NoSubscribers:
		return packet.NoMatchingSubscribers
	case broker.QuotaExceeded:
		return packet.QuotaExceeded
	case broker.Rejected:
		return packet.NotAuthorized
	}
	return packet.UnspecifiedError
}

func (c *conn) putAck(t packet.Type, id packet.PacketID, code packet.ReasonCode) {
	if dst, ok := c.beginAnswer(8); ok {
		c.nc.End(c.ls.loop, packet.AppendAck(dst, t, c.version, id, code))
	}
}

// beginAnswer is BeginControl, unless the connection has been taken over. What it has sent since is not recorded,
// so it gets no more answers.
func (c *conn) beginAnswer(size int) (dst []byte, ok bool) {
	if !c.session.OwnedBy(c.epoch) {
		return nil, false
	}
	return c.nc.BeginControl(size)
}

// refusePublish handles a message from an MQTT 3 client that cannot be accepted. MQTT 3 has no
// answer for that, so nothing is acknowledged. The connection is paused and then closed, and the
// client will send the message again.
func (c *conn) refusePublish() {
	if c.state == connected {
		c.state = refused
		c.nc.SetTimer(c.ls.srv.cfg.RefusePause)
	}
}

// ack is the answer to a publish.
type ack struct {
	id    packet.PacketID
	typ   packet.Type // PUBACK or PUBREC
	ready bool
	code  packet.ReasonCode
}

// newAck returns the answer to p, which is not ready.
func newAck(p *packet.Publish) ack {
	if p.QoS == packet.ExactlyOnce {
		return ack{id: p.PacketID, typ: packet.TypePubRec}
	}
	return ack{id: p.PacketID, typ: packet.TypePubAck}
}

// ackQueue holds answers back until all earlier ones have been sent. It exists only while a publish
// or another packet waits.
type ackQueue struct {
	acks    []ack
	head    int
	base    uint64 // number of acks[head], counted since the queue was created
	unready int
	pubAcks int // answers to QoS 1
	bytes   int // of the waiting messages

	parking
	pipelining
	ordering
}

func (q *ackQueue) len() int { return len(q.acks) - q.head }

func (q *ackQueue) push(a ack) uint64 {
	q.acks = append(q.acks, a)
	if a.typ == packet.TypePubAck {
		q.pubAcks++
	}
	return q.base + uint64(q.len()) - 1
}

// pop removes the first answer.
func (q *ackQueue) pop() ack {
	a := q.acks[q.head]
	q.head++
	q.base++
	if a.typ == packet.TypePubAck {
		q.pubAcks--
	}
	return a
}

// holds reports whether an answer for id is waiting.
func (q *ackQueue) holds(id packet.PacketID) bool {
	for _, a := range q.acks[q.head:] {
		if a.id == id {
			return true
		}
	}
	return false
}

// deferred is a publish whose result comes later. It is both the broker's Completion and the task
// that brings the result to the connection's loop.
type deferred struct {
	c      *conn
	number uint64 // in the ackQueue
	size   int
	name   string          // Topic Name; empty if no longer known
	qos2   packet.PacketID // of a QoS 2 publish; 0 at QoS 1
	result broker.Result
}

// Defer implements broker.Deferrer. It is called during onPublish.
func (c *conn) Defer() broker.Completion {
	p := &c.ls.in
	d := &deferred{c: c, number: c.queue().push(newAck(p)), size: len(p.Payload) + len(p.Topic) + len(p.Properties.Forward)}
	d.name = c.ls.msg.KeptTopicName()
	if p.QoS == packet.ExactlyOnce {
		d.qos2 = p.PacketID
	}
	c.acks.pipeline = c.ls.pub.Pipeline.ID
	c.acks.unready++
	c.acks.bytes += d.size
	c.hold()
	return d
}

// Published implements broker.Completion.
func (d *deferred) Published(r broker.Result) {
	d.result = r
	d.c.nc.Loop().Post(d)
}

// Run implements netloop.Task. It sends the answer, and all later ones that were waiting for it.
func (d *deferred) Run(*netloop.Loop) {
	c, q := d.c, d.c.acks
	if d.qos2 != 0 {
		if other := c.session.Conclude(broker.PacketID(d.qos2), d.result); other != nil {
			other.Published(d.result)
		}
	}
	if q == nil || c.state == closed {
		return
	}
	q.unready--
	q.bytes -= d.size
	code := reasonOf(d.result)
	if !d.result.OK() {
		c.tellResult(d.result, d.name)
		c.refuseParked(d.name, d.result)
		switch {
		case d.result == broker.Rejected && c.ls.srv.cfg.DisconnectForbidden:
			c.closeForbidden(errNotAuthorized)
			return
		case c.version == packet.V5 && d.qos2 != 0:
			c.endQoS2()
		case c.version == packet.V5:
		case d.result == broker.Rejected:
			code = packet.Success // as denyPublish
		default:
			c.refusePublish()
			return // so no later publish is answered
		}
	}
	a := &q.acks[q.head+int(d.number-q.base)]
	a.ready, a.code = true, code
	c.putReady()
}

// putReady sends the answers at the head of the queue that are ready, and proceeds.
func (c *conn) putReady() {
	q := c.acks
	for q.head < len(q.acks) && q.acks[q.head].ready {
		a := q.pop()
		c.putAck(a.typ, a.id, a.code)
	}
	switch {
	case q.head == len(q.acks):
		q.acks, q.head = q.acks[:0], 0
	case q.head > 64 && q.head > len(q.acks)/2:
		q.acks = append([]ack(nil), q.acks[q.head:]...)
		q.head = 0
	}
	c.proceed()
}
