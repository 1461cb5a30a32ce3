package webhook

import (
	"slices"
	"sync"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/center/pull"
)

// Bounds of the messages with QoS 0 that wait for a request. Further ones are lost.
const (
	maxPassing      = 1000
	maxPassingBytes = 4 << 20
)

// passing holds messages with QoS 0 until the next request.
type passing struct {
	mu      sync.Mutex
	waiting []pull.Message
	bytes   int
	wake    func() // called when there is a message; nil if nobody waits
}

// take is for pull.Reader.Listen. The mailbox has all messages with a higher QoS.
func (p *passing) take(d *broker.Delivery) bool {
	if d.Message.QoS > 0 {
		return true
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.waiting) == maxPassing || p.bytes >= maxPassingBytes {
		return false
	}
	m := pull.MessageOf(d)
	p.waiting = append(p.waiting, m)
	p.bytes += sizeOf(&m)
	if p.wake != nil {
		p.wake()
	}
	return true
}

// notify has wake called when there is a message. If there is one already, it returns false. nil calls
// nothing any more.
func (p *passing) notify(wake func()) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.wake = wake
	return len(p.waiting) == 0
}

// next returns the oldest messages up to a limit, and forgets them.
func (p *passing) next(limit int) []pull.Message {
	p.mu.Lock()
	defer p.mu.Unlock()
	n := min(len(p.waiting), limit)
	page := slices.Clone(p.waiting[:n])
	p.waiting = slices.Delete(p.waiting, 0, n) // so that nothing refers to what was posted
	for i := range page {
		p.bytes -= sizeOf(&page[i])
	}
	return page
}

// sizeOf returns about how many bytes a message takes.
func sizeOf(m *pull.Message) int { return len(m.Topic) + len(m.Payload) + broker.MessageOverhead }
