package nodes

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/holdfast-mqtt/holdfast/bench/child"
	"github.com/holdfast-mqtt/holdfast/cluster/overview"
)

// A node has these ports, from its first on.
const (
	portMQTT = iota
	portAPI
	portGossip
	portLinks
	portsOfNode
)

// patience is how long the cluster may take to become healthy.
const patience = 3 * time.Minute

// site is the processes of a run.
type site struct {
	opts   *Options
	dir    string
	nodes  []*node
	single *node
}

type node struct {
	name    string
	port    int
	process *child.Process // nil while it does not run
}

func loopback(port int) string { return "127.0.0.1:" + strconv.Itoa(port) }

func (n *node) url() string { return "mqtt://" + loopback(n.port+portMQTT) }

func newSite(o *Options) (*site, error) {
	first, err := freePorts(4 * portsOfNode)
	if err != nil {
		return nil, err
	}
	s := &site{opts: o, single: &node{name: "single", port: first}}
	for i := 1; i <= 3; i++ {
		s.nodes = append(s.nodes, &node{name: "n" + strconv.Itoa(i), port: first + i*portsOfNode})
	}
	s.dir, err = os.MkdirTemp("", "holdfast-bench-")
	return s, err
}

// freePorts returns the first of n free ports. They are below those of outgoing connections, which could take
// them while a node is down.
func freePorts(n int) (int, error) {
	for port, free := 10_000+rand.IntN(15_000), 0; port < 30_000; port++ {
		ln, err := net.Listen("tcp", loopback(port))
		if free++; err != nil || ln.Close() != nil {
			free = 0
		}
		if free == n {
			return port - n + 1, nil
		}
	}
	return 0, errors.New("no free ports below 30,000")
}

func (s *site) all() []*node { return append(slices.Clone(s.nodes), s.single) }

func (s *site) startAll(ctx context.Context) error {
	for _, n := range s.all() {
		if err := s.start(ctx, n); err != nil {
			return err
		}
	}
	_, err := s.settled(ctx)
	return err
}

func (s *site) start(ctx context.Context, n *node) (err error) {
	args := []string{s.opts.Holdfast, "serve", "--listen", n.url(), "--api", loopback(n.port + portAPI), "--data", filepath.Join(s.dir, n.name)}
	if n != s.single {
		var seeds []string
		for _, seed := range s.nodes {
			seeds = append(seeds, loopback(seed.port+portGossip))
		}
		args = append(args, "--node", n.name, "--cluster", loopback(n.port+portGossip), "--join", strings.Join(seeds, ","))
	}
	n.process, err = child.Start(ctx, []int{n.port + portAPI}, func(string) ([]string, error) { return append(args, s.opts.HoldfastArgs...), nil })
	if err != nil {
		return fmt.Errorf("start %s: %w", n.name, err)
	}
	return nil
}

// settled waits until the cluster is healthy and its leaders are spread evenly.
func (s *site) settled(ctx context.Context) (*overview.Cluster, error) {
	return s.nodes[0].await(ctx, func(c *overview.Cluster) bool {
		share := len(c.Shards) / len(s.nodes)
		uneven := func(n overview.Node) bool { return len(n.Leads) < share || len(n.Leads) > share+1 }
		return c.Health == overview.Healthy && !slices.ContainsFunc(c.Nodes, uneven)
	})
}

// await asks n about the cluster until the answer is as wanted.
func (n *node) await(ctx context.Context, wanted func(*overview.Cluster) bool) (*overview.Cluster, error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for {
		c, err := n.look(ctx)
		if err == nil && wanted(c) {
			return c, nil
		}
		if !pause(ctx, 200*time.Millisecond) {
			return nil, fmt.Errorf("the cluster has not settled (%s %v): %w", c.Health, c.Advice, errors.Join(err, ctx.Err()))
		}
	}
}

func (n *node) look(ctx context.Context) (*overview.Cluster, error) {
	c := new(overview.Cluster)
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+loopback(n.port+portAPI)+"/v1/cluster", nil)
	if err != nil {
		return c, err
	}
	req.Close = true
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		return c, err
	}
	defer res.Body.Close()
	return c, json.NewDecoder(res.Body).Decode(c)
}

// pause returns false as soon as ctx ends, else true after d.
func pause(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}

func (n *node) kill() error {
	p := n.process
	if n.process = nil; p == nil {
		return nil
	}
	return p.Kill()
}

func (s *site) stop() (err error) {
	for _, n := range s.all() {
		err = errors.Join(err, n.kill())
	}
	return errors.Join(err, os.RemoveAll(s.dir))
}
