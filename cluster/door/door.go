// Package door takes each connection to the node that serves its Session.
//
// The node at which a connection arrives is its door. It ends TLS and WebSocket, and lets a front in the
// lobby read until the client has named itself: see package seat. All input so far is then given to a front
// of the client's shard, which authenticates the client and does all the rest:
//
//	socket → guest (lobby) → visit ┬→ guest (shard of this node)
//	                               └→ relay ═ link ═ carrier → guest (shard of another node)
//
// Each event loop of a door has one link to each home, and the home gives it to one of its own loops. So a
// link and all its streams have one owner at each end, and need no lock. Package mux is their protocol.
package door

import (
	"cmp"
	"context"
	"log/slog"
	"math/rand/v2"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker/netloop"
	"github.com/holdfast-mqtt/holdfast/cluster/door/mux"
	"github.com/holdfast-mqtt/holdfast/cluster/shard"
)

// service names the links of doors in a shard.Network.
const service = "door"

// Entrance describes a listener and one of its protocols.
type Entrance = mux.Entrance

// NewHandler makes a front's handler for a connection.
type NewHandler = func(*netloop.Conn) netloop.Handler

// Config says what a Door works with. Its functions are called on loops, and must not block.
type Config struct {
	Engine  *netloop.Engine
	Network shard.Network
	Logger  *slog.Logger
	Self    string // the name of this node
	Shards  int
	// Leader says who serves a shard now.
	Leader func(shard int) shard.Leader
	// Direct returns the host:port of a listener of this node that is like another node's, or "".
	Direct func(Entrance) string
	// MaxPacket bounds a packet for a WebSocket that must be sent as one message, in bytes.
	MaxPacket int
	// Patience is how long a client waits for its shard to be served. 0 means 5 s.
	Patience time.Duration
	// Silence is how long a link may bring or take nothing before it counts as dead. 0 means 5 s.
	Silence time.Duration
}

// Door passes connections on to other nodes, and takes theirs. It is safe for concurrent use. Methods that
// wait must not be called on a loop.
type Door struct {
	// static
	cfg      Config
	lanes    []*lane
	listener net.Listener
	ctx      context.Context // of all links; Close ends it
	stop     context.CancelFunc
	work     sync.WaitGroup

	homes    [shard.Max]atomic.Pointer[Home]
	draining atomic.Bool
	stats    stats
}

// Open returns a Door that accepts links. The caller must call Close.
func Open(cfg Config) *Door {
	cfg.Patience, cfg.Silence = cmp.Or(cfg.Patience, 5*time.Second), cmp.Or(cfg.Silence, 5*time.Second)
	d := &Door{cfg: cfg, listener: cfg.Network.Listen(service)}
	d.ctx, d.stop = context.WithCancel(context.Background())
	for _, l := range cfg.Engine.Loops() {
		d.lanes = append(d.lanes, &lane{door: d, loop: l, links: make(map[shard.Node]*link), waiting: make(map[*visit]struct{})})
	}
	d.work.Go(d.accept)
	return d
}

// accept spreads the links of each other node over the loops.
func (d *Door) accept() {
	next := make(map[string]int)
	for {
		c, err := d.listener.Accept()
		if err != nil {
			return
		}
		peer := shard.PeerOf(c)
		turn, ok := next[peer]
		if !ok {
			turn = len(next)
		}
		next[peer] = turn + 1
		l := newLink(d.lanes[turn%len(d.lanes)], shard.Node{Name: peer}, false)
		d.work.Go(func() { l.serve(c) })
	}
}

// Enter returns what a listener makes its handlers with. lobby is that of a front without Sessions.
func (d *Door) Enter(e Entrance, lobby NewHandler) NewHandler {
	return func(nc *netloop.Conn) netloop.Handler {
		v := &visit{nc: nc, lane: d.lanes[nc.Loop().Index()], entrance: &e, lobby: lobby}
		return &guest{nc: nc, front: lobby(nc), visit: v}
	}
}

// Changed must be called when Config.Leader has a new answer. It does not block.
func (d *Door) Changed() {
	for _, ln := range d.lanes {
		if !ln.stale.Swap(true) {
			ln.loop.PostFunc(ln.review)
		}
	}
}

// home returns the Home of a shard that this node serves, or nil.
func (d *Door) home(n int) *Home {
	if h := d.homes[n].Load(); h != nil && h.tenure.Holds() {
		return h
	}
	return nil
}

// anyShard chooses a shard for a client that may have any: one of this node, else one that is served.
func (d *Door) anyShard() (choice int) {
	for _, n := range rand.Perm(d.cfg.Shards) {
		if d.home(n) != nil {
			return n
		}
		if d.cfg.Leader(n).Name != "" {
			choice = n
		}
	}
	return choice
}

// Drain refuses new clients, and asks other nodes to say goodbye to those that were passed on. It waits
// until they have, for a second at most, or until ctx ends.
func (d *Door) Drain(ctx context.Context) {
	d.draining.Store(true)
	d.onLanes(func(ln *lane, done func()) {
		for r := range ln.relays() {
			r.OnShutdown(r.nc)
		}
		done()
	})
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	for d.stats.relayed.Load() > 0 {
		select {
		case <-ctx.Done():
			return
		case <-time.After(5 * time.Millisecond):
		}
	}
}

// Close ends all links, and with them the connections inside. It waits for its goroutines.
func (d *Door) Close() {
	d.draining.Store(true)
	d.sync() // no loop begins a link from here on
	d.stop()
	d.listener.Close()
	d.work.Wait()
}

// onLanes runs f on each loop that has not stopped, and waits until each has called done.
func (d *Door) onLanes(f func(ln *lane, done func())) {
	var wg sync.WaitGroup
	for _, ln := range d.lanes {
		wg.Add(1)
		if !ln.loop.PostFunc(func() { f(ln, wg.Done) }) {
			wg.Done()
		}
	}
	wg.Wait()
}

// sync waits until each loop has finished the turn that it is in.
func (d *Door) sync() { d.onLanes(func(_ *lane, done func()) { done() }) }
