package badger

import (
	"sync"

	"github.com/holdfast-mqtt/holdfast/broker"
)

// waiting is the state of the committer.
type waiting uint8

const (
	committing waiting = iota // it is working, and checks the queue before it waits
	idle                      // it waits for any operation
	collecting                // it waits a moment for more operations
)

// queue holds the operations that wait for the committer, in the order of the calls.
//
// Operation p, head <= p < tail, is ring[p&(len(ring)-1)]. A cancelled Append leaves a hole.
type queue struct {
	maxBytes int64
	many     int           // with this many operations the committer does not wait for more
	wake     chan struct{} // wakes the committer; holds one signal
	refusals chan struct{} // wakes refuseLoop; holds one signal

	mu         sync.Mutex
	ring       []op
	head, tail uint64
	aged, mark uint64 // operations before aged have waited for half of CommitDelay; those before mark will have, next time
	live       int    // operations that are not cancelled
	bytes      int64  // cost of these, and of operations taken and not settled yet
	pending    map[entryID]uint64
	brackets   brackets
	urgent     int      // number of reads, which are taken without delay
	gets       int      // number of reads of one value, which wait like writes
	rejected   []reject // for refuseLoop
	unneeded   []uint64 // bodies whose last reference was that of a cancelled Append
	look       bool     // the committer should run: to delete bodies, to check the disk space, or to write out recent
	recent     bool     // the database does not have all committed writes yet
	state      waiting
	full       error // why writes are refused; nil if they are not
	closed     bool  // no more operations are accepted
	ended      bool  // the Store's goroutines have ended
	cancelled  uint64
	refused    uint64
}

// reject is a Commit that must be called with an error.
type reject struct {
	c   broker.Commit
	err error
}

func newQueue(maxBytes int64, many int) *queue {
	return &queue{
		maxBytes: maxBytes, many: many, wake: make(chan struct{}, 1), refusals: make(chan struct{}, 1),
		ring: make([]op, smallQueue), pending: make(map[entryID]uint64),
	}
}

// push adds o. If o adds data to the Store and there is no space for it, push returns false and
// reports the reason to o.c.
func (q *queue) push(o *op, adds bool) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if err := q.refuse(o, adds); err != nil {
		q.refused++
		q.look = true
		q.rejectLocked(o.c, err)
		return false
	}
	if q.tail-q.head == uint64(len(q.ring)) {
		q.growLocked()
	}
	q.ring[q.tail&uint64(len(q.ring)-1)] = *o
	switch o.kind {
	case opAppend:
		q.pending[entryID{o.mb, o.seq}] = q.tail
	case opRead:
		q.urgent++
	case opGet:
		q.gets++
	}
	q.tail++
	q.live++
	q.bytes += int64(o.cost)
	q.nudgeLocked()
	return true
}

// reject reports an error to c, which may be nil.
func (q *queue) reject(c broker.Commit, err error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.rejectLocked(c, err)
}

func (q *queue) rejectLocked(c broker.Commit, err error) {
	if c != nil && q.ended {
		go c.Committed(err) // refuseLoop has ended
	} else if c != nil {
		q.rejected = append(q.rejected, reject{c, err})
		notify(q.refusals)
	}
	q.signalLocked(idle)
}

func notify(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// refuseLoop calls the Commits of refused operations. It does so even while the disk blocks the
// committer.
func (q *queue) refuseLoop() {
	for range q.refusals {
		q.mu.Lock()
		told, ended := q.rejected, q.ended
		q.rejected = nil
		q.mu.Unlock()
		for _, r := range told {
			r.c.Committed(r.err)
		}
		if ended {
			return
		}
	}
}

func (q *queue) refuse(o *op, adds bool) error {
	switch {
	case q.closed:
		return ErrClosed
	case !adds:
		return nil
	case q.full != nil:
		return q.full
	case q.bytes > 0 && q.bytes+int64(o.cost) > q.maxBytes:
		return errTooMuchPending
	}
	return nil
}

// nudgeLocked wakes the committer if there is work for it.
func (q *queue) nudgeLocked() {
	switch {
	case q.state == committing || q.limitLocked(q.tail) == q.head:
	case q.state == idle || q.urgent > 0 || q.live >= q.many:
		q.signalLocked(q.state)
	}
}

// signalLocked wakes the committer if it is in state s.
func (q *queue) signalLocked(s waiting) {
	if q.state != s || s == committing {
		return
	}
	q.state = committing
	notify(q.wake)
}

// longChain returns how many operations make a chain that may be split. Shorter ones are everyday work:
// one push to a group has hundreds.
func (q *queue) longChain() int { return min(64*q.many, 4096) }

// limitLocked returns the position up to which the committer may take operations, at most end.
//
// When many goroutines are busy, there may always be an open bracket that overlaps an earlier one:
// an endless chain. A long chain is therefore split where the earliest open bracket begins.
func (q *queue) limitLocked(end uint64) uint64 {
	limit := q.brackets.limit(q.head, end)
	if limit == q.head && q.tail-q.head >= uint64(q.longChain()) {
		limit = max(q.head, q.brackets.earliest(end))
	}
	return limit
}

func (q *queue) growLocked() {
	ring := make([]op, 2*len(q.ring))
	for p := q.head; p != q.tail; p++ {
		ring[p&uint64(len(ring)-1)] = *q.at(p)
	}
	q.ring = ring
}

// An empty queue with more than largeQueue places shrinks to smallQueue, to free the memory that a
// burst needed.
const (
	smallQueue = 256
	largeQueue = 32 << 10
)

func (q *queue) shrinkLocked() {
	if q.head == q.tail && len(q.ring) > largeQueue {
		q.ring = make([]op, smallQueue)
		q.pending = make(map[entryID]uint64)
	}
}

func (q *queue) at(p uint64) *op { return &q.ring[p&uint64(len(q.ring)-1)] }

// cancel removes an Append that the committer has not taken yet. The caller must call its Commit.
func (q *queue) cancel(id entryID) (o op, ok bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	p, ok := q.pending[id]
	if !ok {
		return op{}, false
	}
	delete(q.pending, id)
	at := q.at(p)
	o = *at
	*at = op{}
	if o.msg != nil && o.msg.ID != "" { // the Tracker's note that it was stored must not be committed without the note of its end
		q.brackets.keep(span{p, q.tail})
	}
	q.live--
	q.cancelled++
	q.bytes -= int64(o.cost)
	if q.live == 0 && len(q.brackets.open) == 0 {
		q.head = q.tail
		q.brackets.spans = q.brackets.spans[:0]
		q.shrinkLocked()
	}
	return o, true
}

// forsake asks the committer to delete bodies without references with its next write.
func (q *queue) forsake(ids ...uint64) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.unneeded = append(q.unneeded, ids...)
}

func (q *queue) begin() broker.Tx {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.brackets.begin(q.tail)
}

func (q *queue) end(tx broker.Tx) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.brackets.end(tx, q.tail) {
		q.nudgeLocked()
	}
}

// settled subtracts the cost of finished operations. recent reports whether the database does not
// have all committed writes yet.
func (q *queue) settled(bytes int64, recent bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.bytes -= bytes
	q.recent = recent
}

// setFull sets the reason why writes are refused. nil accepts them again.
func (q *queue) setFull(err error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.full = err
}

// close refuses all further operations. The committer ends when it has finished the queued ones.
func (q *queue) close() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.closed = true
	q.brackets.open = nil // open brackets will not be closed any more
	q.signalLocked(q.state)
}

// finish ends refuseLoop. Each later refusal is reported by a goroutine of its own.
func (q *queue) finish() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.ended = true
	notify(q.refusals)
}

// poke wakes an idle committer if there are bodies to delete, if writes were refused for lack of
// space, or if the database does not have all committed writes yet.
func (q *queue) poke() {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.look = q.full != nil || len(q.unneeded) > 0 || q.recent; q.look {
		q.signalLocked(idle)
	}
}
