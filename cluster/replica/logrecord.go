package replica

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"os"
	"path/filepath"
	"sync"
)

// recordFile says what the other files of a log must contain. Without it, a log that has lost its end
// looks like one whose last write was torn by a crash.
//
// It has the fields of logFacts and a CRC-32C, all big endian, and fits into one sector. A fact is written
// when it is true on the disk, and needs no sync: an older record only demands less. A fact is withdrawn
// with a sync before it stops being true.
const recordFile = "synced"

// logFacts is the content of recordFile.
type logFacts struct {
	Entry uint64 // the log reaches this index

	Snapshot    uint64 // there is a snapshot with this index or a later one
	SnapshotSum uint32 // of that snapshot's term and members

	MetaKnown bool   // the next two are valid
	MetaSum   uint32 // CRC-32C of wal-meta.db, whose pages have no checksums
	MetaTx    uint64 // its last transaction
}

// logRecord is an open recordFile. It is safe for concurrent use.
type logRecord struct {
	path string

	mu    sync.Mutex // guards the rest
	facts logFacts
	file  *logFile // nil before the first update
}

// readRecord reads the record of the log in dir. If there is none, the log is new or from a release without
// records, and nothing is demanded of it.
func readRecord(dir string) (*logRecord, error) {
	r := &logRecord{path: filepath.Join(dir, recordFile)}
	return r, reading(r.path, func() error {
		b, err := os.ReadFile(r.path)
		if errors.Is(err, os.ErrNotExist) {
			return nil
		} else if err != nil {
			return err
		}
		n := len(b) - crc32.Size
		if n < 0 || binary.BigEndian.Uint32(b[n:]) != crc32.Checksum(b[:n], castagnoli) {
			return errors.New("it has a wrong checksum")
		}
		_, err = binary.Decode(b[:n], binary.BigEndian, &r.facts)
		return err
	})
}

func (r *logRecord) load() logFacts {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.facts
}

// update changes the facts and writes them.
func (r *logRecord) update(change func(*logFacts)) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	change(&r.facts)
	b, err := binary.Append(make([]byte, 0, 64), binary.BigEndian, &r.facts)
	if err != nil {
		return err
	}
	b = binary.BigEndian.AppendUint32(b, crc32.Checksum(b, castagnoli))
	if r.file != nil {
		_, err = r.file.File.WriteAt(b, 0)
		return err
	}
	f, err := os.OpenFile(r.path, os.O_WRONLY, 0)
	if errors.Is(err, os.ErrNotExist) { // a crash must not leave an empty one
		if err = os.WriteFile(r.path+".new", b, 0o600); err == nil {
			err = moveSafely(r.path+".new", r.path)
		}
		if err == nil {
			f, err = os.OpenFile(r.path, os.O_WRONLY, 0)
		}
	}
	if err != nil {
		return err
	}
	r.file = &logFile{File: f}
	_, err = f.WriteAt(b, 0)
	return err
}

// withdraw is update for a change that demands less.
func (r *logRecord) withdraw(change func(*logFacts)) error {
	if err := r.update(change); err != nil {
		return err
	}
	return r.file.Sync()
}

func (r *logRecord) close() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.file == nil {
		return nil
	}
	return r.file.Close()
}
