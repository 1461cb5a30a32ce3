package door

import (
	"crypto/x509"
	"errors"

	"github.com/holdfast-mqtt/holdfast/broker/netloop"
	"github.com/holdfast-mqtt/holdfast/cluster/door/mux"
	"github.com/holdfast-mqtt/holdfast/cluster/shard"
	"github.com/holdfast-mqtt/holdfast/internal/seat"
)

var errTalkative = errors.New("client has sent too much before its login")

// guest stands between a connection and a front of this node.
type guest struct {
	// static
	nc      *netloop.Conn
	home    *Home    // nil in the lobby
	carrier *carrier // nil if the connection has arrived at this node

	// owned by the loop
	front netloop.Handler // nil once the connection has moved
	visit *visit          // nil with a carrier, and once the connection stays
	stays bool
}

var _ seat.Seat = (*guest)(nil)

// Holds implements netloop.Fenced.
func (g *guest) Holds() bool { return g.home == nil || g.home.tenure.Holds() }

// served reports whether the front may be called. If not, it ends the connection.
func (g *guest) served() bool {
	if g.Holds() {
		return true
	}
	g.nc.Abort(errDeposed)
	return false
}

func (g *guest) OnOpen(nc *netloop.Conn) { g.front.OnOpen(nc) }

func (g *guest) OnData(nc *netloop.Conn, data []byte) int {
	v := g.visit
	switch {
	case !g.served():
		return len(data)
	case v == nil:
		return g.front.OnData(nc, data)
	case len(v.heard) >= maxHeard:
		nc.Close(errTalkative)
		return len(data)
	}
	before := len(v.heard)
	v.heard = append(v.heard, data...) // first, since a front may decrypt in place
	n := g.front.OnData(nc, data)
	v.heard = v.heard[:before+n]
	return n
}

func (g *guest) OnWritable(nc *netloop.Conn) {
	if g.served() {
		g.front.OnWritable(nc)
	}
}

func (g *guest) OnTimer(nc *netloop.Conn) {
	if g.served() {
		g.front.OnTimer(nc)
	}
}

func (g *guest) OnShutdown(nc *netloop.Conn) {
	if g.front != nil && g.served() {
		g.front.OnShutdown(nc)
	}
}

func (g *guest) OnPeerEnd(nc *netloop.Conn) bool {
	k, ok := g.front.(netloop.EndKeeper)
	return ok && k.OnPeerEnd(nc)
}

func (g *guest) OnClose(nc *netloop.Conn, err error) {
	if g.front != nil {
		g.front.OnClose(nc, err)
		g.leave()
	}
}

// leave parts the connection from its front.
func (g *guest) leave() {
	g.front = nil
	if g.home != nil {
		delete(g.home.guests[g.nc.Loop().Index()], g)
	}
}

func (g *guest) Lobby() bool { return g.home == nil }

func (g *guest) Repeats() bool { return g.home != nil || g.visit.refused }

func (g *guest) Owns(clientID string) bool {
	return g.home != nil && shard.Of(clientID, g.home.door.cfg.Shards) == g.home.tenure.Shard
}

func (g *guest) Move(clientID string) bool {
	switch v := g.visit; {
	case g.stays, v != nil && v.refused:
		return false
	case v == nil:
		g.leave()
		g.carrier.close(mux.Farewell{Cause: mux.Moved, Detail: uint16(shard.Of(clientID, g.home.door.cfg.Shards))})
		g.nc.Abort(seat.ErrElsewhere)
	case clientID == "":
		g.leave()
		v.move(anywhere)
	default:
		g.leave()
		v.move(shard.Of(clientID, v.lane.door.cfg.Shards))
	}
	return true
}

func (g *guest) Stay() {
	if !g.stays {
		g.stays, g.visit = true, nil
		g.nc.Fence(g)
	}
}

func (g *guest) Direct() string {
	if g.carrier == nil {
		return ""
	}
	return g.carrier.direct
}

// Certificate returns the verified certificate of a client, at whichever node it has arrived, or nil if it
// has none. Only the connection's loop may call it.
func Certificate(nc *netloop.Conn) *x509.Certificate {
	if b, ok := nc.Carrier().(branch); ok {
		return b.certificate
	}
	if g, ok := nc.Handler().(*guest); ok && g.carrier != nil && g.carrier.certificate != "" {
		cert, _ := x509.ParseCertificate([]byte(g.carrier.certificate)) // nil, if a door has sent nonsense
		return cert
	}
	if st, ok := nc.ConnectionState(); ok && len(st.VerifiedChains) > 0 {
		return st.VerifiedChains[0][0]
	}
	return nil
}
