package datadir

import (
	"context"
	"encoding/hex"
	"fmt"
	"io"
	"log/slog"

	"github.com/holdfast-mqtt/holdfast/center"
	"github.com/holdfast-mqtt/holdfast/cluster"
	"github.com/holdfast-mqtt/holdfast/cluster/replica"
	"github.com/holdfast-mqtt/holdfast/node/config"
	"github.com/holdfast-mqtt/holdfast/storage/badger"
)

// copies has the tools for the data directory of a cluster's node. They count and check the copies of
// shards that this node has.
type copies struct {
	node interface {
		EachCopy(context.Context, replica.CopyFunc) error
		Check(context.Context, replica.CopyFunc, func(error)) error
		Backup(context.Context, io.Writer) error
	}
}

type running struct {
	copies
	cluster *cluster.Cluster
}

// OfCluster returns the store of a running node. Its backup is that of the whole cluster.
func OfCluster(c *cluster.Cluster) center.Store { return running{copies{c}, c} }

// Stats implements center.Store.
func (r running) Stats() center.StoreStats { return statsOf(r.cluster.StoreStats()) }

// Stopped is like Dir for a cluster's node that does not run.
type Stopped struct {
	copies
	io.Closer
}

// OpenStopped opens the data directory that c names. The caller must close it.
func OpenStopped(c *config.Config, log *slog.Logger) (*Stopped, error) {
	o := Options(c)
	o.Logger = log
	s, err := cluster.OpenStopped(o)
	if err != nil {
		return nil, Advise(c.Data, err)
	}
	return &Stopped{copies{s}, s}, nil
}

// Backup implements center.Store.
func (c copies) Backup(ctx context.Context, w io.Writer) error { return c.node.Backup(ctx, w) }

// Usage implements center.Store.
func (c copies) Usage(ctx context.Context) (center.StoreUsage, error) {
	r, err := c.Report(ctx, func(uint64) {})
	return *r.Usage, err
}

// Report is like Dir.Report.
func (c copies) Report(ctx context.Context, progress func(uint64)) (center.StoreReport, error) {
	var sum badger.Usage
	err := c.node.EachCopy(ctx, func(ctx context.Context, _ int, data *badger.Copy) error {
		u, err := data.Usage(ctx)
		progress(addUsage(&sum, &u))
		return err
	})
	return center.StoreReport{Usage: new(usageOf(&sum))}, err
}

// Check implements center.Store.
func (c copies) Check(ctx context.Context, progress func(uint64), fault func(center.StoreFault)) (all center.StoreCheck, err error) {
	var sum badger.Usage
	err = c.node.Check(ctx, func(ctx context.Context, n int, data *badger.Copy) error {
		r, err := data.Check(ctx, func(f badger.Fault) {
			fault(center.StoreFault{Key: hex.EncodeToString(f.Key), Error: fmt.Sprintf("shard %d: %v", n, f.Err)})
		})
		all.Faults += r.Faults
		all.Unneeded += r.Unneeded
		progress(addUsage(&sum, &r.Usage))
		return err
	}, func(err error) {
		all.Faults++
		fault(center.StoreFault{Error: err.Error()})
	})
	all.Usage = usageOf(&sum)
	return all, err
}

// addUsage adds u to sum, and returns the number of keys in sum.
func addUsage(sum, u *badger.Usage) (keys uint64) {
	amounts := func(u *badger.Usage) []*badger.Amount {
		return []*badger.Amount{&u.Sessions, &u.Entries, &u.Receipts, &u.Cursors, &u.Bodies, &u.Logs, &u.Retained, &u.Values, &u.Other}
	}
	more := amounts(u)
	for i, a := range amounts(sum) {
		a.Count += more[i].Count
		a.Bytes += more[i].Bytes
		keys += uint64(a.Count)
	}
	sum.Mailboxes += u.Mailboxes
	sum.LSMBytes += u.LSMBytes
	sum.VlogBytes += u.VlogBytes
	return keys
}
