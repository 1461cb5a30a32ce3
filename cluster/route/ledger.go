package route

import (
	"math/bits"
	"strings"
	"time"

	"github.com/cespare/xxhash/v2"
	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/broker/fifo"
	"github.com/holdfast-mqtt/holdfast/cluster/shard"
)

const (
	// lease is how long a node relies on the routes of a shard from which it hears nothing. It is longer than
	// an election. It is part of the protocol: all nodes must agree on it.
	lease = 10 * time.Second
	// leaseEnded is when a lease has ended even on a clock that is slow.
	leaseEnded = lease + lease/20
	// maxAnnouncing bounds the calls that wait until routes are known. Further ones are refused.
	maxAnnouncing = 100_000
)

// filter is a Topic Filter of an App that has wildcards or is shared. Others are known by their hash.
type filter struct{ app, text string }

func isGroup(text string) bool { return strings.HasPrefix(text, "$share/") }

func hashOf(app, name string) uint64 {
	return bits.RotateLeft64(xxhash.Sum64String(app), 1) ^ xxhash.Sum64String(name)
}

// ledger knows what a shard has subscribed to, tells the nodes, and knows who has heard it.
type ledger struct {
	shard    int
	term     uint64
	exact    map[uint64]uint32 // subscriptions by hash
	wide     map[filter]int    // subscriptions
	weights  map[filter]uint64 // of Shared Subscriptions: 1 + the members that are connected
	watchers map[sink]*watcher

	version uint64 // number of the last change; 1 stands for the beginning
	added   uint64 // number of the last change that added a route
	spread  uint64 // number of the last change that all nodes have had, or that a quorum has saved
	barrier uint64 // what a leader reports counts only from this change on: see distrust
	settled uint64 // number of the last change that no publisher can miss; settled <= spread <= version
	leaders []listener
	waiting fifo.Queue[announcing]
	timed   int // so many of the first in waiting have spread
}

// watcher is what a node has reported on its present connection.
type watcher struct {
	node       string // "" before its first report
	has, saved uint64 // numbers of the last changes that it has in RAM, and counts on disk
}

// report is the content of a have frame.
type report struct {
	position
	leads shard.Set
	saved uint64
}

// report decodes a have frame after its shard. A node from before quorumVersion saves nothing. It counts as
// if it did, since no node is a witness while it is a member.
func (f *fields) report(shards int) report {
	r := report{position: f.position(), leads: shard.Set(f.number()) & shard.All(shards)}
	if r.saved = r.version; len(f.b) > 0 {
		r.saved = min(f.number(), r.version)
	}
	return r
}

// listener is what a ledger knows of the leader of a shard.
type listener struct {
	has   uint64        // number of the last change that it has
	heard time.Duration // it has no lease from after this time
}

// announcing waits until a change has spread, and all leaders have it.
type announcing struct {
	version uint64
	since   time.Duration // when it was seen to have spread
	commit  broker.Commit
}

func newLedger(n, shards int, term uint64, now time.Duration) *ledger {
	l := &ledger{
		shard: n, term: term, version: 1, added: 1, leaders: make([]listener, shards),
		exact: make(map[uint64]uint32), wide: make(map[filter]int), weights: make(map[filter]uint64), watchers: make(map[sink]*watcher),
	}
	for i := range l.leaders {
		l.leaders[i].heard = now // the leader before may have given leases
	}
	return l
}

// count adds 1 or -1 to the subscriptions of a Topic Filter.
func (l *ledger) count(app, text string, change int) {
	var f filter
	var hash uint64
	var n int
	if isGroup(text) || strings.IndexByte(text, '+') >= 0 || strings.IndexByte(text, '#') >= 0 {
		f = filter{app, text}
		n = addTo(l.wide, f, change)
	} else {
		hash = hashOf(app, text)
		n = int(addTo(l.exact, hash, uint32(change)))
	}
	switch {
	case n == 0:
		delete(l.weights, f)
		l.tell(f, hash, 0)
	case n == 1 && change > 0:
		if isGroup(text) {
			l.weights[f] = 2
		}
		l.tell(f, hash, max(l.weights[f], 1))
		l.added = l.version
	case isGroup(text) && change > 0: // a new member gets its turns from its SUBACK on
		l.weigh(f, int(l.weights[f]))
		l.added = l.version
	case isGroup(text):
		l.weigh(f, min(int(l.weights[f])-1, n))
	}
}

func addTo[K comparable, N int | uint32](counts map[K]N, key K, change N) N {
	n := counts[key] + change
	if counts[key] = n; n == 0 {
		delete(counts, key)
	}
	return n
}

// weigh records how many members of a Shared Subscription are connected.
func (l *ledger) weigh(group filter, connected int) {
	if was, now := l.weights[group], 1+uint64(connected); was != 0 && was != now {
		l.weights[group] = now
		l.tell(group, 0, now)
	}
}

func (l *ledger) tell(f filter, hash, weight uint64) {
	l.version++
	for w := range l.watchers {
		putRoute(w, frameChange, l.shard, l.version, f, hash, weight)
	}
}

// putRoute sends one route of shard n.
func putRoute(to sink, kind byte, n int, number uint64, f filter, hash, weight uint64) {
	b := appendText(appendNumbers(to.begin(kind), uint64(n), number, weight), f.text)
	if f.text == "" {
		to.end(appendNumbers(b, hash))
		return
	}
	to.end(appendText(b, f.app))
}

// watch sends all routes to a node, and from now on their changes.
func (l *ledger) watch(w sink) {
	l.watchers[w] = new(watcher)
	put(w, frameBegin, uint64(l.shard), l.term, l.version)
	for hash := range l.exact {
		putRoute(w, frameChange, l.shard, 0, filter{}, hash, 1)
	}
	for f := range l.wide {
		putRoute(w, frameChange, l.shard, 0, f, 0, max(l.weights[f], 1))
	}
	put(w, frameReady, uint64(l.shard))
}

// end tells the nodes that the shard is no longer served here, and returns who still waits.
func (l *ledger) end() (waiting []broker.Commit) {
	for w := range l.watchers {
		put(w, frameGone, uint64(l.shard))
	}
	clear(l.watchers)
	l.timed = 0
	for l.waiting.Len() > 0 {
		waiting = append(waiting, l.waiting.Pop().commit)
	}
	return waiting
}

// ping gives a lease to a node that leads some shards. asked is a time on that node's clock.
func (l *ledger) ping(w sink, asked uint64, leads shard.Set, now time.Duration) {
	if _, ok := l.watchers[w]; !ok {
		return
	}
	for n := range leads.Each() {
		l.leaders[n].heard = now
	}
	put(w, frameLease, uint64(l.shard), asked)
}

// have takes the report of a node, which has come through via. members are all nodes.
func (l *ledger) have(via sink, node string, r report, members []shard.Node, now time.Duration) {
	w := l.watchers[via]
	if w == nil || r.term != l.term || r.version > l.version {
		return
	}
	if w.node == "" {
		l.distrust(now)
	}
	*w = watcher{node: node, has: r.version, saved: r.saved}
	for n := range r.leads.Each() {
		l.leaders[n].has = max(l.leaders[n].has, r.version)
	}
	if r.version > l.spread {
		l.spread = max(l.spread,
			reachedBy(len(members), members, func(node string) uint64 { return l.watcherAt(node).has }),
			reachedBy(writeQuorum(len(members)), members, func(node string) uint64 { return l.watcherAt(node).saved }))
	}
}

func (l *ledger) watcherAt(node string) watcher {
	for _, w := range l.watchers {
		if w.node == node {
			return *w
		}
	}
	return watcher{}
}

// distrust deals with a node that was not connected until now, and may have confirmed old routes to any leader. So
// each may have a lease. It may also be the successor of the leader that has reported, so all must report a change
// that is made now. That one changes nothing.
func (l *ledger) distrust(now time.Duration) {
	for n := range l.leaders {
		l.leaders[n].heard = now
	}
	l.tell(filter{}, 0, flagIf(l.exact[0] > 0, 1))
	l.barrier = l.version
}

// known returns the number of the last change that everybody has who may rely on these routes, now or later.
func (l *ledger) known(now time.Duration) uint64 {
	known := l.spread
	for _, leader := range l.leaders {
		if now-leader.heard < leaseEnded {
			known = min(known, flagIf(leader.has >= l.barrier, leader.has))
		}
	}
	l.settled = max(l.settled, known)
	return l.settled
}

// announce makes due return c when the routes added so far are known. It returns false if they are already.
func (l *ledger) announce(c broker.Commit, now time.Duration) (waits bool, err error) {
	switch {
	case l.known(now) >= l.added:
		return false, nil
	case l.waiting.Len() >= maxAnnouncing:
		return false, broker.ErrQuotaExceeded
	}
	l.waiting.Push(announcing{version: l.added, commit: c})
	return true, nil
}

// due returns who need not wait any longer. A lease from after a change has spread includes it. So from then on,
// nobody waits for longer than a lease lasts.
func (l *ledger) due(now time.Duration) (done []broker.Commit) {
	for ; l.timed < l.waiting.Len() && l.waiting.At(l.timed).version <= l.spread; l.timed++ {
		l.waiting.At(l.timed).since = now
	}
	known := l.known(now)
	for ; l.timed > 0 && (l.waiting.At(0).version <= known || now-l.waiting.At(0).since >= leaseEnded); l.timed-- {
		first := l.waiting.Pop()
		l.settled, done = max(l.settled, first.version), append(done, first.commit)
	}
	return done
}
