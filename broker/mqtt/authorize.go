package mqtt

import (
	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/broker/mqtt/packet"
	"github.com/holdfast-mqtt/holdfast/broker/netloop"
	"github.com/holdfast-mqtt/holdfast/broker/topic"
)

// allows reports whether the client may do something. The caller records denials.
func (c *conn) allows(action broker.Action, name string, qos packet.QoS, retain bool) bool {
	return c.ls.front.Allows(c.rights(), c.ls.loop.Now(), action, name, broker.QoS(qos), retain)
}

// allowsFilter is allows for a valid Topic Filter.
func (c *conn) allowsFilter(filter string, qos packet.QoS) bool {
	_, rest, _, err := topic.ParseShared(filter)
	return err == nil && c.allows(broker.ActionSubscribe, rest, qos, false)
}

// closeForbidden closes the connection of a client that does something it may not do, or no longer
// may.
func (c *conn) closeForbidden(err error) {
	count(&c.ls.srv.stats.forbidden)
	c.close(err, packet.NotAuthorized)
}

// forbid handles a message that the client may not publish.
func (c *conn) forbid(id packet.PacketID, qos packet.QoS) {
	if c.ls.srv.cfg.DisconnectForbidden {
		c.closeForbidden(errNotAuthorized)
		return
	}
	c.denyPublish(id, qos)
}

// denyPublish answers a message that the client may not publish. In MQTT 5 Reason Code 0x87 also
// ends a QoS 2 exchange: v5 4.3.3. In MQTT 3 the message is acknowledged, v3.1.1 [MQTT-3.3.5-2],
// but not remembered, so a repetition gets the same answer. If the message was accepted earlier,
// PUBREL ends that exchange.
func (c *conn) denyPublish(id packet.PacketID, qos packet.QoS) {
	a := ack{id: id, typ: packet.TypePubAck, ready: true, code: packet.Success}
	if c.version == packet.V5 {
		a.code = packet.NotAuthorized
	}
	switch qos {
	case packet.AtMostOnce:
		return
	case packet.ExactlyOnce:
		a.typ = packet.TypePubRec
		if c.version == packet.V5 && c.forget(a) {
			return
		}
	}
	c.putInOrder(a)
}

// forget makes the Session forget the QoS 2 publish that a answers, in case it was allowed earlier.
// The client may use the Packet Identifier for something new after the answer. If forget returns
// true, a is sent later, once the change is on disk.
func (c *conn) forget(a ack) (later bool) {
	f := &forgetting{c: c}
	switch c.session.Forget(c.epoch, broker.PacketID(a.id), f) {
	case broker.Pending:
		if f.early() {
			if f.err != nil {
				c.storeFailed(f.err)
				return true
			}
			c.endQoS2()
			return false
		}
		a.ready = false
		f.number = c.queue().push(a)
		c.acks.unready++
		c.hold()
		return true
	case broker.Accepted:
		c.endQoS2()
	}
	return false
}

// forgetting is a denied QoS 2 PUBLISH that is answered once the Session has forgotten it on disk.
// It is both the Store's Commit and the task that brings the result to the connection's loop.
type forgetting struct {
	committing
	c      *conn
	number uint64 // in the ackQueue
	err    error
}

// Committed implements broker.Commit.
func (f *forgetting) Committed(err error) {
	if f.err = err; f.late() {
		f.c.nc.Loop().Post(f)
	}
}

// Run implements netloop.Task. If the Store has failed, the PUBLISH is not answered, as with
// releasing.
func (f *forgetting) Run(*netloop.Loop) {
	c, q := f.c, f.c.acks
	if q == nil || c.state == closed {
		return
	}
	q.unready--
	if f.err != nil {
		c.storeFailed(f.err)
		return
	}
	q.acks[q.head+int(f.number-q.base)].ready = true
	c.endQoS2()
	c.putReady()
}
