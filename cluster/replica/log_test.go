package replica

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hashicorp/raft"
	"github.com/hashicorp/raft-wal/metadb"
)

// spoil changes the first occurrence of text in the log of a group.
func spoil(t *testing.T, dir, text string) {
	t.Helper()
	files, _ := filepath.Glob(filepath.Join(dir, "log", "*.wal"))
	b, err := os.ReadFile(files[0])
	must(t, err)
	b[bytes.Index(b, []byte(text))]++
	must(t, os.WriteFile(files[0], b, 0o600))
}

func TestCrashWhileLogRotates(t *testing.T) {
	for torn, next := range map[bool]uint64{false: 3, true: 2} {
		dir, h := t.TempDir(), &Host{cfg: Config{segment: testSegment}.withDefaults()}
		store := func(index uint64, data string) {
			r, err := h.newRaft("g", "n/1", dir, h.cfg.Logger)
			must(t, err)
			must(t, r.entries.StoreLog(&raft.Log{Index: index, Data: []byte(data)}))
			for i := range index {
				must(t, r.entries.GetLog(i+1, new(raft.Log)))
			}
			must(t, r.Close())
		}
		store(1, "small")
		list := filepath.Join(dir, "log", metadb.FileName)
		before, err := os.ReadFile(list)
		must(t, err)
		store(2, strings.Repeat("large", testSegment))
		must(t, os.WriteFile(list, before, 0o600))
		files, _ := filepath.Glob(filepath.Join(dir, "log", "*.wal"))
		for _, later := range files[1:] {
			must(t, os.Remove(later))
		}
		if torn {
			spoil(t, dir, "large")
		}
		store(next, "after the crash")
		store(next+1, "after another start")
	}
}

func TestDamagedEntryIsNotApplied(t *testing.T) {
	withLeader(t, func(t *testing.T, c *testCluster, first served) {
		must(t, set(first.Store, "later", "1"))
		n := first.node
		n.kill()
		second := c.next(first)
		spoil(t, n.groups[0].dir, "before")
		n.start()
		eventually(t, "a stopped copy", func() bool { return strings.Contains(n.groups[0].Status().Trouble, "checksum") })
		wantValue(t, second, "before", "1")
	})
}

func TestCommandNeedsAllParts(t *testing.T) {
	large := entriesOf(commandBatch, 5, make([]byte, 2*partBytes+1))
	small, stale := entriesOf(commandBatch, 5, []byte("x"))[0], entriesOf(commandBatch, 4, []byte("x"))[0]
	for i, c := range []struct {
		log  []raft.Log
		want int // bytes that take effect
	}{
		{large, 2*partBytes + 1},
		{large[1:], 0},
		{[]raft.Log{large[0], large[2]}, 0},
		{[]raft.Log{large[0], large[1], small, large[2]}, 1},
		{[]raft.Log{stale}, 0},
	} {
		f, got := new(machine), 0
		for _, e := range c.log {
			e.Term = 5
			h, err := headerOf(&e)
			must(t, err)
			got += len(bytes.Join(f.collect(h, &e), nil))
		}
		if got != c.want {
			t.Errorf("log %d: got %d bytes, want %d", i, got, c.want)
		}
	}
}
