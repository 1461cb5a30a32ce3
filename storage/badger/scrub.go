package badger

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dgraph-io/badger/v4/options"
	"github.com/dgraph-io/badger/v4/table"
	"github.com/dgraph-io/badger/v4/y"
)

// scrubber verifies the tables of a data directory and removes damaged parts.
type scrubber struct {
	dir     string
	log     *slog.Logger
	always  bool // the Store uses SyncAlways
	closing atomic.Bool
	paused  atomic.Bool  // compactions must wait; see Copy.KeepExpired
	places  atomic.Int64 // number of damaged places that nobody has dealt with
	later   []uint64     // tables still to be verified after the directory was opened
	opened  bool         // Badger has opened the tables, or is about to
	mark    []byte       // the directory's mark
	large   uint64       // minimum size in bytes of values in the value log

	tableSize int64       // set by watch
	noSpace   func() bool // reports whether the disk is too full for any compaction

	lostMeta atomic.Bool // a damaged block may have held the Store's own keys, which must be written again

	mu    sync.Mutex // held while a table is changed
	first struct {
		sync.Mutex
		keys map[uint64][]byte // first keys by table
	}
}

// scrubAtOpen limits how long tables are verified before the directory is opened. The rest is
// verified while the Store works. Blocks with anything else than contents of mailboxes are always
// verified first, because everything depends on them.
const scrubAtOpen = 5 * time.Second

// scrubEvery is the interval at which all tables are verified while the Store works.
const scrubEvery = 24 * time.Hour

// open verifies tables before Badger opens them.
func (s *scrubber) open() error {
	defer func() { s.opened = true }()
	tables, err := s.tables()
	if err != nil {
		return err
	}
	for _, t := range tables {
		if err := s.verify(t.id, needed); err != nil {
			return err
		}
	}
	began := time.Now()
	for _, t := range tables {
		if time.Since(began) > scrubAtOpen {
			s.later = append(s.later, t.id)
			continue
		}
		if err := s.verify(t.id, func(b tableBlock, next []byte) bool { return !needed(b, next) }); err != nil {
			return err
		}
	}
	return s.count()
}

// needed reports whether a block must be verified before Badger opens. That is so if Badger reads
// it when it opens, or if it may hold anything else than contents of mailboxes.
func needed(b tableBlock, next []byte) bool {
	return next == nil || next[0] != b.first[0] || b.first[0] != kindMailbox && b.first[0] != kindBody
}

// scrubTable is a table listed in Badger's MANIFEST.
type scrubTable struct {
	id    uint64
	level int
	first []byte // first key of the table
}

// tables returns the tables in order of level and first key. It leaves out tables that have just
// been compacted.
func (s *scrubber) tables() ([]scrubTable, error) {
	m, err := readManifest(s.dir)
	if err != nil {
		return nil, err
	}
	s.first.Lock()
	defer s.first.Unlock()
	known := make(map[uint64][]byte, len(m.Tables))
	tables := make([]scrubTable, 0, len(m.Tables))
	for id, about := range m.Tables {
		if about.Compression != options.None || about.KeyID != 0 {
			continue // not ours
		}
		first := s.first.keys[id]
		if first == nil {
			t, err := s.openTable(id)
			if errors.Is(err, fs.ErrNotExist) || errors.Is(err, errGone) {
				if s.opened {
					continue
				}
				return nil, fmt.Errorf("%w: table %s is missing or empty: restore a backup", ErrDamaged, table.IDToFilename(id))
			}
			if err != nil {
				return nil, err
			}
			first = bytes.Clone(y.ParseKey(t.blocks[0].first))
			t.Close()
		}
		known[id] = first
		tables = append(tables, scrubTable{id: id, level: int(about.Level), first: first})
	}
	s.first.keys = known
	slices.SortFunc(tables, func(a, b scrubTable) int { return cmp.Or(a.level-b.level, bytes.Compare(a.first, b.first)) })
	return tables, nil
}

// openTable opens a table. If its index is damaged, it repairs it.
func (s *scrubber) openTable(id uint64) (*tableFile, error) {
	t, err := openTable(s.dir, id)
	if !errors.Is(err, errIndex) {
		return t, err
	}
	mend := s.rebuild
	if s.opened {
		mend = s.mendIndex
	}
	if err := mend(id); err != nil {
		return nil, fmt.Errorf("table %s: %w", table.IDToFilename(id), err)
	}
	return openTable(s.dir, id)
}

// all verifies all tables. It calls step before each one, and stops if step returns an error.
func (s *scrubber) all(step func() error) error {
	tables, err := s.tables()
	for _, t := range tables {
		if err := step(); err != nil {
			return err
		}
		if err := s.verify(t.id, nil); err != nil {
			return err
		}
	}
	return err
}

// failed logs err unless it is nil.
func (s *scrubber) failed(err error) {
	if err != nil {
		s.log.Error("cannot verify what is stored, compaction waits", "dir", s.dir, "error", err)
	}
}

// verify reads those blocks of a table for which want returns true, and repairs damaged ones. next
// is the first key of the following block, or nil for the last block.
func (s *scrubber) verify(id uint64, want func(b tableBlock, next []byte) bool) error {
	t, err := s.openTable(id)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, errGone) {
		return nil // the table was compacted meanwhile
	}
	if err != nil {
		return err
	}
	defer t.Close()
	var buf []byte
	for i, b := range t.blocks {
		var next []byte
		if i+1 < len(t.blocks) {
			next = t.blocks[i+1].first
		}
		if want != nil && !want(b, next) {
			continue
		}
		whole := false
		if buf, whole = t.read(i, buf); whole {
			continue
		}
		if err := s.mend(t, i, next); err != nil {
			return err
		}
	}
	return nil
}

// mend replaces a damaged block of a table; see blankBlock.
func (s *scrubber) mend(t *tableFile, i int, next []byte) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	old, whole := t.read(i, nil)
	if whole || t.gone() {
		return nil
	}
	b := t.blocks[i]
	blank, keys := blankBlock(old, b.first, next)
	if blank == nil {
		return errIndex
	}
	for i := range keys {
		keys[i] = y.ParseKey(keys[i])
	}
	file := filepath.Base(t.Name())
	if err := keepDamage(s.dir, file, b.offset, keys, old); err != nil {
		return fmt.Errorf("keep damaged data: %w", err)
	}
	if _, err := t.WriteAt(blank, b.offset); err != nil {
		return err
	}
	if b.first[0] <= kindMeta && (next == nil || next[0] >= kindMeta) {
		s.lostMeta.Store(true)
	}
	s.tell(file, b.offset, b.len, len(keys))
	return t.Sync()
}

// tell records and logs a damaged place and how many keys were lost there.
func (s *scrubber) tell(file string, offset int64, bytes, keys int) {
	s.places.Add(1)
	s.log.Error("disk has damaged what was stored: these keys are lost, all else is served; check the disk, then restore a backup or "+
		"remove the directory 'damaged'", "dir", s.dir, "file", file, "offset", offset, "bytes", bytes, "keys", keys)
}

// count updates the number of damaged places that nobody has dealt with.
func (s *scrubber) count() error {
	n, err := countDamage(s.dir)
	if err == nil {
		s.places.Store(int64(n))
	}
	return err
}

// err returns ErrDamaged if there is damage that nobody has dealt with.
func (s *scrubber) err() error {
	if err := s.count(); err != nil {
		return err
	}
	if n := s.places.Load(); n > 0 {
		return fmt.Errorf("%w, places: %d: 'store check' names what is lost; restore a backup, or go on without and remove %s",
			ErrDamaged, n, filepath.Join(s.dir, damagedDir))
	}
	return nil
}

// scrubLoop first verifies the tables for which there was no time when the Store was opened. After
// that it verifies all tables every scrubEvery.
func (s *Store) scrubLoop() {
	rest := s.slowly()
	for _, id := range s.scrub.later {
		if rest() != nil {
			return
		}
		s.scrub.failed(s.scrub.verify(id, nil))
	}
	every := time.NewTicker(scrubEvery)
	defer every.Stop()
	for {
		select {
		case <-s.done:
			return
		case <-every.C:
		}
		if err := s.scrub.all(s.slowly()); !errors.Is(err, errStopped) {
			s.scrub.failed(err)
		}
	}
}

// slowly returns a function for work in the background, to be called between its steps. It pauses
// for as long as the last step took. It returns errStopped when the Store is closed.
func (s *Store) slowly() (step func() error) {
	since := time.Now()
	return func() error {
		select {
		case <-s.done:
			return errStopped
		case <-time.After(time.Since(since)):
			since = time.Now()
			return nil
		}
	}
}
