package door

import (
	"errors"
	"iter"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker/netloop"
	"github.com/holdfast-mqtt/holdfast/cluster/door/mux"
	"github.com/holdfast-mqtt/holdfast/cluster/shard"
)

const (
	// perTurn is how many connections are closed or woken in one turn of a loop, so that the end of a
	// shard or a link does not hold up the others.
	perTurn = 128
	// warnEvery is the shortest time between two warnings of a loop that clients can cause.
	warnEvery = 10 * time.Second
)

var errNewLeader = errors.New("the client's shard has a new leader")

// lane is the part of a Door that belongs to one loop.
type lane struct {
	// static
	door *Door
	loop *netloop.Loop

	stale atomic.Bool // review is posted

	// owned by the loop
	links   map[shard.Node]*link // to homes
	waiting map[*visit]struct{}  // for a leader or a link
	terms   [shard.Max]uint64    // the latest that review has seen
	quiet   time.Duration        // loop time until which there is no warning
}

// linkTo returns the link to a node if it works. If there is none, it begins to make one.
func (ln *lane) linkTo(node shard.Node) *link {
	l := ln.links[node]
	if l == nil {
		l = newLink(ln, node, true)
		ln.links[node] = l
		ln.door.work.Go(l.dial)
	}
	if !l.up {
		return nil
	}
	return l
}

// relays returns the connections that the loop passes on.
func (ln *lane) relays() iter.Seq[*relay] {
	return func(yield func(*relay) bool) {
		for _, l := range ln.links {
			for s := range l.mux.Streams() {
				if !yield(s.Owner.(*relay)) {
					return
				}
			}
		}
	}
}

// review closes the streams of past Terms, and lets waiting clients try again.
func (ln *lane) review() {
	ln.stale.Store(false)
	before := ln.terms
	for n := range ln.door.cfg.Shards {
		ln.terms[n] = max(ln.terms[n], ln.door.cfg.Leader(n).Term)
	}
	if ln.terms != before {
		var past []*relay
		for r := range ln.relays() {
			if r.term < ln.terms[r.shard] {
				r.close(mux.Farewell{Text: errNewLeader.Error()})
				past = append(past, r)
			}
		}
		inTurns(ln.loop, past, func(r *relay) { r.lost(errNewLeader) }, func() {})
	}
	inTurns(ln.loop, slices.Collect(maps.Keys(ln.waiting)), func(v *visit) {
		if _, still := ln.waiting[v]; still {
			v.place()
		}
	}, func() {})
}

// warnNoFront logs that a home could not serve a listener of a door. peer is the other one of the two.
func (ln *lane) warnNoFront(peer string, e *Entrance, reason string) {
	if now := ln.loop.Now(); now >= ln.quiet {
		ln.quiet = now + warnEvery
		ln.door.cfg.Logger.Warn("door_listener_unknown", "peer", peer, "listener", e.URL, "reason", reason)
	}
}

// inTurns calls f for all items, some in each turn of the loop on which it is called, and then done.
func inTurns[T any](l *netloop.Loop, items []T, f func(T), done func()) {
	for i, item := range items {
		if i == perTurn && l.PostFunc(func() { inTurns(l, items[i:], f, done) }) {
			return
		}
		f(item)
	}
	done()
}
