package badger

import (
	"errors"
	"time"

	bdb "github.com/dgraph-io/badger/v4"
)

// errStopped ends a scan when the Store is closed.
var errStopped = errors.New("stopped")

// scan counts the references to bodies in the snapshot taken at the start, while the Store already
// works. It deletes bodies without references, which a crash may leave. It also deletes the
// mailboxes of Sessions that expired while the Store was closed.
func (s *Store) scan() {
	snap := s.started
	defer snap.release()
	p := &pace{s: s, since: time.Now()}
	if s.leads != nil {
		p.delay = scanDelay
	}
	err := s.scanExpired(snap.txn, p)
	if err == nil {
		err = s.scanEntries(snap.txn, p)
	}
	s.counts.finish(err)
	if err == nil {
		err = s.scanBodies(snap.txn, p)
	}
	switch {
	case errors.Is(err, errStopped):
	case err != nil:
		s.failed("scan", err) // the older bodies remain until they expire
	default:
		s.q.forsake(s.bodies.scanned()...)
	}
}

// pace limits a scan to half of a processor.
type pace struct {
	s     *Store
	keys  int
	since time.Time     // start of the current stretch of work
	delay time.Duration // added to the next pause
}

// paceKeys is how many keys a scan reads between two pauses.
const paceKeys = 10_000

// scanDelay lets a new leader load the Sessions of a large shard before the scan competes with that.
const scanDelay = 3 * time.Second

// step must be called for each key. It returns an error when the Store is closed.
func (p *pace) step() error {
	if p.keys++; p.keys%paceKeys != 0 {
		return nil
	}
	select {
	case <-p.s.done:
		return errStopped
	case <-time.After(time.Since(p.since) + p.delay):
		p.since, p.delay = time.Now(), 0
		return nil
	}
}

func (s *Store) isClosed() bool {
	select {
	case <-s.done:
		return true
	default:
		return false
	}
}

// scanExpired deletes the mailboxes of Sessions that had expired when the Store was opened. The
// broker never learns about these Sessions, so it will not delete them.
func (s *Store) scanExpired(txn *bdb.Txn, p *pace) error {
	now := s.clock.base
	latest := uint64(now/1000) + uint64(recordSlack/time.Second) // see recordUntil
	for _, kind := range []byte{kindSession, kindLongSession} {
		err := s.each(txn, []byte{kind}, func(key, value []byte, item *bdb.Item) error {
			if err := p.step(); err != nil {
				return err
			}
			if until := item.ExpiresAt(); until == 0 || until > latest {
				return nil
			}
			_, r, err := s.clock.record(key, value)
			if err == nil && endedBy(r, now) && r.Mailbox != 0 {
				s.q.push(&op{kind: opDrop, cost: opCost, mb: r.Mailbox, x: new(opExtra)}, false)
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// scanEntries counts the references from entries.
func (s *Store) scanEntries(txn *bdb.Txn, p *pace) error {
	return s.each(txn, []byte{kindMailbox}, func(key, value []byte, _ *bdb.Item) error {
		if err := p.step(); err != nil {
			return err
		}
		mb, kind, _, err := splitMailbox(key)
		if err != nil || kind != mailboxEntry {
			return err
		}
		e, err := decodeEntry(value)
		if err == nil {
			s.counts.add(mb, e.size)
		}
		if err == nil && e.body != 0 {
			s.bodies.found(e.body, 1, 0)
		}
		return err
	})
}

// scanBodies counts the references from logs, and finds the stored bodies.
func (s *Store) scanBodies(txn *bdb.Txn, p *pace) error {
	err := s.each(txn, []byte{kindLog}, func(_, value []byte, _ *bdb.Item) error {
		body, _, err := decodeReference(value)
		if err == nil {
			s.bodies.found(body, 1, 0)
		}
		return err
	})
	if err != nil {
		return err
	}
	it := iterate(txn, []byte{kindBody})
	defer it.Close()
	for it.Rewind(); it.Valid(); it.Next() {
		if err := p.step(); err != nil {
			return err
		}
		id, err := numberOf(it.Item().Key())
		if err != nil {
			s.corrupt(it.Item().Key(), err)
			continue
		}
		s.bodies.found(id, 0, it.Item().ExpiresAt())
	}
	return nil
}
