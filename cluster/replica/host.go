// Package replica keeps the copies of a cluster's shards equal, with one Raft group for each shard.
// While a node leads a shard, the package gives it a shard.Tenure.
//
// A [Host] has what the groups of a node share. A [Raft] is hashicorp/raft with a log and a transport.
// A [Group] adds the shard's data and its Tenures. docs/adr/0011-replication.md gives the reasons.
//
// The directory of a shard contains:
//
//	log/                    Raft's log, term and vote (raft-wal)
//	log/synced              what the log must contain; see recordFile
//	data/                   a badger.Copy
//	data/checkpoint.json    up to which entry data/ is safe on disk, and the members at that time
//	incoming/               a snapshot that is arriving; deleted at the start
//	next/                   a snapshot that has arrived; it replaces data/ at the start
//	DAMAGED                 why the replica takes no part any more
//
// wire.go describes the messages between nodes, and entry.go the entries of the log.
package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-mqtt/holdfast/cluster/shard"
	"github.com/holdfast-mqtt/holdfast/storage/badger"
)

// Defaults of Config.
const (
	DefaultTimeout  = 1250 * time.Millisecond
	DefaultCopyRate = 32 << 20
)

var (
	// ErrNotLeader means that this node does not lead the shard, or no longer does.
	ErrNotLeader = errors.New("this node does not lead the shard")
	// ErrBehind means that a member is away, has not caught up, or has trouble with its disk or clock.
	ErrBehind = errors.New("the other copy is not ready")

	errNoMajority = errors.New("a majority of the shard's copies does not answer")
	errClocksSet  = errors.New("clocks have been set forward, or this node's is slow")
	errSuspended  = errors.New("the machine has been suspended")
	errClosed     = errors.New("this copy is closed")
)

// Config describes a node to its groups.
type Config struct {
	Network shard.Network
	// Address returns the address of the member with an ID, or "" if that is not known. It must not block.
	Address func(id string) string
	// Timeout is how long a leader may be silent before it is replaced. All other time limits are
	// derived from it. 0 means DefaultTimeout.
	Timeout time.Duration
	// CopyRate limits all snapshots that the node sends, in bytes a second. 0 means DefaultCopyRate.
	CopyRate int64
	// Store applies to each shard. Dir, Sync and Logger are ignored.
	Store badger.Options
	// Logger may be nil.
	Logger *slog.Logger

	// For tests; zero means the real thing.
	segment int64                    // size of a file of the log
	wall    func() time.Time         // the wall clock
	disk    func() error             // called before each write to a log
	health  func(*badger.CopyHealth) // changes what a copy reports
}

// Host holds the groups of a node. It is safe for concurrent use.
type Host struct {
	cfg     Config
	rate    rate
	copying chan struct{}   // a place for each snapshot that is being sent
	ctx     context.Context // ends with Close
	stop    context.CancelFunc
	running sync.WaitGroup

	malformed, damaged atomic.Uint64

	mu      sync.Mutex
	groups  map[int]*Group
	retired badger.Stats // counters of members that have ended
}

func (c Config) withDefaults() Config {
	c.Timeout = cmp.Or(c.Timeout, DefaultTimeout)
	c.Logger = cmp.Or(c.Logger, slog.New(slog.DiscardHandler))
	c.segment = cmp.Or(c.segment, segmentBytes)
	if c.wall == nil {
		c.wall = time.Now
	}
	return c
}

// NewHost returns a Host without groups. The caller must close it.
func NewHost(c Config) *Host {
	h := &Host{cfg: c.withDefaults(), groups: make(map[int]*Group), copying: make(chan struct{}, 2)}
	h.rate.perSecond = cmp.Or(c.CopyRate, DefaultCopyRate)
	h.ctx, h.stop = context.WithCancel(context.Background())
	l := c.Network.Listen(backupService)
	h.running.Go(func() { accept(h.ctx, l, 2*shard.Max, h.cfg.patience(), h.serveBackup) })
	sums := c.Network.Listen(checksumService)
	h.running.Go(func() { accept(h.ctx, sums, 2*shard.Max, h.cfg.patience(), h.serveChecksums) })
	return h
}

// Close releases the Host. Its groups must be closed first.
func (h *Host) Close() {
	h.stop()
	h.running.Wait()
}

// group returns the open group of a shard, or nil.
func (h *Host) group(n int) *Group {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.groups[n]
}

// all returns the open groups, in the order of their shards.
func (h *Host) all() []*Group {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.SortedFunc(maps.Values(h.groups), func(a, b *Group) int { return a.shard - b.shard })
}

// ShardDir returns the directory of a shard within a node's data directory.
func ShardDir(data string, n int) string { return filepath.Join(data, "cluster", shardName(n)) }

func shardName(n int) string { return fmt.Sprintf("shard-%02d", n) }
