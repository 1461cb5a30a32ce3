package door

import (
	"errors"
	"fmt"
	"net"
	"syscall"

	"github.com/holdfast-mqtt/holdfast/broker/netloop"
	"github.com/holdfast-mqtt/holdfast/cluster/door/mux"
)

// maxSyncs bounds the takeovers that wait for one connection's door.
const maxSyncs = 16

// carrier is the home's end of a stream. It implements netloop.Carrier. The loop owns it.
type carrier struct {
	stream
	conn        *netloop.Carried
	certificate string   // DER
	direct      string   // see seat.Seat
	syncs       []func() // wait for the door's answer, oldest first
}

// welcome opens the connection for a stream that a door has begun, or closes the stream.
func (l *link) welcome(s *mux.Stream, hello *mux.Greeting) error {
	d := l.lane.door
	c := &carrier{stream: stream{Stream: s, link: l}, certificate: hello.Certificate}
	if int(hello.Shard) >= d.cfg.Shards {
		c.close(mux.Farewell{Cause: mux.NotHere})
		return fmt.Errorf("%w: there is no shard %d", mux.ErrProtocol, hello.Shard)
	}
	h := d.home(int(hello.Shard))
	if h == nil || h.tenure.Term != hello.Term {
		c.close(mux.Farewell{Cause: mux.NotHere})
		return nil
	}
	if front, err := h.fronts(hello.Entrance); err == nil {
		c.open(h, front, hello)
	} else {
		l.lane.warnNoFront(l.peer.Name, &hello.Entrance, err.Error())
		c.close(mux.Farewell{Cause: mux.NoFront, Text: err.Error()})
	}
	return nil
}

func (c *carrier) open(h *Home, front NewHandler, hello *mux.Greeting) {
	from := netloop.Origin{TLS: hello.TLS, WebSocket: hello.WebSocket}
	if hello.Remote.IsValid() {
		from.Remote = net.TCPAddrFromAddrPort(hello.Remote)
	}
	c.Owner, c.direct = c, h.door.cfg.Direct(hello.Entrance)
	h.door.stats.carried.Add(1)
	c.conn = c.link.lane.loop.Carry(c, from, func(nc *netloop.Conn) netloop.Handler {
		g := h.admit(nc, front)
		g.carrier = c
		return g
	})
}

// Carry drops the output of a closed stream, so that the front can finish its input.
func (c *carrier) Carry(b []byte) int {
	if c.Closed() {
		return len(b)
	}
	return c.send(b)
}

// Sync implements netloop.Syncer.
func (c *carrier) Sync(done func()) {
	if c.Closed() || c.link.version.Load() < 2 || len(c.syncs) >= maxSyncs {
		done()
		return
	}
	c.syncs = append(c.syncs, done)
	c.link.mux.Sync(c.Stream)
	c.link.flushSoon()
}

func (c *carrier) Ready() { c.grant() }

func (c *carrier) Release(status uint16) {
	c.close(mux.Farewell{Detail: status})
	c.synced(len(c.syncs))
	c.link.lane.door.stats.carried.Add(-1)
}

func (c *carrier) resume() { c.conn.Writable() }

func (c *carrier) lost(err error) {
	c.conn.End(err)
	c.conn.Writable()
	c.synced(len(c.syncs))
}

// synced tells the first n of those who wait for the door.
func (c *carrier) synced(n int) {
	for _, done := range c.syncs[:n] {
		done()
	}
	c.syncs = c.syncs[n:]
}

func (c *carrier) receive(e mux.Event) error {
	switch e.Kind {
	case mux.Data:
		c.conn.Input(e.Data)
	case mux.End:
		c.conn.End(netloop.ErrPeerGone)
	case mux.Leave:
		nc := (*netloop.Conn)(c.conn)
		nc.Handler().OnShutdown(nc)
	case mux.Close:
		c.lost(doorError(e.Farewell))
	case mux.Sync:
		c.synced(min(len(c.syncs), 1))
	}
	return nil
}

// causes are the ends of a connection that fronts tell apart.
var causes = map[mux.Cause]error{
	mux.TimedOut: syscall.ETIMEDOUT, mux.Laggard: netloop.ErrLaggard, mux.BadTLS: netloop.ErrTLS, mux.BadWebSocket: netloop.ErrWebSocket,
}

// farewellOf says why a connection has ended at its door.
func farewellOf(err error) mux.Farewell {
	f := mux.Farewell{Text: err.Error()}
	for cause, known := range causes {
		if errors.Is(err, known) {
			f.Cause = cause
		}
	}
	return f
}

// doorError turns the result of farewellOf back into an error.
type doorError mux.Farewell

func (e doorError) Error() string { return e.Text }
func (e doorError) Unwrap() error { return causes[e.Cause] }
