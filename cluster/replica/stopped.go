package replica

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
	"github.com/hashicorp/raft-wal/metadb"

	"github.com/holdfast-mqtt/holdfast/storage/badger"
)

// Stopped reads the copies of a node that does not run. The caller must keep the node from starting.
type Stopped struct {
	Store  badger.Options // Dir is the node's data directory
	Shards int
}

func (s Stopped) has(n int) bool {
	_, err := os.Stat(ShardDir(s.Store.Dir, n))
	return !errors.Is(err, os.ErrNotExist)
}

// EachCopy is like Host.EachCopy. After a crash, the copies lack the writes that are only in their logs.
func (s Stopped) EachCopy(ctx context.Context, f CopyFunc) error {
	for n := range s.Shards {
		if !s.has(n) {
			continue
		}
		dir, o := ShardDir(s.Store.Dir, n), s.Store
		if err := installSnapshot(dir); err != nil {
			return err
		}
		o.Dir = filepath.Join(dir, dataDir)
		c, err := badger.OpenCopy(ctx, o)
		if err != nil {
			return err
		}
		if err := errors.Join(f(ctx, n, c), c.Close()); err != nil {
			return fmt.Errorf("shard %d: %w", n, err)
		}
	}
	return nil
}

// Backup is like Host.Backup, but writes all that this node has, whether it was committed or not. The
// node must have a copy of each shard.
func (s Stopped) Backup(ctx context.Context, w io.Writer, shared map[string][]byte) (damaged error) {
	for n := range s.Shards {
		if !s.has(n) {
			return fmt.Errorf("this node has no copy of shard %d: ask a running cluster with --api, or copy %s from another stopped node",
				n, ShardDir(s.Store.Dir, n))
		}
	}
	b := badger.NewClusterBackup(w, s.Shards, shared)
	err := s.EachCopy(ctx, func(ctx context.Context, n int, c *badger.Copy) error {
		err := Pipe(func(w io.Writer) error { return c.Backup(ctx, w, nil) }, b.AddShard)
		if errors.Is(err, badger.ErrDamaged) {
			damaged = err
		} else if err != nil {
			return err
		}
		if err = eachBatch(ShardDir(s.Store.Dir, n), c, b.AddBatch); errors.Is(err, ErrDamaged) {
			damaged, err = fmt.Errorf("%w: %w", badger.ErrDamaged, err), nil
		}
		return err
	})
	if err != nil {
		return errors.New(err.Error()) // not ErrDamaged, which would mean that the backup is usable
	}
	if err := b.End(); err != nil {
		return err
	}
	return damaged
}

// Pipe passes a backup from write to read. It returns badger.ErrDamaged only if read has succeeded.
func Pipe(write func(io.Writer) error, read func(io.Reader) error) error {
	r, w := io.Pipe()
	result := make(chan error, 1)
	go func() {
		result <- write(w)
		w.Close()
	}()
	err := read(r)
	r.Close()
	written := <-result
	if err != nil && (written == nil || errors.Is(written, io.ErrClosedPipe) || errors.Is(written, badger.ErrDamaged)) {
		return err
	}
	return written
}

// Check verifies the replica of shard n, if the node has one, and calls f unless it can't be opened. It returns
// the damage that it finds.
func (s Stopped) Check(ctx context.Context, n int, f CopyFunc) (faults []error, err error) {
	if !s.has(n) {
		return nil, nil
	}
	dir, o := ShardDir(s.Store.Dir, n), s.Store
	o.Dir = filepath.Join(dir, dataDir)
	var safe checkpoints
	note := func(found error) bool {
		if errors.Is(found, ErrDamaged) {
			faults = append(faults, found)
		} else if found != nil {
			err = errors.Join(err, found)
		}
		return found == nil
	}
	if note(installSnapshot(dir)) && note(safe.open(o.Dir)) {
		note(checkLog(dir, &safe))
		c, found := openData(ctx, o, safe.last.Load())
		if note(found); c != nil {
			err = errors.Join(err, f(ctx, n, c), c.Close())
		}
	}
	return faults, err
}

// CheckRaft verifies the files of a group from OpenRaft that is not open. The error may wrap ErrDamaged.
func CheckRaft(dir string) error {
	snapshots, err := raft.NewFileSnapshotStoreWithLogger(dir, keptSnapshots, hclog.NewNullLogger())
	if err != nil {
		return err
	}
	return checkLog(dir, snapshots)
}

// checkLog opens the log of a group as a start does, and closes it.
func checkLog(dir string, snapshots raft.SnapshotStore) error {
	h := &Host{cfg: Config{}.withDefaults()}
	r, err := h.newRaft("", "", dir, h.cfg.Logger)
	if err != nil {
		return err
	}
	defer r.Close()
	if err := r.entries.follow(snapshots); err != nil {
		return err
	}
	if _, shard := snapshots.(*checkpoints); shard {
		return nil
	}
	return r.verifySnapshot()
}

// eachBatch calls f for the batches behind the checkpoint in the directory of a shard. If the replica is damaged,
// it goes as far as it can, and returns ErrDamaged.
func eachBatch(dir string, data *badger.Copy, f func(batch []byte) error) error {
	var safe checkpoints
	if err := safe.open(filepath.Join(dir, dataDir)); err != nil {
		return err
	}
	found := checkLog(dir, &safe)
	if d, ok := errors.AsType[*damageError](found); found != nil && (!ok || filepath.Base(d.file) == metadb.FileName) {
		return found
	}
	var log *wal.WAL
	if err := reading(dir, func() (err error) {
		log, err = wal.Open(filepath.Join(dir, "log"), wal.WithSegmentSize(segmentBytes), wal.WithLogger(hclog.NewNullLogger()))
		return err
	}); err != nil {
		return cmp.Or(found, err)
	}
	defer log.Close()
	last, err := log.LastIndex()
	if found == nil && err == nil && last == 0 && safe.index() == 0 {
		return errors.New("this node has not got its data yet")
	}
	var commands machine
	for i := safe.index() + 1; i <= last && err == nil; i++ {
		var batch []byte
		err = reading(dir, func() error {
			var e raft.Log
			if err := cmp.Or(log.GetLog(i, &e), verifyStored(&e, i)); err != nil || e.Type != raft.LogCommand {
				return err
			}
			about, err := headerOf(&e)
			batch = bytes.Join(commands.collect(about, &e), nil) // other commands have no data
			return err
		})
		if err == nil {
			err = f(batch)
		}
	}
	return cmp.Or(err, found, reading(safe.dir, func() error { return data.Require(safe.last.Load().Transaction) }))
}
