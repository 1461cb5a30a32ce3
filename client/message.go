package client

import (
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker/mqtt/packet"
	"github.com/holdfast-mqtt/holdfast/client/internal/outbox"
)

// Message is an Application Message.
type Message struct {
	TopicName string
	Payload   []byte
	// QoS is 0, 1 or 2. With 0 a message is lost if the connection breaks while it is on its way.
	QoS    byte
	Retain bool

	// The rest is left out on a connection with MQTT 3.1.1.

	// Expiry is how long the server keeps the message once it has it, rounded up to seconds. 0 sets
	// no limit.
	Expiry          time.Duration
	ContentType     string
	ResponseTopic   string
	CorrelationData []byte
	UserProperties  []UserProperty
}

// UserProperty is a Key and a Value that travel with a message.
type UserProperty = packet.UserProperty

func (m *Message) properties() packet.MessageProperties {
	return packet.MessageProperties{ContentType: m.ContentType, ResponseTopic: m.ResponseTopic, CorrelationData: m.CorrelationData, User: m.UserProperties}
}

// entry checks and copies m. limit is the largest size in bytes.
func (m *Message) entry(limit int) (*outbox.Entry, error) {
	props := m.properties()
	p := packet.PublishOut{
		Topic: m.TopicName, Payload: m.Payload, QoS: packet.QoS(m.QoS), Retain: m.Retain, PacketID: 1,
		HasMessageExpiry: m.Expiry > 0, MessageExpiry: seconds(m.Expiry), Forward: props.Append(nil),
	}
	hasProperties := len(m.ContentType)+len(m.ResponseTopic)+len(m.CorrelationData)+len(m.UserProperties) > 0
	switch size := packet.PublishSize(packet.V5, &p); {
	case m.QoS > 2 || m.Expiry < 0:
		return nil, fmt.Errorf("%w: QoS %d with Expiry %v", ErrInvalid, m.QoS, m.Expiry)
	case max(size, len(m.Payload)) > limit:
		return nil, fmt.Errorf("%w: the message is larger than %d bytes: see MaxPacketSize and QueueBytes", ErrInvalid, limit)
	case size == 0, hasProperties && len(p.Forward) == 0:
		return nil, fmt.Errorf("%w: the Topic Name or a property is longer than 65,535 bytes", ErrInvalid)
	}
	e, err := outbox.Parse(packet.AppendPublish(nil, packet.V5, &p))
	if bad, ok := errors.AsType[*packet.Error](err); ok {
		return nil, fmt.Errorf("%w: message to %q: %w", ErrInvalid, m.TopicName, bad.Err)
	}
	return e, err
}

func messageOf(p *packet.PublishOut) Message {
	props := packet.ParseMessageProperties(p.Forward)
	return Message{
		TopicName: p.Topic, Payload: p.Payload, QoS: byte(p.QoS), Retain: p.Retain, Expiry: time.Duration(p.MessageExpiry) * time.Second,
		ContentType: props.ContentType, ResponseTopic: props.ResponseTopic, CorrelationData: props.CorrelationData, UserProperties: props.User,
	}
}

func received(p *packet.Publish) Message {
	return messageOf(&packet.PublishOut{
		Topic: string(p.Topic), Payload: p.Payload, QoS: p.QoS, Retain: p.Retain,
		MessageExpiry: p.Properties.MessageExpiry, Forward: p.Properties.Forward,
	})
}

// forEver is the longest time that MQTT can name.
const forEver = math.MaxUint32 * time.Second

// seconds rounds d up.
func seconds(d time.Duration) uint32 {
	return uint32((min(d, forEver) + time.Second - 1) / time.Second)
}
