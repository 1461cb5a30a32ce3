package door

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker/login"
	"github.com/holdfast-mqtt/holdfast/broker/netloop"
	"github.com/holdfast-mqtt/holdfast/cluster/door/mux"
)

// statusRestart closes a WebSocket whose home is lost. Web pages come back at once after it.
const statusRestart = 1012

// answerTimeout is longer than any front gives a login. After the first answer, only the home keeps time.
const answerTimeout = 2 * time.Minute

var (
	errByHome    = errors.New("the client's home has closed the connection")
	errOversized = errors.New("the client's home has sent too large a packet")
	errNoAnswer  = errors.New("the client's home has not answered")
)

// relay is the door's end of a stream, and the handler of a connection that is passed on. The loop owns it.
type relay struct {
	stream
	nc      *netloop.Conn
	visit   *visit // nil once the home has answered
	partial []byte // the beginning of a packet that must be sent whole
	term    uint64
	shard   uint8
	over    bool // it is no longer the connection's handler
}

// passOn gives the connection to a Term of shard n, at the other end of l.
func (v *visit) passOn(l *link, n int, term uint64) {
	g := mux.Greeting{
		Shard: uint8(n), Term: term, Entrance: *v.entrance,
		TLS: v.nc.IsTLS(), WebSocket: v.nc.IsWebSocket(), Remote: login.Remote(v.nc),
	}
	if cert := Certificate(v.nc); cert != nil {
		g.Certificate = string(cert.Raw)
	}
	s := l.mux.Open(&g)
	if s == nil {
		v.refuse()
		return
	}
	r := &relay{stream: stream{Stream: s, link: l}, nc: v.nc, visit: v, shard: g.Shard, term: term}
	s.Owner = r
	l.flushSoon()
	v.handTo(r)
}

func (r *relay) OnOpen(nc *netloop.Conn) {
	r.link.lane.door.stats.relayed.Add(1)
	nc.SetTimer(answerTimeout)
}

func (r *relay) OnData(nc *netloop.Conn, data []byte) (n int) {
	if v := r.visit; v == nil {
		n = r.send(data)
	} else {
		n = r.send(data[:min(len(data), maxHeard-len(v.heard))])
		v.heard = append(v.heard, data[:n]...)
	}
	if n < len(data) {
		nc.PauseRead()
	}
	return n
}

// OnWritable gives the home credit, unless the client has much left to read.
func (r *relay) OnWritable(nc *netloop.Conn) {
	if !r.Owes() {
		return
	}
	if b, ok := nc.Begin(0); ok {
		nc.End(nc.Loop(), b)
		r.grant()
	}
}

// OnTimer gives up on a home that has neither answered the client nor closed the stream.
func (r *relay) OnTimer(*netloop.Conn) {
	r.close(mux.Farewell{Text: errNoAnswer.Error()})
	r.lost(errNoAnswer)
}

func (r *relay) OnShutdown(*netloop.Conn) {
	r.link.mux.Leave(r.Stream)
	r.link.flushSoon()
}

// OnPeerEnd leaves it to the home to close the connection, since it may have more to say.
func (r *relay) OnPeerEnd(*netloop.Conn) bool {
	r.link.mux.End(r.Stream)
	r.link.flushSoon()
	return true
}

func (r *relay) OnClose(_ *netloop.Conn, err error) {
	r.close(farewellOf(err))
	r.resign()
}

func (r *relay) resign() {
	r.over = true
	r.link.lane.door.stats.relayed.Add(-1)
}

func (r *relay) resume() { r.nc.ResumeRead() }

func (r *relay) receive(e mux.Event) error {
	switch e.Kind {
	case mux.Close:
		return r.closed(e.Farewell)
	case mux.Sync:
		r.sync()
		return nil
	}
	if r.visit != nil {
		r.visit = nil
		r.nc.SetTimer(0)
		r.resume()
	}
	r.write(e.Data)
	return nil
}

// sync answers the home when all that the client has sent is on its way there.
func (r *relay) sync() {
	r.nc.CatchUp(func() bool { return !r.Closed() && r.nc.HasInput() }, func() {
		r.link.mux.Sync(r.Stream)
		r.link.flushSoon()
	})
}

// write sends output of the home to the client.
func (r *relay) write(b []byte) {
	joined := r.partial != nil
	if joined {
		r.partial = append(r.partial, b...)
		b = r.partial
	}
	switch n := r.nc.Relay(b); {
	case n == len(b):
		r.partial = nil
	case len(b)-n > r.link.lane.door.cfg.MaxPacket:
		r.nc.Abort(errOversized)
	case n > 0 || !joined:
		r.partial = bytes.Clone(b[n:])
	}
	r.OnWritable(r.nc)
}

// closed does what the home has asked for when it closed the stream.
func (r *relay) closed(f mux.Farewell) error {
	v, ln := r.visit, r.link.lane
	switch {
	case f.Cause == mux.Moved && int(f.Detail) >= ln.door.cfg.Shards:
		err := fmt.Errorf("%w: there is no shard %d", mux.ErrProtocol, f.Detail)
		r.lost(err)
		return err
	case f.Cause == mux.Moved && v != nil:
		r.resign()
		v.move(int(f.Detail))
	case f.Cause == mux.NotHere && v != nil:
		r.resign()
		v.takeBack()
		v.wait()
	case f.Cause == mux.NoFront && v != nil:
		ln.warnNoFront(r.link.peer.Name, v.entrance, f.Text)
		r.lost(errByHome)
	default:
		r.nc.Close(netloop.CloseWith(cmp.Or(f.Detail, statusRestart), errByHome))
	}
	return nil
}

// lost ends the connection. Even a client without an answer is not taken to the next leader: the last one
// may have published what came behind the login.
func (r *relay) lost(err error) {
	switch {
	case r.over:
	case r.visit != nil:
		r.resign()
		r.visit.takeBack()
		r.visit.refuse()
	default:
		r.nc.Close(netloop.CloseWith(statusRestart, err))
	}
}
