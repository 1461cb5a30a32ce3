package mqtt

import (
	"strings"
	"time"
	"unsafe"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/broker/mqtt/packet"
	"github.com/holdfast-mqtt/holdfast/broker/topic"
)

// onPublish processes a PUBLISH from the client.
func (c *conn) onPublish(f packet.Frame) error {
	p := &c.ls.in
	if err := p.Decode(f, c.version); err != nil {
		return err
	}
	name, err := c.topicName(p)
	if err != nil {
		return err
	}
	behind := c.behindRefusal(p, name)
	if p.QoS > 0 && c.unanswered() >= c.ls.srv.cfg.ReceiveMaximum && c.version == packet.V5 {
		return codedError(packet.ReceiveMaximumExceeded, "read PUBLISH", errReceiveMaximum) // v5 [MQTT-3.3.4-9]
	}
	if p.QoS == packet.ExactlyOnce && c.acks != nil && c.acks.holds(p.PacketID) {
		return nil // repeated before it was answered
	}
	if !c.allows(broker.ActionPublish, name, p.QoS, p.Retain) {
		c.tellDenied(broker.ActionPublish, name)
		c.forbid(p.PacketID, p.QoS)
		return nil
	}
	if !behind.OK() {
		c.answer(p, name, behind)
		return nil
	}
	m := c.message(p, name)
	ls := c.ls
	ls.pub = broker.Publish{App: c.session.App(), Message: m, Session: c.session, Epoch: c.epoch, Bridge: c.bridge}
	if p.QoS > 0 {
		ls.pub.Deferrer, ls.pub.Dup = c, p.Dup
	}
	if p.QoS == packet.ExactlyOnce {
		ls.pub.PacketID = broker.PacketID(p.PacketID)
	}
	if ls.sharded {
		ls.pub.Pipeline = c.pipeline()
	}
	r := ls.srv.broker.Publish(ls.scratch, &ls.pub)
	if p.QoS > 0 {
		c.refuseParked(name, r)
	}
	c.answer(p, name, r)
	return nil
}

// topicName returns the Topic Name, looking up a Topic Alias if necessary.
func (c *conn) topicName(p *packet.Publish) (string, error) {
	name := unsafe.String(unsafe.SliceData(p.Topic), len(p.Topic)) // valid as long as p.Topic: see message
	if alias := p.Properties.TopicAlias; alias != 0 {
		if int(alias) > c.ls.srv.cfg.TopicAliasMaximum { // v5 [MQTT-3.3.2-9]
			return "", codedError(packet.TopicAliasInvalid, "read PUBLISH", errTopicAlias)
		}
		if name == "" {
			known, ok := c.aliasesIn[alias]
			if !ok {
				return "", protocolError("read PUBLISH", errTopicAlias)
			}
			return known, nil
		}
		if err := c.setAlias(alias, name); err != nil {
			return "", err
		}
	}
	if isSystemTopic(name) {
		return "", codedError(packet.NotAuthorized, "read PUBLISH", errSystemTopic)
	}
	if len(name) > c.ls.srv.cfg.MaxTopicLevels && topic.Levels(name) > c.ls.srv.cfg.MaxTopicLevels {
		return "", codedError(packet.TopicNameInvalid, "read PUBLISH", errTooManyLevels)
	}
	return name, nil
}

// maxAliasBytes bounds the Topic Names with an alias of one client, in bytes together. A single one
// may have 65,535.
const maxAliasBytes = 128 << 10

func (c *conn) setAlias(alias uint16, name string) error {
	if c.aliasesIn == nil {
		c.aliasesIn = make(map[uint16]string)
	}
	delete(c.aliasesIn, alias)
	n := len(name)
	for _, known := range c.aliasesIn {
		n += len(known)
	}
	if n > maxAliasBytes {
		return codedError(packet.QuotaExceeded, "read PUBLISH", errAliasBytes)
	}
	c.aliasesIn[alias] = strings.Clone(name)
	return nil
}

// isSystemTopic reports whether only the server may publish to name. That is everything below $SYS,
// except the topics where bridges publish their state.
func isSystemTopic(name string) bool {
	return name[0] == '$' && strings.HasPrefix(name, "$SYS/") && !isBridgeState(name)
}

// isBridgeState reports whether name is $SYS/broker/connection/NAME/state. Mosquitto's bridges
// publish there, retained, that they are connected, and have a Will that says the opposite. Other
// clients look there for it.
func isBridgeState(name string) bool {
	rest, ok := strings.CutPrefix(name, "$SYS/broker/connection/")
	bridge, ok2 := strings.CutSuffix(rest, "/state")
	return ok && ok2 && bridge != "" && !strings.Contains(bridge, "/")
}

// printable is packet.Printable for strings.
func printable(s string) bool { return packet.Printable(unsafe.Slice(unsafe.StringData(s), len(s))) }

// message fills the loop's reusable message from p. The message is borrowed: its bytes are in the
// read buffer.
func (c *conn) message(p *packet.Publish, name string) *broker.Message {
	m := &c.ls.msg
	*m = broker.Message{
		TopicName:  name,
		Payload:    p.Payload,
		QoS:        broker.QoS(p.QoS),
		Retain:     p.Retain,
		Properties: p.Properties.Forward,
	}
	if p.Properties.HasMessageExpiry {
		m.Expires = c.ls.srv.broker.Clock().Now().Add(time.Duration(p.Properties.MessageExpiry) * time.Second)
	}
	if p.QoS > 0 {
		m.Published = c.ls.timeOfDay()
	}
	m.Borrow()
	return m
}
