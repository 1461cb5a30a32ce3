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
	watchers map[sink]struct{}

	version uint64 // number of the last change; 1 stands for the beginning
	added   uint64 // number of the last change that added a route
	leaders []listener
	waiting fifo.Queue[announcing]
}

// listener is what a ledger knows of the leader of a shard.
type listener struct {
	has   uint64        // number of the last change that it has
	heard time.Duration // it has no lease from after this time
}

// announcing waits until all leaders have a change.
type announcing struct {
	version uint64
	since   time.Duration
	commit  broker.Commit
}

func newLedger(n, shards int, term uint64, now time.Duration) *ledger {
	l := &ledger{
		shard: n, term: term, version: 1, added: 1, leaders: make([]listener, shards),
		exact: make(map[uint64]uint32), wide: make(map[filter]int), weights: make(map[filter]uint64), watchers: make(map[sink]struct{}),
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
		l.putChange(w, l.version, f, hash, weight)
	}
}

func (l *ledger) putChange(to sink, number uint64, f filter, hash, weight uint64) {
	b := appendText(appendNumbers(to.begin(frameChange), uint64(l.shard), number, weight), f.text)
	if f.text == "" {
		to.end(appendNumbers(b, hash))
		return
	}
	to.end(appendText(b, f.app))
}

// watch sends all routes to a node, and from now on their changes.
func (l *ledger) watch(w sink) {
	l.watchers[w] = struct{}{}
	put(w, frameBegin, uint64(l.shard), l.term, l.version)
	for hash := range l.exact {
		l.putChange(w, 0, filter{}, hash, 1)
	}
	for f := range l.wide {
		l.putChange(w, 0, f, 0, max(l.weights[f], 1))
	}
	put(w, frameReady, uint64(l.shard))
}

// end tells the nodes that the shard is no longer served here, and returns who still waits.
func (l *ledger) end() (waiting []broker.Commit) {
	for w := range l.watchers {
		put(w, frameGone, uint64(l.shard))
	}
	clear(l.watchers)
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

// have records that the leader of some shards has all changes up to version.
func (l *ledger) have(term, version uint64, leads shard.Set) {
	if term != l.term || version > l.version {
		return
	}
	for n := range leads.Each() {
		l.leaders[n].has = max(l.leaders[n].has, version)
	}
}

// known returns the number of the last change that everybody has who may still rely on these routes.
func (l *ledger) known(now time.Duration) uint64 {
	known := l.version
	for _, leader := range l.leaders {
		if now-leader.heard < leaseEnded {
			known = min(known, leader.has)
		}
	}
	return known
}

// announce makes due return c when the routes added so far are known. It returns false if they are already.
func (l *ledger) announce(c broker.Commit, now time.Duration) (waits bool, err error) {
	switch {
	case l.known(now) >= l.added:
		return false, nil
	case l.waiting.Len() >= maxAnnouncing:
		return false, broker.ErrQuotaExceeded
	}
	l.waiting.Push(announcing{l.added, now, c})
	return true, nil
}

// due returns who need not wait any longer. A lease from after a change includes it, so nobody waits for
// longer than a lease lasts.
func (l *ledger) due(now time.Duration) (done []broker.Commit) {
	known := l.known(now)
	for l.waiting.Len() > 0 && (l.waiting.At(0).version <= known || now-l.waiting.At(0).since >= leaseEnded) {
		done = append(done, l.waiting.Pop().commit)
	}
	return done
}
