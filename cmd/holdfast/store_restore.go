package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/holdfast-mqtt/holdfast/cluster/replica"
	"github.com/holdfast-mqtt/holdfast/cluster/shard"
	"github.com/holdfast-mqtt/holdfast/internal/datadir"
	"github.com/holdfast-mqtt/holdfast/node/config"
	"github.com/holdfast-mqtt/holdfast/storage/badger"
)

const storeRestoreNotes = `The node must be stopped, and the data directory must be empty or not exist: move an old directory away first. If the
backup is damaged, nothing is restored. Session Expiry Intervals and the lifetimes of messages count from when they were
stored, so the time in the backup counts, too. FILE may also be the data directory of a stopped node.

With --cluster, FILE may come from a single node or from a cluster. Restore it on one node, and let that node form the
cluster alone. The others get their copies when they join. The number of shards is the setting cluster.shards.

Examples:
  holdfast store restore /backup/holdfast.bak --data /var/lib/holdfast
  zstd -d < /backup/holdfast.bak.zst | holdfast store restore - --data /var/lib/holdfast
  holdfast store restore /var/lib/holdfast.single --cluster --data /var/lib/holdfast
` + storeNotes

func runStoreRestore(ctx context.Context, args []string, stdio Stdio) int {
	fs := newFlagSet(stdio, "store restore", "store restore FILE [flags]", storeRestoreNotes)
	where := addStoreFlags(fs, false)
	clustered := fs.Bool("cluster", false, "make the data directory of a new cluster's first node")
	file, code, done := parseFile(fs, stdio, args)
	if done {
		return code
	}
	c, err := where.load()
	if err != nil {
		return configError(stdio, fs.Name(), err)
	}
	restore := func(r io.Reader) error { return badger.Restore(ctx, c.Data, r) }
	switch shards := c.Cluster.Shards; {
	case *clustered && (shards < 1 || shards > shard.Max):
		return usageError(stdio, fs.Name(), fmt.Errorf("a cluster has 1 to %d shards, not %d", shard.Max, shards))
	case *clustered:
		restore = func(r io.Reader) error { return datadir.RestoreCluster(ctx, c.Data, shards, r) }
	case c.Cluster.Listen != "":
		return usageError(stdio, fs.Name(), errors.New("these are the settings of a cluster: add --cluster"))
	}
	err = readSource(ctx, stdio, *c, file, func(r io.Reader, size int64) error {
		bar := newSizedBar(stdio.Err, "restore", "", size)
		defer bar.clear()
		if err := restore(io.TeeReader(r, bar)); err != nil {
			return adviseOnRestore(c.Data, err, *clustered)
		}
		return nil
	})
	if err != nil {
		return failure(stdio, fs.Name(), err)
	}
	if *clustered {
		fmt.Fprintf(stdio.Out, "%s has %d shards. Start its node with only its own address in --join. Then let the others join it, with empty data directories.\n",
			c.Data, c.Cluster.Shards)
	}
	return exitOK
}

// readSource calls read with the backup that file stands for, and its size in bytes or -1.
func readSource(ctx context.Context, stdio Stdio, c config.Config, file string, read func(r io.Reader, size int64) error) error {
	if file == "-" {
		return read(stdio.In, -1)
	}
	f, err := os.Open(file)
	if err != nil {
		return err
	}
	defer f.Close()
	switch info, err := f.Stat(); {
	case err == nil && info.Mode().IsRegular():
		return read(f, info.Size())
	case err != nil || !info.IsDir():
		return read(f, -1)
	}
	c.Data = file
	old, err := openDirectory(ctx, &c, newLogger(stdio.Err, "error", "text"))
	if errors.Is(err, badger.ErrInUse) {
		return fmt.Errorf("data directory %s is %w: stop its node, or restore a backup of it", file, badger.ErrInUse)
	} else if err != nil {
		return err
	}
	defer old.Close()
	err = replica.Pipe(func(w io.Writer) error { return old.Backup(ctx, w) }, func(r io.Reader) error { return read(r, -1) })
	if errors.Is(err, badger.ErrDamaged) {
		return fmt.Errorf("%w; all that can still be read was restored", err)
	}
	return err
}

// adviseOnRestore adds advice to the error of a restore.
func adviseOnRestore(dir string, err error, clustered bool) error {
	switch {
	case errors.Is(err, badger.ErrClusterBackup) && clustered:
		return fmt.Errorf("%w: set cluster.shards (HOLDFAST_CLUSTER_SHARDS) to its number, here and for the nodes", err)
	case errors.Is(err, badger.ErrClusterBackup):
		return fmt.Errorf("%w: add --cluster; a cluster may have one node", err)
	case errors.Is(err, badger.ErrNotEmpty):
		return fmt.Errorf("%w: stop the node and move the directory away first, or choose another --data", err)
	case errors.Is(err, badger.ErrBackup):
		return fmt.Errorf("%w: nothing was restored", err)
	}
	return datadir.Advise(dir, err)
}
