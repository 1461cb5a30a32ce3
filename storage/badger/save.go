package badger

import (
	"errors"
	"syscall"
	"time"

	bdb "github.com/dgraph-io/badger/v4"
)

// save makes the changes of a batch safe. It writes them to the journal, or to the database if
// direct is set or the journal cannot take them. older is the number of keys in recent before these
// changes. After an error changes[safe:] are undone.
func (s *Store) save(changes []change, older int, direct bool) (safe int, err error) {
	if len(changes) > 0 { // an empty batch only serves readers, who get what there is
		if err := s.opts.hooks.fault("commit"); err != nil {
			s.recent.revert(changes)
			return 0, err
		}
	}
	if s.leads != nil {
		return s.leads.save(changes, direct)
	}
	if direct || !s.mayJournal() {
		return s.toDatabase(changes, older)
	}
	err = s.journal.append(changes)
	switch {
	case errors.Is(err, errJournalFull):
		return s.toDatabase(changes, older)
	case errors.Is(err, syscall.ENOSPC): // Badger would crash the process
		s.recent.revert(changes)
		s.space.checked = time.Time{} // check the disk space at once
		return 0, err
	}
	if err == nil {
		err = s.opts.hooks.fault("force")
	}
	if err != nil {
		s.recent.revert(changes)
		s.breakOn(err)
		return 0, err
	}
	return len(changes), nil
}

// mayJournal reports whether a batch may go to the journal instead of the database.
func (s *Store) mayJournal() bool {
	return s.space.left() == plenty && !s.opts.hooks.noJournal && s.recent.bytes < maxRecent
}

// recentFits reports whether all recent writes fit into one transaction.
func (s *Store) recentFits() bool {
	return s.recent.bytes < s.db.MaxBatchSize() && int64(s.recent.len()) < s.db.MaxBatchCount()-8
}

// toDatabase writes everything in recent to the database, including the changes of the last batch.
// older is the number of keys in recent before these changes. After an error changes[safe:] are
// undone.
func (s *Store) toDatabase(changes []change, older int) (safe int, err error) {
	s.writing.Lock()
	defer s.writing.Unlock()
	number := s.journal.last
	if len(changes) > 0 {
		number++
	}
	switch {
	case older == 0 && len(changes) > 0:
		safe, err = s.inOrder(changes, number)
	case s.recentFits():
		if err = s.allRecent(number); err != nil {
			s.recent.revert(changes)
			return 0, err
		}
	default: // the older writes are safe in the journal, so they may take several transactions
		s.recent.revert(changes)
		if err := s.allRecent(s.journal.last); err != nil {
			return 0, err
		}
		safe, err = s.inOrder(changes, number)
	}
	s.recent.clear()
	if err != nil {
		return safe, err
	}
	s.journal.last = number
	s.restartJournal(false)
	return len(changes), nil
}

// letRead writes everything in recent to the database, so that readers find it there. If that
// fails, the journal still has it, and readers get what the database has.
func (s *Store) letRead() {
	if s.recent.empty() || s.space.left() == reserve || s.leads != nil { // a leader's reads fail with its writes
		return
	}
	if _, err := s.toDatabase(nil, 0); err != nil {
		s.failed("commit", err)
	}
}

// emptyJournal frees the disk space of a journal that holds nothing more. The database must know up
// to which batch, or the next record would seem to have lost those before it.
func (s *Store) emptyJournal() {
	if s.journal.size == 0 || !s.recent.empty() || s.broken.Load() != nil {
		return
	}
	var err error
	if s.journal.end > 0 {
		_, err = s.toDatabase(nil, 0)
	}
	if err == nil {
		s.restartJournal(true)
		err = s.journal.shrink()
	}
	if err != nil {
		s.failed("empty journal", err)
	}
}

// restartJournal lets the journal start from the beginning, because the database has all its
// records. Before they are overwritten, the database must be forced onto the disk. Where that does
// not happen with each commit anyway, it waits until the journal is half full, unless now is set.
func (s *Store) restartJournal(now bool) {
	j := &s.journal
	if s.broken.Load() != nil || j.end == 0 || !j.always && !now && j.end < j.most/2 {
		return
	}
	if s.opts.Sync == SyncInterval {
		if _, err := syncLogs(s.opts.Dir, syncedLogs{}, s.opts.hooks.force); err != nil {
			s.breakOn(err)
			return
		}
	}
	j.end = 0
}

// inOrder writes changes to the database, in one transaction if they fit. The last transaction also
// records that the database has all batches up to number. inOrder returns how many changes are
// safe.
func (s *Store) inOrder(changes []change, number uint64) (safe int, err error) {
	t := transactions{s: s, slab: make([]bdb.Entry, 0, len(changes)+1)}
	defer t.discard()
	for i := range changes {
		c := &changes[i]
		committed, err := t.add(c.key, &c.write)
		if committed {
			safe = i
		}
		if err != nil {
			return safe, err
		}
	}
	if err := t.end(number); err != nil {
		return safe, err
	}
	return len(changes), nil
}

// allRecent writes everything in recent to the database, and records number as inOrder does.
func (s *Store) allRecent(number uint64) error {
	t := transactions{s: s, slab: make([]bdb.Entry, 0, s.recent.len()+1)}
	defer t.discard()
	for key, w := range s.recent.keys {
		if _, err := t.add(key, &w); err != nil {
			return err
		}
	}
	return t.end(number)
}

// transactions writes to the database in as many transactions as necessary.
type transactions struct {
	s    *Store
	txn  *bdb.Txn // nil before the first write
	slab []bdb.Entry
	copy *Copy // nil on a single node
}

// add writes a key. If the current transaction is full, add commits it and begins another one.
// committed then reports that all earlier writes are safe.
func (t *transactions) add(key string, w *write) (committed bool, err error) {
	if t.txn == nil {
		if err := t.begin(); err != nil {
			return false, err
		}
	}
	err = t.put(key, w)
	if !errors.Is(err, bdb.ErrTxnTooBig) {
		return false, err
	}
	if err := t.commit(); err != nil {
		return false, err
	}
	if err := t.begin(); err != nil {
		return true, err
	}
	return true, t.put(key, w)
}

func (t *transactions) begin() error {
	t.txn = t.s.db.NewTransaction(true)
	if c := t.copy; c != nil {
		if err := errors.Join(t.txn.Set(highKey, appendNumber(nil, c.high)), c.numberLocked(t.txn)); err != nil {
			return err
		}
	}
	return t.txn.Set(markKey, t.s.scrub.mark)
}

func (t *transactions) put(key string, w *write) error {
	if key == leaseKey { // write this first: replay tolerates it if only the lease is there
		if err := t.txn.Set(metaKey(metaLeaseIs, ""), w.value); err != nil {
			return err
		}
	}
	if w.deleted {
		return t.txn.Delete([]byte(key))
	}
	t.slab = append(t.slab, bdb.Entry{Key: []byte(key), Value: w.value, ExpiresAt: w.until})
	return t.txn.SetEntry(&t.slab[len(t.slab)-1])
}

var leaseKey = string(metaKey(metaLease, ""))

// end records number and commits the last transaction.
func (t *transactions) end(number uint64) error {
	if _, err := t.add(string(metaKey(metaJournal, "")), &write{value: appendNumber(nil, number)}); err != nil {
		return err
	}
	return t.commit()
}

func (t *transactions) commit() error {
	err := t.txn.Commit()
	if err == nil {
		err = t.s.opts.hooks.fault("force")
	}
	t.s.breakOn(err)
	return err
}

// discard drops an unfinished transaction after an error.
func (t *transactions) discard() {
	if t.txn != nil {
		t.txn.Discard()
	}
}
