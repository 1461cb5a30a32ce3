package ximp

import (
	"fmt"
	"sync"
	"time"

	"github.com/holdfast-mqtt/holdfast/bridge/ximp/packet"
	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/broker/login"
	"github.com/holdfast-mqtt/holdfast/broker/netloop"
	"github.com/holdfast-mqtt/holdfast/broker/refusal"
	"github.com/holdfast-mqtt/holdfast/internal/seat"
)

// connState is the state of a connection.
type connState uint8

const (
	awaitInit  connState = iota // only InitLogin is allowed
	awaitLogin                  // only Login is allowed
	deciding                    // the Login is being checked; further input waits
	loggedIn
	loggedOut // the Session has ended; the client must close the connection
	moving    // the client was asked to connect elsewhere
	closed
)

// conn is the Network Connection of a client.
type conn struct {
	// static
	nc   *netloop.Conn
	ls   *loopState
	from *Listener

	// fixed once the broker has the Link
	user          string
	app           uint16
	clientVersion uint16
	version       uint8
	web           bool // inside a WebSocket: see web.go
	text          bool // uses the text form
	transient     bool // the Session ends with the connection

	// owned by the loop
	key      packet.Key // key for both directions; empty for plaintext
	tally    tally
	heard    time.Duration // loop time of the last packet
	patience time.Duration // maximum time until the next packet
	armed    time.Duration // loop time of the next OnTimer; 0 if none is set
	quiet    time.Duration // no doorbell is rung before that time, unless the inbox was pulled
	pending  *pendingLogin // nil after the login
	session  *broker.Session
	epoch    uint64
	rights   *login.Rights // nil if nothing needs to be checked
	rare     *rare         // nil while nothing in it is needed
	uplinks  login.Waiting
	state    connState
	hasApp   bool    // the client's header has arrived
	answered bool    // something was sent, so the next packet has no magic
	fetched  bool    // the Session knows that the client has fetched messages
	pulled   kindSet // inboxes that the client has pulled
	asking   uint8   // number of answers that wait for other shards

	// guarded by mu, which may be taken while the Session's lock is held. The bools come first,
	// where they need no padding
	posted  bool // attention has been posted
	gone    bool // the connection has ended
	mu      sync.Mutex
	boxes   *boxes   // nil while all inboxes are empty
	seq     int64    // largest message number so far in the mailbox
	ids     *idState // nil while nothing is known about ids
	inRooms *inRooms // nil while the client has nothing to do with rooms
}

// rare holds fields that few connections need at the same time. It is owned by the loop.
type rare struct {
	pace     *login.Pace   // nil if there is no limit for publishing; nothing is read during a pause
	waiting  []waitingPull // pulls that cannot be answered yet
	next     func()        // handles a request that waits for the results of publishes
	futile   futility
	progress login.Progress // in a large packet
}

// more returns c.rare and creates it if necessary.
func (c *conn) more() *rare {
	if c.rare == nil {
		c.rare = new(rare)
	}
	return c.rare
}

// relax frees c.rare if it is empty.
func (c *conn) relax() {
	if r := c.rare; r != nil && r.pace == nil && len(r.waiting) == 0 && r.futile.n == 0 && r.progress == 0 && r.next == nil {
		c.rare = nil
	}
}

// OnOpen implements netloop.Handler.
func (c *conn) OnOpen(nc *netloop.Conn) {
	if c.web = nc.IsWebSocket(); c.web {
		nc.PacketFrames()
	}
	c.heard, c.patience = nc.Now(), c.ls.srv.cfg.FirstTimeout
	c.arm()
}

// OnData implements netloop.Handler.
func (c *conn) OnData(nc *netloop.Conn, data []byte) (consumed int) {
	consumed = c.takeAll(nc, data)
	if c.state == loggedIn && c.alive(consumed, len(data)-consumed) {
		c.heard = c.ls.loop.Now()
	}
	return consumed
}

// alive reports whether input is a sign of life: see login.Progress. rest is the size of an
// incomplete packet at its end. Only a large one needs memory.
func (c *conn) alive(consumed, rest int) bool {
	if rest < login.SignOfLife && (c.rare == nil || c.rare.progress == 0) {
		return consumed > 0
	}
	defer c.relax()
	return c.more().progress.Alive(consumed, rest)
}

// takeAll handles the complete packets in data.
func (c *conn) takeAll(nc *netloop.Conn, data []byte) (consumed int) {
	share := netloop.Share{Every: 4} // a packet may ask for a whole page
	for {
		if c.state == closed {
			return len(data)
		}
		if nc.Paused() {
			return consumed
		}
		f, n, err := c.read(data[consumed:])
		if err != nil {
			c.malformed(err)
			return len(data)
		}
		if n == 0 {
			return consumed
		}
		if c.state == deciding && !f.Heartbeat {
			if len(data)-consumed > packet.MaxBodyBeforeLogin {
				nc.PauseRead()
			}
			return consumed
		}
		consumed += n
		if c.state < deciding && !f.Heartbeat { // heartbeats do not extend the time for a login
			c.heard = c.ls.loop.Now()
		}
		c.take(f, n)
		c.ls.loop.FlushUrgent()
		if share.Used(nc) {
			nc.Again()
			return consumed
		}
	}
}

// read reads the next packet in data.
func (c *conn) read(data []byte) (f packet.Frame, n int, err error) {
	limit := packet.MaxBodyBeforeLogin
	if c.state >= loggedIn {
		limit = packet.MaxBody
	}
	if !c.hasApp && len(data) > 0 && data[0] == 'w' {
		if !c.web {
			return f, 0, errText
		}
		c.text = true
	}
	if c.text {
		return packet.ReadText(data, limit)
	}
	return packet.ReadFrame(data, limit)
}

// take handles a packet of size bytes.
func (c *conn) take(f packet.Frame, size int) {
	within := c.counts()
	if f.Heartbeat {
		if !within {
			c.tooMany(0)
			return
		}
		c.beat()
		return
	}
	if err := c.takeHeader(&f); err != nil {
		c.malformed(err)
		return
	}
	body, err := f.Open(f.Body[:0], c.key)
	if err == nil {
		var m packet.Message
		if err = packet.Decode(body, &m); err == nil {
			if !within {
				c.tooMany(m.SN)
				return
			}
			c.handle(&m, size)
			return
		}
	}
	c.malformed(err)
}

// takeHeader handles the header of a packet, which describes the client. Later headers must have
// the same app.
func (c *conn) takeHeader(f *packet.Frame) error {
	switch {
	case !f.HasHeader && !c.hasApp:
		return errNotXIMP
	case !f.HasHeader:
		return nil
	}
	rules := c.from.rules()
	h := f.Header
	if f.Text {
		h = rules.text()
	}
	if c.hasApp {
		if h.App != c.app {
			return errOtherApp
		}
		return nil
	}
	if h.Version > 1 {
		return errVersion
	}
	if rules.DefaultKey != nil {
		key, ok := rules.DefaultKey(h.App, h.ClientVersion)
		if !ok || key.Check() != nil {
			return errNoKey
		}
		c.key = key
	}
	c.hasApp, c.app, c.clientVersion, c.version = true, h.App, h.ClientVersion, h.Version
	return nil
}

// beat answers a heartbeat. Heartbeats are never encrypted.
func (c *conn) beat() {
	if c.state == awaitInit && seat.Of(c.nc).Repeats() {
		return
	}
	var b [16]byte
	if c.inText() {
		c.nc.WriteText(c.ls.loop, packet.AppendTextHeartbeat(b[:0]))
		return
	}
	c.nc.Write(c.ls.loop, packet.AppendHeartbeat(b[:0]))
}

// malformed closes the connection because a packet cannot be read, or has the wrong key. The client
// gets no answer.
func (c *conn) malformed(err error) {
	count(&c.ls.srv.stats.malformed)
	c.tellFault(err)
	c.close(fmt.Errorf("read packet: %w", err))
}

// OnWritable implements netloop.Handler.
func (c *conn) OnWritable(*netloop.Conn) {
	if c.state == loggedIn {
		c.attend()
	}
}

// OnShutdown implements netloop.Handler.
func (c *conn) OnShutdown(nc *netloop.Conn) { c.move(nc) }

// OnClose implements netloop.Handler.
func (c *conn) OnClose(_ *netloop.Conn, err error) {
	c.ls.front.TellBroken(c, err)
	if c.session == nil {
		c.ls.front.Refused(c, err)
	}
	c.state = closed
	if c.pending != nil {
		c.pending.Drop()
		c.pending = nil
	}
	c.loseRooms(err)
	c.leaveRooms()
	c.rare = nil
	c.mu.Lock()
	c.gone, c.boxes = true, nil
	c.mu.Unlock()
	if c.session == nil {
		return
	}
	c.ls.srv.cfg.Logger.Debug("disconnected", "client_id", c.session.ClientID(), "reason", err)
	c.session.Detach(c.ls.scratch, c.epoch, broker.Leave{Reason: err})
}

// close closes the connection after all output has been written.
func (c *conn) close(err error) {
	if c.state != closed {
		c.nc.Close(c.closeError(err))
	}
}

// refuse answers the request sn with an error and records the refusal.
func (c *conn) refuse(sn uint64, code packet.Code, description string) {
	if c.state != closed {
		kind := refusal.Protocol
		if code == packet.CodeRead {
			kind = refusal.Store
		}
		c.tell(kind, "", "request is refused: "+description)
		c.answerError(sn, code, description)
	}
}

// answerError answers the request sn with an error. It closes the connection if the error code
// requires that.
func (c *conn) answerError(sn uint64, code packet.Code, description string) {
	if c.state == closed {
		return
	}
	c.put(packet.Refuse(sn, code, description))
	if code.Closes() {
		count(&c.ls.srv.stats.refused)
		reason := errRefused
		if code == packet.CodeCredentials {
			reason = errCredentials
		}
		c.close(fmt.Errorf("%w: %v", reason, code))
	}
}
