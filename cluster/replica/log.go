package replica

import (
	"cmp"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
	"github.com/hashicorp/raft-wal/segment"
)

// segmentBytes is the size of a file of the log.
const segmentBytes = 4 << 20

// diskLog is raft-wal under observation. The first write that fails ends the Raft, because neither
// library's state can be trusted after that.
type diskLog struct {
	*wal.WAL
	r         *Raft
	dir       string
	list      *segmentList
	snapshots raft.SnapshotStore // set by follow

	turn    chan struct{} // full during a write
	since   atomic.Int64  // uptime at which the running write began; 0 if there is none
	synced  atomic.Int64  // uptime at which entries were last stored; 0 if none were
	written atomic.Int64  // bytes of entries since the log was opened
}

func openLog(r *Raft, dir string) (*diskLog, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	group := filepath.Dir(dir)
	if err := errors.Join(syncPath(group), syncPath(filepath.Dir(group))); err != nil {
		return nil, err
	}
	record, err := readRecord(dir)
	if err != nil {
		return nil, err
	}
	l := &diskLog{r: r, dir: dir, list: &segmentList{dir: dir, record: record, fail: r.fail}, turn: make(chan struct{}, 1)}
	l.WAL, err = wal.Open(dir, wal.WithSegmentSize(int(r.cfg.segment)), wal.WithLogger(libraryLog(r.log)), wal.WithMetaStore(l.list),
		wal.WithSegmentFiler(segment.NewFiler(dir, new(logFiles))))
	if errors.Is(err, wal.ErrCorrupt) {
		err = damaged(dir, "%v", err)
	}
	if err != nil {
		return nil, errors.Join(err, l.list.Close())
	}
	if err := l.noteLast(); err != nil {
		return nil, errors.Join(err, l.Close())
	}
	return l, nil
}

// noteLast records how far the log reaches.
func (l *diskLog) noteLast() error {
	last, err := l.LastIndex()
	if err != nil {
		return err
	}
	return l.list.record.update(func(f *logFacts) { f.Entry = last })
}

// GetLog implements raft.LogStore. Raft panics on an error. So an entry that can't be read ends the Raft, and is
// returned as one without effect. Nothing is sent, stored or applied after that.
func (l *diskLog) GetLog(index uint64, e *raft.Log) error {
	var gone error
	err := reading(l.dir, func() error {
		err := l.WAL.GetLog(index, e)
		if errors.Is(err, raft.ErrLogNotFound) || errors.Is(err, wal.ErrClosed) || errors.Is(err, os.ErrClosed) { // deleted meanwhile
			gone = err
			return nil
		}
		return cmp.Or(err, verifyStored(e, index))
	})
	if d, ok := errors.AsType[*damageError](err); ok {
		d.file = l.list.fileOf(index)
	}
	if err != nil {
		l.r.fail(err)
		*e = raft.Log{Index: index, Type: raft.LogNoop}
	}
	return gone
}

// verify reads all files.
func (l *diskLog) verify() error {
	if l.list.verify() == nil {
		return nil
	}
	l.turn <- struct{}{} // once more, without writes
	defer func() { <-l.turn }()
	return cmp.Or(l.r.Err(), l.list.verify())
}

func (l *diskLog) write(f func() error) error {
	l.turn <- struct{}{}
	defer func() { <-l.turn }()
	l.since.Store(int64(uptime()))
	defer l.since.Store(0)
	err := l.r.Err()
	if err == nil && l.r.cfg.disk != nil {
		err = l.r.cfg.disk()
	}
	if err == nil {
		err = f()
	}
	if err != nil {
		l.r.fail(fmt.Errorf("write to %s: %w", l.dir, err))
	}
	return err
}

// writing returns for how long the running write has lasted.
func (l *diskLog) writing() time.Duration {
	if since := l.since.Load(); since != 0 {
		return uptime() - time.Duration(since)
	}
	return 0
}

// StoreLog implements raft.LogStore.
func (l *diskLog) StoreLog(e *raft.Log) error { return l.StoreLogs([]*raft.Log{e}) }

// StoreLogs implements raft.LogStore.
func (l *diskLog) StoreLogs(es []*raft.Log) error {
	copies, stamped := make([]raft.Log, len(es)), make([]*raft.Log, len(es))
	for i, e := range es {
		copies[i], stamped[i] = *e, &copies[i]
		copies[i].AppendedAt = stamp(e)
	}
	store := func() error { return l.WAL.StoreLogs(stamped) }
	if err := l.write(func() error { return steps(store, l.noteLast) }); err != nil {
		return err
	}
	for _, e := range es {
		l.written.Add(int64(len(e.Data) + len(e.Extensions)))
	}
	l.synced.Store(int64(uptime()))
	return nil
}

// DeleteRange implements raft.LogStore.
func (l *diskLog) DeleteRange(from, to uint64) error {
	return l.write(func() error {
		if _, err := l.newestSnapshot(); err != nil {
			return err
		}
		if to >= l.list.record.load().Entry {
			first, _ := l.FirstIndex() // it fails only when the log is closed
			if from <= first {
				from = 1
			}
			if err := l.list.record.withdraw(func(f *logFacts) { f.Entry = min(f.Entry, from-1) }); err != nil {
				return err
			}
		}
		return l.WAL.DeleteRange(from, to)
	})
}

// Set implements raft.StableStore.
func (l *diskLog) Set(key, value []byte) error {
	return l.write(func() error { return l.WAL.Set(key, value) })
}

// SetUint64 implements raft.StableStore. It returns no error, because Raft would panic. No other node
// learns of a term that was not stored: the Raft has ended by then.
func (l *diskLog) SetUint64(key []byte, n uint64) error {
	if old, err := l.GetUint64(key); err != nil || old != n {
		_ = l.write(func() error { return l.WAL.SetUint64(key, n) })
	}
	return nil
}

// has reports whether the log has the entry with that index and term.
func (l *diskLog) has(index, term uint64) (bool, error) {
	var e raft.Log
	err := l.GetLog(index, &e)
	if errors.Is(err, raft.ErrLogNotFound) {
		return false, nil
	}
	err = cmp.Or(err, l.r.Err())
	return err == nil && e.Term == term, err
}

// newestSnapshot returns the newest snapshot, whose Index is 0 if there is none, and records it. It returns
// ErrDamaged if the one that was recorded is lost.
func (l *diskLog) newestSnapshot() (*raft.SnapshotMeta, error) {
	known := l.list.record.load() // first: another goroutine may record a later one
	all, err := l.snapshots.List()
	if err != nil {
		return nil, err
	}
	newest, sum := new(raft.SnapshotMeta), uint32(0)
	if len(all) > 0 {
		newest = all[0]
	}
	if len(newest.Configuration.Servers) > 0 { // a restored shard gets its members later
		sum = crc32.Checksum(fmt.Append(nil, newest.Term, newest.ConfigurationIndex, newest.Configuration.Servers), castagnoli)
	}
	if newest.Index < known.Snapshot || newest.Index == known.Snapshot && known.SnapshotSum != 0 && sum != known.SnapshotSum {
		return nil, damaged(l.snapshotPath(), "the state at entry %d is lost", known.Snapshot)
	}
	return newest, l.list.record.update(func(f *logFacts) {
		if newest.Index >= f.Snapshot {
			f.Snapshot, f.SnapshotSum = newest.Index, sum
		}
	})
}

func (l *diskLog) snapshotPath() string {
	if c, ok := l.snapshots.(*checkpoints); ok {
		return filepath.Join(c.dir, checkpointFile)
	}
	return filepath.Join(l.r.dir, snapshotsDir)
}

// follow makes sure that the log continues the newest snapshot. It empties a log that a snapshot from
// another node has replaced.
func (l *diskLog) follow(snapshots raft.SnapshotStore) error {
	l.snapshots = snapshots
	newest, err := l.newestSnapshot()
	if err != nil {
		return err
	}
	first, _ := l.FirstIndex() // these fail only when the log is closed
	last, _ := l.LastIndex()
	switch {
	case last == 0 || first == newest.Index+1:
		return nil
	case first > newest.Index:
		return damaged(l.snapshotPath(), "the data ends with entry %d, and the log begins with %d", newest.Index, first)
	}
	if has, err := l.has(newest.Index, newest.Term); has || err != nil {
		return err
	}
	return l.DeleteRange(first, last)
}

// tail returns the first index of the newest files that have more than so many bytes together. It
// returns 0 if the whole log is not that large.
func (l *diskLog) tail(bytes int64) uint64 {
	files, _ := os.ReadDir(l.dir) // then nothing is trimmed this time
	for _, f := range slices.Backward(files) {
		var first, id uint64
		if _, err := fmt.Sscanf(f.Name(), "%d-%x.wal", &first, &id); err != nil {
			continue
		}
		if info, err := f.Info(); err == nil {
			if bytes -= info.Size(); bytes < 0 {
				return first
			}
		}
	}
	return 0
}

// syncPath forces a file, or the names in a directory, onto the disk.
func syncPath(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	return f.Sync()
}
