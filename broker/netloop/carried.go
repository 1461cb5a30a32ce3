package netloop

import (
	"encoding/binary"
	"errors"
	"net"
)

// Carrier takes the place of the socket for a connection that has arrived at another engine, and is
// passed on from there. Its methods are called on the connection's loop, and must not block.
type Carrier interface {
	// Carry copies output, which the other engine gives to [Conn.Relay], and returns how many bytes it
	// has taken. If those are not all, the rest waits for [Carried.Writable].
	Carry(b []byte) int
	// Ready says that the handler has seen all input so far, and would take more.
	Ready()
	// Release is the last call. status is what a WebSocket should be closed with, or 0.
	Release(status uint16)
}

// Origin says how a connection has arrived at the other engine.
type Origin struct {
	Remote    net.Addr // nil if the peer has no address
	TLS       bool
	WebSocket bool
}

// Carried is a Conn as its Carrier sees it. Only the connection's loop may call its methods, and not
// from within a call of the handler.
type Carried Conn

// carriage is the additional state of a connection with a Carrier.
type carriage struct {
	// static
	Carrier
	Origin

	// owned by the loop
	end error // why no more input comes; nil while some may
}

// carriage returns nil for a connection with a socket.
func (c *Conn) carriage() *carriage {
	if c.nc == nil {
		return nil
	}
	return c.nc.carriage
}

// Carrier returns what the connection was opened with by [Loop.Carry], or nil if it has a socket.
func (c *Conn) Carrier() Carrier {
	if k := c.carriage(); k != nil {
		return k.Carrier
	}
	return nil
}

// Carry opens a connection without a socket, and calls OnOpen. It has no goroutine, and no buffer while
// it is idle. Stats does not count it, and Shutdown does not wait for it. Only the loop may call Carry.
func (l *Loop) Carry(by Carrier, from Origin, newHandler func(*Conn) Handler) *Carried {
	c := &Conn{loop: l, fd: -1, timer: timer{slot: -1}, nc: &streamConn{carriage: &carriage{Carrier: by, Origin: from}}}
	if from.WebSocket { // only for PacketFrames and the status: the other engine does the rest
		c.wire, c.filtered = &wire{conn: c, ws: new(webSocket), bye: true}, true
	}
	if l.carried == nil {
		l.carried = make(map[*Conn]struct{})
	}
	l.carried[c] = struct{}{}
	c.h = newHandler(c)
	c.opened()
	return (*Carried)(c)
}

// Input passes data to the handler, which may overwrite it. While the handler takes nothing, a copy is
// kept. So the Carrier must bound what it gives between two calls of Ready.
func (k *Carried) Input(data []byte) {
	c := (*Conn)(k)
	switch {
	case c.ended:
	case c.held(), c.due():
		c.in = append(c.in, data...)
	default:
		c.loop.tally(c)
		c.input(data)
		if !c.ended {
			c.throttleIfFlooded()
		}
		c.concludeCarried()
	}
}

// End says that no more input comes. With ErrPeerGone the peer may still read, and the connection ends
// when the handler is done with its input. With other errors it waits only for an [EndKeeper].
func (k *Carried) End(err error) {
	k.nc.carriage.end = err
	k.loop.Post((*inputTask)(k))
}

// Writable passes waiting output to the Carrier.
func (k *Carried) Writable() {
	k.mu.Lock()
	k.state &^= outBlocked
	k.mu.Unlock()
	(*Conn)(k).flush(k.loop)
}

// concludeCarried follows each round of input. It asks for more, or ends the connection.
func (c *Conn) concludeCarried() {
	switch k := c.nc.carriage; {
	case c.due():
	case k.end != nil && !errors.Is(k.end, ErrPeerGone):
		if !c.keptOpen() {
			c.finish(k.end)
		}
	case c.ended, c.held():
	case k.end == nil:
		k.Ready()
	case !c.keptOpen():
		c.Close(k.end)
	}
}

// carryLocked is writeLocked for a connection with a Carrier, which only its own loop may call. It is
// called with c.mu held and unlocks it.
func (c *Conn) carryLocked(by *Loop) {
	if by != c.loop {
		c.state |= outDirty
		c.mu.Unlock()
		c.loop.handIn(c)
		return
	}
	for c.out != nil && c.out.n > 0 && !c.fencedLocked() {
		b := c.out.first()
		c.state |= outWriting
		c.mu.Unlock()
		n := c.nc.carriage.Carry(b)
		c.mu.Lock()
		c.state &^= outWriting
		c.out.wrote(n)
		if n < len(b) {
			c.state |= outBlocked
			c.noteProgress()
			return
		}
	}
	c.wroteAll()
}

// releaseCarried is the last step of release.
func (c *Conn) releaseCarried() {
	delete(c.loop.carried, c)
	var status uint16
	if c.filtered {
		status = c.wire.closeCode
	}
	c.nc.carriage.Release(status)
}

// Relay sends output that a Carrier has taken at another engine, and returns how many bytes of b it has
// used. After PacketFrames, which both ends must agree on, it takes only whole packets. From the first call
// on, an error of the socket ends the connection without OnPeerEnd.
func (c *Conn) Relay(b []byte) (consumed int) {
	if _, ok := c.BeginControl(0); !ok {
		return len(b)
	}
	c.state |= outRelays
	consumed = len(b)
	if c.packets() { // a Pong must not get into the middle of a frame
		consumed = wholeFrames(b)
	}
	before := c.out.n
	c.out.addCopy(b[:consumed])
	c.unlockDirty(c.loop, before)
	return consumed
}

// relays reports whether another engine has the real handler, which must learn the errors of the socket.
func (c *Conn) relays() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.state&outRelays != 0
}

// wholeFrames returns the size of the complete, unmasked WebSocket frames with which b begins.
func wholeFrames(b []byte) (n int) {
	for rest := b; len(rest) >= 2; rest = b[n:] {
		header, size := 2, uint64(rest[1])
		switch {
		case size < 126:
		case size == 126 && len(rest) >= 4:
			header, size = 4, uint64(binary.BigEndian.Uint16(rest[2:]))
		case size == 127 && len(rest) >= 10:
			header, size = 10, binary.BigEndian.Uint64(rest[2:])
		default:
			return n
		}
		if size > uint64(len(rest)-header) {
			return n
		}
		n += header + int(size)
	}
	return n
}
