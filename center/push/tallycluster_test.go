package push_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-mqtt/holdfast/center/push"
	"github.com/holdfast-mqtt/holdfast/internal/usage/usagetest"
	"github.com/holdfast-mqtt/holdfast/storage/memory"
)

// One shard may have all receipts of an App. When there are too many, the oldest of the cluster go.
func TestTooManyReceiptsInCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var shards []*node
		for _, table := range usagetest.Tables(t, 3) {
			n := startNode(t, memory.New(), func(c *push.Config) { c.MaxReceipts, c.Usage = 100, table })
			defer n.stop()
			defer n.connect("a", false).leave()
			shards = append(shards, n)
		}
		send := func(counts [3]int, want [3]int) {
			t.Helper()
			for i, n := range shards {
				for range counts[i] {
					n.push(`{"to":{"device":"a"},"payload":"x"}`)
					synctest.Wait()
				}
			}
			time.Sleep(time.Hour)
			for i, n := range shards {
				if got := n.receipts() / 2; got < want[i] || got > want[i]+10 {
					t.Errorf("after %v pushes: got %d receipts in shard %d, want %d, or up to a tenth of the limit more", counts, got, i, want[i])
				}
			}
		}
		send([3]int{95, 0, 0}, [3]int{95, 0, 0})
		send([3]int{0, 30, 30}, [3]int{30, 30, 30})
		send([3]int{50, 0, 0}, [3]int{50, 20, 20})
	})
}
