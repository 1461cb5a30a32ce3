package replica

import (
	"testing"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/storage/storetest"
)

// patientCluster runs in real time, with a time-out that a busy machine does not reach.
func patientCluster(t *testing.T, nodes int) *testCluster {
	c := newCluster(t, time.Minute)
	c.segment = segmentBytes
	c.form(nodes, 1)
	for _, n := range c.nodes { // they are new, and have promised nothing
		ps := &n.groups[0].member.Load().peers
		ps.mu.Lock()
		ps.promised = 0
		ps.mu.Unlock()
	}
	c.nodes[0].campaign()
	return c
}

// With two nodes, each write needs the follower.
func TestStore(t *testing.T) {
	t.Parallel()
	storetest.Run(t, func(t *testing.T) broker.Store {
		c := patientCluster(t, 2)
		s := c.leader()
		t.Cleanup(func() { wantEqualReplicas(t, c, s) })
		return s.Store
	})
}

// wantEqualReplicas compares the checksums of all nodes. Replicas that differ for no reason would be given up.
func wantEqualReplicas(t *testing.T, c *testCluster, s served) {
	leader := s.node.groups[0].member.Load()
	first, err := leader.answerChecksum(0)
	must(t, err)
	_, err = leader.answerChecksum(0) // it tells the followers that the first is committed
	must(t, err)
	want, err := leader.answerChecksum(first.index)
	must(t, err)
	for _, n := range c.others(s.node) {
		m := n.groups[0].member.Load()
		eventually(t, "the entry", func() bool { return m.machine.applied.Load() >= first.index })
		if got, err := m.answerChecksum(first.index); got != want || err != nil {
			t.Errorf("%s: got %+v, %v, want %+v", n.name, got, err, want)
		}
	}
}

// Each time, the Store is that of another node.
func TestReopenElsewhere(t *testing.T) {
	t.Parallel()
	clusters, round := make(map[string]*testCluster), 0
	storetest.RunReopen(t, func(t *testing.T, dir string) broker.Store {
		if clusters[dir] == nil {
			clusters[dir] = patientCluster(t, 3)
		}
		round++
		return clusters[dir].moveTo(clusters[dir].nodes[round%3]).Store
	})
}
