package replica

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-mqtt/holdfast/storage/badger"
)

// diverge deletes "before" in n's replica alone, as a bug might.
func (n *testNode) diverge() {
	const key = "a\x03appbefore"
	time.Sleep(DefaultTimeout) // until it has the key
	synctest.Wait()
	must(n.c.t, n.groups[0].member.Load().data.Apply(0, append([]byte{recordDeleted, byte(len(key))}, key...)))
}

const recordDeleted = 1 // as in package badger

func (n *testNode) check() string {
	faults, err := n.groups[0].Check(n.c.t.Context(), func(context.Context, int, *badger.Copy) error { return nil })
	must(n.c.t, err)
	return fmt.Sprint(faults)
}

func TestReplicaThatDiffersIsFoundInTime(t *testing.T) {
	withLeader(t, func(t *testing.T, c *testCluster, first served) {
		first.node.diverge()
		time.Sleep(checkEvery + time.Minute)
		wantDamaged(t, first.node, "differs")
		wantValue(t, c.next(first), "before", "1")
	})
}

func TestCheckComparesReplicas(t *testing.T) {
	withLeader(t, func(t *testing.T, c *testCluster, first served) {
		asked, odd := c.others(first.node)[0], c.others(first.node)[1]
		odd.diverge()
		if got, want := asked.check(), odd.name+" differs from the majority"; !strings.Contains(got, want) {
			t.Errorf("got %s, want %q in it", got, want)
		}
		time.Sleep(DefaultTimeout)
		wantDamaged(t, odd, "differs")
		if got := odd.check(); !strings.Contains(got, ErrDamaged.Error()) {
			t.Errorf("on its own node: got %s, want ErrDamaged", got)
		}
	})
}

func TestReplicasDifferWithoutMajority(t *testing.T) {
	withLeader(t, func(t *testing.T, c *testCluster, first served) {
		away, odd := c.others(first.node)[0], c.others(first.node)[1]
		away.kill()
		odd.diverge()
		if got := first.node.check(); !strings.Contains(got, "no majority") {
			t.Errorf("got %s, want that no majority agrees", got)
		}
		if s := first.node.groups[0].Status(); s.Damaged || s.Differs == "" || odd.groups[0].Status().Damaged {
			t.Errorf("got %+v, want a difference, and no replica given up", s)
		}
		away.start()
		time.Sleep(checkEvery + time.Minute)
		wantDamaged(t, odd, "differs")
		if got := first.node.groups[0].Status().Differs; got != "" {
			t.Errorf("got %q, want nothing", got)
		}
	})
}

// Writes go on, keys expire, and a replica applies old comparisons again after a restart or a snapshot.
func TestEqualReplicasDoNotDiffer(t *testing.T) {
	withLeader(t, func(t *testing.T, c *testCluster, first served) {
		restarted := c.others(first.node)[0]
		for round, writes := range []int{5, 5, 60, 5} {
			restarted.kill()
			done := make(chan string)
			go func() { done <- first.node.check() }()
			for i := range writes {
				first.Store.SetValue("app", fmt.Sprint("expires", i), []byte("x"), time.Now().Add(time.Duration(i)*time.Second), nil)
				must(t, set(first.Store, fmt.Sprint(i%7), strings.Repeat(fmt.Sprint(round, i), 4000)))
				time.Sleep(DefaultTimeout / 5)
			}
			if got := <-done; got != "[]" {
				t.Errorf("round %d: got %s, want no faults", round, got)
			}
			restarted.start()
			time.Sleep(4 * DefaultTimeout)
			m := restarted.groups[0].member.Load()
			a, err := m.askChecksum(t.Context(), first.node.groups[0].member.Load().id, 0)
			must(t, err)
			if differing, missing := m.compare(t.Context(), a.index); len(differing)+len(missing) > 0 || m.Err() != nil {
				t.Errorf("round %d: got %v, %v and %v, want three equal checksums", round, differing, missing, m.Err())
			}
		}
	})
}
