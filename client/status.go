package client

import (
	"context"

	"github.com/holdfast-mqtt/holdfast/broker/mqtt/packet"
)

// Status describes a Client at one moment.
type Status struct {
	Connected      bool
	Address        string // the server's URL; "" while off line
	Version        string // "5" or "3.1.1"; "" while off line
	SessionPresent bool   // the server still had the Session when this connection began
	Network        string // "" if SetNetwork has said that there is none
	Queued         int    // messages that are published and not yet acknowledged
	Err            error  // why the last attempt or connection failed; nil while connected
}

// Status returns the present state. It does not block.
func (c *Client) Status() Status {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := Status{Network: c.network, Err: c.lastErr}
	s.Queued, _ = c.outbox.Size()
	if c.conn != nil {
		s.Connected, s.Address, s.Version, s.SessionPresent = true, c.address, "5", c.conn.SessionPresent()
		if c.conn.Version() != packet.V5 {
			s.Version = "3.1.1"
		}
	}
	return s
}

// update calls change with c.mu held, and wakes all who are in await.
func (c *Client) update(change func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	change()
	if c.changed != nil {
		close(c.changed)
		c.changed = nil
	}
}

// await blocks until done, which is called with c.mu held, returns true, or until enough is closed.
// It returns an error if ctx or the Client ends first.
func (c *Client) await(ctx context.Context, enough <-chan struct{}, done func() bool) error {
	for {
		c.mu.Lock()
		if done() {
			c.mu.Unlock()
			return nil
		}
		if c.changed == nil {
			c.changed = make(chan struct{})
		}
		changed := c.changed
		c.mu.Unlock()
		select {
		case <-changed:
		case <-enough:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		case <-c.life.Done():
			return context.Cause(c.life)
		}
	}
}

// signal wakes one goroutine. It has space for one value.
type signal chan struct{}

func (s signal) raise() {
	select {
	case s <- struct{}{}:
	default:
	}
}

func (s signal) clear() {
	select {
	case <-s:
	default:
	}
}
