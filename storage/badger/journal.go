package badger

import (
	"crypto/rand"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"hash/crc32"
	"os"
	"path/filepath"
	"strings"
)

// A journal is named journalPrefix, 16 random hexadecimal digits, journalSuffix. The name sorts
// before Badger's files, so a copy made in the order of names has no gap between the two.
const (
	journalPrefix = "000000-"
	journalSuffix = ".journal"
)

// Sizes of the journal in bytes. When the journal is full, its records go to the database and it
// starts again from the beginning. journalSize therefore also limits the memory for these records
// and how much a start must read.
const (
	journalSize = 64 << 20
	journalStep = 1 << 20 // step by which the file grows: syncing is faster when the file need not grow
)

// Each record of the journal is one batch:
//
//	mark (8); length of the changes (4); number (8); flags (1): 0 forced onto the disk before the next one was written; CRC-32C of
//	all but mark and itself (4); the changes, each 0 (1) key (string) until (uvarint) value (string), or 1 (1) key (string) if it is deleted
//
// The mark is the number in the file's name. Publishers do not know it, so no payload can pass for
// a record. Numbers of fixed width are big endian. Journal records and database commits share one
// sequence of numbers without a gap. The database stores the number of its last batch under "v j".
const (
	recordMark    = 8
	recordHeader  = recordMark + 4 + 8 + 1 + 4
	recordForced  = 1
	recordSet     = 0
	recordDeleted = 1
	recordFresh   = 2 // like recordSet, for a key that does not exist; only in the batches of a Copy
)

// errJournalFull means that the journal accepts no more records until they have gone to the
// database.
var errJournalFull = errors.New("journal is full")

// journal is a file to which batches are written before they go to the database. A record counts as
// safe once it is appended. Owned by the committer.
type journal struct {
	dir    string
	always bool     // each record is forced onto the disk
	f      *os.File // nil until the first record
	mark   []byte   // start of each record
	end    int64    // end of the last record
	size   int64    // size of the file
	most   int64    // maximum total size of the records
	last   uint64   // number of the last batch, in the journal or in the database
	buf    []byte   // the record being written
	force  func(*os.File) error
}

func newJournal(dir string, most int64, always bool) journal {
	mark := make([]byte, recordMark)
	_, _ = rand.Read(mark) // never fails
	return journal{dir: dir, most: most, always: always, mark: mark, force: (*os.File).Sync}
}

// append writes a record. With SyncAlways it also forces the record onto the disk.
func (j *journal) append(cs []change) error {
	size := j.end
	for i := range cs {
		size += int64(len(cs[i].key) + len(cs[i].value))
	}
	if size > j.most { // do not copy a large message in vain
		return errJournalFull
	}
	j.buf = appendRecord(j.buf[:0], j.mark, j.last+1, j.always, cs)
	n := int64(len(j.buf))
	if j.end+n > j.most {
		return errJournalFull
	}
	if err := j.grow(j.end + n); err != nil {
		return err
	}
	if _, err := j.f.WriteAt(j.buf, j.end); err != nil {
		return err
	}
	if cap(j.buf) > maxBuffer {
		j.buf = nil
	}
	if j.always {
		if err := j.force(j.f); err != nil {
			return err
		}
	}
	j.end += n
	j.last++
	return nil
}

// grow makes the file at least size bytes long. It creates the file if necessary.
func (j *journal) grow(size int64) error {
	if j.f == nil {
		f, err := os.OpenFile(filepath.Join(j.dir, journalPrefix+hex.EncodeToString(j.mark)+journalSuffix), os.O_RDWR|os.O_CREATE, 0o600)
		if err != nil {
			return err
		}
		if err := syncDir(j.dir); err != nil { // before any record in it counts as safe
			return errors.Join(err, f.Close())
		}
		j.f = f
	}
	for j.size < size {
		if _, err := j.f.WriteAt(make([]byte, journalStep), j.size); err != nil {
			return err
		}
		j.size += journalStep
	}
	return nil
}

// shrink frees the journal's disk space if it has no records.
func (j *journal) shrink() error {
	if j.size == 0 || j.end > 0 {
		return nil
	}
	j.size = 0
	return j.f.Truncate(0)
}

// close closes the journal. If done is true, the database has all records and the file is removed.
func (j *journal) close(done bool) error {
	if j.f == nil {
		return nil
	}
	err := j.f.Close()
	if done {
		err = errors.Join(err, os.Remove(j.f.Name()))
	}
	return err
}

// journalFiles returns the paths of the journals in a data directory.
func journalFiles(dir string) ([]string, error) {
	entries, err := os.ReadDir(dir)
	var paths []string
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), journalPrefix) && strings.HasSuffix(e.Name(), journalSuffix) {
			paths = append(paths, filepath.Join(dir, e.Name()))
		}
	}
	return paths, err
}

// appendRecord encodes a batch.
func appendRecord(b, mark []byte, number uint64, forced bool, cs []change) []byte {
	at := len(b)
	b = append(b, mark...)
	b = append(b, make([]byte, recordHeader-recordMark)...)
	for i := range cs {
		b = appendChange(b, &cs[i], recordSet)
	}
	h := b[at:]
	binary.BigEndian.PutUint32(h[8:], uint32(len(h)-recordHeader))
	binary.BigEndian.PutUint64(h[12:], number)
	if forced {
		h[20] = recordForced
	}
	binary.BigEndian.PutUint32(h[21:], recordSum(h))
	return b
}

// appendChange encodes a change. set is its kind, unless it is a deletion.
func appendChange(b []byte, c *change, set byte) []byte {
	if c.deleted {
		return appendBytes(append(b, recordDeleted), c.key)
	}
	return appendBytes(binary.AppendUvarint(appendBytes(append(b, set), c.key), c.until), c.value)
}

// recordSum returns the checksum of a record. The length in the record must be right.
func recordSum(r []byte) uint32 {
	return crc32.Update(crc32.Checksum(r[recordMark:21], castagnoli), castagnoli, r[recordHeader:])
}
