package badger

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	bdb "github.com/dgraph-io/badger/v4"
)

// Sizes for a Copy, in bytes. They are smaller than a single node's, because a node has many copies.
const (
	copyMemTable = 8 << 20 // the least that Badger accepts with valueThreshold
	copyRecent   = 1 << 20 // like maxRecent
	copyBatch    = 1 << 20 // a batch ends here, unless that would tear a bracket
	copyCache    = 8 << 20 // like cacheBytes
)

var highKey = metaKey(metaHigh, "")

// Copy is one node's copy of a shard of a cluster. Programs that embed a broker have no use for it.
// It is safe for concurrent use.
//
// A Copy changes only by the batches of a replicated log. They consist of finished writes, which do
// not depend on what is stored. After a crash the Copy has all batches up to the last Sync and any
// part of the later ones. Applying these again makes it whole.
type Copy struct {
	base *Store // looks after the files, and takes no calls

	mu      turn     // guards these and recent; a leader holds it until its batch is committed or undone
	high    uint64   // no write of a later batch is in the database or in recent
	changes []change // memory for Apply
	numbers []uint64 // of the transactions that have a key; see transactionKey

	leader   atomic.Pointer[Store]     // nil if there is none
	spaceMu  sync.Mutex                // guards space
	flushing atomic.Pointer[time.Time] // start of the running write to the database; nil if there is none
	syncMu   sync.Mutex                // guards base.synced
	synced   atomic.Uint64             // see Synced

	verifying turn                  // held while Damage verifies the tables
	cleared   atomic.Uint64         // suspicions when the tables were last verified
	damage    atomic.Pointer[error] // the first of the scrubber's places
	unusable  atomic.Pointer[error] // damage that the scrubber can't remove
}

// turn is a mutex that may be held while waiting for other nodes. Waiters get it in order, and do not
// stop the fake clock of a test.
type turn chan struct{}

func (t turn) lock()   { t <- struct{}{} }
func (t turn) unlock() { <-t }

// OpenCopy is like Open for the directory of a shard. It ignores o.Sync.
func OpenCopy(ctx context.Context, o Options) (*Copy, error) {
	o.Sync = SyncNever
	defaultTo(&o.hooks.memTable, copyMemTable)
	cleared := suspicions.Load()
	s, err := openDir(ctx, o)
	if errors.Is(err, errForeign) { // nobody else has a database here
		err = fmt.Errorf("%w: %s has lost the table with its version", ErrDamaged, filepath.Join(o.Dir, bdb.ManifestFilename))
	}
	if err != nil {
		return nil, err
	}
	s.prepare()
	s.maintain()
	c := &Copy{base: s, mu: make(turn, 1), verifying: make(turn, 1)}
	c.cleared.Store(cleared)
	s.copy = c
	err = guard(func() (err error) {
		txn := s.db.NewTransaction(false)
		defer txn.Discard()
		c.numbers = readTransactions(txn)
		c.high, err = getNumber(txn, highKey)
		return err
	})
	if err != nil {
		_ = s.Close() // the first error says more
		return nil, fmt.Errorf("open data directory %s: %w", o.Dir, err)
	}
	return c, nil
}

// Apply makes the writes of a committed batch. The Copy keeps batch, which must not change.
func (c *Copy) Apply(index uint64, batch []byte) error {
	c.mu.lock()
	defer c.mu.unlock()
	changes, err := appendDecoded(c.changes, batch)
	if err != nil {
		return fmt.Errorf("%w: batch %d: %w", ErrLayout, index, err)
	}
	again := index <= c.high // then the database may have keys that were fresh at the time
	for i := range changes {
		changes[i].fresh = changes[i].fresh && !again
		c.base.recent.apply(&changes[i])
	}
	if clear(changes); cap(changes) <= c.base.opts.MaxBatch {
		c.changes = changes[:0]
	}
	c.high = max(c.high, index)
	if c.base.recent.bytes < copyRecent {
		return nil
	}
	if err := c.flushLocked(); !errors.Is(err, errReserveUsed) { // without space no new batches come, so recent keeps the last ones
		return err
	}
	return nil
}

// flushLocked writes recent to the database. The log has it all, so a crash in between does no harm.
func (c *Copy) flushLocked() error {
	s := c.base
	if !s.recent.empty() {
		c.checkSpace(spaceBytes) // at once: other shards and other programs fill the disk, too
	}
	if err := s.mayWrite(); err != nil || s.recent.empty() {
		return err
	}
	return flushGate.pass(c.writeRecentLocked)
}

func (c *Copy) writeRecentLocked() error {
	s := c.base
	c.flushing.Store(new(time.Now()))
	defer c.flushing.Store(nil)
	s.writing.Lock()
	defer s.writing.Unlock()
	t := transactions{s: s, slab: make([]bdb.Entry, 0, s.recent.len()), copy: c}
	defer t.discard()
	if err := t.begin(); err != nil {
		s.breakOn(err)
		return err
	}
	for key, w := range s.recent.keys {
		if _, err := t.add(key, &w); err != nil {
			s.breakOn(err)
			return err
		}
	}
	if err := t.commit(); err != nil {
		return err
	}
	s.recent.clear()
	return nil
}

// Sync forces all committed batches onto the disk. After that the log need not keep them.
func (c *Copy) Sync() error {
	c.mu.lock()
	err := c.flushLocked()
	if err == nil && len(c.numbers) != 1 { // Require needs one key
		err = c.writeRecentLocked()
	}
	if err != nil {
		c.mu.unlock()
		return err
	}
	s, number := c.base, c.numbers[0]
	c.mu.unlock()
	c.syncMu.Lock()
	defer c.syncMu.Unlock()
	s.synced, err = syncLogs(s.opts.Dir, s.synced, s.opts.hooks.force)
	if err == nil { // a log may have become a table
		err = syncDir(s.opts.Dir)
	}
	if err == nil {
		c.synced.Store(max(number, c.synced.Load()))
	}
	s.breakOn(err)
	return err
}

func (c *Copy) checkSpace(writing int64) spaceLeft {
	c.spaceMu.Lock()
	defer c.spaceMu.Unlock()
	c.base.checkSpace(writing)
	return c.base.space.left()
}

// Backup writes all committed batches to w, in the form that Restore reads. If still is not nil, it is
// called first, and the Copy does not change until it has returned. Errors are as with Store.Backup.
// The Copy must not be closed meanwhile.
func (c *Copy) Backup(ctx context.Context, w io.Writer, still func() error) error {
	return c.view(still, func(txn *bdb.Txn) error { return c.base.backup(ctx, txn, w) })
}

// Check is like Store.Check. The Copy must not be closed meanwhile.
func (c *Copy) Check(ctx context.Context, report func(Fault)) (CheckResult, error) {
	if err := c.verifyList(); errors.Is(err, ErrDamaged) {
		if report != nil {
			report(Fault{Err: err})
		}
		return CheckResult{Faults: 1}, nil
	}
	return c.base.Check(ctx, report)
}

// Usage is like Store.Usage. The Copy must not be closed meanwhile.
func (c *Copy) Usage(ctx context.Context) (Usage, error) { return c.base.Usage(ctx) }

// view calls walk with all committed batches. still is as with Backup.
func (c *Copy) view(still func() error, walk func(*bdb.Txn) error) error {
	c.mu.lock()
	err := c.flushLocked()
	txn := c.base.db.NewTransaction(false)
	defer txn.Discard()
	if err == nil && still != nil {
		err = still()
	}
	c.mu.unlock()
	if err != nil {
		return err
	}
	return guard(func() error { return walk(txn) })
}

// CopyHealth is the state of a Copy's disk.
type CopyHealth struct {
	Full    bool          // less than MinFree is left
	NoSpace bool          // not even deletions can be written
	Damaged bool          // data is lost; see ErrDamaged
	Broken  error         // why nothing is written until the Copy is opened again
	Writing time.Duration // for how long the running write to the database has lasted
}

// Health returns the state of the disk. It does not wait for writes.
func (c *Copy) Health() CopyHealth {
	left := c.checkSpace(spaceBytes)
	h := CopyHealth{Full: left != plenty, NoSpace: left == reserve, Damaged: c.base.scrub.places.Load() > 0 || c.unusable.Load() != nil}
	if broken := c.base.broken.Load(); broken != nil {
		h.Broken = *broken
	}
	if since := c.flushing.Load(); since != nil {
		h.Writing = time.Since(*since)
	}
	return h
}

// KeepExpired stops or resumes compactions, which drop what has expired by the wall clock. Use it while
// that clock is far ahead. Without compactions, writes stall after about 100 MiB.
func (c *Copy) KeepExpired(keep bool) { c.base.scrub.paused.Store(keep) }

// Stats is like Store.Stats. It includes all Stores that have led the Copy.
func (c *Copy) Stats() Stats { return cmp.Or(c.leader.Load(), c.base).Stats() }

// Close closes the directory, without a Sync. A Store from Lead must be closed first. If Health reports
// NoSpace, the directory may stay locked until the process ends.
func (c *Copy) Close() error { return c.base.Close() }
