package broker

import (
	"hash/fnv"
	"io"
	"time"
	"unsafe"

	"github.com/holdfast-mqtt/holdfast/broker/inflight"
)

// QoS is the quality of service of a delivery: 0 at most once, 1 at least once, 2 exactly once.
type QoS byte

// PacketID identifies a delivery on a Network Connection until it is acknowledged. 0 is none.
type PacketID = inflight.PacketID

// Message is an Application Message. It does not change once published. All Sessions that are owed
// it share its bytes.
//
// A front may publish a borrowed message, whose TopicName, Payload and Properties are valid only
// during the call (see Borrow). Whoever keeps a message must call Keep.
type Message struct {
	TopicName string
	Payload   []byte
	QoS       QoS
	Retain    bool

	// Urgent lets a QoS 1 message to "inbox/{ClientID}" go before all that wait for the device, unless the
	// client fetches its messages (Connect.Pulls). It is stored as Entry.Urgent.
	Urgent bool

	// Properties are forwarded to subscribers unaltered. The broker does not read them. They have
	// the wire format of MQTT 5, which fronts of other protocols use too
	// (packet.MessageProperties). nil if there are none.
	Properties []byte

	// Expires is when the message expires. Zero means never.
	Expires time.Time

	// Published is when the broker accepted the message, in ms since 1970. Publish sets it for QoS
	// 1 and 2 unless it is already set, and it is stored with the message. 0 means unknown, as for
	// retained messages sent to later subscribers.
	Published int64

	// Publisher is the Client Identifier that published a retained message or a broadcast, for No
	// Local, and all messages after App.NamePublishers. Publish sets it. Empty means the server itself,
	// or that it is unknown.
	Publisher string

	// ID names the message for Config.Tracker, and is stored with it. Empty means that nobody wants
	// to know what becomes of it.
	ID string

	// Body is set if the message is owed to several Sessions; see Store.
	Body *Body

	borrowed bool
	shared   bool // Keep gives the copy a Body
	twice    bool // kept was given to a second Session without a Body
	kept     *Message
}

// Borrow marks m as borrowed: TopicName, Payload and Properties are in memory that the caller
// reuses after Publish. The caller reuses m itself, too.
func (m *Message) Borrow() { m.borrowed, m.shared, m.twice, m.kept = true, false, false, nil }

// smallMessage is the size in bytes up to which it is cheaper to store a message in two mailboxes
// than as a body with two references.
const smallMessage = 4 << 10

// Keep returns m or, if m is borrowed, a copy that stays valid. All calls during one Publish return
// copies that share their bytes. If the message is owed to several Sessions, all copies but the
// first share one Body; of a small message, all but the first two. So a message that only one or
// two Sessions store takes no extra writes.
func (m *Message) Keep() *Message {
	if !m.borrowed {
		return m
	}
	if m.kept != nil && m.shared && m.kept.Body == nil {
		if !m.twice && m.size() <= smallMessage {
			m.twice = true
			return m.kept
		}
		c := *m.kept
		c.Body = new(Body)
		m.kept = &c
	}
	if m.kept == nil {
		c := *m
		c.borrowed = false
		buf := make([]byte, 0, len(m.TopicName)+len(m.Payload)+len(m.Properties))
		buf = append(buf, m.TopicName...)
		c.TopicName = unsafe.String(unsafe.SliceData(buf), len(buf))
		buf = append(buf, m.Payload...)
		c.Payload = buf[len(c.TopicName):len(buf):len(buf)]
		if m.Properties != nil {
			c.Properties = append(buf, m.Properties...)[len(buf):]
		}
		m.kept = &c
	}
	return m.kept
}

// keptAlready returns what Keep returned last. It is nil if m is borrowed and nobody has kept it.
func (m *Message) keptAlready() *Message {
	if !m.borrowed {
		return m
	}
	return m.kept
}

// KeptTopicName returns the Topic Name in memory that stays valid, for a Deferrer. It is empty if m
// is borrowed and nobody has kept it.
func (m *Message) KeptTopicName() string {
	if k := m.keptAlready(); k != nil {
		return k.TopicName
	}
	return ""
}

// print returns a hash that identifies m, also after a restart.
func (m *Message) print() uint64 {
	h := fnv.New64a()
	_, _ = io.WriteString(h, m.TopicName)
	_, _ = h.Write([]byte{0})
	_, _ = h.Write(m.Payload)
	return h.Sum64()
}

// share marks m as owed to several Sessions, so that a Store may keep it once.
func (m *Message) share() {
	if !m.borrowed && m.Body == nil {
		m.Body = new(Body)
	}
	m.shared = true
}

// MessageOverhead is added to the bytes of each message when it is counted against a limit.
const MessageOverhead = 64

// Size returns what a message counts against limits, in bytes.
func (m *Message) Size() int { return m.size() }

func (m *Message) size() int {
	return len(m.TopicName) + len(m.Payload) + len(m.Properties) + MessageOverhead
}

// expired reports whether m has expired. Most messages never do, and need no look at the clock.
func (m *Message) expired(c Clock) bool {
	return !m.Expires.IsZero() && !c.Now().Before(m.Expires)
}

// Will is the message that is published for a client whose connection ends without a DISCONNECT.
type Will struct {
	Message *Message // not borrowed
	// Delay is how long a lost client has to come back before its Will is published.
	Delay time.Duration
	// Expiry is the message's lifetime, counted from its publication. 0 means forever.
	Expiry time.Duration
	// LostOnly means that the Will is not published when the client connects again, even if that
	// ends the Session. MQTT would publish it then. LostOnly is not stored: after a restart it
	// matters only for a clean start.
	LostOnly bool
}

// publishable returns the Will's message as published at now.
func (w *Will) publishable(now time.Time) *Message {
	m := *w.Message
	if w.Expiry > 0 {
		m.Expires = now.Add(w.Expiry)
	}
	return &m
}
