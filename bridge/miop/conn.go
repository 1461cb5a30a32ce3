package miop

import (
	"errors"
	"sync"
	"time"

	"github.com/holdfast-mqtt/holdfast/bridge/miop/packet"
	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/broker/login"
	"github.com/holdfast-mqtt/holdfast/broker/netloop"
)

// connState is the state of a connection.
type connState uint8

const (
	awaitFrame connState = iota // nothing has arrived yet
	open                        // the client may bind and unbind
	closed
)

// conn is the Network Connection of a client.
type conn struct {
	// static
	nc   *netloop.Conn
	ls   *loopState
	from *login.Listener // nil means the default

	// owned by the loop
	state    connState
	full     bool   // the client understands all frames; see the package comment of packet
	shook    bool   // a Handshake was answered
	inner    bool   // the client is the front of another shard: see proxy.go
	leaving  bool   // an Unbind waits for the answers to uploads
	tried    uint16 // number of binds so far
	version  packet.Version
	progress login.Progress
	opened   time.Duration // loop time at the start
	heard    time.Duration // loop time of the last sign of life
	binds    []*bind       // at most maxBinds
	joining  *joining      // the bind that is being checked; further input waits
	slowed   *login.Pace   // the Pace of the bind that has uploaded too fast, while nothing is read; nil if there is no pause
	uploads  login.Waiting // uploads that wait for slow Sessions
	proxies  *proxies      // nil unless a bind may belong to another shard

	// guarded by mu. mu may be taken while a Session's lock is held, and may be held while the
	// connection's output is locked
	mu       sync.Mutex
	lastAck  uint64   // number of the last Msg that needs an acknowledgement
	flights  []flight // unacknowledged Msgs, in the order of their numbers
	settling []flight // Msgs for which no acknowledgement will come; a settleTask is posted
}

// OnOpen implements netloop.Handler.
func (c *conn) OnOpen(nc *netloop.Conn) {
	nc.PacketFrames() // WebSocket clients expect one message per WebSocket frame
	c.opened = nc.Now()
	c.heard = c.opened
	c.armTimer()
}

// OnData implements netloop.Handler.
func (c *conn) OnData(nc *netloop.Conn, data []byte) (consumed int) {
	consumed = c.take(nc, data)
	if c.progress.Alive(consumed, len(data)-consumed) {
		c.heard = nc.Now()
	}
	return consumed
}

// take handles the complete frames in data.
func (c *conn) take(nc *netloop.Conn, data []byte) (consumed int) {
	var share netloop.Share
	for {
		switch {
		case c.state == closed:
			return len(data)
		case c.joining != nil:
			if len(data)-consumed > login.MaxUnknown {
				nc.PauseRead()
			}
			return consumed
		case c.proxies.busy():
			nc.PauseRead()
			return consumed
		case nc.Paused():
			return consumed
		}
		f, n, err := packet.ReadClientFrame(data[consumed:])
		if err == nil && n == 0 && len(data)-consumed > login.MaxUnknown && len(c.binds) == 0 {
			err = faultSize
		}
		if err != nil {
			c.fail(err)
			return len(data)
		}
		if n == 0 {
			return consumed
		}
		kind := f.Kind()
		if c.leaving = kind == packet.Unbind && c.uploading(); c.leaving {
			nc.PauseRead()
			return consumed
		}
		consumed += n
		if !c.repeats() && !c.inner {
			count(&c.ls.frames[kind])
		}
		if err := c.handle(&f, kind); err != nil {
			c.fail(err)
			return len(data)
		}
		nc.Loop().FlushUrgent()
		if share.Used(nc) {
			nc.Again()
			return consumed
		}
	}
}

// handle handles one frame. After an error the connection must be closed.
func (c *conn) handle(f *packet.Frame, kind packet.Opcode) error {
	if err := c.admit(f, kind); err != nil {
		return err
	}
	switch kind {
	case packet.Ping:
		c.put(f.Version, packet.Pong, nil)
	case packet.Pong:
	case packet.Bind, packet.Rebind:
		return c.onBind(f, kind)
	case packet.MsgAck:
		c.onMsgAck(f)
	case packet.Unbind:
		c.onUnbind(f)
	case packet.UploadData:
		return c.onUpload(f)
	case packet.Handshake:
		c.onHandshake(f)
	default:
		return faultDirection
	}
	return nil
}

// admit checks whether a frame of that version and kind is allowed now.
func (c *conn) admit(f *packet.Frame, kind packet.Opcode) error {
	switch {
	case c.state == awaitFrame:
		if !f.Version.HasOpcode() && !c.ls.srv.legacy {
			return faultLegacy
		}
		if !mayBegin(kind) {
			return faultOrder
		}
		c.state, c.version = open, f.Version
		c.armTimer()
	case c.version.HasOpcode() != f.Version.HasOpcode() && !c.inner:
		return faultVersion
	}
	return nil
}

// onHandshake answers the first Handshake by sending it back.
func (c *conn) onHandshake(f *packet.Frame) {
	c.wonder(uncertainHandshake)
	c.full = true
	if !c.shook {
		c.shook = true
		c.put(f.Version, packet.Handshake, f.Props)
	}
}

// put sends a control frame, unless the client could not parse it and would lose track of the
// stream. In versions 0-4 some control frames exist without an opcode, and the others not at all.
func (c *conn) put(v packet.Version, op packet.Opcode, p packet.Props) {
	if op >= packet.Kick && (!c.full || !v.HasOpcode()) || op == packet.UnbindAck && !v.HasOpcode() || c.repeats() {
		return
	}
	f := packet.Frame{Version: v, Opcode: op, Props: p}
	if dst, ok := c.nc.BeginControl(16 + len(p)); ok {
		c.nc.End(c.nc.Loop(), packet.AppendFrame(dst, &f))
	}
}

// OnWritable implements netloop.Handler.
func (c *conn) OnWritable(*netloop.Conn) {
	for _, b := range c.binds {
		if b.proxy == nil {
			b.session.Resume(c.ls.scratch, b.epoch)
		}
	}
	for _, p := range c.proxies.each() {
		p.post()
	}
}

// OnShutdown implements netloop.Handler. Clients that have not unbound will come back, to this node
// or another.
func (c *conn) OnShutdown(*netloop.Conn) {
	c.move()
	c.close(broker.ErrClosed)
}

// OnClose implements netloop.Handler.
func (c *conn) OnClose(_ *netloop.Conn, err error) {
	c.ls.front.TellBroken(c, err)
	if c.joining != nil || c.tried == 0 {
		c.ls.front.Refused(c, err)
	}
	c.state = closed
	if c.joining != nil {
		c.joining.Drop()
		c.joining = nil
	}
	c.detachAll(err)
}

// fail closes the connection because the client has sent something wrong. It sends no answer.
func (c *conn) fail(err error) {
	var cf packet.Fault
	var f fault
	switch {
	case errors.As(err, &cf):
		count(&c.ls.srv.stats.codecFaults[cf])
	case errors.As(err, &f):
		count(&c.ls.srv.stats.faults[f])
	}
	c.tellFault(err)
	c.close(err)
}

// close closes the connection. For its Sessions that is an unexpected end.
func (c *conn) close(err error) {
	if c.state != closed {
		c.nc.Close(err)
	}
}
