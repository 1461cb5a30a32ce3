package replica

import (
	"bytes"
	"context"
	"errors"
	"io"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-mqtt/holdfast/cluster/shard"
	"github.com/holdfast-mqtt/holdfast/storage/badger"
)

func (c *testCluster) addresses() (nodes []shard.Node) {
	for _, n := range c.nodes {
		nodes = append(nodes, shard.Node{Name: n.name, Address: n.name})
	}
	return nodes
}

// restored returns a cluster of one node with the data of a backup.
func restored(t *testing.T, shards int, backup io.Reader) *testCluster {
	c := newCluster(t, 0)
	n := c.add(shards)
	must(t, Restore(t.Context(), n.dir, shards, backup, badger.Sharding{}))
	for _, g := range n.start().groups {
		if err := g.Bootstrap([]string{n.id, "n2/1"}); !errors.Is(err, errRestored) {
			t.Errorf("with an empty voter: got %v, want %v", err, errRestored)
		}
		must(t, g.Bootstrap([]string{n.id}))
	}
	return c
}

// A writer counts in shard 0 and then in shard 1, so no moment has shard 1 ahead or far behind.
func TestBackupIsOfOneMoment(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 0).form(2, 2)
		leaders := []served{c.leaderOf(0, 0), c.leaderOf(1, 0)}
		must(t, set(leaders[0].Store, "ballast", strings.Repeat("x", 1<<20)))
		ctx, stop := context.WithCancel(t.Context())
		var writing sync.WaitGroup
		writing.Go(func() {
			for i := 0; ctx.Err() == nil; i++ {
				if err := set(leaders[i%2].Store, "count", strconv.Itoa(i)); err != nil {
					t.Error(err)
					return
				}
			}
		})
		time.Sleep(10 * time.Millisecond)
		var backup bytes.Buffer
		slow := lateWriter{&backup, func() error { time.Sleep(10 * time.Millisecond); return nil }}
		err := c.nodes[0].host.Backup(ctx, slow, 2, c.addresses(), nil)
		stop()
		writing.Wait()
		must(t, err)

		again := restored(t, 2, &backup)
		g, added := again.leader().node.groups[0], again.add(1).start()
		must(t, g.AddLearner(t.Context(), added.id))
		eventually(t, "a second voter", func() bool { return g.Promote(t.Context(), added.id) == nil })
		count := func(s served) int {
			text, _ := get(s.Store, "count")
			n, err := strconv.Atoi(text)
			must(t, err)
			return n
		}
		if a, b, last := count(again.moveTo(added)), count(again.leaderOf(1, 0)), count(leaders[1]); max(a-b, b-a) != 1 || last < b+4 {
			t.Errorf("got %d and %d, and %d afterwards, want neighbours, and more afterwards", a, b, last)
		}
	})
}

func TestBackupThatIsAbandoned(t *testing.T) {
	withLeader(t, func(t *testing.T, c *testCluster, first served) {
		to, err := c.nodes[0].host.findLeader(t.Context(), 0, c.addresses())
		must(t, err)
		must(t, ask(to, 0))
		if _, err := readAnswer(to, nil); !errors.Is(err, errRefused) {
			t.Errorf("got %v, want a leader that gives up", err)
		}
		must(t, set(first.Store, "k", "1"))
	})
}

func TestBackupOfLastNode(t *testing.T) {
	withLeader(t, func(t *testing.T, c *testCluster, first served) {
		time.Sleep(checkpointEvery + DefaultTimeout)
		first.Store.SetValue("app", "before", nil, time.Time{}, nil)
		must(t, set(first.Store, "in the log", "1"))
		time.Sleep(DefaultTimeout)
		last := c.others(first.node)[0]
		for _, n := range c.others(last) {
			n.kill()
		}
		var backup bytes.Buffer
		if err := last.host.Backup(t.Context(), &backup, 1, c.addresses(), nil); err == nil || backup.Len() > 0 {
			t.Errorf("without a majority: got %v and %d bytes, want only an error", err, backup.Len())
		}
		last.kill()
		must(t, Stopped{Store: badger.Options{Dir: last.dir}, Shards: 1}.Backup(t.Context(), &backup, nil))
		s := restored(t, 1, &backup).leader()
		wantValue(t, s, "before", "")
		wantValue(t, s, "in the log", "1")
	})
}
