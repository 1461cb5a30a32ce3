package mqtt

import (
	"cmp"
	"fmt"
	"math"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/broker/mqtt/packet"
	"github.com/holdfast-mqtt/holdfast/broker/netloop"
	"github.com/holdfast-mqtt/holdfast/internal/wiretest"
)

// Cluster is what the tests of this package need of a clustertest.Cluster, which they cannot import.
type Cluster interface {
	Nodes() int
	Shards() int
	ListenerAddress(node, listener int) string
	ClientID(prefix string, shard int) string
	Leaderships() int
	Stop(node int)
}

// ClusterEpoch is where the clocks of scripts begin. It is in the future, because Stores keep to real time and drop
// what has expired.
var ClusterEpoch = time.Now().Add(24 * time.Hour).Truncate(time.Hour)

// StartCluster starts a Cluster whose nodes have the hook, and a listener for each App.
type StartCluster func(t *testing.T, shards int, hook broker.Hook, apps []string) Cluster

// clusterParts is the hook that gives nodes the settings and the clock of a script, and collects their parts. Raft,
// routes and the links between nodes keep to real time.
type clusterParts struct {
	t        *testing.T
	settings []string
	clock    *testClock
	start    time.Time

	mu      sync.Mutex // guards the fields below
	engines []*netloop.Engine
	brokers []*broker.Broker
	fronts  []*Server
}

// ID implements broker.Hook.
func (*clusterParts) ID() string { return "script" }

// PartForTest is called by package node.
func (p *clusterParts) PartForTest(part any) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch part := part.(type) {
	case *netloop.Config:
		part.Now, part.Loops = p.clock.Now, 1 // with one loop, all connections between two nodes share a link
		*part = p.apply(setup{loop: *part}).loop
	case *broker.Config:
		part.Clock, part.MaxSessionExpiry, part.AppLimits = p.clock, 0, nil
		*part = p.apply(setup{broker: *part}).broker
	case *Config:
		part.SysInterval, part.Version = -1, ""
		if slices.Contains(p.settings, "queued=1") {
			part.pingWait = -1 // publishes wait, and so would PINGRESP, for a second of a clock that stands still
		}
		*part = p.apply(setup{mqtt: *part}).mqtt
	case *netloop.Engine:
		p.engines = append(p.engines, part)
	case *broker.Broker:
		p.brokers = append(p.brokers, part)
	case *Server:
		p.fronts = append(p.fronts, part)
	}
}

func (p *clusterParts) all() ([]*netloop.Engine, []*broker.Broker, []*Server) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.engines, p.brokers, p.fronts
}

func (p *clusterParts) apply(cfg setup) setup {
	for _, kv := range p.settings {
		if err := cfg.set(kv); err != nil {
			p.t.Error(err)
		}
	}
	return cfg
}

// clusterStage is a cluster on which scripts with the same settings are played one after the other, each in an App
// of its own.
type clusterStage struct {
	Cluster
	parts       *clusterParts
	leaderships int         // when the cluster began
	probes      [][]*client // by node and shard
	stopped     bool
}

// newClusterStage starts a cluster. Its listeners are those of the Apps, in their order.
func newClusterStage(t *testing.T, start StartCluster, shards int, settings, apps []string) *clusterStage {
	clock := &testClock{now: ClusterEpoch}
	st := &clusterStage{parts: &clusterParts{t: t, settings: settings, clock: clock, start: clock.Now()}}
	st.Cluster = start(t, shards, st.parts, append(slices.Clip(apps), "probes"))
	st.leaderships = st.Leaderships()
	for node := range st.Nodes() {
		st.probes = append(st.probes, nil)
		for shard := range st.Shards() {
			c := st.dial(t, node, len(apps), packet.V311)
			_, hello, _ := encodeConnect("v4 id=" + st.ClientID(fmt.Sprint("probe", node, "-"), shard))
			c.send(hello)
			st.probes[node] = append(st.probes[node], c)
		}
	}
	return st
}

// dial connects to a listener of a node. The connection is closed at the end of t.
func (st *clusterStage) dial(t *testing.T, node, listener int, v packet.Version) *client {
	nc, err := net.Dial("tcp", st.ListenerAddress(node, listener))
	if err != nil {
		t.Fatal(err)
	}
	c := &client{t: t, nc: nc, version: v, Reader: wiretest.NewReader()}
	go c.Run(nc)
	t.Cleanup(func() {
		nc.Close()
		<-c.Done()
	})
	return c
}

// ready waits until the probes can be used.
func (st *clusterStage) ready() error {
	return cmp.Or(exchange(slices.Concat(st.probes...), "", "CONNACK 00"), exchange(st.probes[0], "sub id=1 probe", "SUBACK 1 00"))
}

// exchange makes all clients send a command, unless it is empty, and waits until each has got the lines in any order.
func exchange(clients []*client, command string, want ...string) error {
	for _, c := range clients {
		if b, err := encode(command, c.version); err == nil {
			c.send(b)
		}
	}
	for _, c := range clients {
		var got []string
		for range want {
			got = append(got, c.lineWithin(patience))
		}
		if slices.Sort(got); !slices.Equal(got, slices.Sorted(slices.Values(want))) {
			return fmt.Errorf("probe: %s: got %q, want %q", command, got, want)
		}
	}
	return nil
}

// lineWithin is like line, but returns "nothing" if nothing comes in time.
func (c *client) lineWithin(d time.Duration) string {
	var f packet.Frame
	switch ok, late := c.Await(d, c.cut(&f)); {
	case late:
		return "nothing"
	case !ok:
		return "EOF"
	}
	return render(f, c.version)
}

// settle waits until the cluster has handled what clients have sent. Nothing shows that directly. So probes follow on
// all ways that keep their order: from each node to each shard, into each Raft log, and from each shard to each other.
// Their QoS 2 messages take the most steps that a message can take.
func (st *clusterStage) settle() error {
	if st.stopped {
		return nil
	}
	all := slices.Concat(st.probes...)
	published := append(slices.Repeat([]string{"PUBLISH probe m q=0"}, st.Shards()), "PUBREC 1")
	for range 2 { // a loop may read a probe before an earlier packet that it finds in the same turn
		if err := exchange(all, "ping", "PINGRESP"); err != nil {
			return err
		}
	}
	if err := exchange(st.probes[0], "pub probe m q=2 id=1", published...); err != nil {
		return err
	}
	if err := exchange(st.probes[0], "pubrel 1", "PUBCOMP 1"); err != nil {
		return err
	}
	return exchange(all, "ping", "PINGRESP")
}

// advance moves the clock, and stops at every moment at which something is due.
func (st *clusterStage) advance(d time.Duration) error {
	p := st.parts
	engines, _, _ := p.all()
	for target := p.clock.Now().Add(d); ; {
		loops := time.Duration(math.MaxInt64)
		for _, e := range engines {
			loops = min(loops, e.SettleForTest())
		}
		if p.clock.Now().Equal(target) {
			return st.settle()
		}
		at := target
		if loops < at.Sub(p.start) {
			at = p.start.Add(loops)
		}
		if next, ok := p.clock.next(); ok && next.Before(at) {
			at = next
		}
		p.clock.moveTo(at)
	}
}

// shutdown stops all nodes at once.
func (st *clusterStage) shutdown() {
	st.stopped = true
	var stopping sync.WaitGroup
	for node := range st.Nodes() {
		stopping.Go(func() { st.Stop(node) })
	}
	stopping.Wait()
}

// counters returns the counters of the stats command for an App, summed over all shards. slow-ended and denied
// are those of all Apps.
func (st *clusterStage) counters(app string) map[string]int64 {
	_, brokers, fronts := st.parts.all()
	sum := make(map[string]int64)
	for _, b := range brokers {
		sum["slow-ended"] += int64(b.Stats().SlowEnded)
		for _, a := range b.AppStats() {
			if a.Name != app {
				continue
			}
			for name, n := range map[string]int64{
				"connected": a.Connected, "sessions": a.Sessions, "queued": a.Queued, "waiting": a.Waiting,
				"inflight": a.Inflight, "subscriptions": a.Subscriptions, "retained": a.Retained, "refused": int64(a.Refused),
			} {
				sum[name] += n
			}
			for reason, n := range a.Dropped {
				sum["dropped."+reason] += int64(n)
			}
		}
	}
	for _, f := range fronts {
		sum["denied"] += int64(f.Stats().Denied)
	}
	return sum
}

// stats is like player.stats. It subtracts the counters from before the script.
func (st *clusterStage) stats(app string, names []string, before map[string]int64) string {
	now, words := st.counters(app), []string{"="}
	for _, name := range names {
		words = append(words, fmt.Sprintf("%s=%d", name, now[name]-before[name]))
	}
	return strings.Join(words, " ")
}
