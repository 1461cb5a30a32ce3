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
	storetest.Run(t, func(t *testing.T) broker.Store { return patientCluster(t, 2).leader().Store })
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
