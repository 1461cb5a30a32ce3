package mqttlink

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/broker/topic"
)

// Bounds of the deliveries that the sender has yet to look at. Beyond them QoS 1 messages stay in the
// mailbox, and the Broker drops and counts those of QoS 0.
const (
	maxDeliveries    = 4096
	maxDeliveryBytes = 4 << 20
)

// Values of Retain Handling.
const (
	sendRetained  = 0
	retainedIfNew = 1
	skipRetained  = 2
)

// local is a connection to the Link's Session. It implements broker.Link.
type local struct {
	broker.Connected

	deliveries chan delivery
	bytes      atomic.Int64  // of deliveries
	full       atomic.Bool   // the Session waits for Resume
	yielded    chan struct{} // likewise, though there is space
	end        context.CancelCauseFunc
}

// delivery is a message from the Session.
type delivery struct {
	*broker.Message
	id       broker.PacketID // 0 at QoS 0
	retain   bool
	repeated bool      // it may have been sent before, and must not be taken for its own copy
	arrived  time.Time // when it was published here
}

func (c *local) Deliver(d *broker.Delivery) broker.Verdict {
	crowded := func() bool { return len(c.deliveries) == cap(c.deliveries) || c.bytes.Load() >= maxDeliveryBytes }
	if crowded() {
		c.full.Store(true)
		if crowded() { // else the sender may have taken the last one without seeing full
			return broker.Full
		}
	}
	m, arrived := d.Message.Keep(), time.Now()
	if m.Published != 0 {
		arrived = time.UnixMilli(m.Published)
	}
	c.bytes.Add(int64(m.Size()))
	c.deliveries <- delivery{Message: m, id: d.PacketID, retain: d.Retain, repeated: d.Dup, arrived: arrived}
	return broker.Sent
}

func (*local) Release(broker.PacketID, any) {}

func (c *local) Yield(any) {
	select {
	case c.yielded <- struct{}{}:
	default:
	}
}

func (c *local) End(reason error) { c.end(fmt.Errorf("local Session: %w", reason)) }

func (*local) Describe(done func(broker.Peer)) { done(broker.Peer{Protocol: protocol}) }

// took notes that d was taken out of deliveries.
func (c *local) took(d delivery) {
	c.bytes.Add(-int64(d.Size()))
	if c.full.Swap(false) {
		c.Yield(nil)
	}
}

// settle removes a message from the mailbox.
func (c *local) settle(sc *broker.Scratch, d delivery) {
	// A message to the Link's inbox may have QoS 2.
	if d.id != 0 && c.Session.Ack(sc, c.Epoch, d.id) == broker.OutOfStep {
		c.Session.Received(sc, c.Epoch, d.id, false)
	}
}

func (c *local) detach(sc *broker.Scratch) {
	c.Session.Detach(sc, c.Epoch, broker.Leave{Graceful: true})
}

// attach connects to the Link's Session, and gives it an expiry in seconds. end is called if the Broker
// ends the connection.
func (l *Link) attach(ctx context.Context, expiry uint32, end context.CancelCauseFunc) (*local, error) {
	c := &local{deliveries: make(chan delivery, maxDeliveries), yielded: make(chan struct{}, 1), end: end}
	connected := make(chan broker.Connected, 1)
	l.broker.Connect(l.scratch[out], &broker.Connect{
		App: l.app, ClientID: l.session.ClientID, Expiry: expiry, ReceiveMaximum: l.cfg.MaxInflight,
		Link: c, Internal: true, Mark: protocol, Protocol: protocol,
	}, func(r broker.Connected) { connected <- r })
	var err error
	if c.Connected, err = await(ctx, connected); err != nil {
		go func() { // the Store always answers, but Close must not wait for it
			if c.Connected = <-connected; c.Err == nil {
				c.detach(l.broker.NewScratch(nil))
			}
		}()
		return nil, err
	}
	if c.Err != nil {
		return nil, fmt.Errorf("local Session: %w", c.Err)
	}
	return c, nil
}

// subscribe subscribes to the lanes, and blocks until that is on disk. retained reports whether a lane
// is to get its retained messages.
func (c *local) subscribe(ctx context.Context, sc *broker.Scratch, ls lanes, retained func(*lane) bool) error {
	var subs []broker.Subscribe
	for _, l := range ls {
		handling := uint8(skipRetained)
		if retained(&l) {
			handling = sendRetained
		}
		subs = append(subs, broker.Subscribe{TopicFilter: l.filter, Options: topic.NewOptions(uint8(l.qos), true, true, handling)})
	}
	saved := make(commit, 1)
	errs, pending, err := c.Session.Subscribe(sc, c.Epoch, subs, saved)
	for i, err := range errs {
		if err != nil {
			return fmt.Errorf("subscribe to %q here: %w", subs[i].TopicFilter, err)
		}
	}
	if !pending {
		return err
	}
	// On a full disk the stored subscriptions must do: only the Link can empty its mailbox.
	if err := saved.wait(ctx); err != nil && (!c.Present || ctx.Err() != nil) {
		return fmt.Errorf("store the subscriptions: %w", err)
	}
	return nil
}

// collect makes the Session collect the messages of the outgoing lanes, and no others.
func (l *Link) collect(ctx context.Context) error {
	c, err := l.attach(ctx, broker.NeverExpires, func(error) {})
	if err != nil {
		return err
	}
	sc, filters := l.scratch[out], l.lanes[out].filters()
	defer c.detach(sc)
	saved := make(commit, 1)
	_, pending, err := c.Session.Unsubscribe(sc, c.Epoch, without(l.record.Local, filters), saved)
	if pending {
		err = saved.wait(ctx)
	}
	if err != nil {
		return fmt.Errorf("end old subscriptions: %w", err)
	}
	l.record.Local = filters
	if err := l.record.save(ctx); err != nil {
		return err
	}
	return c.subscribe(ctx, sc, l.lanes[out], func(*lane) bool { return false })
}
