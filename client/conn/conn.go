// Package conn is one MQTT Network Connection of a client: the handshake, requests and their
// answers, pings and time-outs. It neither dials nor reconnects.
//
// A connection has three goroutines. One reads, one writes, and one watches the time. None of them
// runs a message handler: messages wait in an [Inbox], so a slow handler delays no ping.
//
// It is shared by the programs of this module, and may change. Devices use package client.
package conn

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"net"
	"os"
	"sync"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker/mqtt/packet"
	"github.com/holdfast-mqtt/holdfast/client/wire"
)

var (
	// ErrLost means that the Network Connection has ended and the server has given no reason.
	ErrLost = errors.New("connection lost")
	// ErrSilent means that an answer, or the rest of a packet, has not come in time, or that the
	// server has stopped reading.
	ErrSilent = errors.New("the server does not answer")
	// ErrClosed means that Close was called.
	ErrClosed = errors.New("the client is closed")
	// ErrInvalid means that MQTT cannot carry a message, a Topic Filter or a login.
	ErrInvalid = errors.New("not valid in MQTT")
)

const (
	// byteTime is added to a time-out for each byte: the slowest link carries 8 kbit/s.
	byteTime = time.Millisecond
	// closeWait bounds each step of leaving: the handler that is running, and the DISCONNECT.
	closeWait = time.Second
)

// Options are the settings of a connection. Only Heartbeat may be zero.
type Options struct {
	Connect *packet.Connect
	// Inbox gets the messages. Successive connections of a Session use the same one.
	Inbox *Inbox
	// Timeout is how long the answer to a small packet may take.
	Timeout time.Duration
	// Heartbeat returns what chooses the time between pings, given the Keep Alive in force. Without
	// it that time is the Keep Alive.
	Heartbeat func(keepAlive time.Duration) Heartbeat
}

// Conn is a connection that a server has accepted. Its methods are safe for concurrent use.
type Conn struct {
	// static once Open has returned
	nc      net.Conn
	version packet.Version
	timeout time.Duration
	ack     *packet.ConnAck
	inbox   *Inbox
	out     chan output
	window  chan struct{}   // has a value for each call of Publish that waits for an answer
	life    context.Context // ends with the connection, and has the cause
	end     context.CancelCauseFunc
	wg      sync.WaitGroup
	pulse   pulse

	// owned by the reading goroutine
	reader wire.Reader
	in     []byte

	mu      sync.Mutex
	pending map[packet.PacketID]request
	lastID  packet.PacketID
}

// Open sends CONNECT on nc and blocks until the answer, for Options.Timeout at most. It owns nc,
// also if it fails. ctx only bounds the handshake.
func Open(ctx context.Context, nc net.Conn, o Options) (*Conn, error) {
	c := &Conn{
		nc: nc, version: o.Connect.Version, timeout: o.Timeout, inbox: o.Inbox, reader: wire.NewReader(o.Connect),
		out: make(chan output, maxOutput), pending: make(map[packet.PacketID]request),
	}
	stop := context.AfterFunc(ctx, func() { _ = nc.Close() })
	err := c.handshake(o.Connect)
	if !stop() {
		err = context.Cause(ctx)
	}
	if err != nil {
		_ = nc.Close()
		return nil, err
	}
	c.life, c.end = context.WithCancelCause(context.Background())
	c.window = make(chan struct{}, min(c.ReceiveMaximum(), ownIDs/2))
	c.pulse.start(o.heartbeat(c.ack), o.Timeout)
	c.inbox.resume(c.ack.SessionPresent)
	for _, loop := range []func() error{c.read, c.write, c.watch} {
		c.wg.Go(func() { c.Abort(loop()) })
	}
	return c, nil
}

func (c *Conn) handshake(connect *packet.Connect) error {
	hello := packet.AppendConnect(nil, connect)
	if len(hello) == 0 {
		return fmt.Errorf("%w: a field of CONNECT is longer than 65,535 bytes", ErrInvalid)
	}
	_ = c.nc.SetDeadline(time.Now().Add(c.timeFor(len(hello)))) // Write reports a broken connection
	if _, err := c.nc.Write(hello); err != nil {
		return broken("send CONNECT", err)
	}
	for c.ack == nil {
		if err := c.fill(); err != nil {
			return broken("wait for CONNACK", err)
		}
		n, err := c.reader.Greet(c.in, (*handler)(c))
		if err != nil {
			return err
		}
		c.consume(n)
	}
	return nil
}

// heartbeat returns nil if neither side wants pings.
func (o *Options) heartbeat(ack *packet.ConnAck) Heartbeat {
	seconds := o.Connect.KeepAlive
	if s := ack.ServerKeepAlive; s > 0 && (s < seconds || seconds == 0) {
		seconds = s
	}
	keepAlive := time.Duration(seconds) * time.Second
	switch {
	case seconds == 0:
		return nil
	case o.Heartbeat == nil:
		return steady(keepAlive)
	}
	return o.Heartbeat(keepAlive)
}

// timeFor returns the time-out for a packet of size bytes.
func (c *Conn) timeFor(size int) time.Duration { return c.timeout + time.Duration(size)*byteTime }

// broken wraps an error of the socket in ErrSilent or ErrLost.
func broken(op string, err error) error {
	if os.IsTimeout(err) {
		return fmt.Errorf("%s: %w", op, ErrSilent)
	}
	return fmt.Errorf("%w: %w", ErrLost, err)
}

// Version returns the version of MQTT.
func (c *Conn) Version() packet.Version { return c.version }

// SessionPresent reports whether the server has continued a Session.
func (c *Conn) SessionPresent() bool { return c.ack.SessionPresent }

// ReceiveMaximum returns how many messages with QoS 1 and 2 the server accepts at a time.
func (c *Conn) ReceiveMaximum() int { return int(cmp.Or(c.ack.ReceiveMaximum, math.MaxUint16)) }

// Done is closed when the connection has ended.
func (c *Conn) Done() <-chan struct{} { return c.life.Done() }

// Err returns why the connection has ended, or nil while it has not.
func (c *Conn) Err() error { return context.Cause(c.life) }

// Abort ends the connection without a DISCONNECT. Only the first cause is kept.
func (c *Conn) Abort(cause error) {
	c.end(cause)
	_ = c.nc.Close()
}

// Close sends d, unless the connection has ended, and blocks until the goroutines have returned.
// It gives the server a second to close first: closing a socket with unread data resets it, and the
// server might then lose the last acknowledgements.
func (c *Conn) Close(d *packet.Disconnect) {
	ctx, cancel := context.WithTimeout(c.life, closeWait)
	defer cancel()
	if c.enqueue(ctx, output{data: packet.AppendDisconnect(nil, c.version, d, 0), last: true}) == nil {
		<-ctx.Done()
	}
	c.Abort(ErrClosed)
	c.wg.Wait()
}
