// Package clustertest starts a cluster of real nodes in the process of a test: with Raft, routes, doors and
// data directories, on loopback addresses of its own.
//
// It imports package node, so the tests of packages that node imports must be external ones (package x_test).
package clustertest

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/holdfast-mqtt/holdfast/cluster/overview"
	"github.com/holdfast-mqtt/holdfast/cluster/shard"
	"github.com/holdfast-mqtt/holdfast/node"
	"github.com/holdfast-mqtt/holdfast/node/config"
)

const (
	patience = 3 * time.Minute // turns a hang into a failure
	logTail  = 8 << 10         // bytes of each node's log that a failed test shows
)

// Config configures a Cluster. The zero value means three nodes and three shards.
type Config struct {
	Nodes  int
	Shards int

	// Configure changes the configuration of node i before each of its starts. Without it a node has one MQTT
	// listener, an API that needs no key, no overload protection, and does not force writes onto the disk.
	Configure func(i int, cfg *node.Config)
}

// Cluster is a running cluster. Nodes are numbered from 0, and named n0, n1 and so on. Methods that only read
// are safe for concurrent use. Stop, Restart and Await belong to the goroutine of the test.
type Cluster struct {
	t      testing.TB
	cfg    Config
	dir    string
	prefix string // of the nodes' IP addresses
	nodes  []*node.Node
	stops  []func() // nil for a node that does not run
}

// Start starts a cluster, and waits until it is healthy. The cluster stops at the end of the test.
func Start(t testing.TB, cfg Config) *Cluster {
	t.Helper()
	cfg.Nodes, cfg.Shards = cmp.Or(cfg.Nodes, 3), cmp.Or(cfg.Shards, 3)
	c := &Cluster{
		t: t, cfg: cfg, dir: t.TempDir(), prefix: fmt.Sprintf("127.%d.%d.", 1+rand.IntN(250), rand.IntN(250)),
		nodes: make([]*node.Node, cfg.Nodes), stops: make([]func(), cfg.Nodes),
	}
	t.Cleanup(c.close)
	for i := range cfg.Nodes {
		c.Restart(i)
	}
	c.awaitHealth()
	return c
}

func (c *Cluster) close() {
	var stopping sync.WaitGroup
	for i := range c.nodes {
		stopping.Go(func() { c.Stop(i) })
	}
	stopping.Wait()
	for i := 0; i < len(c.nodes) && c.t.Failed(); i++ {
		text := c.Log(i)
		c.t.Logf("end of the log of %s:\n%s", name(i), text[max(0, len(text)-logTail):])
	}
}

func name(i int) string { return fmt.Sprint("n", i) }

func (c *Cluster) gossipAddress(i int) string { return fmt.Sprintf("%s%d:17946", c.prefix, i+1) }

func (c *Cluster) settings(i int) *config.Config {
	s := config.Default()
	s.Listen, s.API, s.Data = []string{"mqtt://127.0.0.1:0"}, "127.0.0.1:0", filepath.Join(c.dir, name(i))
	s.Broker.Loops, s.Overload.Mode, s.Storage.Sync = 2, config.Off, config.SyncNever
	s.Cluster.Node, s.Cluster.Listen, s.Cluster.Shards = name(i), c.gossipAddress(i), c.cfg.Shards
	for other := range c.nodes {
		s.Cluster.Join = append(s.Cluster.Join, c.gossipAddress(other))
	}
	return s
}

// Restart starts node i with the data that it had, and stops it first if it runs. The node gets new ports for
// clients and for the API. Restart does not wait for the cluster: see Await.
func (c *Cluster) Restart(i int) {
	c.t.Helper()
	c.Stop(i)
	log, err := os.OpenFile(c.logFile(i), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		c.t.Fatal(err)
	}
	cfg := node.Config{Settings: c.settings(i), Log: slog.New(slog.NewTextHandler(log, nil))}
	if c.cfg.Configure != nil {
		c.cfg.Configure(i, &cfg)
	}
	n, err := node.New(cfg)
	if err != nil {
		_ = log.Close() // the test fails anyway
		c.t.Fatalf("start %s: %v", name(i), err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error)
	go func() { ended <- n.Run(ctx) }()
	c.nodes[i], c.stops[i] = n, func() {
		cancel()
		if err := cmp.Or(<-ended, log.Close()); err != nil {
			c.t.Errorf("stop %s: %v", name(i), err)
		}
	}
}

// Stop shuts node i down in good order, if it runs.
func (c *Cluster) Stop(i int) {
	if stop := c.stops[i]; stop != nil {
		stop()
		c.stops[i] = nil
	}
}

func (c *Cluster) logFile(i int) string { return filepath.Join(c.dir, name(i)+".log") }

// Log returns what node i has logged in all its runs.
func (c *Cluster) Log(i int) string {
	text, _ := os.ReadFile(c.logFile(i)) // a node that never started has logged nothing
	return string(text)
}

// Nodes returns the number of nodes, whether they run or not.
func (c *Cluster) Nodes() int { return c.cfg.Nodes }

// Shards returns the number of shards.
func (c *Cluster) Shards() int { return c.cfg.Shards }

// Node returns node i. Like all methods that take a node's or a shard's number to read something, it counts
// round: in a cluster of three, node 3 is node 0.
func (c *Cluster) Node(i int) *node.Node { return c.nodes[i%len(c.nodes)] }

// Address returns HOST:PORT of the first listener of node i.
func (c *Cluster) Address(i int) string { return c.ListenerAddress(i, 0) }

// ListenerAddress returns HOST:PORT of a listener of node i, counted in the order of the setting listen.
func (c *Cluster) ListenerAddress(i, listener int) string {
	_, rest, _ := strings.Cut(c.Node(i).Addresses()[listener], "://")
	address, _, _ := strings.Cut(rest, "/")
	return address
}

// ClientID returns prefix followed by a number, such that its Session is in shard n. For a user of XIMP or MIOP,
// begin prefix with "x:" or "m:" and cut that off the result.
func (c *Cluster) ClientID(prefix string, n int) string { return c.nameIn(shard.Of, prefix, n) }

// TopicName returns prefix followed by a number, such that shard n keeps its retained message.
func (c *Cluster) TopicName(prefix string, n int) string { return c.nameIn(shard.OfTopic, prefix, n) }

func (c *Cluster) nameIn(of func(string, int) int, prefix string, n int) string {
	for i := range 100 * shard.Max {
		if s := fmt.Sprint(prefix, i); of(s, c.cfg.Shards) == n%c.cfg.Shards {
			return s
		}
	}
	panic(fmt.Sprintf("clustertest: what follows %q does not change the shard", prefix))
}

// Leader waits until shard n has a leader that serves, and returns that node's number.
func (c *Cluster) Leader(n int) (i int) {
	c.t.Helper()
	c.Await(fmt.Sprint("a leader of shard ", n), func(s overview.Cluster) bool {
		at := slices.IndexFunc(s.Shards, func(sh overview.Shard) bool { return sh.Shard == n%c.cfg.Shards })
		if at < 0 || s.Shards[at].Loading {
			return false
		}
		_, err := fmt.Sscanf(s.Shards[at].Leader, "n%d", &i)
		return err == nil
	})
	return i
}

// Leaderships waits until the cluster is healthy, and returns how often a node has begun to lead a shard. On a busy
// machine elections happen by themselves and close connections. A test that has failed while this number has
// grown should try again.
func (c *Cluster) Leaderships() (n int) {
	c.t.Helper()
	c.awaitHealth()
	for i := range c.nodes {
		n += strings.Count(c.Log(i), "msg=cluster_shard_leading")
	}
	return n
}

func (c *Cluster) awaitHealth() {
	c.t.Helper()
	c.Await("a healthy cluster", func(s overview.Cluster) bool { return s.Health == overview.Healthy && len(s.Nodes) == c.cfg.Nodes })
}

// Await waits until ok accepts the state of the cluster as each running node sees it. what names the condition
// in the message of a failure.
func (c *Cluster) Await(what string, ok func(overview.Cluster) bool) {
	c.t.Helper()
	tick, end := time.Tick(50*time.Millisecond), time.Now().Add(patience)
	for i, n := range c.nodes {
		for c.stops[i] != nil {
			s, err := status(n)
			if err == nil && ok(s) {
				break
			}
			if (<-tick).After(end) {
				c.t.Fatalf("%s: got %+v, error %v, want %s", name(i), s, err, what)
			}
		}
	}
}

func status(n *node.Node) (s overview.Cluster, err error) {
	client := http.Client{Timeout: patience, Transport: &http.Transport{DisableKeepAlives: true}}
	resp, err := client.Get(n.APIAddress() + "/v1/cluster")
	if err != nil {
		return s, err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return s, fmt.Errorf("GET /v1/cluster: %s", resp.Status)
	}
	err = json.NewDecoder(resp.Body).Decode(&s)
	return s, err
}
