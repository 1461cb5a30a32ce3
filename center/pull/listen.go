package pull

import (
	"context"
	"sync"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/broker/topic"
)

// Listener hears messages as they come. Nothing is kept for it.
type Listener struct {
	reader    *Reader
	ear       *ear
	connected broker.Connected
}

// ear passes on what a Listener hears. It implements broker.Link.
type ear struct {
	take  func(*broker.Delivery) bool
	end   sync.Once
	ended chan struct{}
}

// Listen subscribes a client without a Session of its own to topics, until Close is called. It blocks
// until the subscriptions are made. The client is a part of the node: see broker.Connect.Internal.
//
// take is called for each message, from any goroutine. The message is valid only during the call. take
// must not block or call the broker. It returns false if it has no room for the message, which is lost
// then.
func (r *Reader) Listen(ctx context.Context, app, clientID string, topics []string, take func(*broker.Delivery) bool) (*Listener, error) {
	e := &ear{take: take, ended: make(chan struct{})}
	c, err := r.open(ctx, &broker.Connect{
		App: r.broker.App(app), ClientID: clientID, CleanStart: true, Link: e, Mark: Protocol, Protocol: Protocol, Internal: true,
		Subscriptions: subscriptions(topics, topic.NewOptions(0, false, false, 2)), // nothing to acknowledge, and nothing old
	})
	if err != nil {
		return nil, err
	}
	r.call(func(sc *broker.Scratch) { c.Session.Start(sc, c.Epoch) })
	return &Listener{r, e, c}, nil
}

// Ended is closed when the Listener hears nothing more: it was closed, or an operator has ended its
// connection.
func (l *Listener) Ended() <-chan struct{} { return l.ear.ended }

// Close ends the subscriptions.
func (l *Listener) Close() {
	l.reader.leave(l.connected)
	l.ear.End(nil)
}

// Deliver implements broker.Link.
func (e *ear) Deliver(d *broker.Delivery) broker.Verdict {
	if e.take(d) {
		return broker.Sent
	}
	return broker.Full
}

// Release implements broker.Link.
func (*ear) Release(broker.PacketID, any) {}

// Yield implements broker.Link.
func (*ear) Yield(any) {}

// End implements broker.Link.
func (e *ear) End(error) { e.end.Do(func() { close(e.ended) }) }

// Describe implements broker.Describer.
func (*ear) Describe(done func(broker.Peer)) { done(broker.Peer{Protocol: Protocol}) }
