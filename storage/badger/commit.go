package badger

import (
	"errors"
	"math"
	"time"
)

// batches is the number of batches in use: while one is filled and written, the Commits of another
// are called.
const batches = 3

// commitLoop runs the committer, the only goroutine that writes.
func (s *Store) commitLoop() {
	defer close(s.notes)
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	lim := s.bounds()
	for b := range s.free {
		if !s.next(b, lim, timer) {
			if s.leads == nil {
				s.letRead() // so that the journal is empty at the next start
			}
			return
		}
		s.commit(b)
		s.notes <- b
	}
}

// bounds returns the limits of a batch. They leave space in Badger's transactions for what a batch
// writes besides its operations, each of which may add a body. If that is not enough, the batch is
// written in two transactions.
func (s *Store) bounds() bounds {
	if s.leads != nil {
		return bounds{soft: s.opts.MaxBatch, hard: math.MaxInt, softBytes: copyBatch, hardBytes: math.MaxInt64}
	}
	count, size := s.db.MaxBatchCount(), s.db.MaxBatchSize()
	lim := bounds{soft: s.opts.MaxBatch, hard: int(count/2) - 8, softBytes: size / 4, hardBytes: size / 10 * 9}
	lim.soft = min(lim.soft, lim.hard)
	return lim
}

// next waits for operations and moves them into b. It returns false when the Store is closed and
// nothing is left to do.
//
// While operations are queued, next wakes up every half CommitDelay and takes those that were
// already there the last time. So each operation waits for at least half of CommitDelay, which is
// long enough for most cancellations, and at most for all of it.
func (s *Store) next(b *batch, lim bounds, timer *time.Timer) bool {
	q, half := s.q, s.opts.CommitDelay/2
	ticked, onBeat := time.Since(s.took) >= half && s.untilBeat() == 0, false
	for {
		q.mu.Lock()
		if ticked {
			q.aged, q.mark = q.mark, q.tail
		}
		aged := q.dueLocked()
		if onBeat || q.urgent > 0 || q.live >= q.many || q.closed || s.opts.CommitDelay < 0 {
			aged = q.tail
		}
		q.state = committing
		switch {
		case aged > q.head && q.limitLocked(aged) != q.head, q.look:
			q.takeLocked(b, lim, max(aged, q.head))
			q.look, q.mark = false, q.tail
			q.mu.Unlock()
			s.took = time.Now()
			return true
		case q.limitLocked(q.tail) != q.head:
			q.state = collecting
		case q.closed:
			q.mu.Unlock()
			return false
		default:
			q.state = idle
		}
		state := q.state
		q.mu.Unlock()
		if wait := s.untilBeat(); wait > 0 {
			ticked, onBeat = false, q.rest(state, timer, wait)
		} else {
			ticked, onBeat = q.rest(state, timer, half), false
		}
	}
}

// untilBeat returns how long a leader goes on collecting operations, or 0 if CommitDelay decides.
func (s *Store) untilBeat() time.Duration {
	if s.leads == nil || s.leads.backlog {
		return 0
	}
	return s.leads.beat.next(time.Now(), s.took)
}

// dueLocked returns the position before which operations have waited long enough. If the first of them
// must be committed together with younger ones, these are due as well: while pushes are acknowledged one
// after the other, there are always younger ones.
func (q *queue) dueLocked() uint64 {
	if spans := q.brackets.spans; q.aged > q.head && len(spans) > 0 && spans[0].start <= q.head {
		return max(q.aged, spans[0].end)
	}
	return q.aged
}

// rest waits until the queue needs the committer. While operations are being collected, it waits
// for d at most, and reports whether d has passed.
func (q *queue) rest(state waiting, timer *time.Timer, d time.Duration) (ticked bool) {
	if state == idle {
		<-q.wake
		return false
	}
	timer.Reset(d)
	select {
	case <-q.wake:
		return false
	case <-timer.C:
		return true
	}
}

// commit writes a batch and records the results. tellLoop passes them to the Commits.
func (s *Store) commit(b *batch) {
	if l := s.leads; l != nil {
		l.copy.mu.lock()
		defer l.copy.mu.unlock()
		l.copy.checkSpace(b.bytes)
		s.q.setFull(s.Refuses())
		defer l.committed(s.q, b, time.Now())
	} else {
		s.checkSpace(b.bytes)
	}
	w := writer{s: s, b: b}
	w.write()
	s.q.settled(b.bytes, !s.recent.empty())
	if s.space.left() == full {
		s.emptyJournal()
	}
	s.follow(b)
}

// readsBehind reports whether something will read the batch from the database after the commit; see
// follow.
func (s *Store) readsBehind(b *batch) bool {
	for i := range b.ops {
		switch o := &b.ops[i]; {
		case o.kind == opRead, o.kind == opDrop && o.mb != 0:
			return true
		case o.kind == opPurge && o.x.purge.last:
			if p := s.purging[o.mb]; p != nil && len(p.reads) > 0 {
				return true
			}
		}
	}
	return false
}

// follow starts everything that must read the database after the commit: reads, and the deletion of
// mailboxes.
func (s *Store) follow(b *batch) {
	var snap *snapshot
	take := func() *snapshot {
		if snap == nil {
			snap = newSnapshot(s.db)
		}
		return snap.hold()
	}
	for i := range b.ops {
		switch o := &b.ops[i]; {
		case o.kind == opRead:
			if p := s.purging[o.mb]; p != nil && o.mb != 0 {
				p.reads = append(p.reads, o.x.read)
				continue
			}
			s.readers.do(o.x.read, take())
		case o.kind == opDrop && o.mb != 0 && b.err(i) == nil:
			s.startPurge(o.mb, take())
		case o.kind == opOldest && b.err(i) == nil:
			if !s.findRecent(o.x.leaving) {
				s.readers.do(s.findStored(o.x.leaving), take())
				o.c = nil // findStored calls it
			}
		case o.kind == opGet && b.err(i) == nil:
			if !o.x.getting.fromRecent(s, o.x.key) {
				s.readers.do(o.x.getting.fromDatabase(s, o.x.key), take())
				o.c = nil // it calls done itself
			}
		case o.kind == opPurge && o.x.purge.last:
			p := s.purging[o.mb]
			delete(s.purging, o.mb)
			if p == nil {
				continue
			}
			for _, read := range p.reads {
				s.readers.do(read, take())
			}
		}
	}
	if snap != nil {
		snap.release()
	}
}

// tellLoop calls the Commits with the results of their operations, in order, while the committer
// continues.
func (s *Store) tellLoop() {
	for b := range s.notes {
		for i := range b.ops {
			o := &b.ops[i]
			if o.c != nil && o.kind != opRead { // a read reports its own result
				o.c.Committed(b.err(i))
			}
		}
		b.reset()
		s.free <- b
	}
}

func (b *batch) err(i int) error {
	if b.errs == nil {
		return nil
	}
	return b.errs[i]
}

// fail records err as the result of the operations [from, to).
func (b *batch) fail(from, to int, err error) {
	if b.errs == nil {
		b.errs = make([]error, len(b.ops))
	}
	for i := from; i < to; i++ {
		b.errs[i] = errors.Join(b.errs[i], err)
	}
}
