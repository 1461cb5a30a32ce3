package center

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-mqtt/holdfast/internal/usage/usagetest"
)

func limitsOfNodes(t *testing.T, rate, atOnce int) (nodes []*keyLimits) {
	for _, table := range usagetest.Tables(t, 3) {
		nodes = append(nodes, newKeyLimits(rate, atOnce, table))
	}
	return nodes
}

func TestKeyRateInCluster(t *testing.T) {
	for _, tt := range []struct {
		every       time.Duration
		least, most int
	}{{10 * time.Millisecond, 1000, 1000}, {time.Millisecond, 1080, 1130}} {
		synctest.Test(t, func(t *testing.T) {
			nodes, passed := limitsOfNodes(t, 100, 0), 0
			for i := range int(10 * time.Second / tt.every) {
				if l := nodes[i%len(nodes)]; l.begin("k") == "" {
					passed++
					l.end("k")
				}
				time.Sleep(tt.every)
			}
			if passed < tt.least || passed > tt.most {
				t.Errorf("a request each %v: got %d through in 10 s, want %d to %d", tt.every, passed, tt.least, tt.most)
			}
			time.Sleep(time.Second)
			if why := nodes[0].begin("k"); why != "" {
				t.Errorf("after Retry-After: got %q, want no refusal", why)
			}
		})
	}
}

func TestKeyRequestsInCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nodes := limitsOfNodes(t, 0, 2)
		want := func(what string, node int, key string, passes bool) {
			t.Helper()
			if why := nodes[node].begin(key); (why == "") != passes {
				t.Errorf("%s: got the refusal %q, want it to pass: %v", what, why, passes)
			}
			time.Sleep(10 * time.Millisecond)
		}
		want("first", 0, "k", true)
		want("second", 1, "k", true)
		want("third", 2, "k", false)
		want("another key", 2, "other", true)
		nodes[0].end("k")
		want("right after the first has ended", 2, "k", true)
		want("one too many again", 0, "k", false)
	})
}
