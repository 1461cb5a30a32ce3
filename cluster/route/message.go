package route

import (
	"math"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/broker/topic"
	"github.com/holdfast-mqtt/holdfast/cluster/shard"
)

// Flags of a message.
const (
	messageQoS    = 3
	messageRetain = 4
	messageUrgent = 8
)

// wallClock is what the end of a message is measured from on its way.
var wallClock = time.Now

// StopClockForTest is for Brokers whose clock stands still: their messages then keep their ends on the way. No Router
// may run when it or restore is called, and no Broker's clock may be before at.
func StopClockForTest(at time.Time) (restore func()) {
	wallClock = func() time.Time { return at }
	return func() { wallClock = time.Now }
}

// appendMessage encodes m. Its end travels as the time that is left, since the clocks of nodes may differ.
func appendMessage(b []byte, m *broker.Message) []byte {
	var life uint64
	if !m.Expires.IsZero() {
		life = 1 + uint64(max(m.Expires.Sub(wallClock()).Milliseconds(), 0))
	}
	b = appendNumbers(b, uint64(m.QoS)|flagIf(m.Retain, messageRetain)|flagIf(m.Urgent, messageUrgent), life, uint64(m.Published))
	b = appendText(b, m.TopicName, m.Publisher, m.ID)
	return appendText(b, m.Properties, m.Payload)
}

// message decodes a message. All but its ID is valid only as long as the frame.
func (f *fields) message() broker.Message {
	flags, life := f.number(), f.number()
	m := broker.Message{QoS: broker.QoS(flags & messageQoS), Retain: flags&messageRetain != 0, Urgent: flags&messageUrgent != 0, Published: int64(f.number())}
	if life > 0 {
		m.Expires = wallClock().Add(time.Duration(min(life-1, math.MaxUint32*1000)) * time.Millisecond)
	}
	m.TopicName, m.Publisher, m.ID = f.borrowed(), f.borrowed(), f.text()
	if m.Properties, m.Payload = f.bytes(), f.bytes(); len(m.Properties) == 0 {
		m.Properties = nil
	}
	if m.QoS > 2 || topic.ValidateName(m.TopicName) != nil {
		f.fail()
	}
	return m
}

func appendPage(b []byte, page *broker.RetainedPage) []byte {
	b = appendText(appendNumbers(b, flagIf(page.More, 1)), page.Next.After)
	b = appendNumbers(b, uint64(len(page.Messages)))
	for _, m := range page.Messages {
		b = appendMessage(b, m)
	}
	return b
}

// maxPage bounds the messages in the answer to a query.
const maxPage = 4096

// page decodes the answer to q, into memory of its own. Its Cursor holds the shards that must be asked to flush.
func (f *fields) page(q broker.RetainedQuery) broker.RetainedPage {
	page := broker.RetainedPage{More: f.number() != 0, Next: q}
	page.Next.After = f.text()
	for range f.below(maxPage) {
		m := f.message()
		if f.err != nil || !topic.Match(q.TopicFilter, m.TopicName) {
			f.fail()
			break
		}
		m.Publisher = ""
		m.Borrow()
		page.Messages = append(page.Messages, m.Keep())
	}
	if len(f.b) > 0 { // version 2
		page.Next.Cursor = shard.Set(f.number())
	}
	return page
}
