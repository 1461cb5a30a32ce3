package badger

import (
	"errors"
	"io/fs"
	"path/filepath"
	"time"
)

// Intervals of the work that upkeep does.
const (
	pokeEvery   = time.Second      // delete bodies, check the disk space
	expireEvery = time.Minute      // forget expired bodies, measure files
	gcEvery     = 10 * time.Minute // collect garbage in the value log
)

// gcFiles is how many files of the value log are rewritten at a time, at most. gcRatio is the share
// of garbage that a file must have.
const (
	gcFiles = 4
	gcRatio = 0.5
)

// upkeep does the Store's periodic work.
func (s *Store) upkeep() {
	every := s.opts.SyncEvery
	if s.opts.Sync != SyncInterval {
		every = time.Hour
	}
	sync, poke := time.NewTicker(every), time.NewTicker(pokeEvery)
	expire := time.NewTicker(expireEvery)
	defer func() {
		for _, t := range []*time.Ticker{sync, poke, expire} {
			t.Stop()
		}
	}()
	for {
		select {
		case <-s.done:
			return
		case <-sync.C:
			s.sync()
		case <-poke.C:
			s.q.poke()
			if s.scrub.lostMeta.Load() { // makes the committer write, which also writes the lost keys: see writer.meta
				s.q.push(&op{kind: opPut, cost: opCost, x: &opExtra{key: metaKey(metaLayout, ""), value: appendNumber(nil, layoutVersion)}}, false)
			}
		case <-expire.C:
			s.bodies.expire(s.clock.badgerNow())
		}
	}
}

// watchFiles keeps the figures about the files up to date.
func (s *Store) watchFiles() {
	every := time.NewTicker(expireEvery)
	defer every.Stop()
	for {
		s.measure()
		select {
		case <-s.done:
			return
		case <-every.C:
			if err := s.scrub.count(); err != nil {
				s.failed("count damage", err)
			}
		}
	}
}

// measure updates the sizes of the files. It counts the disk space they use, because Badger makes
// its logs larger than their contents.
func (s *Store) measure() {
	var lsm, vlog int64
	err := filepath.WalkDir(s.opts.Dir, func(path string, d fs.DirEntry, err error) error {
		if errors.Is(err, fs.ErrNotExist) {
			return nil // compacted meanwhile
		}
		if err != nil || d.IsDir() {
			return err
		}
		info, err := d.Info()
		if err != nil {
			return nil
		}
		if filepath.Ext(path) == ".vlog" {
			vlog += diskBytes(info)
		} else {
			lsm += diskBytes(info)
		}
		return nil
	})
	if err != nil {
		s.failed("measure", err)
		return
	}
	s.counters.lsmBytes.Store(lsm)
	s.counters.vlogBytes.Store(vlog)
}
