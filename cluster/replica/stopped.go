package replica

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"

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
		return eachBatch(ShardDir(s.Store.Dir, n), b.AddBatch)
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

// eachBatch calls f for the batches behind the checkpoint in the directory of a shard.
func eachBatch(dir string, f func(batch []byte) error) error {
	var safe checkpoints
	if err := safe.open(filepath.Join(dir, dataDir)); err != nil {
		return err
	}
	h := &Host{cfg: Config{}.withDefaults()}
	r, err := h.newRaft("", "", dir, h.cfg.Logger)
	if err != nil {
		return err
	}
	defer r.Close()
	if err := r.entries.follow(&safe); err != nil {
		return err
	}
	last, err := r.entries.LastIndex()
	if err == nil && last == 0 && safe.index() == 0 {
		return errors.New("this node has not got its data yet")
	}
	var commands machine
	for i := safe.index() + 1; i <= last && err == nil; i++ {
		var e raft.Log
		if err = r.entries.GetLog(i, &e); err != nil || e.Type != raft.LogCommand {
			continue
		}
		var about header
		if about, err = headerOf(&e); err == nil {
			err = f(bytes.Join(commands.collect(about, &e), nil)) // other commands have no data
		}
	}
	return err
}
