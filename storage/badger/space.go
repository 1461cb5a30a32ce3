package badger

import (
	"fmt"
	"os"
	"sync/atomic"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker"
)

// The free disk space is checked again after spaceEvery or after spaceBytes were written.
const (
	spaceEvery = 100 * time.Millisecond
	spaceBytes = 16 << 20
)

// spaceLeft says what the Store may still write.
type spaceLeft uint32

const (
	plenty  spaceLeft = iota
	full              // only deletions
	reserve           // nothing at all
)

// space watches the free disk space. Badger writes through memory maps. If the disk became really
// full, the process would die with SIGBUS, so that must never happen. Owned by the committer,
// except for state.
type space struct {
	checked time.Time
	written int64 // bytes written since then
	state   atomic.Uint32
}

func (s *space) left() spaceLeft { return spaceLeft(s.state.Load()) }

// checkSpace updates the state of the disk, unless it was checked recently.
func (s *Store) checkSpace(writing int64) {
	sp := &s.space
	now := time.Now()
	sp.written += writing
	if now.Sub(sp.checked) < spaceEvery && sp.written < spaceBytes {
		return
	}
	sp.checked, sp.written = now, 0
	free, err := s.opts.hooks.free(s.opts.Dir)
	if err != nil {
		s.failed("statfs", err)
		return
	}
	was := sp.left()
	is := spaceFor(was, free, s.opts.MinFree)
	if was == is {
		return
	}
	sp.state.Store(uint32(is))
	switch {
	case is == plenty:
		s.q.setFull(nil)
		s.log.Info("disk has room again", "dir", s.opts.Dir, "free_bytes", free)
	case was == plenty:
		s.q.setFull(errDiskFull)
		s.log.Error("disk is full, nothing is stored any more", "dir", s.opts.Dir, "free_bytes", free, "min_free_bytes", s.opts.MinFree)
	}
}

// spaceFor returns the new state for a number of free bytes. Leaving a state takes an eighth more
// free space than entering it did, so that the state does not flip back and forth.
func spaceFor(was spaceLeft, free, minFree int64) spaceLeft {
	more := func(limit int64, below bool) int64 {
		if below {
			return limit + minFree/8
		}
		return limit
	}
	switch {
	case free < more(minFree/4, was == reserve):
		return reserve
	case free < more(minFree, was != plenty):
		return full
	}
	return plenty
}

// lacks reports whether fewer than so many bytes are free now.
func (s *Store) lacks(bytes int64) bool {
	free, err := s.opts.hooks.free(s.opts.Dir)
	return err == nil && free < bytes
}

// The space that Badger needs to open and to close a directory, apart from that for its logs.
const (
	openBytes  = 16 << 20
	closeBytes = 1 << 20
)

// logBytes returns the disk space of the logs that Badger has yet to turn into tables.
func logBytes(dir string) (bytes int64, err error) {
	logs, err := logFiles(dir, ".mem")
	for _, l := range logs {
		if info, err := os.Stat(l.path); err == nil {
			bytes += diskBytes(info)
		}
	}
	return bytes, err
}

// spaceToOpen returns an error if the disk is too full to open a data directory. When Badger opens,
// it writes headers and turns its logs into tables of the same size. It does so through memory
// maps, so the process would die if the disk became full.
func spaceToOpen(o Options) error {
	free, err := o.hooks.free(o.Dir)
	if err != nil {
		return err
	}
	logs, err := logBytes(o.Dir)
	if err != nil {
		return err
	}
	journals, err := journalFiles(o.Dir)
	if err != nil {
		return err
	}
	need := openBytes + logs
	for _, path := range journals {
		if info, err := os.Stat(path); err == nil {
			need += diskBytes(info)
		}
	}
	if free < need {
		return fmt.Errorf("%w: %d MiB are free, and %d MiB are needed to open it", ErrNoSpace, free>>20, (need-1)>>20+1)
	}
	return nil
}

var _ broker.Refuser = (*Store)(nil)

// Refuses implements broker.Refuser.
func (s *Store) Refuses() error {
	switch broken := s.broken.Load(); {
	case broken != nil:
		return *broken
	case s.space.left() != plenty, s.leads != nil && s.leads.log.Full():
		return errDiskFull
	}
	return nil
}
