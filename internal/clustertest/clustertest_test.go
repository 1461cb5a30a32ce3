package clustertest

import (
	"testing"

	"github.com/holdfast-mqtt/holdfast/cluster/overview"
	"github.com/holdfast-mqtt/holdfast/cluster/shard"
)

func TestLeaderFollowsStopAndRestart(t *testing.T) {
	c := Start(t, Config{})
	if got := shard.Of(c.ClientID("x:user", 5)+":phone", c.Shards()); got != 2 {
		t.Errorf("got a client of shard %d, want 2", got)
	}
	first := c.Leader(0)
	c.Stop(first)
	if got := c.Leader(0); got == first {
		t.Errorf("got leader %d, which is stopped", got)
	}
	c.Restart(first)
	c.Await("the node to be back", func(s overview.Cluster) bool { return len(s.Nodes) == 3 && s.Nodes[first].Current == c.Shards() })
}
