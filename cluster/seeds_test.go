package cluster

import (
	"errors"
	"fmt"
	"net/netip"
	"testing"

	"github.com/holdfast-mqtt/holdfast/cluster/placement"
)

// byName returns the Config of node i, whose join list is the name "all".
func (s *site) byName(i, expect int) Config {
	cfg := s.config(i)
	cfg.Seeds, cfg.Expect = []string{s.name("all")}, expect
	return cfg
}

// waits polls until a node that must not enter a cluster gives that reason.
func (s *site) waits(n *testNode, reason string) {
	s.Helper()
	s.await(reason, func() any {
		if n.Formed() {
			s.Fatalf("%s is in a cluster, want it to wait with %q", n.cfg.Node, reason)
		}
		return n.Status(s.Context()).Advice
	})
}

func TestOneNameForAllNodes(t *testing.T) {
	s := newSite(t)
	n2 := s.start(s.byName(2, 3))
	s.waits(n2, "the name does not resolve")
	s.publish("all", 2, 3)
	n3 := s.start(s.byName(3, 3))
	s.waits(n2, "2 of the 3 nodes")
	s.publish("all", 2, 3, 4, 9)
	n4 := s.start(s.byName(4, 3))
	s.waits(n2, "nothing listens for links at "+linkAddress(s.address(9)))
	s.publish("all", 2, 3, 4)
	s.healthy(n2, 3)

	// A further node expects no number. It finds only itself at first, and then its own address comes first.
	s.publish("all", 1)
	n1 := s.start(s.byName(1, 0))
	s.waits(n1, "leads only to this node")
	s.publish("all", 1, 2, 3, 4)
	s.healthy(n2, 4)
	s.shares(n1, n2, "one cluster")

	// All return at new addresses, while the name has the old ones.
	nodes := []*testNode{n1, n2, n3, n4}
	for _, n := range nodes {
		n.end()
	}
	for i, n := range nodes {
		cfg := s.byName(11+i, 3)
		cfg.Node, cfg.Store = n.cfg.Node, n.cfg.Store
		nodes[i] = s.start(cfg)
	}
	s.publish("all", 11, 12, 13, 14)
	s.healthy(nodes[3], 4)
	for i := range nodes {
		s.await(s.address(11+i), func() any { return nodes[0].states.load().Table.Members })
	}
}

func TestNameForSeveralNeedsTheirNumber(t *testing.T) {
	s := newSite(t)
	s.publish("all", 1, 2, 3)
	n1 := s.start(s.byName(1, 0))
	s.start(s.byName(2, 0))
	s.start(s.byName(3, 0))
	s.logs(n1, "give all nodes --cluster-expect")
	s.waits(n1, "stands for several nodes")
}

func TestSeedsOf(t *testing.T) {
	n1 := placement.Member{ID: "n1/a", Address: "first.example:1"}
	from := func(m placement.Member, address string) reply {
		return reply{answer: answer{From: sender{Member: m}}, address: netip.MustParseAddrPort(address)}
	}
	answered, silent := from(n1, "10.0.0.1:1"), func(address string) reply {
		return reply{address: netip.MustParseAddrPort(address), err: errors.New("timeout")}
	}
	for _, tt := range []struct {
		entry string
		other reply
		want  string
	}{
		{"all:1", from(placement.Member{ID: "n2/a"}, "10.0.0.2:1"), "[n1/a n2/a]"},
		{"all:1", from(n1, "[fd00::1]:1"), "[n1/a]"},
		{"all:1", silent("[fd00::1]:1"), "[n1/a]"},
		{"all:1", silent("10.0.0.2:1"), "[n1/a at 10.0.0.2:1]"},
		{"n10.example:1", silent("10.0.0.2:1"), "[n1/a at 10.0.0.2:1]"},
		{"N1.example:1", silent("10.0.0.2:1"), "[n1/a]"},
		{"first.example:1", silent("10.0.0.2:1"), "[n1/a]"},
		{"localhost:1", silent("10.0.0.2:1"), "[n1/a]"},
	} {
		var got []string
		for _, s := range seedsOf(tt.entry, []reply{answered, tt.other}) {
			got = append(got, string(s.ID)+s.Why)
		}
		if fmt.Sprint(got) != tt.want {
			t.Errorf("%s with %v: got %v, want %s", tt.entry, tt.other.address, got, tt.want)
		}
	}
}
