package badger

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// record is a record found in a journal.
type record struct {
	number  uint64
	forced  bool
	changes []byte
	end     int // offset of the next record
}

// readRecord returns the record that begins at an offset. ok is false if there is no whole one.
func readRecord(b, mark []byte, at int) (r record, ok bool) {
	h := b[at:]
	if len(h) < recordHeader || !bytes.HasPrefix(h, mark) || h[20]&^recordForced != 0 {
		return r, false
	}
	n := int64(binary.BigEndian.Uint32(h[8:]))
	if n > int64(len(h)-recordHeader) {
		return r, false
	}
	h = h[:recordHeader+n]
	if binary.BigEndian.Uint32(h[21:]) != recordSum(h) {
		return r, false
	}
	return record{
		number: binary.BigEndian.Uint64(h[12:]), forced: h[20] == recordForced, changes: h[recordHeader:], end: at + len(h),
	}, true
}

// decodeChanges decodes the changes in a record. Their values point into b.
func decodeChanges(b []byte) ([]change, error) { return appendDecoded(nil, b) }

// appendDecoded is like decodeChanges, but appends to cs.
func appendDecoded(cs []change, b []byte) ([]change, error) {
	for d := (decoder{b: b}); len(d.b) > 0; {
		var c change
		switch kind := d.byte(); kind {
		case recordSet, recordFresh:
			c.fresh = kind == recordFresh
			c.key, c.until, c.value = d.string(), d.uvarint(), d.bytes()
		case recordDeleted:
			c.key, c.deleted = d.string(), true
		default:
			d.fail()
		}
		if c.key == "" {
			d.fail()
		}
		if d.bad {
			return nil, errCorrupt
		}
		cs = append(cs, c)
	}
	return cs, nil
}

// readJournal calls f for each record after number last, in order. lost is the number of records in
// between that the disk has damaged.
//
// Behind the last record there may be remains of older ones, with smaller numbers. If there is a
// gap and the records were not forced onto the disk one by one, a loss of power has caused it. The
// journal then ends at the gap, so that exactly the writes up to some moment are kept.
func readJournal(b, mark []byte, last uint64, f func(record) error) (lost uint64, err error) {
	next := last + 1
	if first, ok := readRecord(b, mark, 0); ok && last == 0 { // the disk may have damaged the number in the database
		next = first.number
	}
	for at := 0; at < len(b); {
		r, ok := readRecord(b, mark, at)
		if !ok {
			skip := bytes.Index(b[at+1:], mark)
			if skip < 0 {
				return lost, nil
			}
			at += 1 + skip
			continue
		}
		at = r.end
		switch {
		case r.number < next:
			continue
		case r.number > next && !r.forced:
			return lost, nil
		}
		lost += r.number - next
		if err := f(r); err != nil {
			return lost, err
		}
		next = r.number + 1
	}
	return lost, nil
}

// replayChanges is how many changes go to the database at a time. The last batch may exceed it.
const replayChanges = 100_000

// replay writes the journal that a crash has left to the database, and then removes it.
func (s *Store) replay() error {
	txn := s.db.NewTransaction(false)
	defer txn.Discard()
	last, err := getNumber(txn, metaKey(metaJournal, ""))
	if err != nil {
		return err
	}
	s.recent.clear()
	s.journal = newJournal(s.opts.Dir, s.opts.hooks.journal, s.opts.Sync == SyncAlways)
	s.journal.last = last
	paths, err := journalFiles(s.opts.Dir)
	if err != nil {
		return err
	}
	ours, err := getNumber(txn, metaKey(metaLeaseIs, ""))
	if err != nil {
		return err
	}
	lease, err := getNumber(txn, metaKey(metaLease, ""))
	if err != nil {
		return err
	}
	stale := lease > ours && s.scrub.places.Load() == 0 // the disk may have damaged the numbers; then they prove nothing
	for _, path := range paths {
		replay := s.replayFile
		if stale {
			replay = s.setAside
		}
		if err := replay(path, last); err != nil {
			return fmt.Errorf("replay %s: %w", path, err)
		}
	}
	if lease <= ours {
		return nil
	}
	_, err = s.inOrder([]change{{key: leaseKey, write: write{value: appendNumber(nil, lease)}}}, s.journal.last)
	return err
}

// setAside keeps a journal with the damaged data instead of replaying it. A version without a
// journal has used the directory since. A replay would undo its changes and assign numbers twice.
func (s *Store) setAside(path string, _ uint64) error {
	b, err := os.ReadFile(path)
	if err != nil || len(b) == 0 {
		return errors.Join(err, os.Remove(path))
	}
	s.log.Error("an older version has used the data directory after a crash: what the journal had is lost", "dir", s.opts.Dir, "file", filepath.Base(path))
	return errors.Join(keepDamage(s.opts.Dir, filepath.Base(path), 0, nil, b), s.scrub.count(), os.Remove(path))
}

// replayFile replays one journal. There are several only if a crash came after a new one was
// created and before the old one was removed.
func (s *Store) replayFile(path string, last uint64) error {
	digits := strings.TrimSuffix(strings.TrimPrefix(filepath.Base(path), journalPrefix), journalSuffix)
	mark, err := hex.DecodeString(digits)
	if err != nil || len(mark) != recordMark {
		return nil // not a journal of ours
	}
	b, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	batches := 0
	var cs []change // from several batches, because each transaction is forced onto the disk
	lost, err := readJournal(b, mark, last, func(r record) error {
		more, err := decodeChanges(r.changes)
		if err != nil { // the checksum was right, so a later version has written it
			return ErrLayout
		}
		batches++
		s.journal.last = r.number
		if cs = append(cs, more...); len(cs) < replayChanges {
			return nil
		}
		_, err = s.inOrder(cs, last) // after another crash the whole replay is repeated
		cs = cs[:0]
		return err
	})
	if err != nil {
		return err
	}
	if batches > 0 {
		if _, err := s.inOrder(cs, s.journal.last); err != nil {
			return err
		}
		s.log.Info("journal replayed", "dir", s.opts.Dir, "batches", batches)
	}
	if lost > 0 {
		s.log.Error("journal is damaged, messages are lost", "dir", s.opts.Dir, "batches", lost)
		err := errors.Join(keepDamage(s.opts.Dir, filepath.Base(path), 0, nil, b), s.scrub.count())
		if err != nil {
			return err
		}
	}
	if s.opts.Sync == SyncInterval {
		if _, err := syncLogs(s.opts.Dir, syncedLogs{}, s.opts.hooks.force); err != nil {
			return err
		}
	}
	return os.Remove(path)
}
