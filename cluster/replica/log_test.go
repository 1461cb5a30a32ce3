package replica

import (
	"bytes"
	"errors"
	"fmt"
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

// keep returns a function that gives files their present contents again.
func keep(t *testing.T, paths ...string) (restore func()) {
	contents := make(map[string][]byte)
	for _, path := range paths {
		b, err := os.ReadFile(path)
		must(t, err)
		contents[path] = b
	}
	return func() {
		for path, b := range contents {
			must(t, os.WriteFile(path, b, 0o600))
		}
	}
}

// withLog opens the log in dir, and calls f unless that fails.
func withLog(dir string, f func(*diskLog) error) error {
	h := &Host{cfg: Config{segment: testSegment}.withDefaults()}
	r, err := h.newRaft("g", "n/1", dir, h.cfg.Logger)
	if err != nil {
		return err
	}
	r.entries.snapshots = raft.NewInmemSnapshotStore()
	return errors.Join(f(r.entries), r.Err(), r.Close())
}

// appendTexts returns a function that stores each text as an entry, with a write of its own.
func appendTexts(texts ...string) func(*diskLog) error {
	return func(l *diskLog) error {
		last, err := l.LastIndex()
		for i, text := range texts {
			err = errors.Join(err, l.StoreLog(&raft.Log{Index: last + 1 + uint64(i), Data: []byte(text)}))
		}
		return err
	}
}

func TestTornWriteOrDamage(t *testing.T) {
	for name, c := range map[string]struct {
		record  string // how far it has got
		spoiled string
		damaged bool
	}{
		"torn write":                       {"old", "third", false},
		"last write, which was confirmed":  {"new", "third", true},
		"earlier write, after a power cut": {"old", "second", true},
		"torn write of an earlier release": {"none", "third", false},
		"damage of an earlier release":     {"none", "first", true},
	} {
		dir := t.TempDir()
		record := filepath.Join(dir, "log", recordFile)
		must(t, withLog(dir, appendTexts("first")))
		restore := keep(t, record)
		must(t, withLog(dir, appendTexts("second", "third")))
		switch c.record {
		case "old":
			restore()
		case "none":
			must(t, os.Remove(record))
		}
		spoil(t, dir, c.spoiled)
		err := withLog(dir, func(l *diskLog) error {
			if last, _ := l.LastIndex(); last != 2 {
				t.Errorf("%s: got %d entries, want 2", name, last)
			}
			return appendTexts("more")(l)
		})
		if c.damaged != errors.Is(err, ErrDamaged) || c.damaged != strings.Contains(fmt.Sprint(err), ".wal") {
			t.Errorf("%s: got %v, want damage of a file: %v", name, err, c.damaged)
		}
	}
}

func TestDeletedEntriesAreNoDamage(t *testing.T) {
	for _, r := range [][2]uint64{{1, 1}, {2, 3}, {1, 3}} {
		dir := t.TempDir()
		must(t, withLog(dir, appendTexts("first", "second", "third")))
		must(t, withLog(dir, func(l *diskLog) error { return l.DeleteRange(r[0], r[1]) }))
		must(t, withLog(dir, appendTexts("more")))
		must(t, withLog(dir, (*diskLog).verify))
	}
}

// bbolt would go back to the transaction before, and the replica would vote twice in one term.
func TestLostVote(t *testing.T) {
	for page := range 2 {
		dir := t.TempDir()
		must(t, withLog(dir, func(l *diskLog) error { return l.Set([]byte("vote"), []byte("n2")) }))
		f, err := os.OpenFile(filepath.Join(dir, "log", metadb.FileName), os.O_WRONLY, 0)
		must(t, err)
		_, err = f.WriteAt(make([]byte, 512), int64(page*os.Getpagesize()))
		must(t, errors.Join(err, f.Close()))
		if err := withLog(dir, appendTexts()); !errors.Is(err, ErrDamaged) {
			t.Errorf("page %d: got %v, want ErrDamaged", page, err)
		}
	}
}

func TestVoteOfEarlierReleaseIsNoDamage(t *testing.T) {
	dir := t.TempDir()
	must(t, withLog(dir, appendTexts("first")))
	restore := keep(t, filepath.Join(dir, "log", recordFile))
	must(t, withLog(dir, func(l *diskLog) error { return l.Set([]byte("vote"), []byte("n2")) }))
	restore()
	must(t, withLog(dir, appendTexts("second")))
}

// Raft panics if it gets an error, and would send a wrong entry to the others.
func TestEntryIsDamagedWhileLogIsOpen(t *testing.T) {
	dir := t.TempDir()
	err := withLog(dir, func(l *diskLog) error {
		must(t, appendTexts("first", "second")(l))
		spoil(t, dir, "first")
		var e raft.Log
		if err := l.GetLog(1, &e); err != nil || e.Type != raft.LogNoop {
			t.Errorf("got %v and a %v, want an entry without effect", err, e.Type)
		}
		return nil
	})
	if !errors.Is(err, ErrDamaged) || !strings.Contains(err.Error(), ".wal") {
		t.Errorf("got %v, want ErrDamaged with a file", err)
	}
}

func FuzzFrames(f *testing.F) {
	dir := f.TempDir()
	if err := withLog(dir, appendTexts("first", "second", "third")); err != nil {
		f.Fatal(err)
	}
	files, _ := filepath.Glob(filepath.Join(dir, "log", "*.wal"))
	b, _ := os.ReadFile(files[0])
	f.Add(b[:256])
	f.Fuzz(func(t *testing.T, file []byte) {
		whole := wholeBatches(file)
		if whole.end > len(file) || wholeBatches(file[:whole.end]) != whole {
			t.Errorf("got %+v in %d bytes", whole, len(file))
		}
		hasLaterBatch(file, whole.end, whole.entries+1)
	})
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
		restore := keep(t, filepath.Join(dir, "log", metadb.FileName), filepath.Join(dir, "log", recordFile))
		store(2, strings.Repeat("large", testSegment))
		restore()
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

func TestCommandNeedsAllParts(t *testing.T) {
	large := entriesOf(header{command: commandBatch, term: 5}, make([]byte, 2*partBytes+1))
	small, stale := entriesOf(header{command: commandBatch, term: 5}, []byte("x"))[0], entriesOf(header{command: commandBatch, term: 4}, []byte("x"))[0]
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
