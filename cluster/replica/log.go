package replica

import (
	"errors"
	"fmt"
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
	r   *Raft
	dir string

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
	list := new(segmentList)
	w, err := wal.Open(dir, wal.WithSegmentSize(int(r.cfg.segment)), wal.WithLogger(libraryLog(r.log)), wal.WithMetaStore(list),
		wal.WithSegmentFiler(segment.NewFiler(dir, new(logFiles))))
	if err != nil {
		return nil, errors.Join(err, list.Close())
	}
	return &diskLog{WAL: w, r: r, dir: dir, turn: make(chan struct{}, 1)}, nil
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
	if err := l.write(func() error { return l.WAL.StoreLogs(es) }); err != nil {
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
	return l.write(func() error { return l.WAL.DeleteRange(from, to) })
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
	return err == nil && e.Term == term, err
}

// follow makes sure that the log continues the newest snapshot. It empties a log that a snapshot from
// another node has replaced.
func (l *diskLog) follow(snapshots raft.SnapshotStore) error {
	all, err := snapshots.List()
	if err != nil {
		return err
	}
	newest := new(raft.SnapshotMeta)
	if len(all) > 0 {
		newest = all[0]
	}
	first, _ := l.FirstIndex() // these fail only when the log is closed
	last, _ := l.LastIndex()
	switch {
	case last == 0 || first == newest.Index+1:
		return nil
	case first > newest.Index:
		return fmt.Errorf("%w: its data ends with entry %d, and its log begins with %d", errDamaged, newest.Index, first)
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
