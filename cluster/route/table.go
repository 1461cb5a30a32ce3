package route

import (
	"slices"
	"time"

	"github.com/holdfast-mqtt/holdfast/cluster/shard"
)

// table is what a node knows of all shards: who serves them, and what they subscribe to.
type table struct {
	views   []*view         // the newest that is complete; it stays while the shard has no leader
	since   []time.Duration // when each was taken
	leased  []time.Duration // when the latest lease of each shard began
	oldest  time.Duration   // the least of leased
	changes uint64          // grows when a shard gets or loses its leader
	quorum
}

// feed is what one node has said, on one connection, about the shards that it serves.
type feed struct {
	node             shard.Node
	routes, messages sink // lead to that node
	views            [shard.Max]*view
	copies           [shard.Max]*view    // that are arriving, of shards without a leader
	wanted           [shard.Max]position // the last copies that it was asked for
}

// build does what a frame asks of a view that is not complete yet, and reports whether that was all. Such a
// view is not in the table, and only the reader of the feed knows it.
func (from *feed) build(kind byte, f fields) (built bool, err error) {
	n := f.below(len(from.views))
	v := from.views[n]
	if kind == frameCopyRoute || kind == frameCopyEnd {
		v = from.copies[n]
	}
	switch {
	case f.err != nil || v == nil || v.ready:
	case kind == frameChange, kind == frameCopyRoute:
		return true, v.change(n, &f)
	case kind == frameReady, kind == frameCopyEnd:
		v.fill()
	}
	return false, nil
}

// target is where the messages for a shard go. The zero value means nowhere at present.
type target struct {
	via  sink
	term uint64
}

func newTable(shards int) *table {
	t := &table{since: make([]time.Duration, shards), leased: make([]time.Duration, shards)}
	t.upgraded = make(map[string]bool)
	for range shards {
		t.views = append(t.views, new(view))
		t.confirmed = append(t.confirmed, make(map[string]time.Duration))
	}
	t.restore(decodePositions(nil, shards))
	return t
}

// take processes a frame about routes. It returns the shard if that must hear what the table now has. After
// an error the feed must end.
func (t *table) take(from *feed, kind byte, f *fields, now time.Duration) (changed shard.Set, err error) {
	if (kind < frameLease || kind > frameGone) && (kind < frameConfirm || kind > frameCopyEnd) {
		return 0, nil
	}
	n := f.below(len(t.views))
	v := from.views[n]
	switch {
	case f.err != nil:
	case kind == frameBegin:
		t.drop(from, n)
		from.views[n] = newView(from, f.position())
	case kind == frameConfirm:
		t.takeConfirmation(from, n, f, now)
	case kind == frameCopy:
		from.copies[n] = newView(nil, f.position())
	case kind == frameCopyEnd && from.copies[n] != nil:
		t.takeCopy(n, from.copies[n], now)
		from.copies[n] = nil
	case v == nil || kind > frameGone:
		return 0, errOutOfOrder
	case kind == frameChange:
		return shard.Only(n), v.change(n, f)
	case kind == frameReady:
		v.fill()
		if v.ready = true; v.term >= t.views[n].term {
			t.adopt(n, v, now)
		}
		return shard.Only(n), nil
	case kind == frameLease:
		t.extend(n, v, min(time.Duration(f.number()), now), now)
	case kind == frameGone:
		t.drop(from, n)
	}
	return 0, f.err
}

// adopt takes v as the routes of shard n. The lease continues: v has all that was acknowledged so far.
func (t *table) adopt(n int, v *view, now time.Duration) {
	t.views[n], t.since[n] = v, now
	t.changes++
}

// extend records a lease. Only a node that is sure to lead gives one. So if it comes for an earlier term
// than the table knew when it asked, the later term was a lie.
func (t *table) extend(n int, v *view, asked, now time.Duration) {
	if v.ready && t.views[n] != v && asked > t.since[n] {
		t.adopt(n, v, now)
		clear(t.confirmed[n])
	}
	if t.views[n] == v {
		t.leasedByLeader(n)
		t.renew(n, asked)
	}
}

// renew records that the view of shard n had all acknowledged subscriptions at a time.
func (t *table) renew(n int, at time.Duration) {
	t.leased[n] = max(t.leased[n], at)
	t.oldest = slices.Min(t.leased)
}

func (t *table) drop(from *feed, n int) {
	if v := from.views[n]; v != nil {
		v.from, from.views[n] = nil, nil
		t.changes++
	}
}

// end records that the connection of a feed has ended.
func (t *table) end(from *feed) {
	for n := range t.views {
		t.drop(from, n)
	}
}

// report tells a node how far the table has the routes of some shards, as far as they come from that node.
func (t *table) report(from *feed, of, leads shard.Set) {
	for n := range of.Each() {
		if v := t.views[n]; v.from == from {
			saved := t.saved.reported[n]
			put(from.routes, frameHave, uint64(n), v.term, v.version, uint64(leads), flagIf(saved.term == v.term, saved.version))
		}
	}
}

// fresh reports whether a leader that began at a time may rely on the table.
func (t *table) fresh(began, now time.Duration) bool { return t.oldest > began && now-t.oldest < lease }

func (t *table) target(n int) target {
	if v := t.views[n]; v.from != nil {
		return target{v.from.messages, v.term}
	}
	return target{}
}

// found is the result of a look-up, and the memory for the next.
type found struct {
	shards  shard.Set // those with subscriptions that are not shared
	groups  []members
	matches matches
}

// match finds who wants a message.
func (t *table) match(app, name string, to *found) {
	to.shards, to.groups = 0, to.groups[:0]
	hash := hashOf(app, name)
	for n, v := range t.views {
		if _, ok := v.exact[hash]; ok {
			to.shards |= shard.Only(n)
		}
		x := v.apps[app]
		if x == nil {
			continue
		}
		if x.Match(name, false, &to.matches); len(to.matches.Subs) > 0 {
			to.shards |= shard.Only(n)
		}
		for _, g := range to.matches.Shared {
			m := v.groups[g]
			m.cutOff = v.from == nil
			to.groups = append(to.groups, m)
		}
	}
}
