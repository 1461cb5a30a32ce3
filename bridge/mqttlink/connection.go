package mqttlink

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"net/url"
	"slices"
	"sync"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/broker/mqtt/packet"
)

// connectTimeout bounds the time from the look-up of the name to the CONNACK.
const connectTimeout = 20 * time.Second

// dialect is a way to speak to a broker.
type dialect struct {
	version packet.Version
	private bool // the remote broker does not send the Link's messages back
}

// dialects returns the dialects of a version, the best first. 0 is any version.
func dialects(v packet.Version) []dialect {
	switch v {
	case 0:
		return append(dialects(packet.V5), dialects(packet.V311)...)
	case packet.V5:
		return []dialect{{v, true}}
	}
	return []dialect{{v, true}, {v, false}}
}

// connection is one Network Connection to the remote broker.
type connection struct {
	dialect
	link *Link
	url  *url.URL
	ctx  context.Context         // ends with the connection; its cause says why
	fail context.CancelCauseFunc // ends ctx

	wire     *wire
	client   client
	granted  *packet.ConnAck
	arrivals chan incoming
	local    *local
	work     sync.WaitGroup
}

// connect connects in the best dialect that the remote broker speaks.
func (l *Link) connect(ctx context.Context, u *url.URL) (*connection, error) {
	who, err := l.cfg.Credentials()
	if err != nil {
		return nil, err
	}
	for _, d := range dialects(l.cfg.Version) {
		c := &connection{dialect: d, link: l, url: u, arrivals: make(chan incoming, l.cfg.MaxInflight)}
		c.ctx, c.fail = context.WithCancelCause(ctx)
		if err = c.open(who); err == nil {
			l.lastGood = c.plan()
			return c, nil
		}
		err = c.close(err)
		c.doubtSession(ctx, err)
		hungUp := errors.Is(err, errHungUp) && c.wire.screen.connAck.Load() == nil // how some brokers refuse a version
		if hungUp && l.lastGood == c.plan() {
			l.lastGood = "" // more likely the line was cut, so this dialect gets another chance
			break
		}
		if !hungUp && !errors.Is(err, refusal{packet.TypeConnAck, packet.UnsupportedProtocolVersion}) {
			break
		}
	}
	return nil, err
}

func (c *connection) open(who Credentials) error {
	cfg := &c.link.cfg
	defer c.within(connectTimeout).Stop()
	socket, stream, err := c.link.dial(c.ctx, c.url, who.TLS)
	if err != nil {
		return err
	}
	stream = patient{socket, stream, cfg.patience()}
	c.wire = &wire{
		Conn: socket, ctx: c.ctx, fail: c.fail, output: make(chan []byte, 32), turn: make(chan struct{}, 1), closed: make(chan struct{}),
		screen: &screen{r: bufio.NewReaderSize(stream, chunk), version: c.version, maxSize: cfg.MaxIncomingSize},
	}
	c.work.Go(func() { c.wire.flush(stream) })
	if c.client = (&paho3{conn: c}); c.version == packet.V5 {
		c.client = &paho5{conn: c}
	}
	if err := c.client.connect(who); err != nil {
		return err
	}
	c.granted = c.wire.screen.connAck.Load()
	if c.granted.HasMaximumQoS && c.granted.MaximumQoS == 0 && slices.ContainsFunc(c.link.lanes[out], func(l lane) bool { return l.qos > 0 }) {
		return errOnlyQoS0
	}
	return nil
}

// within ends the connection after d, unless the timer is stopped.
func (c *connection) within(d time.Duration) *time.Timer {
	return time.AfterFunc(d, func() { c.fail(errSilent) })
}

// close ends the connection because of err, and returns the first reason that there was for that. No
// DISCONNECT is sent, so the remote broker publishes the Will.
func (c *connection) close(err error) error {
	c.fail(err)
	c.work.Wait()
	if c.wire != nil {
		c.wire.Conn.Close()
		c.wire.Close()
		c.client.close()
	}
	if c.local != nil {
		c.local.detach(c.link.scratch[out])
	}
	return context.Cause(c.ctx)
}

// serve carries messages until the connection ends, closes it, and returns why it has ended.
func (c *connection) serve() error {
	if err := c.begin(); err != nil {
		return c.close(err)
	}
	l := c.link
	l.log.Info("bridge_up", "url", shown(c.url), "mqtt", c.version.String(), "client_id", l.cfg.RemoteClientID, "session_present", c.granted.SessionPresent)
	l.setConnected(1)
	defer l.setConnected(0)
	s := &sender{connection: c, window: 1, most: int(min(l.cfg.MaxInflight, cmp.Or(c.granted.ReceiveMaximum, l.cfg.MaxInflight)))}
	c.fail(s.run())
	err := s.conclude(context.Cause(c.ctx))
	_ = c.close(err) // err says more
	return err
}

// begin attaches the local Session, subscribes on both sides, and lets messages flow.
func (c *connection) begin() (err error) {
	l := c.link
	if !c.granted.SessionPresent {
		l.record.Settled = ""    // the next CONNACK calls this Session present, even if it gets no subscriptions
		_ = l.record.save(c.ctx) // only a restart needs it
	}
	if c.local, err = l.attach(c.ctx, broker.NeverExpires, c.fail); err != nil {
		return err
	}
	c.work.Go(func() { c.fail(c.receive()) }) // stored messages may come before a SUBACK
	firstTime := l.record.Settled != c.plan()
	if err := c.subscribe(firstTime); err != nil {
		return err
	}
	if err := c.local.subscribe(c.ctx, l.scratch[out], l.lanes[out], func(l *lane) bool { return l.wantsRetained(firstTime) }); err != nil {
		return err
	}
	if name := l.cfg.StateTopic; name != "" {
		if _, err := c.client.publish(&packet.PublishOut{Topic: name, Payload: []byte("1"), Retain: true}); err != nil {
			return err
		}
	}
	c.local.Session.Start(l.scratch[out], c.local.Epoch)
	return nil
}
