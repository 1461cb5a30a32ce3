// Package usage adds up what the shards and nodes of a cluster use, so that a limit holds for all of them together.
//
// Each node has one [Table]. Its shards read each other's counts directly. Nodes report their counts to each other,
// and nobody waits for a report. There are two sorts of [Kind]:
//
//   - A level says how much is in use now, such as connections. The Table has the sum over all nodes.
//   - An event says that something was spent, such as requests. Each node puts it into its own token bucket.
//
// # Protocol
//
// Each node dials every other one, and writes reports. Nothing comes back. A report is a list of entries and a zero
// byte. An entry is the Kind as a byte, App and Item each with a byte of length, and the value as a uvarint. The
// first report on a connection has all levels, later ones those that have changed. Entries of an unknown Kind are
// skipped. The levels of a node end with its connection, or after 5 s without a report.
package usage

import (
	"sync"
	"sync/atomic"

	"github.com/holdfast-mqtt/holdfast/broker/metric"
)

// Kind says what is counted. The numbers are sent to other nodes, and must not change.
type Kind uint8

// Levels.
const (
	Term          Kind = iota + 1 // of a shard that the node serves; Item is the shard
	Connections                   // of an App
	Subscriptions                 // of an App
	Retained                      // messages of an App
	Queued                        // messages of an App
	QueuedBytes                   // of an App
	Receipts                      // of an App
	OldReceipts                   // of an App; Item is their period
	Requests                      // that are running; Item is the ID of their API key
	Members                       // of a Shared Subscription; Item is a hash of its Topic Filter
	Figure                        // about an App; Item is its topic below $SYS/broker
	Heap                          // bytes
	Uptime                        // seconds; Item is the node
)

// Events.
const (
	Messages      Kind = iota + 64 // that the clients of an App have published
	Bytes                          // of these
	KeyRequests                    // Item is the ID of their API key
	WrongPassword                  // Item is the user and the address
	WrongToken                     // likewise
	LogLevel                       // Item is the new level and who has asked for it
)

// Levels that protect the memory of one machine. They are not reported.
const (
	LingeringSessions Kind = iota + 128
	LingeringBytes
)

func (k Kind) isLevel() bool { return k >= Term && k <= Uptime }
func (k Kind) isEvent() bool { return k >= Messages && k <= LogLevel }

// Key names a count.
type Key struct {
	Kind      Kind
	App, Item string
}

// What is beyond these bounds is not reported, or not counted.
const (
	maxName   = 255     // bytes of App and of Item
	maxLevels = 1 << 16 // of one Kind, from one node
	maxEvents = 1 << 12 // Keys in one report
	maxValue  = 1 << 54 // so that no sum overflows
)

func (k Key) fits() bool { return len(k.App) <= maxName && len(k.Item) <= maxName }

// Table is a node's view of what the cluster uses. It is safe for concurrent use, and only Run blocks.
type Table struct {
	soon, now chan struct{} // ask for a report
	dropped   atomic.Uint64

	mu       sync.Mutex
	counts   map[Kind]map[Key]*Count
	peers    map[string]*peer // by name
	handlers map[Kind]func(Key, int64)

	nextMu  sync.Mutex // guards what the next report has; it may be locked with mu held
	changed []*Count
	events  []entry
	eventAt map[Key]int // index into events
}

// New returns an empty Table.
func New() *Table {
	return &Table{
		soon: make(chan struct{}, 1), now: make(chan struct{}, 1), eventAt: make(map[Key]int),
		counts: make(map[Kind]map[Key]*Count), peers: make(map[string]*peer), handlers: make(map[Kind]func(Key, int64)),
	}
}

// Elsewhere returns the sum of a level over the other nodes. A nil Table has none.
func (t *Table) Elsewhere(k Key) int64 {
	if t == nil {
		return 0
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if c := t.counts[k.Kind][k]; c != nil {
		return c.remote.Load()
	}
	return 0
}

// Totals returns the levels of a Kind that are not 0, for the whole cluster.
func (t *Table) Totals(kind Kind) map[Key]int64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	totals := make(map[Key]int64, len(t.counts[kind]))
	for k, c := range t.counts[kind] {
		if n := c.Total(); n != 0 {
			totals[k] = n
		}
	}
	return totals
}

// Spend tells the other nodes of an event. burst is how much may be spent at once: the report leaves early if it has
// a large part of that. A nil Table tells nobody.
func (t *Table) Spend(k Key, n, burst int64) {
	if t == nil {
		return
	}
	t.nextMu.Lock()
	i, ok := t.eventAt[k]
	if !ok {
		if len(t.events) >= maxEvents || !k.fits() {
			t.nextMu.Unlock()
			t.dropped.Add(1)
			return
		}
		i, t.eventAt[k] = len(t.events), len(t.events)
		t.events = append(t.events, entry{Key: k})
	}
	t.events[i].value += n
	n = t.events[i].value
	t.nextMu.Unlock()
	if !ok {
		signal(t.soon)
	}
	if n*urgentPart >= burst {
		signal(t.now)
	}
}

// OnSpent makes f hear the events of a Kind that happen on other nodes. f may be called concurrently, and must not
// block. A nil Table has no events.
func (t *Table) OnSpent(kind Kind, f func(k Key, n int64)) {
	if t == nil {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.handlers[kind] = f
}

// Measure implements [metric.Source].
func (t *Table) Measure(s *metric.Set) {
	t.mu.Lock()
	defer t.mu.Unlock()
	nodes := 1
	for _, p := range t.peers {
		if p.counted {
			nodes++
		}
	}
	s.Gauge("cluster_usage_nodes", "Nodes whose usage this node counts for limits and $SYS, itself included.").Add(float64(nodes))
	s.Counter("cluster_usage_dropped_total", "Counts and reports of usage that were left out, because there were too many or a node did not read them.").
		Count(t.dropped.Load())
}

func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
