package bench

import (
	"errors"
	"fmt"
	"syscall"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker/mqtt/packet"
	"github.com/holdfast-mqtt/holdfast/broker/netloop"
	"github.com/holdfast-mqtt/holdfast/client/wire"
)

// role is what a client does once it is connected. Its methods are called on the client's loop.
type role interface {
	// message handles an Application Message with the given mark.
	message(mk mark) error
	// ack handles a PUBACK.
	ack(id packet.PacketID, rc packet.ReasonCode) error
	// turn is called after the last packet of a read, and from OnWritable.
	turn()
}

// stage is a client's progress.
type stage uint8

const (
	dialing stage = iota
	connecting
	subscribing
	ready
	leaving
	ended
)

// subscribeID is the Packet Identifier of a client's only SUBSCRIBE.
const subscribeID = 1

// client is one Network Connection of the generator. It reads with client/wire, and netloop does its
// dialing, TLS and WebSocket: client/conn would cost three goroutines and a buffer for each connection.
type client struct {
	// static
	fleet  *fleet
	meter  *meter
	role   role                // nil if nothing is expected after the handshake
	id     string              // Client Identifier
	filter string              // Topic Filter without wildcards; "" for none
	clean  bool                // uses Clean Session 1 whatever the options say
	native native              // nil if it speaks MQTT
	dials  *netloop.DialConfig // what it dials; nil for the fleet's default

	persistent bool // uses Clean Session 0 whatever the options say
	resumes    bool // its Session and subscription exist already
	brief      bool // disconnects by itself; only then is its handshake complete

	// owned by the loop
	conn   *netloop.Conn
	reader wire.Reader
	stage  stage
	dialed int64 // clock when it dialed
	quiet  bool  // its end is not an error
	held   *heldAcks
}

// lasting reports whether c's Session outlives the connection.
func (c *client) lasting() bool { return (c.fleet.opts.Persistent || c.persistent) && !c.clean }

// OnOpen sends CONNECT.
func (c *client) OnOpen(conn *netloop.Conn) {
	c.conn, c.stage = conn, connecting
	if c.native != nil {
		conn.Write(c.meter.loop, c.native.hello())
		c.setPing()
		return
	}
	o := c.fleet.opts
	con := &packet.Connect{
		Version: o.Version, ClientID: c.id, CleanStart: !c.lasting(),
		KeepAlive: uint16(o.KeepAlive / time.Second),
	}
	if c.lasting() {
		con.HasSessionExpiry, con.SessionExpiry = true, 3600
	}
	c.reader = wire.NewReader(con)
	conn.Write(c.meter.loop, packet.AppendConnect(nil, con))
	c.setPing()
}

func (c *client) setPing() { c.conn.SetTimer(c.fleet.opts.KeepAlive * 3 / 4) }

// OnTimer sends PINGREQ.
func (c *client) OnTimer(conn *netloop.Conn) {
	if s, ok := c.role.(*sleeper); ok {
		s.giveUp()
		return
	}
	ping := packet.AppendPingReq(nil)
	if c.native != nil {
		ping = c.native.beat()
	}
	conn.Write(c.meter.loop, ping)
	c.setPing()
}

// OnWritable lets a publisher continue.
func (c *client) OnWritable(*netloop.Conn) {
	if c.stage == ready && c.role != nil {
		c.role.turn()
	}
}

// OnShutdown sends DISCONNECT.
func (c *client) OnShutdown(conn *netloop.Conn) {
	if c.stage > connecting && c.native == nil {
		conn.Write(c.meter.loop, packet.AppendDisconnect(nil, c.fleet.opts.Version, &packet.Disconnect{}, 0))
	}
	conn.Close(nil)
}

// OnClose reports a connection that ended unexpectedly.
func (c *client) OnClose(_ *netloop.Conn, err error) {
	was := c.stage
	c.stage = ended
	switch {
	case c.meter.closing || c.quiet:
	case was == leaving:
		c.fleet.settled(c.meter, nil)
	case was == dialing && errors.Is(err, syscall.EAGAIN): // a Unix socket with a full backlog
		c.stage = dialing
		c.fleet.redial <- c
	case was < ready || c.brief:
		c.fleet.settled(c.meter, fmt.Errorf("client %s: %s: %w", c.id, was, err))
	default:
		c.fleet.fault(fmt.Errorf("client %s: %w: %w", c.id, ErrConnectionLost, err))
	}
}

// String returns the step of the handshake, for error messages. Other protocols also have two
// steps.
func (s stage) String() string {
	return [...]string{"dial", "wait for CONNACK", "wait for SUBACK", "ready", "leave", "ended"}[s]
}

// OnData reads packets.
func (c *client) OnData(conn *netloop.Conn, data []byte) int {
	if c.native != nil {
		return c.onNative(data)
	}
	m := c.meter
	m.now = 0
	m.acks = m.acks[:0]
	n, err := c.reader.Feed(data, c)
	if err != nil {
		conn.Close(explain(err))
		return n
	}
	if len(m.acks) > 0 {
		conn.Write(m.loop, m.acks)
	}
	if c.stage == ready && c.role != nil {
		c.role.turn()
	}
	m.loop.FlushUrgent()
	return n
}

// explain puts a refusal by the broker into the words of this package.
func explain(err error) error {
	r, ok := errors.AsType[*wire.RefusedError](err)
	switch {
	case !ok:
		return err
	case r.Packet == packet.TypeConnAck:
		return fmt.Errorf("%w CONNECT: %s", ErrRefused, r.Code)
	}
	return fmt.Errorf("broker sent DISCONNECT: %s", r.Code)
}

// OnAck passes a PUBACK to the role.
func (c *client) OnAck(t packet.Type, a packet.Ack) error {
	if t != packet.TypePubAck || c.stage != ready || c.role == nil {
		return wire.Unexpected(t)
	}
	return c.role.ack(a.PacketID, a.Reason)
}

// OnPingResp tells a sleeper that the broker has read all that it sent.
func (c *client) OnPingResp() error {
	if s, ok := c.role.(*sleeper); ok {
		s.pong()
	}
	return nil
}

// OnPublish handles an Application Message and prepares its PUBACK.
func (c *client) OnPublish(f packet.Frame) error {
	if c.filter == "" {
		return wire.Unexpected(f.Type)
	}
	d, ok := wire.CutPublish(f, c.fleet.opts.Version)
	switch {
	case !ok:
		return fmt.Errorf("%w: malformed PUBLISH", ErrUnexpected)
	case string(d.TopicName) != c.filter:
		return fmt.Errorf("%w: PUBLISH for topic %q", ErrUnexpected, d.TopicName)
	case len(d.Payload) != c.fleet.opts.Payload:
		return fmt.Errorf("%w: PUBLISH with a payload of %d bytes, not %d", ErrUnexpected, len(d.Payload), c.fleet.opts.Payload)
	case c.role == nil:
		return fmt.Errorf("%w: PUBLISH that nobody sent", ErrUnexpected)
	}
	switch {
	case d.PacketID == 0:
	case c.held != nil:
		c.held.add(d.PacketID)
	default:
		c.meter.acks = append(c.meter.acks, byte(packet.TypePubAck)<<4, 2, byte(d.PacketID>>8), byte(d.PacketID))
	}
	return c.role.message(readMark(d.Payload))
}

// OnConnAck subscribes, if the client has to.
func (c *client) OnConnAck(a *packet.ConnAck) error {
	if a.HasMaximumQoS && a.MaximumQoS < c.fleet.opts.QoS {
		return fmt.Errorf("%w QoS %d: its maximum is %d", ErrRefused, c.fleet.opts.QoS, a.MaximumQoS)
	}
	if p, ok := c.role.(*publisher); ok && a.ReceiveMaximum > 0 {
		p.limit(int(a.ReceiveMaximum))
	}
	if c.resumes && !a.SessionPresent {
		return fmt.Errorf("client %s: %w: Session Present is 0", c.id, ErrSessionLost)
	}
	c.stage = subscribing
	if !c.resumes {
		record(c.meter.latency, c.meter.clock()-c.dialed)
	}
	if c.filter == "" || c.resumes {
		c.becomeReady()
		return nil
	}
	c.conn.Write(c.meter.loop, packet.AppendSubscribe(nil, c.fleet.opts.Version, &packet.Subscribe{
		PacketID: subscribeID, Filters: []packet.Filter{{TopicFilter: c.filter, QoS: c.fleet.opts.QoS}},
	}))
	return nil
}

// OnSubAck completes the handshake.
func (c *client) OnSubAck(t packet.Type, a *packet.SubAck) error {
	switch {
	case t != packet.TypeSubAck || c.stage != subscribing:
		return wire.Unexpected(t)
	case a.PacketID != subscribeID || len(a.Reasons) != 1:
		return fmt.Errorf("%w: SUBACK for another SUBSCRIBE", ErrUnexpected)
	case a.Reasons[0] != packet.ReasonCode(c.fleet.opts.QoS):
		return fmt.Errorf("%w SUBSCRIBE with QoS %d: %s", ErrRefused, c.fleet.opts.QoS, a.Reasons[0])
	}
	c.becomeReady()
	return nil
}

func (c *client) becomeReady() {
	c.stage = ready
	switch s, ok := c.role.(*sleeper); {
	case ok:
		s.ready()
	case c.brief:
		c.leave()
	default:
		c.fleet.settled(c.meter, nil)
	}
}

// leave sends DISCONNECT and waits for the broker to close the connection. By then the broker has
// handled the DISCONNECT.
func (c *client) leave() {
	c.stage = leaving
	c.conn.Write(c.meter.loop, packet.AppendDisconnect(nil, c.fleet.opts.Version, &packet.Disconnect{}, 0))
}
