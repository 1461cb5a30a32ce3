// Package cluster makes a node a member of a cluster, and runs its copies of shards.
//
// What must be agreed on is the state: the placement table and a few values. The meta group, a Raft group on
// three or five nodes, changes it. Every node keeps the newest committed state that it has seen on disk, and so
// opens its shards without asking anybody. Four loops run on each node:
//
//   - join.go, then contact.go: enters a cluster, and checks the links to its members
//   - state.go: fetches a newer state when another node has one
//   - copies.go: opens and deletes copies as the table says
//   - lead.go: on the leader of the meta group, runs the planner of package placement
//
// This package and those below it are not a promised Go API.
package cluster

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-mqtt/holdfast/cluster/certs"
	"github.com/holdfast-mqtt/holdfast/cluster/link"
	"github.com/holdfast-mqtt/holdfast/cluster/placement"
	"github.com/holdfast-mqtt/holdfast/cluster/replica"
	"github.com/holdfast-mqtt/holdfast/cluster/shard"
	"github.com/holdfast-mqtt/holdfast/storage/badger"
)

// Config configures a node. The settings below "cluster" in package config explain most fields.
type Config struct {
	Node      string
	Name      string
	Listen    string
	Advertise string // empty means Listen
	Seeds     []string
	Expect    int
	Certs     string // a directory; empty means cleartext
	Shards    int

	RebuildAfter time.Duration
	MoveRate     int64          // bytes a second; 0 means replica.DefaultCopyRate
	Timeout      time.Duration  // of Raft; 0 means replica.DefaultTimeout
	Store        badger.Options // Dir is the node's data directory

	Release  string        // shown to operators
	Versions link.Versions // the zero value means link.Current
	Log      *slog.Logger  // nil discards
}

// Cluster is this node's part in a cluster. It is safe for concurrent use.
type Cluster struct {
	// Static.
	cfg     Config
	log     *slog.Logger
	self    placement.Member
	run     string // tells this process from another one with a copy of its directory
	dir     *directory
	certs   *certs.Dir // nil for cleartext
	network *link.Network
	gossip  *gossip
	calls   *calls
	host    *replica.Host
	failed  chan error
	ahead   chan string     // address of a node that has a newer state
	ctx     context.Context // ends at Close
	stop    context.CancelFunc

	running    sync.WaitGroup
	states     states
	newcomer   newcomer
	notices    notices
	reach      reach
	contacting sync.Map                    // what keepContact has under way
	copies     []atomic.Pointer[localCopy] // by group; nil where this node has none
	leading    atomic.Pointer[leadership]  // nil unless this node leads the meta group
	leader     atomic.Pointer[sighting]    // the last call from the leader of the meta group
}

// Open opens the directory and the ports. It does not wait for other nodes. If the node's own name does not resolve
// yet, Start opens the ports when it does. The caller must close the Cluster.
func Open(cfg Config) (*Cluster, error) {
	cfg.Advertise = cmp.Or(cfg.Advertise, cfg.Listen)
	c := &Cluster{
		cfg: cfg, log: cmp.Or(cfg.Log, slog.New(slog.DiscardHandler)), run: rand.Text()[:10],
		failed: make(chan error, 1), ahead: make(chan string, 1), copies: make([]atomic.Pointer[localCopy], cfg.Shards+1),
	}
	var err error
	if c.dir, err = openDirectory(cfg); err != nil {
		return nil, fmt.Errorf("data directory %s: %w", cfg.Store.Dir, err)
	}
	c.self = placement.Member{ID: c.dir.ID, Address: cfg.Advertise}
	if err := c.openNetwork(); err != nil {
		return nil, errors.Join(err, c.dir.close())
	}
	c.ctx, c.stop = context.WithCancel(context.Background())
	c.newcomer.founding = placement.NewFounding(c.self.ID, cfg.Expect)
	if s := c.dir.State; s != nil {
		c.network.Belong(s.ID)
		c.states.advance(s)
	}
	c.calls = newCalls(c)
	c.host = replica.NewHost(replica.Config{
		Network: c.network, Logger: c.log, Timeout: cfg.Timeout, CopyRate: cfg.MoveRate, Store: cfg.Store,
		Address: func(id string) string { return linkAddress(c.addressOf(placement.CopyID(id).Node())) },
	})
	return c, nil
}

func (c *Cluster) openNetwork() (err error) {
	cfg := link.Config{Node: c.cfg.Node, Cluster: c.cfg.Name, Shards: c.cfg.Shards, Versions: c.cfg.Versions, Log: c.log}
	if c.cfg.Certs != "" {
		if c.certs, err = certs.Open(c.cfg.Certs, c.cfg.Node); err != nil {
			return fmt.Errorf("cluster.certs: %w", err)
		}
		cfg.Key, cfg.Credentials = c.certs.GossipKey, c.certs.Credentials
	}
	c.network, c.gossip = link.New(cfg), newGossip(c, cfg.Key)
	ctx, cancel := context.WithTimeout(context.Background(), askTimeout)
	defer cancel()
	if err := c.openPorts(ctx); err != nil && !errors.Is(err, errOwnName) {
		return errors.Join(err, c.network.Close())
	}
	return nil
}

// Start joins or forms the cluster in the background, and calls serve for each shard that this node comes to
// lead. Call it once.
func (c *Cluster) Start(serve shard.ServeFunc) {
	c.running.Go(func() { _ = c.calls.server.Serve(c.network.Listen(service)) })
	if c.certs != nil {
		c.running.Go(func() { c.certs.Watch(c.ctx, c.log) })
	}
	c.running.Go(func() {
		if err := c.join(); err != nil {
			c.fail(err)
			return
		}
		c.running.Go(func() { c.keepCopies(serve) })
		c.running.Go(c.fetchStates)
		c.running.Go(c.lead)
		c.running.Go(c.followOwnName)
		c.keepContact()
	})
}

// Close hands over what this node leads, for as long as ctx allows, and closes everything. The node stays a
// member. Call it once.
func (c *Cluster) Close(ctx context.Context) error {
	c.stop()
	c.calls.close()
	c.running.Wait()
	err := c.closeCopies(ctx)
	c.host.Close()
	return errors.Join(err, c.gossip.close(), c.network.Close(), c.dir.close())
}

// Failed gets an error if the node cannot be a member: its name is taken, or it has been removed. The caller
// must then close the Cluster.
func (c *Cluster) Failed() <-chan error { return c.failed }

func (c *Cluster) fail(err error) {
	if c.ctx.Err() == nil {
		offer(c.failed, err)
	}
}

// Network returns the links to the other nodes.
func (c *Cluster) Network() shard.Network { return memberLinks{Network: c.network, nodes: c.Nodes} }

// Shards returns the number of shards.
func (c *Cluster) Shards() int { return c.cfg.Shards }

// Self returns this node.
func (c *Cluster) Self() shard.Node {
	return shard.Node{Name: c.cfg.Node, Address: linkAddress(c.self.Address)}
}

// Formed reports whether this node has entered a cluster, now or in an earlier run.
func (c *Cluster) Formed() bool { return c.states.load() != nil }

// Nodes returns the members, sorted by name, whether they run or not. Until the node has entered a cluster,
// that is only itself. It does not block.
func (c *Cluster) Nodes() []shard.Node {
	s := c.states.load()
	if s == nil {
		return []shard.Node{c.Self()}
	}
	nodes := make([]shard.Node, len(s.Table.Members))
	for i, m := range s.Table.Members {
		nodes[i] = shard.Node{Name: m.ID.Name(), Address: linkAddress(c.addressOf(m.ID))}
	}
	return nodes
}

// pause waits for d, and reports whether the Cluster is still open.
func (c *Cluster) pause(d time.Duration) bool {
	select {
	case <-time.After(d):
	case <-c.ctx.Done():
	}
	return c.ctx.Err() == nil
}

// beside runs f in the background, unless the last one with that key still runs.
func (c *Cluster) beside(underWay *sync.Map, key any, f func()) {
	if _, busy := underWay.LoadOrStore(key, true); !busy {
		c.running.Go(func() {
			defer underWay.Delete(key)
			f()
		})
	}
}

// offer sends v unless ch is full.
func offer[T any](ch chan<- T, v T) {
	select {
	case ch <- v:
	default:
	}
}
