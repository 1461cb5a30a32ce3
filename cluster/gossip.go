package cluster

import (
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/holdfast-mqtt/holdfast/cluster/placement"
)

// gossip knows which nodes seem to run, and where. It is a hint: nothing that keeps data safe depends on it.
//
// Each process has a name of its own in the gossip, "ID ADDRESS RUN IP:PORT". So a node that returns at another IP
// address is not taken for an impostor of its former self. The last field may be missing.
type gossip struct {
	cfg memberlist.Config // static; open completes a copy

	mu           sync.Mutex             // guards the rest
	list         *memberlist.Memberlist // nil while the port is closed
	bind, public netip.AddrPort
	heard        map[placement.NodeID][]gossiper
}

// gossiper is a process that takes part in the gossip.
type gossiper struct {
	sender
	name string
}

func newGossip(c *Cluster, key []byte) *gossip {
	g := &gossip{cfg: *memberlist.DefaultLANConfig(), heard: make(map[placement.NodeID][]gossiper)}
	cfg := &g.cfg
	cfg.Name = fmt.Sprintf("%s %s %s", c.self.ID, c.self.Address, c.run)
	cfg.Label, cfg.SecretKey = c.cfg.Name, key
	cfg.TCPTimeout, cfg.SuspicionMaxTimeoutMult, cfg.EnableCompression = askTimeout, 2, false
	cfg.Logger = slog.NewLogLogger(c.log.Handler(), slog.LevelDebug)
	return g
}

// open opens the port. Calls of open, move and close must not overlap.
func (g *gossip) open(bind, public netip.AddrPort) error {
	cfg := g.cfg
	cfg.Name, cfg.Events = cfg.Name+" "+public.String(), g
	cfg.BindAddr, cfg.BindPort = bind.Addr().WithZone("").String(), int(bind.Port())
	cfg.AdvertiseAddr, cfg.AdvertisePort = public.Addr().WithZone("").String(), int(public.Port())
	list, err := memberlist.Create(&cfg)
	if err != nil {
		return err
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.list, g.bind, g.public = list, bind, public
	return nil
}

// advertised returns where the others are told to send their gossip, and whether the port is open.
func (g *gossip) advertised() (public netip.AddrPort, open bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.public, g.list != nil
}

// move begins anew with another public address, which the library cannot change. The next greetings find the others again.
func (g *gossip) move(public netip.AddrPort) error {
	if err := g.close(); err != nil {
		return err
	}
	g.mu.Lock()
	bind := g.bind
	clear(g.heard)
	g.mu.Unlock()
	return g.open(bind, public)
}

func (g *gossip) close() error {
	g.mu.Lock()
	list := g.list
	g.list = nil
	g.mu.Unlock()
	if list == nil {
		return nil
	}
	_ = list.Leave(250 * time.Millisecond) // otherwise the others notice in a few seconds
	return list.Shutdown()
}

// meet begins to gossip with a node that has answered at address, unless it is known.
func (g *gossip) meet(ctx context.Context, node sender, address string) {
	g.mu.Lock()
	list := g.list
	known := slices.ContainsFunc(g.heard[node.ID], func(s gossiper) bool { return s.Member == node.Member && s.Run == node.Run })
	g.mu.Unlock()
	if known || list == nil {
		return
	}
	// The library would ask a name server first, without regard to the hosts file or to ctx.
	all, _ := lookUp(ctx, address)
	for _, at := range all {
		if _, err := list.Join([]string{at.String()}); err == nil {
			return
		}
	}
}

func (g *gossip) alive(id placement.NodeID) bool { return len(g.addresses(id)) > 0 }

// addresses returns where a node seems to run, the latest first.
func (g *gossip) addresses(id placement.NodeID) (addresses []string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, s := range slices.Backward(g.heard[id]) {
		addresses = append(addresses, s.Address)
	}
	return addresses
}

func (g *gossip) NotifyJoin(n *memberlist.Node)  { g.note(n.Name, true) }
func (g *gossip) NotifyLeave(n *memberlist.Node) { g.note(n.Name, false) }
func (*gossip) NotifyUpdate(*memberlist.Node)    {}

func (g *gossip) note(name string, alive bool) {
	fields := strings.Fields(name)
	if len(fields) < 3 {
		return
	}
	node := sender{Member: placement.Member{ID: placement.NodeID(fields[0]), Address: fields[1]}, Run: fields[2]}
	g.mu.Lock()
	defer g.mu.Unlock()
	list := slices.DeleteFunc(g.heard[node.ID], func(s gossiper) bool { return s.name == name })
	if alive && node.valid() {
		list = append(list, gossiper{sender: node, name: name})
	}
	if g.heard[node.ID] = list; len(list) == 0 {
		delete(g.heard, node.ID)
	}
}
