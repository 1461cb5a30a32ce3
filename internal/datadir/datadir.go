// Package datadir opens a node's data directory for the node, the operators' API and the store
// commands. Its errors say what to do.
package datadir

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"sync"
	"syscall"

	"github.com/holdfast-mqtt/holdfast/center"
	"github.com/holdfast-mqtt/holdfast/cluster"
	"github.com/holdfast-mqtt/holdfast/node/config"
	"github.com/holdfast-mqtt/holdfast/storage/badger"
)

// Dir is an open data directory. It implements center.Store and is safe for concurrent use.
type Dir struct {
	Store *badger.Store // static; closed by Close

	mu       sync.Mutex                   // guards the rest
	watchers map[string]func(keys uint64) // progress functions, by what they watch
}

// Open opens the data directory that c names, and creates it if it does not exist. This may take
// some seconds. The caller must close the Dir.
func Open(ctx context.Context, c *config.Config, log *slog.Logger) (*Dir, error) {
	if cluster.HasDirectory(c.Data) {
		return nil, fmt.Errorf("data directory %s belongs to a node of a cluster: start it with --cluster and --join, or choose another --data", c.Data)
	}
	d := &Dir{watchers: make(map[string]func(uint64))}
	o := Options(c)
	o.Logger, o.Progress = log, d.progress
	var err error
	if d.Store, err = badger.Open(ctx, o); err != nil {
		return nil, Advise(c.Data, err)
	}
	return d, nil
}

// Options returns the store's options according to c.
func Options(c *config.Config) badger.Options {
	s := &c.Storage
	delay := s.CommitDelay
	if delay == 0 {
		delay = -1 // the operator's 0 means none, the package's the default
	}
	return badger.Options{
		Dir: c.Data,
		Sync: map[string]badger.SyncMode{
			config.SyncAlways: badger.SyncAlways, config.SyncInterval: badger.SyncInterval, config.SyncNever: badger.SyncNever,
		}[s.Sync],
		SyncEvery:   s.SyncEvery,
		CommitDelay: delay,
		MaxPending:  int64(s.MaxPending),
		MinFree:     int64(s.MinFree),
		MailboxAge:  s.MailboxAge,
		LogMessages: s.LogMessages,
		LogBytes:    int64(s.LogBytes),
	}
}

// Advise adds to err, the error of opening dir, what the operator can do about it.
func Advise(dir string, err error) error {
	info, statErr := os.Stat(dir)
	advice := ""
	switch {
	case errors.Is(err, badger.ErrInUse):
		advice = "stop it or choose another --data"
	case errors.Is(err, badger.ErrLayout):
		advice = "use the version of holdfast that has written it, or choose another --data"
	case errors.Is(err, badger.ErrManifest):
		advice = fmt.Sprintf("without it nobody knows which files count; move the directory away (mv %s %s.old), then restore a backup "+
			"(holdfast store restore FILE --data %s), or start without", dir, dir, dir)
	case errors.Is(err, badger.ErrNoSpace):
		advice = "free some of it, or move the directory to a larger one"
	case errors.Is(err, syscall.EROFS):
		advice = "the file system is read-only; choose another --data"
	case errors.Is(err, fs.ErrPermission):
		advice = "make it belong to the user that holdfast runs as, or choose another --data"
	case statErr == nil && !info.IsDir():
		advice = "choose another --data"
	case errors.Is(err, fs.ErrNotExist):
		advice = "make the directory above it, or choose another --data"
	default:
		return err
	}
	return fmt.Errorf("%w: %s", err, advice)
}

// watch calls f with the progress of what until the returned function is called.
func (d *Dir) watch(what string, f func(keys uint64)) (end func()) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.watchers[what] = f
	return func() {
		d.mu.Lock()
		defer d.mu.Unlock()
		delete(d.watchers, what)
	}
}

func (d *Dir) progress(what string, keys uint64) {
	d.mu.Lock()
	f := d.watchers[what]
	d.mu.Unlock()
	if f != nil {
		f(keys)
	}
}

// Stats implements center.Store.
func (d *Dir) Stats() center.StoreStats { return statsOf(d.Store.Stats()) }

func statsOf(st badger.Stats) center.StoreStats {
	out := center.StoreStats{
		Commits: st.Batches, Entries: st.Entries, Cancelled: st.Cancelled, Refused: st.Refused, Reads: st.Reads,
		Corrupt: st.Corrupt, GCRuns: st.GCRuns, Errors: st.Errors,
		PendingOperations: st.PendingOps, PendingBytes: st.PendingBytes, Bodies: st.Bodies, Full: st.Full, Damaged: st.Damaged,
		LSMBytes: st.LSMBytes, VlogBytes: st.VlogBytes, CommitSeconds: st.CommitTime.Seconds(),
		LastError: st.LastError, LastErrorAt: st.LastErrorAt,
	}
	n := uint64(0)
	for i, le := range badger.LatencyBuckets {
		n += st.CommitLatency[i]
		out.CommitLatency = append(out.CommitLatency, center.LatencyBucket{Seconds: le.Seconds(), Count: n})
	}
	// The counters are read one by one while commits go on. The sum of the buckets keeps the two
	// consistent.
	out.Commits = n + st.CommitLatency[len(badger.LatencyBuckets)]
	return out
}

// Usage implements center.Store.
func (d *Dir) Usage(ctx context.Context) (center.StoreUsage, error) {
	u, err := d.Store.Usage(ctx)
	return usageOf(&u), err
}

func usageOf(u *badger.Usage) center.StoreUsage {
	amount := func(a badger.Amount) center.StoreAmount { return center.StoreAmount{Count: a.Count, Bytes: a.Bytes} }
	return center.StoreUsage{
		Sessions: amount(u.Sessions), Mailboxes: u.Mailboxes, Entries: amount(u.Entries), Receipts: amount(u.Receipts),
		Cursors: amount(u.Cursors), Bodies: amount(u.Bodies), Logs: amount(u.Logs), Retained: amount(u.Retained), Values: amount(u.Values), Other: amount(u.Other),
		LSMBytes: u.LSMBytes, VlogBytes: u.VlogBytes,
	}
}

// Check implements center.Store.
func (d *Dir) Check(ctx context.Context, progress func(uint64), fault func(center.StoreFault)) (center.StoreCheck, error) {
	defer d.watch("check", progress)()
	r, err := d.Store.Check(ctx, func(f badger.Fault) {
		fault(center.StoreFault{Key: hex.EncodeToString(f.Key), Error: f.Err.Error()})
	})
	return center.StoreCheck{Usage: usageOf(&r.Usage), Faults: r.Faults, Unneeded: r.Unneeded}, err
}

// Backup implements center.Store.
func (d *Dir) Backup(ctx context.Context, w io.Writer) error { return d.Store.Backup(ctx, w) }

// Report counts what is stored. It reads all keys, and blocks until that is done or ctx ends.
// progress is called with the number of keys read so far.
func (d *Dir) Report(ctx context.Context, progress func(uint64)) (center.StoreReport, error) {
	defer d.watch("usage", progress)()
	u, err := d.Usage(ctx)
	return center.StoreReport{Usage: &u}, err
}

// Close closes the directory. It blocks until everything that was handed to the Store is written.
func (d *Dir) Close() error { return d.Store.Close() }
