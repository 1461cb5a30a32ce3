package badger

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	bdb "github.com/dgraph-io/badger/v4"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/internal/randtest"
)

// journalOf returns the only journal in a data directory.
func journalOf(t *testing.T, dir string) string {
	t.Helper()
	paths, err := journalFiles(dir)
	if err != nil || len(paths) != 1 {
		t.Fatalf("journals: got %v, %v, want one", paths, err)
	}
	return paths[0]
}

// TestJournal leaves messages only in the journal after a crash. Removed messages must not come
// back.
func TestJournal(t *testing.T) {
	o := Options{Dir: t.TempDir(), CommitDelay: -1}
	s := openForTest(t, o)
	mb := s.NewMailbox()
	for seq := uint64(1); seq <= 10; seq++ {
		put(t, s, mb, seq, shared("m"))
	}
	flush(t, s)
	for seq := uint64(11); seq <= 20; seq++ {
		put(t, s, mb, seq, text("m"))
	}
	s.Remove(mb, 2, new(broker.Body))
	s.Remove(mb, 12, nil)
	s.Released(mb, 13, nil)
	settle(t, s)
	o.Dir = copyDir(t, o.Dir)
	closeStore(t, s)
	if left, err := journalFiles(s.opts.Dir); err != nil || len(left) > 0 {
		t.Errorf("journals of a Store that was closed: got %v, %v, want none", left, err)
	}
	for _, what := range []string{"after the crash", "and closed"} {
		s := openForTest(t, o)
		es := loadAll(t, s, mb)
		got := seqs(t, s, mb)
		if want := []uint64{1, 3, 4, 5, 6, 7, 8, 9, 10, 11, 13, 14, 15, 16, 17, 18, 19, 20}; !slices.Equal(got, want) {
			t.Fatalf("%s: got %v, want %v", what, got, want)
		}
		if e := es[10]; !e.Released || string(e.Message.Payload) != "m" {
			t.Errorf("%s: entry 13: got %+v, want it released", what, e)
		}
		closeStore(t, s)
	}
}

// TestJournalAbsorbs appends and removes messages before anybody reads. None of them may reach the
// database.
func TestJournalAbsorbs(t *testing.T) {
	s := openForTest(t, Options{Dir: t.TempDir(), CommitDelay: -1})
	defer closeStore(t, s)
	mb := s.NewMailbox()
	for seq := uint64(1); seq <= 100; seq++ {
		m := text("m")
		if seq%2 == 0 {
			m = shared("m")
		}
		put(t, s, mb, seq, m)
		s.Remove(mb, seq, m.Body)
	}
	settle(t, s)
	snap := newSnapshot(s.db)
	defer snap.release()
	it := iterate(snap.txn, nil)
	defer it.Close()
	for it.Rewind(); it.Valid(); it.Next() {
		if kind := it.Item().Key()[0]; kind != kindMeta {
			t.Errorf("the database has %x", it.Item().Key())
		}
	}
	if got := keys(t, s); len(got) > 0 {
		t.Errorf("keys in the end: got %v, want none", got)
	}
}

// TestJournalDamaged damages one batch in the journal after a crash. Only that batch may be lost,
// and the loss must be reported. If batches were not forced onto the disk one by one, the journal
// must end there.
func TestJournalDamaged(t *testing.T) {
	r := randtest.New(t)
	const n = 50
	for _, mode := range []SyncMode{SyncAlways, SyncInterval} {
		o := Options{Dir: t.TempDir(), Sync: mode, CommitDelay: -1}
		s := openForTest(t, o)
		mb := s.NewMailbox()
		for seq := uint64(1); seq <= n; seq++ {
			put(t, s, mb, seq, text("payload"))
		}
		end := int(s.journal.end)
		o.Dir = copyDir(t, o.Dir)
		closeStore(t, s)
		path := journalOf(t, o.Dir)
		b, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		at := end/4 + r.IntN(end/2)
		b[at] ^= 0x55
		if err := os.WriteFile(path, b, 0o600); err != nil {
			t.Fatal(err)
		}
		s = openQuietly(t, o)
		got := seqs(t, s, mb)
		if mode == SyncAlways && (len(got) != n-1 || got[n-2] != n) {
			t.Errorf("byte %d of %d damaged: got %v, want all but one of %d", at, end, got, n)
		}
		if mode != SyncAlways && (len(got) == 0 || len(got) == n || got[len(got)-1] != uint64(len(got))) {
			t.Errorf("byte %d of %d damaged without sync: got %v, want all up to some number", at, end, got)
		}
		if err := s.Backup(t.Context(), io.Discard); errors.Is(err, ErrDamaged) != (mode == SyncAlways) {
			t.Errorf("Backup in mode %d: got %v, want %v if something is lost that was safe", mode, err, ErrDamaged)
		}
		closeStore(t, s)
	}
}

// TestJournalForged stores a payload that would be a valid record if it had the mark. It must never
// be taken for one, even if the record that contains it is damaged.
func TestJournalForged(t *testing.T) {
	forged := appendRecord(nil, make([]byte, recordMark), 1<<40, true, []change{{key: "forged", write: write{value: []byte{1}}}})
	mark := []byte("a secret")
	cs := []change{{key: "k", write: write{value: forged}}}
	b := appendRecord(nil, mark, 1, true, cs)
	next := len(b)
	b = appendRecord(b, mark, 2, true, cs)
	for at := range next {
		damaged := slices.Clone(b)
		damaged[at] ^= 1
		var got []uint64
		lost, err := readJournal(damaged, mark, 0, func(r record) error {
			got = append(got, r.number)
			return nil
		})
		if lost != 1 || err != nil || !slices.Equal(got, []uint64{2}) {
			t.Fatalf("byte %d damaged: got records %v, %d lost, %v, want record 2, 1 lost", at, got, lost, err)
		}
	}
}

// TestJournalFull uses a journal without any space. The database must take everything.
func TestJournalFull(t *testing.T) {
	s := openForTest(t, Options{Dir: t.TempDir(), CommitDelay: -1, hooks: hooks{journal: 10}})
	defer closeStore(t, s)
	mb := s.NewMailbox()
	put(t, s, mb, 1, text("m"))
	if s.journal.f != nil || !s.recent.empty() {
		t.Errorf("a batch that is too large for the journal: got it in there")
	}
	if got := seqs(t, s, mb); !slices.Equal(got, []uint64{1}) {
		t.Errorf("Load: got %v, want [1]", got)
	}
}

// TestJournalRemoval crashes after a new journal was created and before the old one was removed.
func TestJournalRemoval(t *testing.T) {
	o := Options{Dir: t.TempDir(), CommitDelay: -1}
	s := openForTest(t, o)
	mb := s.NewMailbox()
	put(t, s, mb, 1, text("old"))
	old, err := os.ReadFile(journalOf(t, o.Dir))
	if err != nil {
		t.Fatal(err)
	}
	name := filepath.Base(journalOf(t, o.Dir))
	s.Remove(mb, 1, nil)
	closeStore(t, s)
	if err := os.WriteFile(filepath.Join(o.Dir, name), old, 0o600); err != nil {
		t.Fatal(err)
	}
	s = openForTest(t, o)
	defer closeStore(t, s)
	if got := seqs(t, s, mb); len(got) > 0 {
		t.Errorf("Load: got %v, want none: the database has had it all", got)
	}
}

// TestJournalUnforced has the disk fail to force the database's logs when the journal is to begin
// anew, in sync mode interval. What was written before counts as safe, and the process goes on.
func TestJournalUnforced(t *testing.T) {
	var fail atomic.Bool
	s := openQuietly(t, Options{Dir: t.TempDir(), Sync: SyncInterval, SyncEvery: time.Hour, CommitDelay: -1, hooks: hooks{
		journal: 1000, force: func(string) error {
			if fail.Load() {
				return syscall.EIO
			}
			return nil
		},
	}})
	defer s.Close()
	mb := s.NewMailbox()
	put(t, s, mb, 1, text("m"))
	fail.Store(true)
	for seq, err := uint64(2), error(nil); err == nil; seq++ {
		r := newResult()
		s.Append(mb, &broker.Entry{Seq: seq, Message: text("m"), QoS: 1}, r)
		if err = <-r; err != nil && !errors.Is(err, ErrBroken) {
			t.Errorf("Append of %d: got %v, want %v", seq, err, ErrBroken)
		}
	}
	if got := seqs(t, s, mb); len(got) == 0 || got[0] != 1 {
		t.Errorf("Load: got %v, want what was stored before", got)
	}
}

// TestJournalEmptied has the disk be full when everything in the journal has been acknowledged. Its
// space is given back, and after a crash nothing seems to be missing.
func TestJournalEmptied(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var free atomic.Int64
		free.Store(1 << 40)
		o := Options{Dir: t.TempDir(), CommitDelay: -1, hooks: hooks{free: func(string) (int64, error) { return free.Load(), nil }}}
		s := openForTest(t, o)
		mb := s.NewMailbox()
		flush(t, s)
		for seq := uint64(1); seq <= 10; seq++ {
			put(t, s, mb, seq, text("m"))
			s.Remove(mb, seq, nil)
		}
		synctest.Wait()       // and no other write, so that nothing is left for the database
		free.Store(900 << 10) // below MinFree of openForTest
		<-time.After(2 * spaceEvery)
		_ = seqs(t, s, mb) // has the committer look
		<-time.After(2 * pokeEvery)
		info, err := os.Stat(journalOf(t, o.Dir))
		if err != nil || info.Size() != 0 {
			t.Errorf("journal on a full disk: got %v, %v, want it empty", info, err)
		}
		free.Store(1 << 40)
		<-time.After(2 * pokeEvery)
		put(t, s, mb, 11, text("m"))
		o.Dir = copyDir(t, o.Dir)
		closeStore(t, s)
		s = openForTest(t, o)
		defer closeStore(t, s)
		if got := seqs(t, s, mb); !slices.Equal(got, []uint64{11}) || s.Stats().Damaged != 0 {
			t.Errorf("after a crash: got %v, %d damaged places, want [11], none", got, s.Stats().Damaged)
		}
	})
}

func FuzzJournal(f *testing.F) {
	mark := []byte("12345678")
	f.Add(appendRecord(nil, mark, 1, true, []change{{key: "k", write: write{value: []byte("v"), until: 7}}, {key: "k", write: write{deleted: true}}}))
	f.Add(appendRecord(appendRecord(nil, mark, 1, false, nil), mark, 3, false, nil))
	f.Add(appendChange(nil, &change{key: "k"}, recordFresh))
	f.Fuzz(func(t *testing.T, b []byte) {
		last := uint64(0)
		_, err := readJournal(b, mark, 0, func(r record) error {
			if r.number <= last || r.end > len(b) {
				t.Errorf("record: got %d behind %d, which ends at %d of %d", r.number, last, r.end, len(b))
			}
			last = r.number
			return nil
		})
		if err != nil {
			t.Errorf("readJournal: got %v, want nil", err)
		}
		cs, err := decodeChanges(b)
		if err != nil {
			return
		}
		again := appendRecord(nil, mark, 1, true, cs)
		r, ok := readRecord(again, mark, 0)
		if !ok {
			t.Fatal("a record that was written can't be read")
		}
		for i := range cs {
			cs[i].fresh = false // only the batches of a Copy keep that
		}
		if got, err := decodeChanges(r.changes); err != nil || !reflect.DeepEqual(got, cs) {
			t.Errorf("encoded and decoded: got %+v, %v, want %+v", got, err, cs)
		}
		if len(cs) > 0 && !bytes.HasPrefix(again, mark) {
			t.Error("a record does not begin with the mark")
		}
	})
}

// TestJournalStale lets a version without a journal use the directory after a crash. That version
// assigns numbers of its own, and its changes must stay.
func TestJournalStale(t *testing.T) {
	o := Options{Dir: t.TempDir(), CommitDelay: -1}
	s := openForTest(t, o)
	mb := s.NewMailbox()
	put(t, s, mb, 1, text("in the database"))
	flush(t, s)
	seqs(t, s, mb)
	put(t, s, mb, 2, text("in the journal"))
	settle(t, s)
	o.Dir = copyDir(t, o.Dir)
	closeStore(t, s)
	crashed := copyDir(t, o.Dir)
	const lease = 5 * leaseSize
	update(t, o.Dir, func(txn *bdb.Txn) error {
		return errors.Join(txn.Set(metaKey(metaLease, ""), appendNumber(nil, lease)), txn.Delete(entryKey(mb, 1)))
	})
	s = openQuietly(t, o)
	if got := seqs(t, s, mb); len(got) > 0 {
		t.Errorf("entries: got %v, want none", got)
	}
	if got := s.NewMailbox(); got < lease {
		t.Errorf("NewMailbox: got %d, want at least %d", got, lease)
	}
	if err := s.Backup(t.Context(), io.Discard); !errors.Is(err, ErrDamaged) {
		t.Errorf("Backup: got %v, want %v", err, ErrDamaged)
	}
	closeStore(t, s)
	s = openForTest(t, Options{Dir: crashed})
	defer closeStore(t, s)
	if got := seqs(t, s, mb); len(got) != 2 {
		t.Errorf("entries when nobody else has used it: got %v, want 2", got)
	}
}

// TestJournalNoSpace fills the disk before the Store has noticed that. Nothing may be written to
// the database, because Badger would crash the process.
func TestJournalNoSpace(t *testing.T) {
	o := Options{Dir: t.TempDir(), CommitDelay: -1}
	s := openForTest(t, o)
	defer closeStore(t, s)
	mb := s.NewMailbox()
	put(t, s, mb, 1, text("m"))
	settle(t, s)
	full := true
	s.journal.force = func(*os.File) error {
		if full {
			full = false
			return syscall.ENOSPC
		}
		return nil
	}
	r := newResult()
	s.Append(mb, &broker.Entry{Seq: 2, Message: text("refused"), QoS: 1}, r)
	if err := <-r; !errors.Is(err, broker.ErrStoreFull) {
		t.Errorf("Append: got %v, want %v", err, broker.ErrStoreFull)
	}
	put(t, s, mb, 3, text("m"))
	if got, want := seqs(t, s, mb), []uint64{1, 3}; !slices.Equal(got, want) {
		t.Errorf("entries: got %v, want %v", got, want)
	}
}
