package cluster

import (
	"fmt"
	"net"
	"net/netip"
	"strings"
	"testing"
)

func TestOwnNameIsWaitedFor(t *testing.T) {
	s := newSite(t)
	listens, advertises := s.config(1), s.config(2)
	listens.Listen, advertises.Advertise = s.name("a"), s.name("b")
	listens.Seeds = []string{s.name("a"), s.name("b")}
	advertises.Seeds = listens.Seeds
	n1, n2 := s.start(listens), s.start(advertises)
	s.waits(n1, s.name("a")+" does not resolve")
	s.waits(n2, s.name("b")+" does not resolve")
	s.publishIPs("a", netip.MustParseAddr("192.0.2.1"))
	s.waits(n1, "not an address of this machine")
	s.publish("a", 1)
	s.waits(n1, "no answer from "+s.name("b"))
	s.publish("b", 2)
	s.healthy(n1, 2)

	// A member waits too. It can be stopped meanwhile, and ends if its port is taken.
	n2.end()
	s.publish("b")
	for _, stopped := range []bool{true, false} {
		n2 = s.start(advertises)
		s.await("waits for its own name", func() any { return n2.Status(t.Context()).Advice })
		if stopped {
			n2.end()
		}
	}
	taken, err := new(net.ListenConfig).Listen(t.Context(), "tcp", s.address(2))
	s.must(err)
	defer taken.Close()
	s.publish("b", 2)
	s.fails(n2, "needs the port of --cluster")
}

// The nodes advertise names, and return at each other's addresses before DNS knows.
func TestNamesAreStaleAfterARestart(t *testing.T) {
	s := newSite(t)
	var nodes []*testNode
	for i := 1; i <= 3; i++ {
		cfg := s.config(i)
		cfg.Advertise, cfg.Seeds = s.name(cfg.Node), []string{s.name("n1"), s.name("n2"), s.name("n3")}
		s.publish(cfg.Node, i)
		nodes = append(nodes, s.start(cfg))
	}
	s.healthy(nodes[0], 3)
	for _, n := range nodes {
		n.end()
	}
	moved := []int{2, 3, 1}
	for i, n := range nodes {
		cfg := n.cfg
		cfg.Listen = s.address(moved[i])
		nodes[i] = s.start(cfg)
	}
	n1 := nodes[0]
	for _, n := range nodes {
		for _, to := range nodes {
			s.await("another node is at", func() any {
				_, err := n.ask(t.Context(), to.self.Address, request{Op: opHello, To: to.self.ID})
				return err
			})
		}
	}
	if _, err := n1.Network().Dial(t.Context(), linkAddress(s.name("n3")), service); err == nil || !strings.Contains(err.Error(), "another node is at") {
		t.Errorf("link to the old address of n3: got %v, want it refused", err)
	}

	for i, n := range nodes {
		s.publish(n.cfg.Node, moved[i])
	}
	s.healthy(n1, 3)
	for i, n := range nodes {
		s.await(fmt.Sprint(n.run, " ", s.address(moved[i])), func() any {
			n1.gossip.mu.Lock()
			defer n1.gossip.mu.Unlock()
			return fmt.Sprint(n1.gossip.heard[n.self.ID])
		})
	}
}
