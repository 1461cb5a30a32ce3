package replica

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"hash/fnv"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft-wal/fs"
	"github.com/hashicorp/raft-wal/metadb"
	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"
)

// segmentList is raft-wal's list of its files, with the term and the vote. It verifies the list and the files
// before the libraries read them. bbolt trusts its pages, and goes back one transaction if the newest is damaged.
type segmentList struct {
	dir    string
	record *logRecord
	fail   func(error) // gets damage that the library would only log

	mu       sync.Mutex // guards the rest
	db       metadb.BoltMetaDB
	segments []types.SegmentInfo
}

func (s *segmentList) path() string { return filepath.Join(s.dir, metadb.FileName) }

// Load implements types.MetaStore. It returns ErrDamaged before it changes any file.
func (s *segmentList) Load(string) (state types.PersistentState, err error) {
	err = reading(s.path(), func() (err error) {
		if err = s.verifyList(); err == nil {
			state, err = s.db.Load(s.dir)
		}
		if err != nil {
			return err
		}
		files, err := segment.NewFiler(s.dir, fs.New()).List()
		for id := range files {
			if id >= state.NextSegmentID { // a file is listed before it is made; the library would delete it
				return fmt.Errorf("it does not list file %d", id)
			}
		}
		return err
	})
	if err != nil {
		return state, err
	}
	s.segments = slices.Clone(state.Segments)
	tail, err := s.verifyFiles(s.segments, s.record.load().Entry, true)
	if err == nil {
		err = steps(func() error { return syncPath(s.path()) }, s.noteList) // a process may have died before its sync
	}
	if err != nil || len(state.Segments) == 0 {
		return state, err
	}
	return s.recoverTail(state, tail)
}

// recoverTail erases what a crash has left behind the whole batches of the newest file.
//
// It also lists the next file if that one is full. The library seals a file by writing an index to it, and lists
// the next a moment later. After a crash in between, it would refuse all entries for ever.
func (s *segmentList) recoverTail(state types.PersistentState, whole batches) (types.PersistentState, error) {
	tail := &state.Segments[len(state.Segments)-1]
	f, err := os.OpenFile(filepath.Join(s.dir, segment.FileName(*tail)), os.O_RDWR, 0)
	if errors.Is(err, os.ErrNotExist) { // the library creates it
		return state, nil
	} else if err != nil {
		return state, err
	}
	err = errors.Join(f.Truncate(int64(whole.end)), f.Truncate(max(int64(whole.end), int64(tail.SizeLimit))), f.Sync(), f.Close())
	if err != nil || whole.indexAt == 0 {
		return state, err
	}
	next := *tail
	tail.SealTime, tail.MaxIndex, tail.IndexStart = time.Now(), tail.BaseIndex+whole.entries-1, whole.indexAt
	next.ID, next.BaseIndex, next.MinIndex = state.NextSegmentID, tail.MaxIndex+1, tail.MaxIndex+1
	state.Segments = append(state.Segments, next)
	state.NextSegmentID++
	return state, s.CommitState(state)
}

// verifyFiles verifies the files of a log that must reach the entry last. It returns the whole batches of the
// newest one. idle says that nothing is being written.
func (s *segmentList) verifyFiles(segments []types.SegmentInfo, last uint64, idle bool) (whole batches, err error) {
	if len(segments) == 0 && last > 0 {
		return whole, damaged(s.path(), "it lists no files")
	}
	for _, info := range segments {
		path := filepath.Join(s.dir, segment.FileName(info))
		err := reading(path, func() error {
			file, err := os.ReadFile(path)
			whole = wholeBatches(file)
			next, sealed := info.BaseIndex+whole.entries, !info.SealTime.IsZero()
			switch {
			case err != nil && (sealed || next <= last || !errors.Is(err, os.ErrNotExist)):
				return err
			case sealed && (whole.indexAt != info.IndexStart || next <= info.MaxIndex),
				!sealed && (next <= last || idle && hasLaterBatch(file, whole.end, next)):
				return fmt.Errorf("entry %d, from offset %d on, can't be read", next, whole.end)
			}
			return nil
		})
		if err != nil {
			return whole, err
		}
	}
	return whole, nil
}

// verify verifies all files of a log that is open. A write meanwhile may cause a false ErrDamaged.
func (s *segmentList) verify() error {
	s.mu.Lock()
	segments, last, err := s.segments, s.record.load().Entry, reading(s.path(), s.verifyList)
	s.mu.Unlock()
	if err == nil {
		_, err = s.verifyFiles(segments, last, false)
	}
	if err == nil {
		_, err = readRecord(s.dir)
	}
	return err
}

// fileOf returns the file that has an entry.
func (s *segmentList) fileOf(index uint64) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, info := range slices.Backward(s.segments) {
		if info.BaseIndex <= index {
			return filepath.Join(s.dir, segment.FileName(info))
		}
	}
	return s.dir
}

// verifyList compares wal-meta.db with the record. A later transaction comes from a release without records.
func (s *segmentList) verifyList() error {
	facts := s.record.load()
	if !facts.MetaKnown && facts.MetaTx == 0 {
		return nil
	}
	b, err := os.ReadFile(s.path())
	if err == nil && facts.MetaKnown && crc32.Checksum(b, castagnoli) != facts.MetaSum && lastTransaction(b) <= facts.MetaTx {
		err = errors.New("it has a wrong checksum")
	}
	if err == nil && lastTransaction(b) < facts.MetaTx {
		err = errors.New("it has lost its last transaction")
	}
	return err
}

// noteList records wal-meta.db as it is now.
func (s *segmentList) noteList() error {
	b, err := os.ReadFile(s.path())
	if err != nil {
		return err
	}
	return s.record.update(func(f *logFacts) {
		f.MetaKnown, f.MetaSum, f.MetaTx = true, crc32.Checksum(b, castagnoli), lastTransaction(b)
	})
}

// lastTransaction returns the number of the last transaction in a file of bbolt, or 0. Each of the first two
// pages has one at offset 64, followed by an FNV-1a hash of the bytes from offset 16.
func lastTransaction(file []byte) (last uint64) {
	for _, at := range []int{0, os.Getpagesize()} {
		if len(file) < at+80 {
			break
		}
		h := fnv.New64a()
		_, _ = h.Write(file[at+16 : at+72]) // never fails
		if h.Sum64() == binary.NativeEndian.Uint64(file[at+72:]) {
			last = max(last, binary.NativeEndian.Uint64(file[at+64:]))
		}
	}
	return last
}

// use runs f if wal-meta.db is whole.
func (s *segmentList) use(f func() error) error {
	s.mu.Lock()
	err := reading(s.path(), s.verifyList)
	if err == nil {
		err = f()
	}
	s.mu.Unlock()
	if errors.Is(err, ErrDamaged) {
		s.fail(err)
	}
	return err
}

// change is use for an f that writes.
func (s *segmentList) change(f func() error) error {
	return s.use(func() error {
		return steps(func() error { return s.record.withdraw(func(f *logFacts) { f.MetaKnown = false }) }, f, s.noteList)
	})
}

// CommitState implements types.MetaStore.
func (s *segmentList) CommitState(state types.PersistentState) error {
	return s.change(func() error {
		err := s.db.CommitState(state)
		if err == nil {
			s.segments = slices.Clone(state.Segments)
		}
		return err
	})
}

// GetStable implements types.MetaStore.
func (s *segmentList) GetStable(key []byte) (value []byte, err error) {
	err = s.use(func() error {
		return reading(s.path(), func() (err error) {
			value, err = s.db.GetStable(key)
			return err
		})
	})
	return value, err
}

// SetStable implements types.MetaStore.
func (s *segmentList) SetStable(key, value []byte) error {
	return s.change(func() error { return s.db.SetStable(key, value) })
}

// Close implements types.MetaStore.
func (s *segmentList) Close() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return errors.Join(s.db.Close(), s.record.close())
}
