package badger

import (
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker"
)

func TestSpaceFor(t *testing.T) {
	const minFree = 800
	for _, c := range []struct {
		was  spaceLeft
		free int64
		want spaceLeft
	}{
		{plenty, 800, plenty}, {plenty, 799, full}, {plenty, 200, full}, {plenty, 199, reserve},
		{full, 800, full}, {full, 899, full}, {full, 900, plenty}, {full, 199, reserve}, {full, 200, full},
		{reserve, 200, reserve}, {reserve, 299, reserve}, {reserve, 300, full}, {reserve, 899, full}, {reserve, 900, plenty},
	} {
		if got := spaceFor(c.was, c.free, minFree); got != c.want {
			t.Errorf("spaceFor(%d, %d free): got %d, want %d", c.was, c.free, got, c.want)
		}
	}
}

// TestDiskFull fills the disk and then frees space again.
func TestDiskFull(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var free atomic.Int64
		free.Store(1000 << 20)
		s := openQuietly(t, Options{Dir: t.TempDir(), MinFree: 800 << 20, hooks: hooks{
			free: func(string) (int64, error) { return free.Load(), nil },
		}})
		defer closeStore(t, s)
		mb := s.NewMailbox()
		put(t, s, mb, 1, text("m"))
		for _, step := range []struct {
			free          int64
			adds, deletes bool // whether these calls succeed
		}{
			{1000, true, true}, {700, false, true}, {850, false, true}, {100, false, false}, {250, false, false},
			{400, false, true}, {1000, true, true}, {100, false, false}, {1000, true, true},
		} {
			free.Store(step.free << 20)
			<-time.After(pokeEvery + spaceEvery)
			s.SetRetained("a", "poke", nil, nil) // makes the committer check the disk
			<-time.After(pokeEvery + spaceEvery)
			for name, call := range calls {
				c := newResult()
				call(s, mb, c)
				err := <-c
				works := step.deletes
				if adds(name) {
					works = step.adds
				}
				if (err == nil) != works || err != nil && !errors.Is(err, broker.ErrStoreFull) {
					t.Errorf("%s with %d bytes free: got %v, works should be %t", name, step.free, err, works)
				}
			}
			if got := s.Stats().Full; got == step.adds {
				t.Errorf("Stats.Full with %d bytes free: got %t, want %t", step.free, got, !step.adds)
			}
		}
	})
}

// Badger writes tables through memory maps, which is a SIGBUS when another program has taken the last byte.
func TestNoTableIsWrittenWithoutSpace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var free atomic.Int64
		free.Store(1 << 30)
		o := Options{Dir: t.TempDir(), hooks: hooks{free: func(string) (int64, error) { return free.Load(), nil }}}
		mb := inTables(t, o, 1)
		s := openQuietly(t, o)
		put(t, s, mb, 2, text("m"))
		seqs(t, s, mb)

		free.Store(0)
		begun := make(chan bool, 1)
		go func() {
			s.scrub.beforeCompaction(compaction{})
			begun <- true
		}()
		if synctest.Wait(); len(begun) > 0 {
			t.Error("got a compaction, want it to wait")
		}
		free.Store(1 << 30)
		<-begun

		free.Store(0)
		closeStore(t, s)
		if tables, err := s.scrub.tables(); len(tables) != 1 {
			t.Errorf("after Close: got %d tables, %v, want only the old one", len(tables), err)
		}
		succeed(t, s.db.Close()) // in place of the end of the process
		s.scrub.unwatch()
	})
}
