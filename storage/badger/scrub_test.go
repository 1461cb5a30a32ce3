package badger

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker"
)

// inTables creates a data directory whose tables hold the entries 1 to n of a mailbox, and closes
// it.
func inTables(t *testing.T, o Options, n int) (mb broker.Mailbox) {
	t.Helper()
	s := openForTest(t, o)
	mb = s.NewMailbox()
	for seq := 1; seq <= n; seq++ {
		s.Append(mb, &broker.Entry{Seq: uint64(seq), Message: text(strings.Repeat("p", 100)), QoS: 1}, nil)
	}
	s.SetRetained("a", "t", text("retained"), nil)
	flush(t, s)
	closeStore(t, s) // writes everything to tables
	return mb
}

// damageTable changes one byte in the middle of block i of the only table. It returns the number of
// entries in the block.
func damageTable(t *testing.T, dir string, i int) int {
	t.Helper()
	s := scrubber{dir: dir}
	tables, err := s.tables()
	if err != nil || len(tables) != 1 {
		t.Fatalf("tables: got %v, %v, want one", tables, err)
	}
	f, err := openTable(dir, tables[0].id)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	b := f.blocks[(i+len(f.blocks))%len(f.blocks)]
	block := make([]byte, b.len)
	if _, err := f.ReadAt(block, b.offset); err != nil {
		t.Fatal(err)
	}
	block[b.len/2] ^= 0x10
	if _, err := f.WriteAt(block, b.offset); err != nil {
		t.Fatal(err)
	}
	return 1 + len(blockKeys(block, b.first))
}

// compact makes Badger rewrite its tables.
func compact(t *testing.T, s *Store) {
	t.Helper()
	r := newResult()
	s.SetRetained("a", "dropped", text("m"), r)
	r.must(t)
	s.writing.Lock() // Badger refuses writes during the compaction
	defer s.writing.Unlock()
	if err := s.db.DropPrefix([]byte{kindRetained}); err != nil {
		t.Fatal(err)
	}
}

// TestDamagedBlock damages blocks of a table. Everything else must survive.
func TestDamagedBlock(t *testing.T) {
	for name, block := range map[string]int{"first": 0, "middle": 10, "last": -1} {
		t.Run(name, func(t *testing.T) {
			o := Options{Dir: t.TempDir()}
			const n = 1000
			mb := inTables(t, o, n)
			lost := damageTable(t, o.Dir, block)
			s := openQuietly(t, o)
			if got := len(seqs(t, s, mb)); got < n-lost {
				t.Errorf("entries: got %d, want %d without those of one block, %d", got, n, lost)
			}
			if next := s.NewMailbox(); next <= mb {
				t.Errorf("NewMailbox: got %d, which may be %d again", next, mb)
			}
			checkDamaged(t, s, mb, n-lost)
			closeStore(t, s)
		})
	}
}

// TestCompactDamaged damages a table while the Store works, just before it is compacted.
func TestCompactDamaged(t *testing.T) {
	o := Options{Dir: t.TempDir()}
	const n = 1000
	mb := inTables(t, o, n)
	s := openQuietly(t, o)
	defer closeStore(t, s)
	lost := damageTable(t, o.Dir, 10)
	compact(t, s)
	if got := len(seqs(t, s, mb)); got < n-lost || got == n {
		t.Errorf("entries after compaction: got %d, want %d without those of one block, %d", got, n, lost)
	}
	if err := s.Backup(t.Context(), new(bytes.Buffer)); !errors.Is(err, ErrDamaged) {
		t.Errorf("Backup: got %v, want %v", err, ErrDamaged)
	}
	if err := os.RemoveAll(filepath.Join(o.Dir, damagedDir)); err != nil {
		t.Fatal(err)
	}
	if err := s.Backup(t.Context(), new(bytes.Buffer)); err != nil {
		t.Errorf("Backup when somebody has dealt with it: got %v, want nil", err)
	}
}

// checkDamaged checks that Check reports the lost keys, and that a backup contains everything else
// and returns an error.
func checkDamaged(t *testing.T, s *Store, mb broker.Mailbox, least int) {
	t.Helper()
	r, err := s.Check(t.Context(), nil)
	if err != nil || r.Faults == 0 {
		t.Errorf("Check: got %d faults, %v, want some", r.Faults, err)
	}
	var b bytes.Buffer
	if err := s.Backup(t.Context(), &b); !errors.Is(err, ErrDamaged) {
		t.Errorf("Backup: got %v, want %v", err, ErrDamaged)
	}
	dir := filepath.Join(t.TempDir(), "restored")
	if err := Restore(t.Context(), dir, &b); err != nil {
		t.Fatal(err)
	}
	restored := openForTest(t, Options{Dir: dir})
	defer closeStore(t, restored)
	if got := len(seqs(t, restored, mb)); got < least {
		t.Errorf("entries of the backup: got %d, want at least %d", got, least)
	}
	if err := restored.Backup(t.Context(), new(bytes.Buffer)); err != nil {
		t.Errorf("Backup of what was restored: got %v, want nil", err)
	}
}

// TestDamagedMeta damages the block with the Store's own keys while the Store works. The keys must
// be written again, even if nothing else is written, so that the directory can be opened when
// somebody has dealt with the damage.
func TestDamagedMeta(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := Options{Dir: t.TempDir()}
		const n = 1000
		mb := inTables(t, o, n)
		s := openQuietly(t, o)
		damageTable(t, o.Dir, -1)
		if err := s.Backup(t.Context(), io.Discard); !errors.Is(err, ErrDamaged) {
			t.Errorf("Backup: got %v, want %v", err, ErrDamaged)
		}
		<-time.After(2 * pokeEvery)
		synctest.Wait() // for the tick at the same moment, which takes the keys from the journal to the database
		if err := os.RemoveAll(filepath.Join(o.Dir, damagedDir)); err != nil {
			t.Fatal(err)
		}
		image := copyDir(t, o.Dir) // the state after a crash
		closeStore(t, s)
		for _, dir := range []string{o.Dir, image} {
			s := openForTest(t, Options{Dir: dir})
			if next := s.NewMailbox(); next <= mb {
				t.Errorf("NewMailbox: got %d, which may be %d again", next, mb)
			}
			if got := len(seqs(t, s, mb)); got < n/2 {
				t.Errorf("entries: got %d, want nearly %d", got, n)
			}
			closeStore(t, s)
		}
	})
}
