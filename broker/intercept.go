package broker

import (
	"strings"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker/topic"
)

// Interception is a PublishInterceptor's decision about a message.
type Interception uint8

// Interceptions.
const (
	// Pass publishes the message, with any changes that were made to it.
	Pass Interception = iota
	// Reject refuses the message. An MQTT 5 client gets Reason Code 0x87. MQTT 3 has no such
	// answer: the client gets an acknowledgement, or is disconnected if the front is configured so.
	Reject
	// Drop discards the message, and tells its publisher that it was accepted.
	Drop
)

// Publication is a message that is about to be published.
type Publication struct {
	// From is the publisher's connection. Epoch is 0 for a Will. ClientID is empty for messages of
	// the server.
	From   ConnectionID
	QoS    QoS  // for information
	Bridge bool // the publisher is a bridge, as in Connecting

	// The fields below may be changed, within the bounds that OnPublish names. Replace byte slices;
	// do not write to them.

	TopicName  string
	Payload    []byte
	Properties []byte // see Message.Properties
	Retain     bool
	Expires    time.Time
}

// PublishInterceptor sees each message before it is published, including Wills and messages of the
// server, and may change or stop it. Several are asked in the order of Config.Hooks, until one does
// not return Pass.
type PublishInterceptor interface {
	// OnPublish is called on the publisher's loop, by several loops at once, and must not block. p
	// and what it refers to are valid only during the call. Whatever replaces it must not change
	// afterwards.
	//
	// A changed message is rejected if its new Topic Name is not valid or newly begins with $SYS/,
	// or if it has grown by more than 64 KiB. A panic rejects the message, too. A repeated QoS 2
	// message that was already accepted is not intercepted again. Access rules are not checked for
	// a new Topic Name.
	OnPublish(p *Publication) Interception
}

// maxGrowth is how many bytes a hook may add to a message.
const maxGrowth = 64 << 10

// intercept asks the interceptors about the message of p, and applies their changes.
func (p *publishing) intercept(h *hooks) Interception {
	m := p.Message
	if p.PacketID != 0 {
		p.print = m.print()
	}
	pub := &p.sc.publication
	defer func() { *pub = Publication{} }()
	*pub = Publication{
		From: p.from(), QoS: m.QoS, Bridge: p.Bridge,
		TopicName: m.TopicName, Payload: m.Payload, Properties: m.Properties, Retain: m.Retain, Expires: m.Expires,
	}
	for _, i := range h.interceptors {
		if r := p.sc.askInterceptor(i, pub); r != Pass {
			return r
		}
	}
	if !pub.within(m) {
		return Reject
	}
	if !m.borrowed {
		c := *m
		m, p.Message = &c, &c
	}
	m.TopicName, m.Payload, m.Properties, m.Retain, m.Expires = pub.TopicName, pub.Payload, pub.Properties, pub.Retain, pub.Expires
	return Pass
}

func (sc *Scratch) askInterceptor(i PublishInterceptor, pub *Publication) (r Interception) {
	r = Reject
	defer sc.broker.contain(HookPublish)
	return i.OnPublish(pub)
}

// within reports whether the changes to m keep to the bounds.
func (pub *Publication) within(m *Message) bool {
	if pub.TopicName != m.TopicName &&
		(topic.ValidateName(pub.TopicName) != nil || strings.HasPrefix(pub.TopicName, "$SYS/") && !strings.HasPrefix(m.TopicName, "$SYS/")) {
		return false
	}
	return len(pub.TopicName)+len(pub.Payload)+len(pub.Properties) <= len(m.TopicName)+len(m.Payload)+len(m.Properties)+maxGrowth
}

// from returns the publisher's connection.
func (p *Publish) from() ConnectionID {
	if p.Session == nil {
		return ConnectionID{App: p.App.name, ClientID: p.willOf}
	}
	return ConnectionID{App: p.App.name, ClientID: p.Session.clientID, Epoch: p.Epoch}
}
