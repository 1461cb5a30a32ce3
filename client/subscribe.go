package client

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/holdfast-mqtt/holdfast/broker/mqtt/packet"
	"github.com/holdfast-mqtt/holdfast/broker/topic"
	"github.com/holdfast-mqtt/holdfast/client/conn"
)

// wish is a subscription that the program wants, or wants to end. There is one for a Topic Filter.
type wish struct {
	// static
	filter string
	qos    packet.QoS
	end    bool

	// guarded by Client.mu
	answered bool // in the present Session; also set when another wish takes its place
	err      error
}

// Subscribe subscribes to a Topic Filter, now and whenever the server has lost the Session. With
// holdfast, inbox/CLIENT_ID needs no subscription.
//
// It blocks until the server has answered; a refusal is a [*RefusedError]. If no answer can come,
// because the Client is off line or too many messages wait for Receive, it returns nil, and a
// refusal goes only to Config.OnError. A refused subscription is asked for again on each connection,
// until Unsubscribe.
func (c *Client) Subscribe(ctx context.Context, filter string, qos byte) error {
	if qos > 2 {
		return fmt.Errorf("%w: QoS %d", ErrInvalid, qos)
	}
	return c.want(ctx, &wish{filter: filter, qos: packet.QoS(qos)})
}

// Unsubscribe ends a subscription, also one from an earlier run. It blocks as Subscribe does.
func (c *Client) Unsubscribe(ctx context.Context, filter string) error {
	return c.want(ctx, &wish{filter: filter, end: true})
}

func (c *Client) want(ctx context.Context, w *wish) error {
	if err := topic.ValidateFilter(w.filter); err != nil {
		return fmt.Errorf("%w: Topic Filter %q: %w", ErrInvalid, w.filter, err)
	}
	if err := c.usable(ctx); err != nil {
		return err
	}
	c.update(func() {
		if i := slices.IndexFunc(c.wishes, func(old *wish) bool { return old.filter == w.filter }); i >= 0 {
			c.wishes[i].answered = true
			c.wishes[i] = w
		} else {
			c.wishes = append(c.wishes, w)
		}
	})
	c.wished.raise()
	var refusal error
	if err := c.await(ctx, c.inbox.Full(), func() bool { refusal = w.err; return w.answered || c.conn == nil }); err != nil {
		return err
	}
	return refusal
}

func (c *Client) nextWish() *wish {
	c.mu.Lock()
	defer c.mu.Unlock()
	if i := slices.IndexFunc(c.wishes, func(w *wish) bool { return !w.answered }); i >= 0 {
		return c.wishes[i]
	}
	return nil
}

// sendWishes sends wishes until link or ctx ends. It calls idle whenever it has nothing to do.
func (c *Client) sendWishes(ctx context.Context, link *conn.Conn, idle func()) {
	defer idle()
	for {
		w := c.nextWish()
		if w == nil {
			idle()
			select {
			case <-c.wished:
				continue
			case <-link.Done():
				return
			}
		}
		var err error
		if w.end {
			err = link.Unsubscribe(ctx, packet.Unsubscribe{Filters: []string{w.filter}})
		} else {
			_, err = link.Subscribe(ctx, packet.Subscribe{Filters: []packet.Filter{{TopicFilter: w.filter, QoS: w.qos}}})
		}
		r, refused := errors.AsType[*RefusedError](err)
		hungUp := refused && r.Packet == packet.TypeDisconnect
		if err != nil && (!refused || hungUp && !blamesFilter(r.Code)) {
			return
		}
		c.update(func() {
			w.answered, w.err = true, err
			if w.end || hungUp { // asking again would end each connection
				c.wishes = slices.DeleteFunc(c.wishes, func(other *wish) bool { return other == w })
			}
		})
		if hungUp {
			return
		}
		if refused {
			c.cfg.OnError(err)
		}
	}
}

// blamesFilter reports whether a DISCONNECT with code is the fault of a SUBSCRIBE.
func blamesFilter(code packet.ReasonCode) bool {
	return code == packet.TopicFilterInvalid || code == packet.WildcardSubscriptionsNotSupported || code == packet.SharedSubscriptionsNotSupported
}
