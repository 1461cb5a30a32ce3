package mqttclient

import (
	"cmp"
	"math"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker/mqtt/packet"
)

// Properties holds the properties of any MQTT 5 packet. Each packet is sent with those that it can
// have. nil and "" mean absent.
type Properties struct {
	ContentType, ResponseTopic string
	CorrelationData            []byte
	User                       []packet.UserProperty
	SubscriptionIdentifier     *int

	PayloadFormat, RequestProblemInfo, RequestResponseInfo                     *byte
	TopicAlias, ReceiveMaximum                                                 *uint16
	MessageExpiry, WillDelayInterval, SessionExpiryInterval, MaximumPacketSize *uint32
}

// receiveMaximum is the number of messages that the server may have in flight.
const receiveMaximum = 1024

// unspecifiedFormat is the property Payload Format Indicator with the value 0. The codec treats it
// as absent, but -D can send it and -F prints it.
const unspecifiedFormat = "\x01\x00"

// value returns *p, or zero for nil.
func value[T any](p *T) (v T) {
	if p != nil {
		v = *p
	}
	return v
}

func (p *Properties) ofMessage() packet.MessageProperties {
	return packet.MessageProperties{
		PayloadFormat: value(p.PayloadFormat), ContentType: p.ContentType, ResponseTopic: p.ResponseTopic,
		CorrelationData: p.CorrelationData, User: p.User,
	}
}

func connectPacket(o Options) *packet.Connect {
	p := value(o.Connect)
	expiry := value(cmp.Or(p.SessionExpiryInterval, new(uint32(min(o.SessionExpiry/time.Second, math.MaxUint32)))))
	c := &packet.Connect{
		Version: packet.Version(o.Version), ClientID: o.ClientID, CleanStart: o.CleanStart,
		KeepAlive:   uint16(min(o.KeepAlive/time.Second, math.MaxUint16)),
		HasUsername: o.HasUsername, Username: o.Username, HasPassword: o.HasPassword, Password: []byte(o.Password),
		HasSessionExpiry: expiry > 0 || p.SessionExpiryInterval != nil, SessionExpiry: expiry,
		ReceiveMaximum: cmp.Or(value(p.ReceiveMaximum), receiveMaximum), MaximumPacketSize: value(p.MaximumPacketSize),
		NoProblemInfo:       p.RequestProblemInfo != nil && *p.RequestProblemInfo == 0,
		RequestResponseInfo: value(p.RequestResponseInfo) != 0, UserProperties: p.User,
	}
	if o.Version != V5 { // scripts pass -u "$USER" -P "$PASSWORD" also to a broker without users
		c.HasUsername = o.Username != ""
		c.HasPassword = c.HasUsername && o.Password != ""
	}
	if w := o.Will; w != nil {
		p := value(w.Properties)
		c.Will = &packet.Will{
			Topic: w.TopicName, Payload: w.Payload, QoS: packet.QoS(w.QoS), Retain: w.Retain, Delay: value(p.WillDelayInterval),
			HasMessageExpiry: p.MessageExpiry != nil, MessageExpiry: value(p.MessageExpiry), Properties: p.ofMessage(),
		}
	}
	return c
}

func publishPacket(m Message) packet.PublishOut {
	p := value(m.Properties)
	var forward []byte
	if p.PayloadFormat != nil && *p.PayloadFormat == 0 {
		forward = []byte(unspecifiedFormat)
	}
	passed := p.ofMessage()
	return packet.PublishOut{
		Topic: m.TopicName, Payload: m.Payload, QoS: packet.QoS(m.QoS), Retain: m.Retain, TopicAlias: value(p.TopicAlias),
		HasMessageExpiry: p.MessageExpiry != nil, MessageExpiry: value(p.MessageExpiry), Forward: passed.Append(forward),
	}
}

func messageOf(p *packet.Publish, v Version) Message {
	m := Message{TopicName: string(p.Topic), Payload: p.Payload, QoS: byte(p.QoS), Retain: p.Retain, PacketID: uint16(p.PacketID)}
	if v != V5 {
		return m
	}
	got := &p.Properties
	passed := packet.ParseMessageProperties(got.Forward)
	m.Properties = &Properties{ContentType: passed.ContentType, ResponseTopic: passed.ResponseTopic, CorrelationData: passed.CorrelationData, User: passed.User}
	if got.PayloadFormat != 0 || len(got.Forward) == len(passed.Append([]byte(unspecifiedFormat))) {
		m.Properties.PayloadFormat = &got.PayloadFormat
	}
	if got.HasMessageExpiry {
		m.Properties.MessageExpiry = &got.MessageExpiry
	}
	if n := len(got.SubscriptionIDs); n > 0 {
		m.Properties.SubscriptionIdentifier = new(int(got.SubscriptionIDs[n-1]))
	}
	return m
}
