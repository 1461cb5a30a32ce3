package badger

import (
	"log/slog"
	"os"
	"sync"
	"sync/atomic"
	"time"

	bdb "github.com/dgraph-io/badger/v4"

	"github.com/holdfast-mqtt/holdfast/broker"
)

// leaseSize is how many numbers are reserved at a time.
const leaseSize = 1_000_000

// database is an open data directory. The Stores that lead a Copy use the same one, one after the
// other.
type database struct {
	// Static.
	opts  Options
	log   *slog.Logger
	lock  *os.File
	db    *bdb.DB
	scrub *scrubber

	counters counters
	space    space
	faults   faultLog
	broken   atomic.Pointer[error] // why nothing is written any more; nil if writes work
	writing  sync.Mutex            // held during all writes to the database, except those of its own collection
	recent   recent                // owned by the committer; in a Copy, guarded by its mutex
}

// Store implements broker.Store. Create one with Open. It is safe for concurrent use.
type Store struct {
	// Static.
	*database
	leads  *leading // nil on a single node
	copy   *Copy    // set if this is the base of a Copy
	clock  *clock
	q      *queue
	bodies *bodies
	cache  *cache
	logs   logs

	number atomic.Uint64 // next number for a mailbox, a body or a place in a log
	parted sync.Map      // mailboxes that may have parts of receipts; see dropParts

	// Owned by the committer.
	took      time.Time // time at which it took its last batch
	lease     uint64    // lower numbers are reserved in the database
	timeSaved int64     // last stored time, in ms since 1970
	purging   map[broker.Mailbox]*purging
	buffer    []byte   // memory for the values of the next batch
	changes   []change // memory for the changes of the next batch
	journal   journal

	synced    syncedLogs // owned by upkeep
	reclaimer reclaimer

	readers readers
	purges  purges
	notes   chan *batch // committed batches for tellLoop
	free    chan *batch // batches for the committer to fill
	done    chan struct{}
	workers sync.WaitGroup // all goroutines except those in commits
	commits sync.WaitGroup // the committer and tellLoop
	started *snapshot      // state at the start, for the scan
	counts  boxCounts      // sizes of the mailboxes, from the scan
	tools   sync.RWMutex   // read-locked by tools while they read; Close waits for them
	closing sync.Once
	closed  error
}

var (
	_ broker.ValueStore     = (*Store)(nil)
	_ broker.SessionLender  = (*Store)(nil)
	_ broker.MailboxCounter = (*Store)(nil)
)

// newNumber returns a number that was never assigned before. The lease covers it before anything
// with that number is written.
func (s *Store) newNumber() uint64 { return s.number.Add(1) - 1 }

// NewMailbox implements broker.Store.
func (s *Store) NewMailbox() broker.Mailbox { return broker.Mailbox(s.newNumber()) }

// Begin implements broker.Store.
func (s *Store) Begin() broker.Tx { return s.q.begin() }

// End implements broker.Store.
func (s *Store) End(tx broker.Tx) { s.q.end(tx) }

// SaveSession implements broker.Store.
func (s *Store) SaveSession(key broker.SessionKey, r *broker.SessionRecord, c broker.Commit) {
	value := s.clock.appendRecord(nil, key, r)
	s.q.push(&op{kind: opPut, cost: costOf(len(value)), c: c, x: &opExtra{
		key: sessionKey(key), value: value, until: recordUntil(r), what: kindSession, names: []string{key.App, key.ClientID},
	}}, true)
}

// DeleteSession implements broker.Store.
func (s *Store) DeleteSession(key broker.SessionKey, mb broker.Mailbox, c broker.Commit) {
	s.q.push(&op{kind: opDrop, cost: opCost, mb: mb, c: c, x: &opExtra{
		key: sessionKey(key), what: kindSession, names: []string{key.App, key.ClientID},
	}}, false)
}

// DeleteMailbox implements broker.Store.
func (s *Store) DeleteMailbox(mb broker.Mailbox, c broker.Commit) {
	s.q.push(&op{kind: opDrop, cost: opCost, mb: mb, c: c, x: new(opExtra)}, false)
}

// Append implements broker.Store.
func (s *Store) Append(mb broker.Mailbox, e *broker.Entry, c broker.Commit) {
	o := op{kind: opAppend, flags: entryFlags(e), cost: opCost, mb: mb, seq: e.Seq, msg: e.Message, c: c}
	if e.Log != 0 || len(e.SubscriptionIDs) > 0 || e.Group != "" || e.Urgent {
		o.x = &opExtra{entry: &entryExtra{log: e.Log, ids: append([]uint32(nil), e.SubscriptionIDs...), group: e.Group, urgent: e.Urgent}}
	}
	if body := e.Message.Body; body != nil {
		o.body = s.bodies.hold(body)
		o.flags |= entryReference
	} else {
		o.cost = costOf(e.Message.Size())
	}
	if !s.q.push(&o, true) && o.body != nil {
		s.drop(o.body.id)
	}
}

// drop releases a reference to a body that turned out not to be needed.
func (s *Store) drop(id uint64) {
	if s.bodies.release(id) {
		s.q.forsake(id)
	}
}

// Remove implements broker.Store.
func (s *Store) Remove(mb broker.Mailbox, seq uint64, body *broker.Body) {
	if o, ok := s.q.cancel(entryID{mb, seq}); ok {
		if o.body != nil {
			s.drop(o.body.id)
		}
		if o.c != nil {
			o.c.Committed(nil)
		}
		return
	}
	o := op{kind: opRemove, cost: opCost, mb: mb, seq: seq}
	if body != nil {
		o.x = &opExtra{id: body.ID.Load()}
	}
	s.q.push(&o, false)
}

// Released implements broker.Store.
func (s *Store) Released(mb broker.Mailbox, seq uint64, c broker.Commit) {
	s.q.push(&op{kind: opReleased, cost: opCost, mb: mb, seq: seq, c: c}, false)
}

// SetCursor implements broker.Store.
func (s *Store) SetCursor(mb broker.Mailbox, seq uint64) {
	s.q.push(&op{kind: opPut, cost: opCost, mb: mb, x: &opExtra{key: cursorKey(mb), value: appendNumber(nil, seq)}}, false)
}

// SetRetained implements broker.Store.
func (s *Store) SetRetained(app, name string, m *broker.Message, c broker.Commit) {
	o := op{kind: opDelete, cost: opCost, c: c, x: &opExtra{
		key: retainedKey(app, name), what: kindRetained, names: []string{app, name},
	}}
	if m == nil {
		s.q.push(&o, false)
		return
	}
	o.kind = opPut
	if isLong(app, name) {
		o.x.value = appendBytes(appendBytes(nil, app), name)
	}
	o.x.value = s.clock.appendMessage(o.x.value, m)
	if !m.Expires.IsZero() {
		o.x.until = s.clock.encode(m.Expires)/1000 + 1
		o.x.until = max(o.x.until, s.clock.until(s.clock.badgerNow(), m))
	}
	o.cost = costOf(len(o.x.value))
	s.q.push(&o, true)
}
