package client

import "context"

// Publish puts a copy of m into the queue, on line or off line. It does not wait for the server:
// Flush does. With a Dir it blocks until the disk has the message.
//
// After nil the message is sent, with QoS 1 and 2 until the server has acknowledged it, or is given
// back to Config.OnUndelivered. After an error, such as [ErrQueueFull] or [ErrInvalid], it is not
// sent. Messages keep their order, except that one for which the server has no space at present is
// tried again later and does not hold up the others.
func (c *Client) Publish(ctx context.Context, m Message) error {
	e, err := m.entry(min(c.cfg.MaxPacketSize, c.cfg.QueueBytes))
	if err != nil {
		return err
	}
	select {
	case c.adding <- struct{}{}:
		defer func() { <-c.adding }()
	case <-ctx.Done():
	case <-c.life.Done():
	}
	if err := c.usable(ctx); err != nil {
		return err
	}
	defer c.added.raise()
	return c.outbox.Add(e)
}

// usable returns an error if the Client or ctx has ended.
func (c *Client) usable(ctx context.Context) error {
	if err := context.Cause(c.life); err != nil {
		return err
	}
	return ctx.Err()
}

// Flush blocks until all that was published before has left the queue, or until ctx or the Client
// ends. If the server has refused messages for good since the last Flush, it returns the first
// [*RefusedError]. Do not call it from Receive's handler without a deadline: the server's answer
// may be behind messages that wait for the handler.
func (c *Client) Flush(ctx context.Context) error {
	_, last := c.outbox.Size()
	err := c.await(ctx, nil, func() bool {
		oldest := c.outbox.After(0)
		return oldest == nil || oldest.Number > last
	})
	if err != nil {
		return err
	}
	return c.takeRefusal()
}

func (c *Client) takeRefusal() (err error) {
	c.update(func() { err, c.refused = c.refused, nil })
	return err
}
