package badger

import (
	"sync/atomic"
	"time"
)

// LatencyBuckets are the upper bounds of the buckets of Stats.CommitLatency. The last bucket has no
// bound.
var LatencyBuckets = [...]time.Duration{
	250 * time.Microsecond, 500 * time.Microsecond, time.Millisecond, 2 * time.Millisecond, 4 * time.Millisecond,
	8 * time.Millisecond, 16 * time.Millisecond, 32 * time.Millisecond, 64 * time.Millisecond, 128 * time.Millisecond,
	256 * time.Millisecond, 512 * time.Millisecond, time.Second, 4 * time.Second,
}

// Stats contains counters since the Store was opened, and its present state.
type Stats struct {
	Batches   uint64 // commits
	Entries   uint64 // keys written or deleted
	Cancelled uint64 // Appends that were acknowledged before they were written
	Refused   uint64 // calls that got broker.ErrStoreFull or ErrClosed
	Reads     uint64
	Corrupt   uint64 // values left out because they are corrupt or their body is missing
	GCRuns    uint64 // value log files rewritten
	Errors    uint64 // failures of the disk or the database

	PendingOps   int
	PendingBytes int64 // bytes handed over and not committed yet
	Bodies       int   // messages with several recipients
	Full         bool  // the disk is full, so writes are refused
	Broken       bool  // the disk has failed; nothing is written until the Store is opened again
	Damaged      int   // places damaged by the disk that nobody has dealt with

	LSMBytes, VlogBytes int64 // size on disk, updated every minute

	// CommitLatency counts commits by duration. Bucket i has those of at most LatencyBuckets[i].
	CommitLatency [len(LatencyBuckets) + 1]uint64
	CommitTime    time.Duration // total time of all commits

	LastError   string // last failure of the disk or the database; "" if there was none
	LastErrorAt time.Time
}

// counters are the running totals behind Stats.
type counters struct {
	batches, entries, reads, corrupt, gcRuns atomic.Uint64
	errors                                   atomic.Uint64
	deleted                                  atomic.Uint64 // deleted keys
	walBytes                                 atomic.Uint64 // bytes as encoded by Badger, without its value log
	lsmBytes, vlogBytes                      atomic.Int64
	latency                                  [len(LatencyBuckets) + 1]atomic.Uint64
	commitTime                               atomic.Int64
	lastError                                atomic.Pointer[failure]
}

type failure struct {
	at   time.Time
	text string
}

func (c *counters) committed(d time.Duration) {
	c.batches.Add(1)
	c.commitTime.Add(int64(d))
	i := 0
	for i < len(LatencyBuckets) && d > LatencyBuckets[i] {
		i++
	}
	c.latency[i].Add(1)
}

// Stats returns the current figures. It is cheap and safe for concurrent use.
func (s *Store) Stats() Stats {
	c := &s.counters
	st := Stats{
		Batches: c.batches.Load(), Entries: c.entries.Load(), Reads: c.reads.Load(), Corrupt: c.corrupt.Load(), GCRuns: c.gcRuns.Load(),
		Errors: c.errors.Load(),
		Bodies: s.bodies.live(), Full: s.space.left() != plenty, Broken: s.broken.Load() != nil, Damaged: int(s.scrub.places.Load()),
		LSMBytes: c.lsmBytes.Load(), VlogBytes: c.vlogBytes.Load(), CommitTime: time.Duration(c.commitTime.Load()),
	}
	for i := range c.latency {
		st.CommitLatency[i] = c.latency[i].Load()
	}
	if f := c.lastError.Load(); f != nil {
		st.LastError, st.LastErrorAt = f.text, f.at
	}
	q := s.q
	q.mu.Lock()
	defer q.mu.Unlock()
	st.Cancelled, st.Refused, st.PendingOps, st.PendingBytes = q.cancelled, q.refused, q.live-q.urgent-q.gets, q.bytes // reads end in no commit
	return st
}
