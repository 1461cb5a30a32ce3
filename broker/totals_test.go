package broker_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/internal/usage"
	"github.com/holdfast-mqtt/holdfast/internal/usage/usagetest"
)

// One shard can fill the queues of an App. Then the others refuse too, whether on its node or not, until there is space.
func TestQueuedInCluster(t *testing.T) {
	payload := strings.Repeat("x", 1000)
	for _, limits := range []broker.AppLimits{{MaxQueuedMessages: 4}, {MaxQueuedBytes: 4900}} {
		synctest.Test(t, func(t *testing.T) {
			tables := usagetest.Tables(t, 2)
			var shards []*node
			var publishers []*client
			for _, table := range []*usage.Table{tables[0], tables[0], tables[1]} {
				n := newNode(t, broker.Config{Usage: table, RejectNew: true, AppLimits: func(string) broker.AppLimits { return limits }})
				away := n.connect(t, "away", expiry(never))
				away.subscribe("t", 1)
				away.detach()
				shards, publishers = append(shards, n), append(publishers, n.connect(t, "publisher"))
			}
			for range 4 {
				publishers[0].publishWait("t", payload, 1, broker.Accepted)
			}
			publishers[1].publishWait("t", payload, 1, broker.QuotaExceeded)
			advance(5 * time.Millisecond)
			publishers[2].publishWait("t", payload, 1, broker.QuotaExceeded)

			shards[0].connect(t, "away", expiry(never)).receive()
			publishers[1].publishWait("t", payload, 1, broker.Accepted)
			advance(5 * time.Millisecond)
			publishers[2].publishWait("t", payload, 1, broker.Accepted)
		})
	}
}

// FlashSessions protects the memory of a node: its shards share it, and other nodes have their own.
func TestLingeringInCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tables := usagetest.Tables(t, 2)
		for shard, tt := range []struct {
			table *usage.Table
			want  int64
		}{{tables[0], 2}, {tables[0], 1}, {tables[1], 2}} {
			n := newNode(t, broker.Config{Usage: tt.table, FlashSessions: 3})
			for i := range 2 {
				n.connect(t, itoa(i), expiry(never)).detach()
			}
			advance(2 * time.Second)
			if got := n.Stats().Flash; got != tt.want {
				t.Errorf("shard %d: got %d Sessions in RAM, want %d", shard, got, tt.want)
			}
		}
	})
}
