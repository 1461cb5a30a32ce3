package route

import (
	"cmp"
	"slices"
	"time"

	"github.com/holdfast-mqtt/holdfast/cluster/shard"
)

// A shard without a leader gives no leases. A quorum of nodes gives them in its place: each confirms that it has
// lost the shard, too, and has reported no later change than the asking node has. The package comment says why
// that is enough.

// position says how far a view has the changes of a shard. The zero value is before all others.
type position struct{ term, version uint64 }

func (p position) compare(q position) int {
	return cmp.Or(cmp.Compare(p.term, q.term), cmp.Compare(p.version, q.version))
}

func (f *fields) position() position { return position{f.number(), f.number()} }

// Of n nodes, writeQuorum must have saved a change before it counts, and readQuorum must confirm a view. Any two
// such sets have a node in common.
func writeQuorum(n int) int { return n/2 + 1 }
func readQuorum(n int) int  { return n + 1 - writeQuorum(n) }

// reachedBy returns the largest value that k of the members have reached.
func reachedBy[T cmp.Ordered](k int, members []shard.Node, valueOf func(node string) T) (value T) {
	if k < 1 || k > len(members) {
		return value
	}
	values := make([]T, 0, 16)
	for _, m := range members {
		values = append(values, valueOf(m.Name))
	}
	slices.Sort(values)
	return values[len(values)-k]
}

// quorum is the part of a table that deals with leases from other nodes.
type quorum struct {
	members  []shard.Node    // never changed, only replaced
	upgraded map[string]bool // by node: its last link had quorumVersion

	// complete has the shards whose view had a lease in this run, or is as far as one that had.
	complete shard.Set
	// witness has the shards for which this node confirms views. A node with a new disk is no witness, since it
	// may have forgotten what it reported. Nor is any while a leader may run that waits for no quorum.
	witness shard.Set
	floor   []position // what an earlier run has saved, until the shard's leader gives a lease
	saved   positions  // what is on disk

	confirmed []map[string]time.Duration // by shard and node: when the last ping was sent that it has confirmed
}

// restore takes what an earlier run has saved.
func (t *table) restore(p positions) {
	t.saved, t.witness, t.floor = p, p.witness, slices.Clone(p.reported)
}

// reported returns a position of shard n beyond which this node has reported no saved change.
func (t *table) reported(n int) position {
	if at := t.views[n].position; at.compare(t.floor[n]) > 0 {
		return at
	}
	return t.floor[n]
}

// positions returns what should be on disk.
func (t *table) positions() positions {
	p := positions{witness: t.witness}
	for n := range t.views {
		p.reported = append(p.reported, t.reported(n))
	}
	return p
}

// linked records the version of a new link to a node.
func (t *table) linked(node string, version int) {
	if t.upgraded[node] = version >= quorumVersion; !t.upgraded[node] {
		t.witness = 0
	}
}

// leasedByLeader records that the leader of shard n has given a lease on its view.
func (t *table) leasedByLeader(n int) {
	t.complete |= shard.Only(n)
	t.floor[n] = position{}
	if !t.witness.Has(n) && !slices.ContainsFunc(t.members, func(m shard.Node) bool { return !t.upgraded[m.Name] }) {
		t.witness |= shard.Only(n)
	}
}

// confirm answers a ping for the shards whose leader this node does not reach.
func (t *table) confirm(to sink, asked uint64) {
	for n := range t.witness.Each() {
		v := t.views[n]
		if v.from != nil {
			continue
		}
		least, offered := t.reported(n), position{}
		if t.complete.Has(n) {
			offered = v.position
		}
		put(to, frameConfirm, uint64(n), asked, least.term, least.version, offered.term, offered.version)
	}
}

// takeConfirmation processes the rest of a confirm frame.
func (t *table) takeConfirmation(from *feed, n int, f *fields, now time.Duration) {
	asked, least, offered := min(time.Duration(f.number()), now), f.position(), f.position()
	if f.err != nil {
		return
	}
	v := t.views[n]
	// An election is usually over by then, and no copy is needed. And after a restart, no leader counts on what
	// the earlier run had in RAM.
	if offered.term != 0 && asked-t.leased[n] > silence {
		switch {
		case offered.compare(v.position) <= 0:
			t.complete |= shard.Only(n)
		case v.from == nil && from.wanted[n] != offered:
			from.wanted[n] = offered
			put(from.routes, frameWant, uint64(n))
		}
	}
	if !t.complete.Has(n) || least.compare(v.position) > 0 {
		return
	}
	by := t.confirmed[n]
	by[from.node.Name] = asked
	if since := reachedBy(readQuorum(len(t.members)), t.members, func(node string) time.Duration { return by[node] }); since > t.leased[n] {
		t.witness |= shard.Only(n)
		t.renew(n, since)
	}
}

// spare returns the view of shard n if another node may copy it, else nil. It has no feed, so it no longer changes.
func (t *table) spare(n int) *view {
	if v := t.views[n]; v.from == nil && t.complete.Has(n) {
		return v
	}
	return nil
}

// sendCopy sends all routes of v, the view of shard n.
func (v *view) sendCopy(to sink, n int) {
	put(to, frameCopy, uint64(n), v.term, v.version)
	for hash := range v.exact {
		putRoute(to, frameCopyRoute, n, 0, filter{}, hash, 1)
	}
	for app, x := range v.apps {
		for _, text := range slices.Collect(x.Filters()) {
			putRoute(to, frameCopyRoute, n, 0, filter{app, text}, 0, 1+uint64(v.groups[x.Group(text)].connected))
		}
	}
	put(to, frameCopyEnd, uint64(n))
}

// takeCopy takes a copy that has arrived as the view of shard n, unless the table has a better one.
func (t *table) takeCopy(n int, v *view, now time.Duration) {
	v.fill()
	if old := t.views[n]; old.from == nil && v.compare(old.position) > 0 {
		t.adopt(n, v, now)
		t.complete |= shard.Only(n)
	}
}
