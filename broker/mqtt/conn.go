package mqtt

import (
	"errors"
	"sync/atomic"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/broker/login"
	"github.com/holdfast-mqtt/holdfast/broker/mqtt/packet"
	"github.com/holdfast-mqtt/holdfast/broker/netloop"
	"github.com/holdfast-mqtt/holdfast/broker/refusal"
	"github.com/holdfast-mqtt/holdfast/internal/seat"
)

// connState is the state of a connection.
type connState uint8

const (
	awaitConnect connState = iota // only CONNECT is allowed
	connecting                    // CONNECT is being processed; input waits
	connected
	refused // an MQTT 3 publish was refused; input waits until the connection is closed
	closed
)

// conn is one client's Network Connection.
type conn struct {
	// static
	nc *netloop.Conn
	ls *loopState

	// fixed once the Link is given to the broker
	version   packet.Version
	unflushed bool   // owned by the loop, and here to fill padding: publishes may have yet to take effect; see order.go
	bridge    bool   // MQTT 3 bridge: all subscriptions are No Local and Retain As Published
	maxPacket uint32 // the client's Maximum Packet Size; 0 means no bound

	// owned by the loop
	state       connState
	graceful    bool // the client has sent DISCONNECT, and wants no Will published
	newExpiry   bool // DISCONNECT has changed the Session Expiry Interval
	problemInfo bool // the client wants Reason Strings and User Properties
	hadExpiry   bool // the Session Expiry Interval in CONNECT was not 0
	behind      bool // while CONNECT is being processed: more input has arrived behind it
	qos2        uint16
	keepAlive   time.Duration // 1.5 times what the client has asked for; 0 means none
	heard       time.Duration // loop time of the last sign of life
	progress    login.Progress
	who         *who // nil if nothing is known of the client beyond its Session
	session     *broker.Session
	epoch       uint64
	expiry      uint32
	deaf        atomic.Bool // paused with nothing to acknowledge: see owesNothing; any goroutine may read it
	aliasesIn   map[uint16]string
	acks        *ackQueue // nil while no publish waits for its answer

	// guarded by the Session's lock
	aliasesOut *aliasesOut
}

// OnOpen implements netloop.Handler.
func (c *conn) OnOpen(nc *netloop.Conn) { nc.SetTimer(c.ls.srv.cfg.ConnectTimeout) }

// OnData implements netloop.Handler.
func (c *conn) OnData(nc *netloop.Conn, data []byte) (consumed int) {
	consumed = c.take(nc, data)
	if c.progress.Alive(consumed, len(data)-consumed) {
		c.heard = c.ls.loop.Now()
	}
	return consumed
}

// take processes the complete packets in data.
func (c *conn) take(nc *netloop.Conn, data []byte) (consumed int) {
	var share netloop.Share
	for {
		limit := c.ls.srv.cfg.MaxPacketSize
		switch c.state {
		case awaitConnect:
			limit = min(limit, login.MaxUnknown)
		case connected:
		case connecting:
			if c.login() == nil || !c.login().awaits {
				return c.holdBack(nc, data, consumed)
			}
			limit = min(limit, login.MaxUnknown)
		case closed:
			return len(data)
		default:
			return c.holdBack(nc, data, consumed)
		}
		if nc.Paused() {
			return consumed
		}
		f, n, err := packet.ReadFrame(data[consumed:], limit)
		if err != nil {
			c.fail(c.foreign(err, data[consumed:]))
			return len(data)
		}
		if n == 0 {
			return consumed
		}
		raw := data[consumed : consumed+n]
		consumed += n
		if c.state != awaitConnect || !seat.Of(nc).Repeats() {
			count(&c.ls.packets[f.Type])
		}
		if c.held() && !c.overtakes(f.Type) {
			c.park(f, raw)
			continue
		}
		if err := c.handle(f); err != nil {
			if errors.Is(err, errLater) {
				c.park(f, raw)
				continue
			}
			c.fail(c.foreign(err, raw))
			return len(data)
		}
		c.ls.loop.FlushUrgent()
		if share.Used(nc) {
			nc.Again()
			return consumed
		}
	}
}

// holdBack leaves input for later. If there is too much, it stops reading.
func (c *conn) holdBack(nc *netloop.Conn, data []byte, consumed int) int {
	c.behind = len(data) > consumed
	if len(data)-consumed > login.MaxUnknown {
		nc.PauseRead()
	}
	return consumed
}

// handle processes one packet. If it returns an error other than errLater, the connection must be closed.
func (c *conn) handle(f packet.Frame) error {
	if c.state == awaitConnect {
		if f.Type != packet.TypeConnect {
			return protocolError("expect CONNECT", errNotConnect)
		}
		return c.onConnect(f)
	}
	if c.state == connecting && f.Type != packet.TypeAuth { // v5 [MQTT-4.12.0-3]
		return protocolError("read "+f.Type.String(), errUnexpected)
	}
	if c.ls.sharded {
		if err := c.keepOrder(f.Type); err != nil {
			return err
		}
	}
	switch f.Type {
	case packet.TypePublish:
		c.measure(len(f.Body))
		return c.onPublish(f)
	case packet.TypePubAck:
		return c.onPubAck(f)
	case packet.TypePubRec:
		return c.onPubRec(f)
	case packet.TypePubRel:
		return c.onPubRel(f)
	case packet.TypePubComp:
		return c.onPubComp(f)
	case packet.TypeSubscribe:
		return c.onSubscribe(f)
	case packet.TypeUnsubscribe:
		return c.onUnsubscribe(f)
	case packet.TypePingReq:
		return c.onPing(f)
	case packet.TypeDisconnect:
		return c.onDisconnect(f)
	case packet.TypeAuth:
		return c.onAuth(f)
	}
	// A second CONNECT, or a packet that only servers send: v5 [MQTT-3.1.0-2], v3.1.1
	// [MQTT-3.1.0-2].
	return protocolError("read "+f.Type.String(), errUnexpected)
}

// OnWritable implements netloop.Handler.
func (c *conn) OnWritable(*netloop.Conn) {
	if c.state == connected {
		c.session.Resume(c.ls.scratch, c.epoch)
	}
}

// OnTimer implements netloop.Handler.
func (c *conn) OnTimer(nc *netloop.Conn) {
	switch c.state {
	case awaitConnect, connecting:
		err := errConnectTimeout
		if c.state == connecting {
			err = errLoginTimeout
		}
		count(&c.ls.srv.stats.timeouts)
		c.tell(refusal.Timeout, "", err.Error())
		c.close(err, 0)
	case refused:
		c.close(broker.ErrQuotaExceeded, packet.QuotaExceeded)
	case connected:
		if c.ls.front.Expired(c, c.rights(), nc.Now()) {
			c.closeForbidden(login.ErrExpired)
			return
		}
		if c.goneTooLong() {
			c.close(netloop.ErrPeerGone, 0)
			return
		}
		c.endPause(nc)
		c.proceed()
		c.checkKeepAlive(nc)
	case closed:
	}
}

// checkKeepAlive closes the connection if the client was silent for one and a half times the Keep
// Alive: v5 [MQTT-3.1.2-22], v3.1.1 [MQTT-3.1.2-24].
func (c *conn) checkKeepAlive(nc *netloop.Conn) {
	switch left := c.heard + c.keepAlive - nc.Now(); {
	case c.keepAlive == 0:
	case nc.Paused(): // we do not read, so the client is not to blame
		c.heard = nc.Now()
	case left <= 0:
		count(&c.ls.srv.stats.timeouts)
		c.tell(refusal.Timeout, "", errKeepAlive.Error())
		c.close(errKeepAlive, packet.KeepAliveTimeout)
		return
	}
	c.armTimer()
}

// armTimer schedules OnTimer for when the Keep Alive or the authentication may run out, a pause
// ends, or a PINGRESP is due.
func (c *conn) armTimer() {
	now := c.nc.Now()
	ping, gone := c.orderDeadlines()
	var wait time.Duration
	if c.keepAlive > 0 {
		wait = max(c.heard+c.keepAlive-now, 1)
	}
	for _, at := range [...]time.Duration{c.rights().Expires(), c.pace().Until(), ping, gone} {
		if at != 0 && (wait == 0 || at-now < wait) {
			wait = max(at-now, 1)
		}
	}
	c.nc.SetTimer(wait)
}

// keepAliveLimit returns how long a client with that Keep Alive, in seconds, may be silent. 0 means
// forever.
func keepAliveLimit(seconds uint16) time.Duration {
	return time.Duration(seconds) * time.Second * 3 / 2
}

// OnShutdown implements netloop.Handler. The client has not sent DISCONNECT, so its Will is
// published as after any lost connection. Only a delayed Will of a Session that continues waits in
// the Session: v5 3.1.2.5 lets a server that shuts down defer it.
func (c *conn) OnShutdown(*netloop.Conn) {
	c.close(broker.ErrClosed, packet.ServerShuttingDown)
}

// OnClose implements netloop.Handler.
func (c *conn) OnClose(_ *netloop.Conn, err error) {
	c.state = closed
	c.acks = nil
	if l := c.login(); l != nil {
		l.Drop()
	}
	c.ls.front.TellBroken(c, err)
	if c.session == nil {
		c.ls.front.Refused(c, err)
		return
	}
	c.ls.srv.cfg.Logger.Debug("disconnected", "client_id", c.session.ClientID(), "reason", err)
	c.detach(err)
}

// detach tells the Session that the connection has ended. Only the first call has an effect.
func (c *conn) detach(reason error) {
	how := broker.Leave{Graceful: c.graceful, Reason: reason}
	if c.newExpiry {
		how.Expiry = &c.expiry
	}
	c.session.Detach(c.ls.scratch, c.epoch, how)
}

// fail closes the connection because the client has sent something invalid.
func (c *conn) fail(err error) {
	if !errors.Is(err, login.ErrBusy) { // that is our fault
		count(&c.ls.srv.stats.malformed)
	}
	c.tellFault(err)
	var pe *packet.Error
	if !errors.As(err, &pe) {
		c.close(err, packet.UnspecifiedError)
		return
	}
	if c.state == awaitConnect {
		if pe.Version != 0 {
			c.version = pe.Version
			c.refuse(pe.Code)
		}
		c.close(err, 0)
		return
	}
	c.close(err, pe.Code)
}

// storeFailed closes the connection because the Store could not write or read something for it. The
// client tries again when it reconnects.
func (c *conn) storeFailed(err error) {
	count(&c.ls.srv.stats.storeFailed)
	c.tell(refusal.Store, "", whyUnstored)
	c.close(err, packet.UnspecifiedError)
}

// close ends the connection. A connected MQTT 5 client first gets a DISCONNECT with code, unless
// code is 0: v5 [MQTT-4.13.2-1].
func (c *conn) close(err error, code packet.ReasonCode) {
	if c.state == closed {
		return
	}
	if code != 0 && c.version == packet.V5 && (c.state == connected || c.state == refused) {
		c.detach(err) // so that no delivery follows DISCONNECT: v5 [MQTT-3.14.4-1]
		var d [64]byte
		c.nc.Write(c.ls.loop, packet.AppendDisconnect(d[:0], c.version, &packet.Disconnect{Reason: code}, c.maxPacket))
	}
	c.nc.Close(err)
}

func count(n *atomic.Uint64) { n.Add(1) }

// protocolError returns a Protocol Error of the client, which closes the connection.
func protocolError(op string, err error) error {
	return &packet.Error{Code: packet.ProtocolError, Op: op, Err: err}
}

func codedError(code packet.ReasonCode, op string, err error) error {
	return &packet.Error{Code: code, Op: op, Err: err}
}
