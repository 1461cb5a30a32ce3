package badger

import (
	"fmt"
	"time"
)

// CopyLog is the replicated log of a shard, as its leader sees it. It must be safe for concurrent use.
type CopyLog interface {
	// Append blocks until the batch is committed, and returns its index. The leader's Copy has the
	// batch then, without Apply. After an error the leadership has ended. If the batch is committed
	// after all, it must be passed to Apply.
	Append(batch []byte) (index uint64, err error)
	// Err returns why the leadership has ended, or nil.
	Err() error
	// End ends the leadership.
	End(why error)
	// Full reports whether too few copies have space for more data.
	Full() bool
}

// leading connects a Store to the Copy that it leads.
type leading struct {
	copy *Copy
	log  CopyLog

	// Owned by the committer.
	beat    beat
	calls   uint64 // that the queue had got after the last batch
	backlog bool   // the last batch was full
}

// committed records what a batch has taken.
func (l *leading) committed(q *queue, b *batch, began time.Time) {
	took := time.Since(began)
	q.mu.Lock()
	calls := q.tail - l.calls // cancelled ones included
	q.mu.Unlock()
	if l.calls += calls; calls < 4 { // a few callers that each wait for their last write would only get slower
		took = 0
	}
	l.beat.observe(took)
	l.backlog = b.bytes >= copyBatch
}

// Lead returns a Store that writes through log. The Copy must have all committed batches. The Store
// must be closed before the next call.
func (c *Copy) Lead(log CopyLog) (*Store, error) {
	c.mu.lock()
	defer c.mu.unlock()
	if err := c.flushLocked(); err != nil {
		return nil, err
	}
	clear(c.base.recent.bare)
	s := &Store{database: c.base.database, leads: &leading{copy: c, log: log}}
	if err := guard(s.init); err != nil {
		return nil, fmt.Errorf("read %s: %w", s.opts.Dir, err)
	}
	s.prepare()
	s.q.many = max(s.opts.MaxBatch/4, 1)
	s.q.setFull(s.Refuses())
	s.q.countOn(c.base.q)
	s.start()
	c.leader.Store(s)
	return s, nil
}

// resign is the end of Close for a leader. The Copy closes the database.
func (s *Store) resign() {
	s.tools.Lock()
	defer s.tools.Unlock()
	s.leads.copy.base.q.countOn(s.q)
	s.leads.copy.leader.Store(nil)
}

// countOn continues the counters of another queue.
func (q *queue) countOn(from *queue) {
	from.mu.Lock()
	cancelled, refused := from.cancelled, from.refused
	from.mu.Unlock()
	q.mu.Lock()
	defer q.mu.Unlock()
	q.cancelled, q.refused = cancelled, refused
}

// deposed returns why a leader's Store can neither read nor write any more, or nil.
func (s *Store) deposed() error {
	l := s.leads
	if l == nil {
		return nil
	}
	if err := l.copy.base.mayWrite(); err != nil {
		l.log.End(err)
	}
	return l.log.Err()
}

// save is Store.save for a leader. The changes are in recent, where nobody sees them as long as the
// committer holds the Copy's mutex.
func (l *leading) save(changes []change, direct bool) (safe int, err error) {
	c := l.copy
	if len(changes) > 0 {
		index, err := l.log.Append(encodeBatch(changes))
		if err != nil {
			c.base.recent.revert(changes)
			return 0, err
		}
		c.high = max(c.high, index)
	}
	if direct || c.base.recent.bytes >= copyRecent {
		if err := c.flushLocked(); err != nil { // the changes are safe, but reads would miss them
			l.log.End(err)
		}
	}
	return len(changes), nil
}

// encodeBatch encodes changes as in a record of the journal, but marks keys that do not exist yet. So
// no copy writes a message to its database that is soon acknowledged.
func encodeBatch(changes []change) []byte {
	size := 0
	for i := range changes {
		size += len(changes[i].key) + len(changes[i].value) + 12
	}
	b := make([]byte, 0, size)
	for i := range changes {
		c, set := &changes[i], byte(recordSet)
		if c.fresh && !c.had { // with had, fresh is only true of this node's database
			set = recordFresh
		}
		b = appendChange(b, c, set)
	}
	return b
}
