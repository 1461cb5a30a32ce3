package client

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker/mqtt/packet"
	"github.com/holdfast-mqtt/holdfast/client/conn"
	"github.com/holdfast-mqtt/holdfast/client/reach"
	"github.com/holdfast-mqtt/holdfast/client/wire"
)

const (
	// maxHops is how many servers one attempt may greet without a wait.
	maxHops = 4
	// minGap is the least time between attempts that a change of network brings about.
	minGap = time.Second
	// maxExcuses is how many hang-ups are blamed on the line after a server has accepted MQTT 5.
	maxExcuses = 3
	// credentialTimeouts is how many time-outs Config.Credentials may take: it has its own connection to make.
	credentialTimeouts = 3
)

// run is the only goroutine that connects. Each connection is closed before the next is dialed.
func (c *Client) run() {
	defer func() { c.inbox.End(context.Cause(c.life)) }()
	backoff := c.cfg.Backoff
	for c.life.Err() == nil {
		ctx, cancel := context.WithCancel(c.life)
		if c.await(ctx, nil, func() bool { c.interrupt = cancel; c.retry.clear(); return c.network != "" }) != nil {
			cancel()
			continue
		}
		began := time.Now()
		lasted, err := c.attempt(ctx)
		cancel()
		if lasted >= reach.Stable {
			backoff.Reset()
			if errors.Is(err, conn.ErrNoPong) {
				continue // pings are spread out already, so no crowd comes with this client
			}
		}
		switch adviceOf(err) {
		case giveUp:
			c.stop(err)
		case slowDown:
			backoff.Busy()
			c.sleep(backoff.Next(), nil) // it is just as busy from another network
		default:
			if c.sleep(backoff.Next(), c.retry) {
				backoff.Reset()
				c.sleep(minGap-time.Since(began), nil)
			}
		}
	}
}

// sleep waits for d or the Client's end, and reports whether wake came first.
func (c *Client) sleep(d time.Duration, wake signal) bool {
	select {
	case <-wake:
		return true
	case <-time.After(d):
	case <-c.life.Done():
	}
	return false
}

// attempt looks for a server and stays with it. It returns how long that was, and why it ended.
func (c *Client) attempt(ctx context.Context) (lasted time.Duration, err error) {
	for range maxHops {
		var link *conn.Conn
		if link, err = c.connect(ctx); err == nil {
			began := time.Now()
			err = c.serve(ctx, link)
			return time.Since(began), c.failed(ctx, err)
		}
		err = c.failed(ctx, err)
		if ctx.Err() != nil || adviceOf(err) != goOn || errors.Is(err, errCredentials) || !c.dialer.Untried() {
			break
		}
	}
	return 0, err
}

// failed names and reports err, and notes where the server has sent the client.
func (c *Client) failed(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return err
	}
	if _, malformed := errors.AsType[*packet.Error](err); malformed || errors.Is(err, wire.ErrUnexpected) {
		err = fmt.Errorf("%w: %w", ErrProtocol, err)
	}
	if r, ok := errors.AsType[*RefusedError](err); ok && (r.Code == packet.UseAnotherServer || r.Code == packet.ServerMoved) {
		c.dialer.Moved(r.ServerReference, r.Code == packet.ServerMoved)
	}
	c.update(func() { c.lastErr = err })
	c.cfg.OnError(err)
	return err
}

var errCredentials = errors.New("get credentials")

// connect greets one server, in MQTT 3.1.1 if it has no MQTT 5.
func (c *Client) connect(ctx context.Context) (link *conn.Conn, err error) {
	username, password := c.cfg.Username, c.cfg.Password
	if c.cfg.Credentials != nil {
		bounded, cancel := context.WithTimeout(ctx, credentialTimeouts*c.cfg.Timeout)
		defer cancel()
		if username, password, err = c.cfg.Credentials(bounded); err != nil {
			return nil, fmt.Errorf("%w: %w", errCredentials, err)
		}
	}
	hello := c.hello
	setLogin(&hello, username, password)
	link, err = c.greet(ctx, c.dialer.Dial, &hello)
	r, refused := errors.AsType[*RefusedError](err)
	// Some old servers just hang up. So does a proxy whose server is restarting.
	switch hungUp := errors.Is(err, ErrConnectionLost); {
	case err == nil:
		c.excuses = maxExcuses
	case hungUp && c.excuses > 0:
		c.excuses--
	case c.cfg.Version == "" && (hungUp || refused && r.Code == packet.UnsupportedProtocolVersion):
		hello.Version = packet.V311
		setLogin(&hello, username, password)
		return c.greet(ctx, c.dialer.Redial, &hello)
	}
	return link, err
}

func (c *Client) greet(ctx context.Context, dial func(context.Context) (net.Conn, error), hello *packet.Connect) (*conn.Conn, error) {
	nc, err := dial(ctx)
	if err != nil {
		return nil, err
	}
	link, err := conn.Open(ctx, nc, conn.Options{
		Connect: hello, Inbox: c.inbox, Timeout: c.cfg.Timeout,
		Heartbeat: func(keepAlive time.Duration) conn.Heartbeat { return c.dialer.Heartbeat(keepAlive) },
	})
	if err != nil {
		_, refused := errors.AsType[*RefusedError](err)
		c.unsure = c.unsure || !refused
		return nil, fmt.Errorf("%s: %w", c.dialer.Address(), err)
	}
	return link, nil
}

// serve uses link until it or ctx ends, and closes it.
func (c *Client) serve(ctx context.Context, link *conn.Conn) error {
	address := c.dialer.Address()
	c.dialer.Accepted()
	c.update(func() {
		c.conn, c.address, c.accepted, c.lastErr = link, address, true, nil
		for _, w := range c.wishes {
			w.answered = w.answered && w.err == nil && link.SessionPresent() && !c.unsure
		}
		c.unsure = false
		if ctx.Err() == nil {
			c.retry.clear()
		}
	})
	c.cfg.OnConnect(c, c.Status())
	var wg sync.WaitGroup
	first := make(chan struct{})
	wg.Go(func() { c.sendWishes(ctx, link, sync.OnceFunc(func() { close(first) })) })
	select { // the answer to a queued message may need a subscription
	case <-first:
	case <-c.inbox.Full():
	}
	s := newSender(c, link)
	s.run(ctx)
	if c.life.Err() == nil {
		link.Abort(ctx.Err()) // the network has changed, and a DISCONNECT would cancel the Will
	}
	link.Close(&packet.Disconnect{})
	wg.Wait()
	s.finish()
	err := fmt.Errorf("%s: %w", address, link.Err())
	c.update(func() { c.conn = nil })
	return err
}
