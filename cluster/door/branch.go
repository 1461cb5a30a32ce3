package door

import (
	"crypto/x509"

	"github.com/holdfast-mqtt/holdfast/broker/login"
	"github.com/holdfast-mqtt/holdfast/broker/netloop"
	"github.com/holdfast-mqtt/holdfast/cluster/shard"
	"github.com/holdfast-mqtt/holdfast/internal/seat"
)

// Branch opens a further connection for the client of a connection, to a front at the home of clientID. It is for
// protocols that have several Sessions on one connection. The front sees the client's address and certificate.
// by gets its output. If the home cannot be reached, the connection closes without any. Only the loop of nc may
// call Branch.
func (d *Door) Branch(nc *netloop.Conn, e Entrance, clientID string, by netloop.Carrier) *netloop.Carried {
	from := netloop.Origin{TLS: nc.IsTLS()}
	if login.Remote(nc).IsValid() {
		from.Remote = nc.RemoteAddr()
	}
	v := &visit{lane: d.lanes[nc.Loop().Index()], entrance: &e, lobby: func(*netloop.Conn) netloop.Handler { return noHome{} }}
	inner := nc.Loop().Carry(branch{by, nc, Certificate(nc)}, from, func(*netloop.Conn) netloop.Handler { return v })
	v.nc = (*netloop.Conn)(inner)
	v.move(shard.Of(clientID, d.cfg.Shards))
	return inner
}

// branch is the Carrier of a connection that Branch has opened.
type branch struct {
	netloop.Carrier
	client      *netloop.Conn
	certificate *x509.Certificate
}

// Sync implements netloop.Syncer. The client's front passes input on in tasks that it has posted by then.
func (b branch) Sync(done func()) {
	b.client.CatchUp(func() bool { return false }, func() { b.client.Loop().PostFunc(done) })
}

// noHome takes the place of the lobby for a branch.
type noHome struct{}

func (noHome) OnOpen(nc *netloop.Conn)                 { nc.Close(seat.ErrNoHome) }
func (noHome) OnData(_ *netloop.Conn, data []byte) int { return len(data) }
func (noHome) OnWritable(*netloop.Conn)                {}
func (noHome) OnTimer(*netloop.Conn)                   {}
func (noHome) OnShutdown(*netloop.Conn)                {}
func (noHome) OnClose(*netloop.Conn, error)            {}
