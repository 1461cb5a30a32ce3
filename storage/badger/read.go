package badger

import (
	"fmt"
	"runtime/debug"
	"sync"
	"sync/atomic"

	bdb "github.com/dgraph-io/badger/v4"
)

// readerCount is the number of reads that run at the same time.
const readerCount = 4

// snapshot is the state of the database after a commit. Its holders share it; the last one to
// release it closes it.
type snapshot struct {
	txn  *bdb.Txn
	refs atomic.Int32
}

func newSnapshot(db *bdb.DB) *snapshot {
	s := &snapshot{txn: db.NewTransaction(false)}
	s.refs.Store(1)
	return s
}

func (s *snapshot) hold() *snapshot {
	s.refs.Add(1)
	return s
}

func (s *snapshot) release() {
	if s.refs.Add(-1) == 0 {
		s.txn.Discard()
	}
}

// readers run the queued reads. The queue has no limit of its own: each waking Session has only one
// read at a time.
type readers struct {
	mu     sync.Mutex
	cond   sync.Cond
	jobs   []readJob
	closed bool
}

type readJob struct {
	read func(*snapshot)
	snap *snapshot
}

func (r *readers) do(read func(*snapshot), snap *snapshot) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.jobs = append(r.jobs, readJob{read, snap})
	r.cond.Signal()
}

// loop runs reads until readers is closed and the queue is empty.
func (r *readers) loop() {
	for {
		r.mu.Lock()
		for len(r.jobs) == 0 && !r.closed {
			r.cond.Wait()
		}
		if len(r.jobs) == 0 {
			r.mu.Unlock()
			return
		}
		j := r.jobs[0]
		r.jobs[0] = readJob{}
		r.jobs = r.jobs[1:]
		r.mu.Unlock()
		j.read(j.snap)
		j.snap.release()
	}
}

func (r *readers) close() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.closed = true
	r.cond.Broadcast()
}

// read queues a read. get reads the result from a snapshot; done is then called with the error. If
// there is an error, get may not have been called, or may have panicked.
func (s *Store) read(o op, what string, get func(*snapshot) error, done func(error)) {
	if s.leads == nil {
		s.readAtOnce(o, what, get, done)
		return
	}
	s.readAtOnce(o, what, func(snap *snapshot) error { return readGate.pass(func() error { return get(snap) }) }, done)
}

// readAtOnce is read without a gate, in which a long walk would hold up other shards.
func (s *Store) readAtOnce(o op, what string, get func(*snapshot) error, done func(error)) {
	o.kind, o.cost = opRead, opCost
	if o.x == nil {
		o.x = new(opExtra)
	}
	o.x.read = s.reading(what, get, done)
	o.c = readRefused(done)
	s.q.push(&o, false)
}

// reading returns the function that a reader runs for a read.
func (s *Store) reading(what string, get func(*snapshot) error, done func(error)) func(*snapshot) {
	return func(snap *snapshot) {
		if err := s.deposed(); err != nil {
			done(err)
			return
		}
		s.counters.reads.Add(1)
		err := s.opts.hooks.fault(what)
		if err == nil {
			err = guard(func() error { return get(snap) })
		}
		if lost := s.deposed(); lost != nil {
			err = lost
		} else if err != nil {
			err = fmt.Errorf("%s: %w", what, err)
			s.failed(what, err)
		}
		done(err)
	}
}

// readRefused is the Commit of a read. It is called only if the read is refused because the Store
// is closed.
type readRefused func(error)

// Committed implements broker.Commit.
func (r readRefused) Committed(err error) { r(err) }

// guard runs f and returns a panic as an error. Badger panics when it finds a corrupt file. A file that
// is cut or can't be read causes a fault in its memory map.
func guard(f func() error) (err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if p := recover(); p != nil {
			suspicions.Add(1)
			err = fmt.Errorf("%w: %v", errCorrupt, p)
		}
	}()
	return f()
}
