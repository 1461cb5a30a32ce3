package usage

import (
	"bufio"
	"encoding/binary"
	"errors"
	"io"
)

// entry is a level or an event in a report.
type entry struct {
	Key
	value int64
}

// maxEntries bounds a report. It has space for all levels.
const maxEntries = 2*int(Uptime)*maxLevels + maxEvents

var errReport = errors.New("malformed report")

// encode returns a report. The Keys must fit.
func encode(entries []entry) []byte {
	var b []byte
	for _, e := range entries {
		b = append(append(b, byte(e.Kind), byte(len(e.App))), e.App...)
		b = append(append(b, byte(len(e.Item))), e.Item...)
		b = binary.AppendUvarint(b, uint64(min(max(e.value, 0), maxValue)))
	}
	return append(b, 0)
}

// decode reads one report.
func decode(r *bufio.Reader) (entries []entry, err error) {
	for {
		kind, err := r.ReadByte()
		if err != nil || kind == 0 {
			return entries, err
		}
		e := entry{Key: Key{Kind: Kind(kind)}}
		if e.App, err = readName(r); err != nil {
			return nil, err
		}
		if e.Item, err = readName(r); err != nil {
			return nil, err
		}
		value, err := binary.ReadUvarint(r)
		if err != nil {
			return nil, err
		}
		if value > maxValue || len(entries) == maxEntries {
			return nil, errReport
		}
		e.value = int64(value)
		entries = append(entries, e)
	}
}

func readName(r *bufio.Reader) (string, error) {
	size, err := r.ReadByte()
	if err != nil {
		return "", err
	}
	name := make([]byte, size)
	_, err = io.ReadFull(r, name)
	return string(name), err
}

// nextReport returns what has happened since the last report. With all, it reads every level, also those for which
// nobody has called Changed.
func (t *Table) nextReport(all bool) []entry {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.nextMu.Lock()
	changed, entries := t.changed, t.events
	t.changed, t.events = nil, nil
	clear(t.eventAt)
	t.nextMu.Unlock()

	add := func(c *Count) {
		if own := c.Own(); c.key.Kind.isLevel() && c.sent.Swap(own) != own {
			if c.key.fits() {
				entries = append(entries, entry{c.key, own})
			} else {
				t.dropped.Add(1)
			}
		}
		c.forgetIfUnusedLocked()
	}
	for _, c := range changed {
		c.queued.Store(false)
		if t.counts[c.key.Kind][c.key] == c { // else it was forgotten, and another may have its place
			add(c)
		}
	}
	if all {
		for _, counts := range t.counts {
			for _, c := range counts {
				add(c)
			}
		}
	}
	return entries
}

// firstReport returns the levels as they were last reported.
func (t *Table) firstReport() (entries []entry) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, counts := range t.counts {
		for k, c := range counts {
			if n := c.sent.Load(); n != 0 && k.fits() {
				entries = append(entries, entry{k, n})
			}
		}
	}
	return entries
}
