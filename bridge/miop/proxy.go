package miop

import (
	"errors"
	"slices"

	"github.com/holdfast-mqtt/holdfast/bridge/miop/packet"
	"github.com/holdfast-mqtt/holdfast/broker/login"
	"github.com/holdfast-mqtt/holdfast/broker/netloop"
	"github.com/holdfast-mqtt/holdfast/cluster/shard"
)

// A connection may have binds of users in several shards. The front that serves it opens an inner connection to
// each further shard, and passes the frames of that shard's binds on. The front at the other end serves them like a
// client's, with these differences:
//
//   - It has no deadlines for silence or for a first bind, counts no frames, and speaks the full dialect.
//   - MsgAck, Unbind and UnbindAck have version 5, whatever the version of the binds.
//   - An Unbind with the prop "replaced" leaves the Session as a later bind for its appid would.
//   - It sends an UnbindAck for each bind that a later one replaces, before the BindAck.
//
// The outer front gives Msgs the numbers of the client's connection.

const (
	propReplaced = "replaced"
	// maxUnread is how many bytes may wait for the inner connection before the client is no longer read from.
	maxUnread = 64 << 10
)

var errProxy = errors.New("the connection to the shard of a bind has ended")

// proxies is the state of a connection with binds in other shards. The loop owns it.
type proxies struct {
	all   []*proxy
	frame []byte // the Bind that is being checked
}

// proxy is the outer end of an inner connection, and its netloop.Carrier. The loop owns it. Both directions go
// through Run, because neither connection may be called from within the other's handler.
type proxy struct {
	c     *conn
	shard int
	inner *netloop.Carried

	out, in []byte            // frames for the other shard, and from it
	unread  int               // bytes sent since it last asked for more
	uploads int               // without an answer
	acks    map[uint64]uint64 // the inner number of each unacknowledged Msg, by the client's

	binding   *bind  // waits for its BindAck
	unbinding *bind  // waits for its UnbindAck
	unbound   func() // runs after that
	end       error  // why the client's connection has ended, until Run has passed that on

	posted   bool
	blocked  bool // the client's connection has no space for the next Msg
	stalled  bool // frames wait until the client has got its BindAck
	answered bool // the other shard has sent something
	released bool // the inner connection has ended
}

// bindElsewhere passes a bind that was accepted here on to the home of clientID.
func (c *conn) bindElsewhere(j *joining, clientID string) {
	peers := c.ls.srv.cfg.Peers
	n := shard.Of(clientID, peers.Shards())
	i := slices.IndexFunc(c.proxies.all, func(p *proxy) bool { return p.shard == n })
	if i < 0 {
		p := &proxy{c: c, shard: n, acks: make(map[uint64]uint64)}
		p.inner = peers.Branch(c.nc, c.from, clientID, p)
		i, c.proxies.all = len(c.proxies.all), append(c.proxies.all, p)
	}
	p := c.proxies.all[i]
	p.binding = &bind{c: c, appID: j.appID, keepAlive: j.keepAlive, version: j.version, user: j.user, proxy: p}
	c.full = c.full || j.profile.Full
	p.write(c.proxies.frame)
	c.proxies.frame = nil
}

// keepBind keeps a copy of a Bind that may have to be passed on.
func (c *conn) keepBind(f *packet.Frame) {
	if c.tried > 1 && c.ls.srv.cfg.Peers != nil && !c.inner {
		if c.proxies == nil {
			c.proxies = new(proxies)
		}
		c.proxies.frame = packet.AppendFrame(nil, f)
	}
}

// each returns the proxies. ps may be nil.
func (ps *proxies) each() []*proxy {
	if ps == nil {
		return nil
	}
	return ps.all
}

// busy reports whether the client's next frame must wait for another shard.
func (ps *proxies) busy() bool {
	return ps != nil && slices.ContainsFunc(ps.all, func(p *proxy) bool { return p.unbinding != nil || p.unread > maxUnread })
}

func (p *proxy) send(f *packet.Frame) { p.write(packet.AppendFrame(nil, f)) }

func (p *proxy) write(b []byte) {
	p.out = append(p.out, b...)
	p.unread += len(b)
	p.post()
}

func (p *proxy) post() {
	if !p.posted {
		p.posted = true
		p.c.nc.Loop().Post(p)
	}
}

// unbind ends a bind in the other shard, and calls then when that is done.
func (p *proxy) unbind(b *bind, replaced bool, then func()) {
	props := packet.Props(nil).With("u", b.u())
	if replaced {
		props = props.With(propReplaced, "1")
	}
	p.unbinding, p.unbound = b, then
	p.send(&packet.Frame{Version: 5, Opcode: packet.Unbind, Props: props})
}

// acknowledge passes on the MsgAck with the client's number n. It returns false if that is not a Msg of p.
func (p *proxy) acknowledge(n uint64) bool {
	inner, ok := p.acks[n]
	if ok {
		delete(p.acks, n)
		p.send(&packet.Frame{Version: 5, Opcode: packet.MsgAck, Props: packet.Props(nil).WithUint("ack", inner)})
	}
	return ok
}

// Carry implements netloop.Carrier.
func (p *proxy) Carry(b []byte) int {
	if p.c.state == closed {
		return len(b)
	}
	if p.blocked || p.stalled {
		return 0
	}
	p.in, p.answered = append(p.in, b...), true
	p.post()
	return len(b)
}

// Ready implements netloop.Carrier.
func (p *proxy) Ready() {
	congested := p.unread > maxUnread
	if p.unread = len(p.out); congested {
		p.c.readOn()
	}
}

// Release implements netloop.Carrier.
func (p *proxy) Release(uint16) {
	p.released = true
	p.post()
}

// Run implements netloop.Task.
func (p *proxy) Run(*netloop.Loop) {
	p.posted = false
	if out := p.out; len(out) > 0 {
		p.out = nil
		p.inner.Input(out)
	}
	switch {
	case p.end == nil, p.released:
	case p.unread == 0: // this way the other shard learns the reason
		(*netloop.Conn)(p.inner).Abort(p.end)
	default:
		p.inner.End(p.end)
	}
	p.end = nil
	waited := p.blocked
	p.receive()
	switch {
	case p.released && !p.stalled:
		p.lost()
	case waited && !p.blocked:
		p.inner.Writable()
	}
}

// receive handles the complete frames from the other shard, as far as the client's connection takes them.
func (p *proxy) receive() {
	for p.blocked = false; !p.stalled && p.c.state != closed; {
		f, n, err := packet.ReadFrame(p.in)
		if err != nil {
			p.c.close(errProxy)
		}
		if n == 0 {
			break
		}
		if p.blocked = !p.handle(&f); p.blocked {
			break
		}
		p.in = p.in[n:]
	}
	if len(p.in) == 0 || p.c.state == closed {
		p.in = nil
	}
}

// handle handles a frame from the other shard. It returns false if that must wait for OnWritable.
func (p *proxy) handle(f *packet.Frame) bool {
	c := p.c
	switch kind := f.Kind(); kind {
	case packet.Msg:
		return p.deliver(f)
	case packet.BindAck, packet.RebindAck:
		p.onBindAck(f)
	case packet.UnbindAck:
		p.onUnbindAck(f)
	case packet.UploadDataAck:
		c.put(f.Version, kind, f.Props)
		p.uploads--
		c.uploaded()
	case packet.Kick, packet.Migrate:
		c.put(f.Version, kind, f.Props)
	}
	return true
}

// deliver sends a Msg to the client, with the next number of its connection.
func (p *proxy) deliver(f *packet.Frame) bool {
	c := p.c
	c.mu.Lock()
	defer c.mu.Unlock()
	inner, _ := f.Props.Uint("ack")
	out := *f
	if inner != 0 {
		out.Props = packet.Props(nil).WithUint("ack", c.lastAck+1)
		f.Props.Each(func(key, value []byte) bool {
			if string(key) != "ack" {
				out.Props = out.Props.With(string(key), string(value))
			}
			return true
		})
	}
	dst, ok := c.nc.Begin(16 + len(out.Props) + len(out.Data))
	if !ok {
		return false
	}
	c.nc.End(c.nc.Loop(), packet.AppendFrame(dst, &out))
	if inner != 0 {
		c.lastAck++
		p.acks[c.lastAck] = inner
	}
	return true
}

func (p *proxy) onBindAck(f *packet.Frame) {
	c, b, j := p.c, p.binding, p.c.joining
	if b == nil {
		return
	}
	p.binding = nil
	if r, _ := f.Props.Uint("r"); r != packet.AnswerOK { // the other shard has recorded why
		c.detachAll(errProxy)
		c.putAck(j, r)
		c.close(errProxy)
		return
	}
	if old := c.find(b.appID); old != nil {
		old.replaced = true
	}
	p.stalled = true
	c.install(b, func() {
		c.welcome(j)
		p.stalled, p.blocked = false, true // Carry may have refused something
		p.post()
	})
}

func (p *proxy) onUnbindAck(f *packet.Frame) {
	c := p.c
	id, _ := f.Props.Uint("id")
	if b := c.find(uint32(id)); b != nil && b.proxy == p {
		c.drop(b)
	}
	if b, then := p.unbinding, p.unbound; b != nil && uint64(b.appID) == id {
		p.unbinding, p.unbound = nil, nil
		then()
		c.readOn()
	}
}

// lost follows the end of the inner connection. The client's ends too, unless it had no bind there.
func (p *proxy) lost() {
	c := p.c
	i := slices.Index(c.proxies.all, p)
	if i < 0 || c.state == closed {
		return
	}
	c.proxies.all = slices.Delete(c.proxies.all, i, i+1)
	switch {
	case p.binding != nil && !p.answered && c.ls.srv.cfg.Peers.Term(p.shard) != 0: // its leader runs an older release
		c.refuseElsewhere(c.joining)
	case p.binding != nil, p.unbinding != nil, slices.ContainsFunc(c.binds, func(b *bind) bool { return b.proxy == p }):
		c.close(errProxy)
	default:
		c.readOn()
	}
}

// readOn continues with the client's frames after they have waited.
func (c *conn) readOn() {
	if c.slowed == nil {
		c.nc.ResumeRead()
		c.nc.Again()
	}
}

// InnerHandlerOf is HandlerOf for the connections that other shards open for their clients' binds.
func (srv *Server) InnerHandlerOf(from *login.Listener) func(*netloop.Conn) netloop.Handler {
	return func(nc *netloop.Conn) netloop.Handler {
		return &conn{nc: nc, ls: srv.loops[nc.Loop().Index()], from: from, inner: true, full: true}
	}
}
