package cluster

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/holdfast-mqtt/holdfast/cluster/placement"
)

// gossip knows which nodes seem to run, and where. It is a hint: nothing that keeps data safe depends on it.
//
// Each process has a name of its own in the gossip, "ID ADDRESS RUN". So a node that returns at another IP
// address is not taken for an impostor of its former self.
type gossip struct {
	list *memberlist.Memberlist

	mu    sync.Mutex // guards heard
	heard map[placement.NodeID][]sender
}

func openGossip(c *Cluster, key []byte) (*gossip, error) {
	bind, err := net.ResolveTCPAddr("tcp", c.cfg.Listen)
	if err != nil {
		return nil, err
	}
	public, err := net.ResolveTCPAddr("tcp", c.cfg.Advertise)
	if err != nil {
		return nil, err
	}
	g := &gossip{heard: make(map[placement.NodeID][]sender)}
	cfg := memberlist.DefaultLANConfig()
	cfg.Name = fmt.Sprintf("%s %s %s", c.self.ID, c.self.Address, c.run)
	if bind.IP != nil {
		cfg.BindAddr = bind.IP.String()
	}
	cfg.BindPort, cfg.AdvertiseAddr, cfg.AdvertisePort = bind.Port, public.IP.String(), public.Port
	cfg.Label, cfg.SecretKey, cfg.Events = c.cfg.Name, key, g
	cfg.TCPTimeout, cfg.SuspicionMaxTimeoutMult, cfg.EnableCompression = askTimeout, 2, false
	cfg.Logger = slog.NewLogLogger(c.log.Handler(), slog.LevelDebug)
	g.list, err = memberlist.Create(cfg)
	return g, err
}

func (g *gossip) close() error {
	_ = g.list.Leave(250 * time.Millisecond) // otherwise the others notice in a few seconds
	return g.list.Shutdown()
}

// meet begins to gossip with a node that has answered at address, unless it is known.
func (g *gossip) meet(ctx context.Context, node sender, address string) {
	g.mu.Lock()
	known := slices.Contains(g.heard[node.ID], sender{Member: node.Member, Run: node.Run})
	g.mu.Unlock()
	if known {
		return
	}
	// The library would ask a name server first, without regard to the hosts file or to ctx.
	host, port, _ := net.SplitHostPort(address)
	ips, _ := net.DefaultResolver.LookupHost(ctx, host)
	for _, ip := range ips {
		if _, err := g.list.Join([]string{net.JoinHostPort(ip, port)}); err == nil {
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
	list := slices.DeleteFunc(g.heard[node.ID], func(s sender) bool { return s == node })
	if alive && node.valid() {
		list = append(list, node)
	}
	if g.heard[node.ID] = list; len(list) == 0 {
		delete(g.heard, node.ID)
	}
}
