package door

import (
	"errors"
	"maps"
	"slices"

	"github.com/holdfast-mqtt/holdfast/broker/netloop"
	"github.com/holdfast-mqtt/holdfast/cluster/shard"
)

var errDeposed = errors.New("this node no longer leads the client's shard")

// Fronts finds the front of a shard for an Entrance, which may be that of another node. It is called on
// loops, and must not block.
type Fronts func(Entrance) (NewHandler, error)

// Home is a Tenure with its connections.
type Home struct {
	door   *Door
	tenure shard.Tenure
	fronts Fronts
	guests []map[*guest]struct{} // by loop, and owned by it
}

// Host leads the clients of a shard to fronts, until End is called. Once t.Holds is false, the fronts get no
// more input, and their output is dropped.
func (d *Door) Host(t shard.Tenure, fronts Fronts) *Home {
	h := &Home{door: d, tenure: t, fronts: fronts}
	for range d.lanes {
		h.guests = append(h.guests, make(map[*guest]struct{}))
	}
	d.homes[t.Shard].Store(h)
	d.Changed()
	return h
}

// admit returns the handler for a connection that a front of h serves.
func (h *Home) admit(nc *netloop.Conn, front NewHandler) *guest {
	g := &guest{nc: nc, front: front(nc), home: h}
	h.guests[nc.Loop().Index()][g] = struct{}{}
	return g
}

// End closes all connections, with a goodbye if the Tenure still holds. It returns when their fronts have
// been told. It must not be called on a loop.
func (h *Home) End() {
	h.door.homes[h.tenure.Shard].CompareAndSwap(h, nil)
	h.door.onLanes(func(ln *lane, done func()) {
		guests := h.guests[ln.loop.Index()]
		inTurns(ln.loop, slices.Collect(maps.Keys(guests)), func(g *guest) {
			if _, still := guests[g]; still {
				g.OnShutdown(g.nc)
				g.nc.Close(netloop.ErrShutdown) // the shard cannot wait for clients that leave by themselves
			}
		}, done)
	})
	h.door.sync() // the goodbyes must be written while the Tenure holds
}
