// Package shardtest runs the tests of a front against three nodes. The nodes have real doors, routes, calls and
// Brokers, but no Raft: the test says who leads a shard. Their links are in memory, so they can run in a synctest
// bubble. Unlike package clustertest, it can be used by the internal tests of packages that node imports.
package shardtest

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"os"
	"os/exec"
	"reflect"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/broker/netloop"
	"github.com/holdfast-mqtt/holdfast/cluster/call"
	"github.com/holdfast-mqtt/holdfast/cluster/door"
	"github.com/holdfast-mqtt/holdfast/cluster/route"
	"github.com/holdfast-mqtt/holdfast/cluster/shard"
	"github.com/holdfast-mqtt/holdfast/internal/memnet"
	"github.com/holdfast-mqtt/holdfast/internal/peers"
	"github.com/holdfast-mqtt/holdfast/storage/memory"
)

// The size of a Cluster. Shard n begins at node n mod Nodes.
const (
	Nodes  = 3
	Shards = 5
)

// Publisher is a Client Identifier for a product's server.
const Publisher = "product"

const (
	patience = time.Minute // turns a hang into a failure
	port     = ":1"        // of every address
)

// variable is the environment variable that makes Wanted report true.
const variable = "HOLDFAST_TEST_CLUSTER"

// Wanted reports whether the harness of a package must start a Cluster in place of a single server.
func Wanted() bool { return os.Getenv(variable) != "" }

// RunAgain runs all tests of the package in a second process, in which Wanted reports true. except has patterns
// for the tests and subtests that are left out, with the reason.
func RunAgain(t *testing.T, except map[string]string) {
	skip := []string{"^" + t.Name() + "$"}
	for pattern := range except {
		skip = append(skip, "^("+strings.ReplaceAll(pattern, "/", ")$/^(")+")$")
	}
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), self, "-test.run=^Test", "-test.skip="+strings.Join(skip, "|"), "-test.timeout=8m")
	cmd.Env = append(os.Environ(), variable+"=1", "GOMAXPROCS=1") // see oneProcessor
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%v; set %s=1 to repeat one of these tests:\n%s", err, variable, out)
	}
}

// oneProcessor runs the rest of the test on one processor. The race detector crashes when two threads fire the
// timers of a synctest bubble at once (https://go.dev/issue/78156), and a cluster has many.
func oneProcessor(t testing.TB) {
	before := runtime.GOMAXPROCS(1)
	t.Cleanup(func() { runtime.GOMAXPROCS(before) })
}

// Front is a server of the protocol under test.
type Front struct {
	NewHandler  door.NewHandler
	Inner       door.NewHandler // for peers.Inner; nil refuses it, as an older release does
	Stop, Close func()          // before and after its connections end
}

func (f Front) handler(e door.Entrance) (door.NewHandler, error) {
	switch {
	case e.Protocol != peers.Inner:
		return f.NewHandler, nil
	case f.Inner == nil:
		return nil, errRefused
	}
	return f.Inner, nil
}

// Config configures a Cluster.
type Config struct {
	Loop netloop.Config
	// Broker configures each shard. Its Store, if there is one, is that of the home of Client. Other shards have empty ones.
	Broker broker.Config
	Client string
	// NewFront makes the front of a shard. s is nil for the lobby of a node.
	NewFront func(b *broker.Broker, e *netloop.Engine, s *peers.Shard) Front
}

// Cluster is a running cluster. Its methods belong to the goroutine of the test.
type Cluster struct {
	t      testing.TB
	cfg    Config
	nodes  []*Node
	homes  [Shards]*home // nil while a shard has no leader
	stores [Shards]broker.Store
	term   uint64
	all    []*broker.Broker // also those that are closed

	listeners sync.Map // *listener by address and service
}

// Node is a node of a Cluster.
type Node struct {
	Engine *netloop.Engine
	// NewHandler is for the node's listeners, which the test opens.
	NewHandler door.NewHandler

	router *route.Router
	door   *door.Door
	calls  *call.Exchange
	lobby  Front
	empty  *broker.Broker // of the lobby
}

type home struct {
	broker *broker.Broker
	port   *route.Port
	front  Front
	guests *door.Home
	calls  *call.Host
	lost   atomic.Bool
}

// Start starts a cluster, and waits until all shards reach each other. The caller must call Close.
func Start(t testing.TB, cfg Config) *Cluster {
	oneProcessor(t)
	c := &Cluster{t: t, cfg: cfg}
	var members []shard.Node
	for i := range Nodes {
		members = append(members, shard.Node{Name: fmt.Sprint("n", i), Address: fmt.Sprint("n", i, port)})
	}
	for _, self := range members {
		c.nodes = append(c.nodes, c.open(self, members))
	}
	for _, n := range c.nodes {
		n.router.Start()
	}
	for n := range Shards {
		if c.stores[n] = memory.New(); cfg.Broker.Store != nil && n == shard.Of(cfg.Client, Shards) {
			c.stores[n] = cfg.Broker.Store
		}
		c.lead(n, n%Nodes)
	}
	c.await()
	return c
}

func (c *Cluster) open(self shard.Node, members []shard.Node) *Node {
	n, links, log := new(Node), network{c, self}, slog.New(slog.DiscardHandler)
	var err error
	if n.Engine, err = netloop.New(c.cfg.Loop); err != nil {
		c.t.Fatal(err)
	}
	n.router = route.New(route.Config{
		Self: self.Name, Shards: Shards, Network: links, Nodes: func() []shard.Node { return members }, Changed: func() { n.door.Changed() }, Log: log,
	})
	n.door = door.Open(door.Config{
		Engine: n.Engine, Network: links, Logger: log, Self: self.Name, Shards: Shards, Leader: n.router.Leader,
		Direct: func(door.Entrance) string { return "" }, MaxPacket: 16 << 20,
	})
	n.calls = call.Open(call.Config{Shards: Shards, Network: links, Leader: n.router.Leader, Log: log})
	n.empty = broker.New(broker.Config{Store: memory.New()})
	n.lobby = c.cfg.NewFront(n.empty, n.Engine, nil)
	n.NewHandler = n.door.Enter(door.Entrance{Protocol: "test"}, n.lobby.NewHandler)
	return n
}

// Lead lets a node serve shard n, which must have no leader, and waits until all shards reach each other.
func (c *Cluster) Lead(n, node int) {
	c.lead(n, node)
	c.await()
}

func (c *Cluster) lead(n, node int) {
	at, h := c.nodes[node], new(home)
	c.term++
	t := shard.Tenure{Shard: n, Term: c.term, Holds: func() bool { return !h.lost.Load() }}
	h.port = at.router.Open(t)
	cfg := c.cfg.Broker
	cfg.Store, cfg.Router = c.stores[n], h.port
	h.broker = broker.New(cfg)
	if err := h.broker.Restore(nil); err != nil {
		c.t.Fatal(err)
	}
	s := &peers.Shard{Tenure: t, Router: at.router, Port: h.port, Calls: at.calls, Door: at.door, Methods: make(call.Methods)}
	h.front = c.cfg.NewFront(h.broker, at.Engine, s)
	h.port.Serve(h.broker)
	h.guests = at.door.Host(t, h.front.handler)
	h.calls = at.calls.Host(t, s.Methods)
	c.homes[n], c.all = h, append(c.all, h.broker)
}

// await waits until every node knows the leaders, and these have leases.
func (c *Cluster) await() {
	known := func() bool {
		for _, at := range c.nodes {
			for n, h := range c.homes {
				if h != nil && at.router.Leader(n).Term == 0 {
					return false
				}
			}
		}
		return true
	}
	for began := time.Now(); !known(); <-time.After(10 * time.Millisecond) {
		if time.Since(began) > patience {
			c.t.Fatal("the nodes do not find each other")
		}
	}
	if c.cfg.Loop.Portable { // fake time: tests that measure it must not wait for the first leases
		<-time.After(time.Second)
	}
}

// Fail takes its leader away from shard n, without a word to its clients.
func (c *Cluster) Fail(n int) {
	c.homes[n].lost.Store(true)
	c.end(n)
}

func (c *Cluster) end(n int) {
	h := c.homes[n]
	h.calls.Stop()
	h.front.Stop()
	h.guests.End()
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	h.port.Close(ctx)
	h.front.Close()
	h.calls.Wait()
	h.broker.Close()
	h.lost.Store(true)
	c.homes[n] = nil
}

// Close stops the nodes in good order.
func (c *Cluster) Close() {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	var draining sync.WaitGroup
	for _, n := range c.nodes {
		draining.Go(func() { n.door.Drain(ctx) })
	}
	draining.Wait()
	for n, h := range c.homes {
		if h != nil {
			c.end(n)
		}
	}
	for _, n := range c.nodes {
		n.calls.Close()
		n.router.Close()
		n.lobby.Stop()
		if err := n.Engine.Shutdown(ctx); err != nil {
			c.t.Errorf("shutdown: %v", err)
		}
	}
	for _, n := range c.nodes {
		n.door.Close()
		n.lobby.Close()
		n.empty.Close()
	}
}

// Nodes returns the nodes. The first one does not lead the home of Config.Client.
func (c *Cluster) Nodes() []*Node {
	at := shard.Of(c.cfg.Client, Shards) % Nodes
	return append(append([]*Node(nil), c.nodes[at+1:]...), c.nodes[:at+1]...)
}

// Brokers returns the cluster's Brokers.
func (c *Cluster) Brokers() Brokers {
	return Brokers{c.homes[shard.Of(c.cfg.Client, Shards)].broker, c}
}

// Listen opens a listener like lc at each node, in memory or on loopback. dial connects to the nodes in turn. address
// is that of the first one.
func Listen(t testing.TB, nodes []*Node, lc netloop.ListenConfig, inMemory bool) (dial func() net.Conn, address string) {
	var all []net.Listener
	for _, n := range nodes {
		var ln net.Listener = memnet.Listen("broker")
		var err error
		if !inMemory {
			ln, err = net.Listen("tcp", "127.0.0.1:0")
		}
		if lc.NewHandler = n.NewHandler; err == nil {
			_, err = n.Engine.ListenWith(ln, lc)
		}
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, ln)
	}
	var dialled atomic.Int64
	return func() (nc net.Conn) {
		ln := all[int(dialled.Add(1)-1)%len(all)]
		var err error
		if m, ok := ln.(*memnet.Listener); ok {
			nc, err = m.Dial(context.Background())
		} else {
			nc, err = net.Dial("tcp", ln.Addr().String())
		}
		if err != nil {
			t.Fatal(err)
		}
		return nc
	}, all[0].Addr().String()
}

// NameIn returns a name for which prefix + name belongs to shard n.
func NameIn(n int, prefix string) string {
	for i := 0; ; i++ {
		if name := fmt.Sprint("user", i); shard.Of(prefix+name, Shards) == n {
			return name
		}
	}
}

// Sum adds up the counters that stats returns for each of all: numbers, and arrays, maps and structs of them.
func Sum[E, S any](all []E, stats func(E) S) (sum S) {
	for _, e := range all {
		add(reflect.ValueOf(&sum).Elem(), reflect.ValueOf(stats(e)))
	}
	return sum
}

func add(to, v reflect.Value) {
	switch {
	case v.CanInt():
		to.SetInt(to.Int() + v.Int())
	case v.CanUint():
		to.SetUint(to.Uint() + v.Uint())
	case v.Kind() == reflect.Struct:
		for i := range v.NumField() {
			add(to.Field(i), v.Field(i))
		}
	case v.Kind() == reflect.Array:
		for i := range v.Len() {
			add(to.Index(i), v.Index(i))
		}
	case v.Kind() == reflect.Map && !v.IsNil():
		if to.IsNil() {
			to.Set(reflect.MakeMap(v.Type()))
		}
		for key, n := range v.Seq2() {
			sum := reflect.New(n.Type()).Elem()
			if old := to.MapIndex(key); old.IsValid() {
				sum.Set(old)
			}
			add(sum, n)
			to.SetMapIndex(key, sum)
		}
	}
}

// Brokers stands for the Broker of a single server, or for those of a Cluster.
type Brokers struct {
	*broker.Broker          // in a Cluster, the home of Config.Client
	Cluster        *Cluster // nil for a single server
}

// Home returns the Broker of a Client Identifier. Its shard must have a leader.
func (b Brokers) Home(clientID string) *broker.Broker {
	if b.Cluster == nil {
		return b.Broker
	}
	return b.Cluster.homes[shard.Of(clientID, Shards)].broker
}

// Stats returns the sum over all Brokers.
func (b Brokers) Stats() broker.Stats {
	if b.Cluster == nil {
		return b.Broker.Stats()
	}
	return Sum(b.Cluster.all, (*broker.Broker).Stats)
}
