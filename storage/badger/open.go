package badger

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"sync"
	"syscall"
	"time"

	bdb "github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/options"

	"github.com/holdfast-mqtt/holdfast/broker"
)

// layoutVersion is the version of the format described in the package comment.
const layoutVersion = 1

// Sizes for Badger. It fills one table of memTableSize in memory while up to memTables wait to be
// written to disk; each has a log of the same size. When levelZeroStall tables are on disk, writes
// wait until these are compacted. All that must fit into the reserve of disk space: 3 flushed, 10
// compacted. Values of at least valueThreshold bytes go into the value log.
const (
	memTableSize   = 32 << 20
	memTables      = 3
	levelZeroStall = 10
	valueThreshold = 1 << 20
	vlogFileSize   = 256 << 20
)

// vlogEntries is how many values go into one file of the value log; Badger may add a few more.
// Files must stay small, because the newest one cannot be garbage-collected.
const vlogEntries = 16

// Open opens the data directory and starts the Store. It creates the directory if necessary. It
// blocks while Badger replays its log. ctx is checked before that, but does not interrupt it. The
// caller must call Close.
//
// Errors: ErrInUse, ErrLayout, ErrManifest, ErrNoSpace, fs.ErrPermission, or an error of Badger.
func Open(ctx context.Context, o Options) (*Store, error) {
	s, err := openDir(ctx, o)
	if err != nil {
		return nil, err
	}
	s.prepare()
	s.checkSpace(0)
	s.start()
	s.maintain()
	return s, nil
}

// openDir returns a Store whose goroutines have not been started.
func openDir(ctx context.Context, o Options) (*Store, error) {
	o, err := o.withDefaults()
	if err != nil {
		return nil, err
	}
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	scrub := &scrubber{dir: o.Dir, log: o.Logger, always: o.Sync == SyncAlways, large: uint64(o.hooks.valueThreshold)}
	lock, err := prepareDir(scrub)
	if err != nil {
		return nil, err
	}
	s := &Store{database: &database{opts: o, log: o.Logger, lock: lock, scrub: scrub}}
	if err := s.open(); err != nil {
		s.scrub.unwatch()
		lock.Close()
		return nil, fmt.Errorf("open data directory %s: %w", o.Dir, err)
	}
	return s, nil
}

// open opens the database.
func (s *Store) open() error {
	if err := spaceToOpen(s.opts); err != nil {
		return err
	}
	if err := s.scrub.open(); err != nil {
		return err
	}
	s.scrub.noSpace = func() bool { return s.lacks(min(s.opts.MinFree/4, openBytes)) }
	s.scrub.watch()
	var err error
	if s.db, err = openBadger(s.opts, s.scrub.tableSize); err != nil {
		return err
	}
	err = guard(s.catchUp)
	if err == nil {
		err = guard(s.init)
	}
	if err != nil {
		s.scrub.closing.Store(true)
		return errors.Join(err, s.db.Close())
	}
	return nil
}

// prepareDir creates and locks the directory, and repairs damage to Badger's logs from a crash.
func prepareDir(scrub *scrubber) (*os.File, error) {
	dir := scrub.dir
	if err := os.Mkdir(dir, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return nil, fmt.Errorf("make data directory: %w", err)
	}
	switch info, err := os.Stat(dir); {
	case err != nil:
		return nil, fmt.Errorf("data directory: %w", err)
	case !info.IsDir():
		return nil, fmt.Errorf("data directory %s is not a directory", dir)
	}
	lock, err := lockDir(dir)
	switch {
	case errors.Is(err, ErrInUse):
		return nil, err
	case errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.EROFS):
		return nil, fmt.Errorf("data directory %s is not writable: %w", dir, err)
	case err != nil:
		return nil, fmt.Errorf("lock data directory: %w", err)
	}
	scrub.mark = readMark(dir)
	if err := mendLogs(scrub); err != nil {
		lock.Close()
		return nil, fmt.Errorf("mend data directory %s: %w", dir, err)
	}
	return lock, nil
}

func openBadger(o Options, tableSize int64) (*bdb.DB, error) {
	opt := bdb.DefaultOptions(o.Dir).
		WithLogger(badgerLog{o.Logger}).
		WithSyncWrites(o.Sync == SyncAlways).
		WithNumVersionsToKeep(1).
		WithDetectConflicts(false).
		WithMetricsEnabled(false).
		WithMemTableSize(o.hooks.memTable).
		WithBaseTableSize(tableSize).
		WithNumMemtables(memTables).
		WithNumLevelZeroTablesStall(levelZeroStall).
		WithNumCompactors(2).
		WithNumGoroutines(2).
		WithCompression(options.None).
		WithBlockCacheSize(0).
		WithChecksumVerificationMode(options.OnBlockRead).
		WithValueThreshold(o.hooks.valueThreshold).
		WithValueLogFileSize(o.hooks.vlogFile).
		WithValueLogMaxEntries(vlogEntries).
		WithVerifyValueChecksum(true)
	var db *bdb.DB
	err := guard(func() (err error) { db, err = bdb.Open(opt); return err })
	return db, err
}

// catchUp checks that the directory is ours, and replays the journal so that the database has all
// writes.
func (s *Store) catchUp() error {
	txn := s.db.NewTransaction(false)
	defer txn.Discard()
	if err := s.checkLayout(txn); err != nil {
		return err
	}
	return s.replay()
}

// init reads everything the Store must know before it accepts calls.
func (s *Store) init() error {
	txn := s.db.NewTransaction(false)
	defer txn.Discard()
	last, err := getNumber(txn, metaKey(metaTime, ""))
	if err != nil {
		return err
	}
	cached := cacheBytes
	if s.leads != nil {
		last = 0 // one leader with a wrong clock must not set the clocks of all later ones
		cached = copyCache
	}
	s.clock = newClock(s.opts.hooks.now(), int64(last), s.opts.MailboxAge)
	s.timeSaved = int64(last)
	if s.lease, err = getNumber(txn, metaKey(metaLease, "")); err != nil {
		return err
	}
	if s.lease == 0 || s.scrub.lostMeta.Load() {
		if s.lease, err = s.recoverLease(txn, s.lease); err != nil {
			return err
		}
	}
	s.lease = max(s.lease, 1)
	s.number.Store(s.lease)
	s.bodies = newBodies(s.lease, s.newNumber)
	s.bodies.expire(s.clock.badgerNow())
	s.cache = newCache(cached)
	return s.openLogs(txn)
}

// errForeign means that a database has keys, but no version.
var errForeign = fmt.Errorf("%w: it is a Badger database, but not of holdfast", ErrLayout)

// checkLayout returns an error if the directory has an unknown version. It writes the version into
// an empty directory.
func (s *Store) checkLayout(txn *bdb.Txn) error {
	v, err := getNumber(txn, metaKey(metaLayout, ""))
	if err != nil {
		return err
	}
	if v == layoutVersion {
		return nil
	}
	if v != 0 {
		return fmt.Errorf("%w: it has version %d, this program knows %d", ErrLayout, v, layoutVersion)
	}
	it := txn.NewIterator(bdb.IteratorOptions{})
	defer it.Close()
	if it.Rewind(); it.Valid() && !s.scrub.lostMeta.Load() && s.scrub.places.Load() == 0 {
		return errForeign
	}
	return s.db.Update(func(txn *bdb.Txn) error {
		return txn.Set(metaKey(metaLayout, ""), appendNumber(nil, layoutVersion))
	})
}

func getNumber(txn *bdb.Txn, key []byte) (uint64, error) {
	b, err := get(txn, key)
	if b == nil || err != nil {
		return 0, err
	}
	return decodeNumber(b)
}

// prepare makes the Store's queues.
func (s *Store) prepare() {
	s.done = make(chan struct{})
	s.q = newQueue(s.opts.MaxPending, min(max(s.opts.MaxBatch/4, 1), 64))
	s.purging = make(map[broker.Mailbox]*purging)
	s.readers.cond.L, s.purges.cond.L = &s.readers.mu, &s.purges.mu
	s.notes, s.free = make(chan *batch, batches), make(chan *batch, batches)
	for range batches {
		s.free <- new(batch)
	}
}

// start starts the goroutines that serve the Store's calls.
func (s *Store) start() {
	s.started = newSnapshot(s.db)
	s.counts.done = make(chan struct{})
	s.resumePurges()
	s.commits.Go(s.commitLoop)
	s.commits.Go(s.tellLoop)
	s.workers.Go(s.q.refuseLoop)
	for range readerCount {
		s.workers.Go(s.readers.loop)
	}
	s.workers.Go(s.purgeLoop)
	s.workers.Go(s.upkeep)
	if !s.opts.hooks.noScan {
		s.workers.Go(s.scan)
	}
}

// maintain starts the goroutines that look after the files.
func (s *Store) maintain() {
	s.workers.Go(s.watchFiles)
	s.workers.Go(s.scrubLoop)
	s.reclaimer.stopped = make(chan struct{})
	go s.reclaimLoop()
}

// resumePurges continues to delete mailboxes whose deletion was interrupted by a crash or by Close.
func (s *Store) resumePurges() {
	it := iterate(s.started.txn, []byte{kindTombstone})
	defer it.Close()
	for it.Rewind(); it.Valid(); it.Next() {
		mb, err := numberOf(it.Item().Key())
		if err != nil {
			s.corrupt(it.Item().Key(), err)
			continue
		}
		s.startPurge(broker.Mailbox(mb), s.started.hold())
	}
}

// Close implements broker.Store. Later calls get ErrClosed.
func (s *Store) Close() error {
	s.closing.Do(func() {
		close(s.done)
		if s.leads == nil {
			s.scrub.closing.Store(true)
		}
		s.purges.close()
		s.q.close()
		s.commits.Wait()
		s.q.finish()
		s.readers.close()
		s.workers.Wait()
		if s.opts.hooks.noScan {
			s.started.release()
		}
		if s.leads != nil {
			s.resign()
			return
		}
		select {
		case <-s.reclaimer.stopped:
		case <-time.After(reclaimWait):
			s.log.Warn("database still makes room, it is left as a crash would leave it", "dir", s.opts.Dir)
			s.sync()
			return // the locks are still held
		}
		s.closed = s.closeFiles()
	})
	return s.closed
}

// lastSpace is held while a database closes on a disk that is nearly full, so that the copies of a node do
// not all count on the same bytes.
var lastSpace sync.Mutex

// closeFiles closes the database, which turns its logs into tables. Without space for these it leaves the
// database open and locked.
func (s *Store) closeFiles() error {
	s.tools.Lock()
	defer s.tools.Unlock()
	if s.lacks(s.opts.MinFree / 4) {
		lastSpace.Lock()
		defer lastSpace.Unlock()
	}
	if logs, _ := logBytes(s.opts.Dir); s.lacks(logs + logs/8 + closeBytes) { // Badger reports a directory that can't be read
		s.log.Warn("no space to close the database, it is left as a crash would leave it", "dir", s.opts.Dir)
		s.scrub.paused.Store(true)
		s.sync()
		return nil
	}
	defer s.lock.Close()
	defer s.scrub.unwatch()
	err := s.db.Close() // first: it forces onto the disk what the journal has, too
	return errors.Join(err, s.journal.close(err == nil && s.recent.empty() && s.broken.Load() == nil))
}
