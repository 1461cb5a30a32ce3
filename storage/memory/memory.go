// Package memory is a broker.Store without a disk. It is for tests, and for nodes whose Sessions
// need not survive the process. Every call takes effect and calls back before it returns.
package memory

import (
	"hash/maphash"
	"sync/atomic"
	"time"

	"github.com/tidwall/btree"

	"github.com/holdfast-mqtt/holdfast/broker"
)

// shards is the number of parts, each with its own lock, into which the Sessions are divided. The
// mailboxes have as many.
const shards = 32

// Store implements broker.Store. Create one with New. It is safe for concurrent use. Close does not
// delete the contents, so that a test may start a second Broker with the same Store.
type Store struct {
	now           func() time.Time
	mailboxNumber atomic.Uint64
	seed          maphash.Seed
	records       [shards]recordShard
	mailboxes     [shards]mailboxShard
	logs          logs
	retained      retained
	values        values
}

var _ broker.ValueStore = (*Store)(nil)

// New returns an empty store.
func New() *Store { return NewWithClock(time.Now) }

// NewWithClock returns an empty store that uses now to decide what has expired.
func NewWithClock(now func() time.Time) *Store {
	st := &Store{now: now, seed: maphash.MakeSeed()}
	for i := range shards {
		st.records[i].records = make(map[broker.SessionKey]*record)
		st.mailboxes[i].mailboxes = make(map[broker.Mailbox]*mailbox)
		st.mailboxes[i].cursors = make(map[broker.Mailbox]uint64)
	}
	st.logs.byApp = make(map[string]*appLog)
	st.BoundLogs(logMessages, logBytes)
	st.values.byApp = make(map[string]*btree.Map[string, value])
	st.retained.messages = make(map[retainedKey]*broker.Message)
	return st
}

// NewMailbox implements broker.Store.
func (st *Store) NewMailbox() broker.Mailbox { return broker.Mailbox(st.mailboxNumber.Add(1)) }

// Begin implements broker.Store. It does nothing: no data survives a crash, so none can be torn.
func (st *Store) Begin() broker.Tx { return 0 }

// End implements broker.Store.
func (st *Store) End(broker.Tx) {}

// Close implements broker.Store. It has nothing to wait for.
func (st *Store) Close() error { return nil }

// past reports whether the time t has come. A zero t means never.
func (st *Store) past(t time.Time) bool { return !t.IsZero() && !st.now().Before(t) }

// committed calls c, which may be nil, without an error.
func committed(c broker.Commit) {
	if c != nil {
		c.Committed(nil)
	}
}
