package client

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"sync"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker/mqtt/packet"
	"github.com/holdfast-mqtt/holdfast/client/conn"
	"github.com/holdfast-mqtt/holdfast/client/internal/disk"
	"github.com/holdfast-mqtt/holdfast/client/internal/outbox"
	"github.com/holdfast-mqtt/holdfast/client/reach"
)

// closeFlush is how long Close waits for the server to take what is queued.
const closeFlush = 5 * time.Second

// Client is one device's Session with a broker. Its methods are safe for concurrent use.
type Client struct {
	// static
	cfg     Config
	hello   packet.Connect
	dialer  *reach.Dialer
	inbox   *conn.Inbox
	outbox  *outbox.Outbox
	unlock  func()          // frees Dir
	life    context.Context // ends with Close or a refused login, and has the cause
	stop    context.CancelCauseFunc
	adding  chan struct{} // has a value while Publish adds to the outbox
	added   signal        // the outbox has a new entry
	wished  signal        // there is a new wish
	retry   signal        // the network may be back
	wg      sync.WaitGroup
	closing func() error

	// owned by run
	excuses    int  // hang-ups that may yet come before MQTT 3.1.1 is tried
	ownSession bool // the Session has begun after Start
	unsure     bool // a CONNECT got no answer, and may have begun a Session without subscriptions

	mu        sync.Mutex
	changed   chan struct{} // closed when conn, a wish or the outbox changes; nil while nobody waits
	conn      *conn.Conn    // nil while off line
	address   string        // of conn
	accepted  bool          // there has been a connection
	lastErr   error
	refused   error // for Flush
	wishes    []*wish
	network   string
	told      bool   // the program names the networks
	interrupt func() // ends the present attempt or connection
}

// Dial is like [Start], but blocks until a server has accepted the client. It goes on trying until
// the login is refused or ctx ends; the error then also says why the last attempt failed. ctx does
// not matter once Dial has returned.
func Dial(ctx context.Context, cfg Config) (*Client, error) {
	c, err := Start(cfg)
	if err != nil {
		return nil, err
	}
	if err := c.await(ctx, nil, func() bool { return c.accepted }); err != nil {
		if last := c.Status().Err; last != nil && !errors.Is(err, last) {
			err = fmt.Errorf("%w: %w", err, last)
		}
		return nil, errors.Join(err, c.Close())
	}
	return c, nil
}

// Start returns a Client that connects in the background, for a device that must work before it has
// a network. It fails only for faults of cfg and of its Dir. The caller must call Close.
func Start(cfg Config) (*Client, error) { return start(cfg, machine{interfaceNetwork, wallClock}) }

func start(cfg Config, m machine) (*Client, error) {
	cfg = cfg.withDefaults()
	c := &Client{
		cfg: cfg, hello: cfg.connect(), inbox: conn.NewInbox(), outbox: outbox.New(cfg.QueueMessages, cfg.QueueBytes),
		adding: make(chan struct{}, 1), added: make(signal, 1), wished: make(signal, 1), retry: make(signal, 1),
		network: cfg.Network, told: cfg.Network != "", unlock: func() {}, interrupt: func() {},
	}
	if !c.told {
		c.network = m.network()
	}
	var err error
	c.dialer, err = reach.NewDialer(cfg.reach(c.network))
	if err := errors.Join(err, cfg.check()); err != nil {
		return nil, err
	}
	if cfg.Dir != "" {
		if err := c.openQueue(filepath.Join(cfg.Dir, "queue")); err != nil {
			return nil, fmt.Errorf("open the queue: %w", err)
		}
	}
	c.life, c.stop = context.WithCancelCause(context.Background())
	c.closing = sync.OnceValue(c.close)
	if !c.told {
		c.wg.Go(func() { c.watch(m) })
	}
	c.wg.Go(c.run)
	return c, nil
}

func (c *Client) openQueue(dir string) (err error) {
	if err := disk.MakeDir(dir); err != nil {
		return err
	}
	if c.unlock, err = disk.Lock(dir); err != nil {
		return err
	}
	if err = c.outbox.Load(dir, c.cfg.OnError); err != nil {
		c.unlock()
	}
	return err
}

// Receive calls handle for each message, one at a time and in order, across all connections. handle
// may keep the message, and may publish. When it returns nil, the message is acknowledged. When it
// returns an error, Receive returns that, and the next Receive begins with the same message.
//
// Otherwise Receive blocks until ctx ends, the Client is closed ([ErrClosed]) or the login is
// refused ([*RefusedError]). A message with QoS 1 can come twice; one with QoS 2 only if the
// program ends between the handler and the acknowledgement.
func (c *Client) Receive(ctx context.Context, handle func(Message) error) error {
	for {
		if err := c.inbox.Next(ctx, func(p *packet.Publish) error { return handle(received(p)) }); err != nil {
			return err
		}
	}
}

// Close ends the Client. While it is connected, it first gives the server up to 5 s to take what is
// queued. The rest stays in Dir. Without a Dir it goes to OnUndelivered, and the error wraps
// [ErrUnsent]. Like Flush, it also reports a refused message. The Session stays at the server.
func (c *Client) Close() error { return c.closing() }

func (c *Client) close() error {
	c.inbox.Close()
	ctx, cancel := context.WithTimeout(context.Background(), closeFlush)
	defer cancel()
	_ = c.await(ctx, nil, func() bool { return c.conn == nil || c.outbox.After(0) == nil }) // the rest is counted below
	c.stop(ErrClosed)
	c.wg.Wait()
	c.adding <- struct{}{} // for ever: no Publish is at work, and none can begin
	c.unlock()
	left, _ := c.outbox.Size()
	if left == 0 || c.cfg.Dir != "" {
		return c.takeRefusal()
	}
	for e := c.outbox.After(0); e != nil; e = c.outbox.After(e.Number) {
		c.cfg.OnUndelivered(messageOf(&e.PublishOut), ErrUnsent)
	}
	return errors.Join(fmt.Errorf("%w: %d left", ErrUnsent, left), c.takeRefusal())
}
