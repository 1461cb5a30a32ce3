package badger

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/cespare/xxhash/v2"
	bdb "github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/y"
)

// Badger takes damage in a write-ahead log or in its MANIFEST for a torn write, and drops what follows
// without an error. To notice that, the transactions of a Copy are numbered. Each one writes a key with
// its number and deletes the key of the one before. If transactions are lost, at the end or in the
// middle, the key of the last one before them is still there.

// transactionKey returns the key of a numbered transaction.
func transactionKey(n uint64) []byte {
	return binary.BigEndian.AppendUint64(metaKey(metaTransaction, ""), n)
}

// readTransactions returns the numbers of the transactions that have a key, in order. There are several
// only if transactions between them are lost.
func readTransactions(txn *bdb.Txn) (numbers []uint64) {
	prefix := metaKey(metaTransaction, "")
	it := iterate(txn, prefix)
	defer it.Close()
	for it.Rewind(); it.Valid(); it.Next() {
		if n := it.Item().Key()[len(prefix):]; len(n) == 8 {
			numbers = append(numbers, binary.BigEndian.Uint64(n))
		}
	}
	return numbers
}

// numberLocked gives txn the next number. If txn fails, the Copy must write nothing more.
func (c *Copy) numberLocked(txn *bdb.Txn) error {
	next := uint64(1)
	for _, n := range c.numbers {
		if err := txn.Delete(transactionKey(n)); err != nil {
			return err
		}
		next = n + 1
	}
	c.numbers = append(c.numbers[:0], next)
	return txn.Set(transactionKey(next), appendNumber(nil, 0))
}

// Synced returns the number of the last transaction that Sync has forced onto the disk, or 0. Keep it
// outside the Copy, and pass it to Require at the next start.
func (c *Copy) Synced() uint64 { return c.synced.Load() }

// Require returns ErrDamaged unless the Copy has all transactions up to a number from Synced. Call it
// before the first write.
func (c *Copy) Require(synced uint64) error {
	c.mu.lock()
	defer c.mu.unlock()
	has := uint64(0)
	if len(c.numbers) > 0 {
		has = c.numbers[0]
	}
	if has >= synced {
		return nil
	}
	return fmt.Errorf("%w: transaction %d of %d is missing: %s or a *.mem or *.vlog file beside it has lost data",
		ErrDamaged, has+1, synced, filepath.Join(c.base.opts.Dir, bdb.ManifestFilename))
}

// suspicions counts the reads in this process that may have met a damaged block.
var suspicions atomic.Uint64

// Badger treats a block with a wrong checksum as the end of its table, and tells nobody. It only puts the
// text of this error into another one, which it drops.
func init() { y.ErrChecksumMismatch = mismatch{y.ErrChecksumMismatch} }

// mismatch counts how often Badger reads its text.
type mismatch struct{ error }

// Error implements error.
func (m mismatch) Error() string {
	suspicions.Add(1)
	return m.error.Error()
}

// Damage returns ErrDamaged, with the name of a file, if the Copy has lost data. If it returns nil, no read
// that ended before the call has met a wrong checksum. It blocks only after such a read, to verify the tables.
func (c *Copy) Damage() error {
	s := c.base.scrub
	if c.cleared.Load() != suspicions.Load() {
		c.verifying.lock()
		if now := suspicions.Load(); c.cleared.Load() != now {
			s.failed(c.verifyTables(func() error { return nil }))
			c.cleared.Store(now)
		}
		c.verifying.unlock()
	}
	if err := c.unusable.Load(); err != nil {
		return *err
	}
	if s.places.Load() == 0 {
		return nil
	}
	if known := c.damage.Load(); known != nil {
		return *known
	}
	file := damagedDir
	_ = readDamage(s.dir, func(d damage) { file, _, _ = strings.Cut(d.file, "-") }) // then the directory is named
	err := fmt.Errorf("%w: %s has lost data", ErrDamaged, filepath.Join(s.dir, file))
	c.damage.Store(&err)
	return err
}

// Checksum verifies the tables, and returns a hash of all committed batches that is the same for equal
// copies. It leaves out what expires by horizon, and fails if the wall clock gets there. It may return
// ErrDamaged. The Copy must not be closed meanwhile.
//
// It calls still first, and the Copy does not change until that has returned. still gets an index; the
// Copy has no write of a later batch.
func (c *Copy) Checksum(ctx context.Context, horizon time.Time, still func(high uint64) error) (uint64, error) {
	h := xxhash.New()
	err := c.view(func() error { return still(c.high) }, func(txn *bdb.Txn) error {
		p := progress{s: c.base, ctx: ctx}
		if err := c.verifyTables(p.ended); err != nil {
			return err
		}
		it := iterate(txn, nil)
		defer it.Close()
		var head []byte
		for it.Rewind(); it.Valid(); it.Next() {
			if err := p.ended(); err != nil {
				return err
			}
			item := it.Item()
			key, until := item.Key(), item.ExpiresAt()
			if !isReplicated(key) || until != 0 && int64(until) <= horizon.Unix() {
				continue
			}
			err := readValue(item, func(value []byte) error {
				head = appendNumber(appendNumber(appendNumber(head[:0], uint64(len(key))), uint64(len(value))), until)
				head = append(head, key...)
				_, _ = h.Write(head) // never fails
				_, err := h.Write(value)
				return err
			})
			if errors.Is(err, errLost) {
				c.base.lose(key)
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
	if damage := c.Damage(); damage != nil {
		return 0, damage
	}
	if err == nil && !time.Now().Before(horizon) {
		err = errors.New("keys have expired meanwhile")
	}
	return h.Sum64(), err
}

// verifyTables is scrubber.all, but also notices damage with which Badger could not be opened again.
func (c *Copy) verifyTables(step func() error) error {
	if err := c.verifyList(); err != nil {
		return err
	}
	return c.base.scrub.all(step)
}

// verifyList makes sure that the MANIFEST can be read, and that the tables it lists can be opened.
func (c *Copy) verifyList() error {
	s, last := c.base.scrub, ""
	for {
		m, err := readManifest(s.dir)
		for _, id := range slices.Sorted(maps.Keys(m.Tables)) {
			var t *tableFile
			if t, err = s.openTable(id); err != nil {
				break
			}
			t.Close()
		}
		if !errors.Is(err, ErrManifest) && !errors.Is(err, errIndex) && !errors.Is(err, errGone) && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		if err.Error() == last { // once may be a compaction, which changes the MANIFEST before it deletes tables
			err = fmt.Errorf("%w: %s: %w", ErrDamaged, s.dir, err)
			c.unusable.Store(&err)
			return err
		}
		last = err.Error()
	}
}

// isReplicated reports whether a key comes from the replicated log. Each Copy writes the others by itself.
func isReplicated(key []byte) bool {
	return key[0] != kindMeta || len(key) > 1 && (key[1] == metaLease || key[1] == metaTime || key[1] == metaLogEnd)
}
