package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/broker/topic"
)

// publishOverhead is the largest size of a PUBLISH packet without Topic Name, payload and
// properties, in bytes.
const publishOverhead = 13

// publisher publishes the program's own messages.
type publisher struct {
	largest int           // size of the largest packet, in bytes
	ended   chan struct{} // closed by end

	mu    sync.Mutex // held while a broker is called
	homes *homes     // nil before begin and after end
}

func (p *publisher) begin(hs *homes, largest int) {
	p.homes, p.largest, p.ended = hs, largest, make(chan struct{})
}

// end makes all calls return broker.ErrClosed. When it returns, the broker is no longer called.
func (p *publisher) end() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.homes != nil {
		p.homes = nil
		close(p.ended)
	}
}

// result is a broker.Deferrer that returns itself as the Completion. It has room for one result.
type result chan broker.Result

func (r result) Defer() broker.Completion   { return r }
func (r result) Published(of broker.Result) { r <- of }

// Publish publishes m to the clients of an App, with the server as the publisher. An empty name
// means [broker.DefaultApp]. Only Topic Name, payload, QoS, Retain, Properties and Expires of m are
// used. The caller may reuse m when Publish returns, but must not change the bytes that it refers
// to.
//
// At QoS 1 and 2, Publish blocks until every Session that should get the message has it, on disk if
// the Session outlives its connection. This can take as long as a connected client takes to read.
// If ctx ends first, the result is Pending and the message may still arrive. The error is nil if
// the result is OK; NoSubscribers counts as OK. It wraps [broker.ErrQuotaExceeded] when there is no
// room, and [broker.ErrClosed] when the Node is shutting down.
//
// Do not call it from hooks that must not block.
func (n *Node) Publish(ctx context.Context, app string, m *broker.Message) (broker.Result, error) {
	r, err := n.publisher.publish(ctx, cmp.Or(app, broker.DefaultApp), m)
	if err != nil {
		return r, fmt.Errorf("publish to %q: %w", m.TopicName, err)
	}
	return r, nil
}

func (p *publisher) publish(ctx context.Context, app string, m *broker.Message) (broker.Result, error) {
	if err := topic.ValidateName(m.TopicName); err != nil {
		return broker.Rejected, err
	}
	if m.QoS > 2 {
		return broker.Rejected, fmt.Errorf("there is no QoS %d", m.QoS)
	}
	if size := len(m.TopicName) + len(m.Payload) + len(m.Properties) + publishOverhead; size > p.largest {
		return broker.Rejected, fmt.Errorf("the message takes %d bytes, and broker.max_packet_size is %d", size, p.largest)
	}
	later := make(result, 1)
	r, err := p.offer(app, &broker.Message{
		TopicName: m.TopicName, Payload: m.Payload, QoS: m.QoS, Retain: m.Retain, Properties: m.Properties, Expires: m.Expires,
	}, later)
	if err != nil {
		return r, err
	}
	if r == broker.Pending {
		select {
		case r = <-later:
		case <-ctx.Done():
			return r, context.Cause(ctx)
		case <-p.ended:
			return r, broker.ErrClosed
		}
	}
	return r, errorOf(r)
}

// offer passes m to the broker. It does not block.
func (p *publisher) offer(app string, m *broker.Message, later result) (broker.Result, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.homes == nil {
		return broker.Rejected, broker.ErrClosed
	}
	r := broker.StoreFailed
	if !p.homes.withOldest(func(h *home) { r = h.broker.Send(&broker.Publish{App: h.broker.App(app), Message: m, Deferrer: later}) }) {
		return r, errNoShard
	}
	return r, nil
}

var (
	errStore   = errors.New("the message could not be stored")
	errNoShard = errors.New("the node leads no shard of the cluster at present: try again, or on another node")
	errHook    = errors.New("a hook has rejected the message")
)

// errorOf returns the error for the result of a publish, or nil if it is OK.
func errorOf(r broker.Result) error {
	switch r {
	case broker.Accepted, broker.NoSubscribers:
		return nil
	case broker.QuotaExceeded:
		return broker.ErrQuotaExceeded
	case broker.Rejected:
		return errHook
	}
	return errStore
}
