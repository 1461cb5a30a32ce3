package rooms

import (
	"context"
	"slices"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/cluster/shard"
	"github.com/holdfast-mqtt/holdfast/internal/peers"
)

const (
	callReport peers.Method[report, report] = "rooms.report"

	// maxReported is the maximum number of rooms in a report.
	maxReported = 4096
	// reviewEvery is how often a shard that knows rooms looks for new leaders, and repeats failed reports.
	reviewEvery = time.Second
)

// reporter tells the other shards of a cluster about the rooms of this one. A shard has a route for each room
// that its book knows. So it gets the room's messages while its members are away, and the others see whom to tell.
//
// It works in rounds. A round announces the routes, and then sends each shard one report about the rooms that
// have changed and that it has routes for. The answer is that shard's report about the same rooms. If two shards
// begin a room at the same time, at least one of them sees the other's route.
type reporter struct {
	// static
	book   *book
	broker *broker.Broker
	peers  *peers.Peers
	wake   chan struct{}

	// owned by run
	routed map[roomKey]struct{}

	// guarded by the book's mu
	changed map[roomKey][]func() // rooms for the next round, with who waits for it
	failed  map[roomKey]struct{} // rooms that some shard was not told about
	terms   []uint64             // of each shard's leader, when it was last looked up; 0 for none
	version uint64               // of the last report
}

// report describes the part that one shard has in some rooms.
type report struct {
	Shard   int
	Term    uint64
	Version uint64 // grows within a Term; reports and answers overtake each other
	Rooms   []roomState
}

type roomState struct {
	App, Topic          string
	Members, Registered int32  // in that shard
	Held                bool   // a connection is a member or gets the messages
	Newest, Recent      uint32 // the largest number, and the largest that numbering remembers
}

// share is what another shard has last reported about a room.
type share struct {
	shard               int
	version             uint64
	members, registered int32
	held                bool
}

// newReporter starts a reporter, which ends with cfg.Peers.
func newReporter(b *book, cfg *Config) *reporter {
	x := &reporter{
		book: b, broker: cfg.Broker, peers: cfg.Peers, wake: make(chan struct{}, 1), routed: make(map[roomKey]struct{}),
		changed: make(map[roomKey][]func()), failed: make(map[roomKey]struct{}), terms: make([]uint64, cfg.Peers.Shards()),
	}
	callReport.Serve(x.peers, x.answer)
	x.peers.Go(x.run)
	return x
}

// markLocked puts a room into the next round, and calls the functions in done after that. x may be nil.
func (x *reporter) markLocked(key roomKey, done ...func()) {
	if x == nil {
		return
	}
	x.changed[key] = append(x.changed[key], done...)
	select {
	case x.wake <- struct{}{}:
	default:
	}
}

func (x *reporter) run(ctx context.Context) {
	var review <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return
		case <-x.wake:
		case <-review:
			review = nil
			x.review()
		}
		for ctx.Err() == nil && x.round(ctx) {
		}
		x.book.mu.RLock()
		if review == nil && len(x.book.rooms)+len(x.failed) > 0 {
			review = time.After(reviewEvery)
		}
		x.book.mu.RUnlock()
	}
}

func (x *reporter) review() {
	for n := range x.terms {
		term := x.peers.Term(n)
		x.book.mu.Lock()
		x.followLocked(n, term)
		x.book.mu.Unlock()
	}
	x.book.mu.Lock()
	defer x.book.mu.Unlock()
	for key := range x.failed {
		x.markLocked(key)
	}
	clear(x.failed)
}

// followLocked takes note of the term of shard n. Members do not outlast their leader, so after a change they no
// longer count. The leader may also be the same one that was out of reach, so it is told and asked again.
func (x *reporter) followLocked(n int, term uint64) {
	if x.terms[n] == term {
		return
	}
	x.terms[n] = term
	for key, r := range x.book.rooms {
		if i := r.shareOf(n); i >= 0 {
			x.book.setShare(r, i, share{shard: n})
		}
		if term != 0 {
			x.markLocked(key)
		}
	}
}

// round reports about some of the rooms that have changed. It returns false if there are none.
func (x *reporter) round(ctx context.Context) bool {
	keys, known, waiting := x.next()
	if len(keys) == 0 {
		return false
	}
	for i, key := range keys {
		switch _, routed := x.routed[key]; {
		case known[i] != nil && !routed:
			x.routed[key] = struct{}{}
			x.peers.Route(key.app.Name(), key.topic, 1)
		case known[i] == nil && routed:
			delete(x.routed, key)
			x.peers.Route(key.app.Name(), key.topic, -1)
		}
	}
	x.peers.Announce(ctx)
	var targets shard.Set
	byShard := make([][]roomKey, len(x.terms))
	for _, key := range keys {
		to := x.peers.Subscribers(key.app.Name(), key.topic)
		for n := range to.Each() {
			byShard[n] = append(byShard[n], key)
		}
		targets |= to
	}
	peers.Each(targets, func(n int) { x.tell(ctx, n, byShard[n]) })
	for _, r := range known {
		if r != nil {
			r.complete.Store(true)
		}
	}
	for _, done := range waiting {
		done()
	}
	return true
}

// next takes the rooms for a round. known has nil for those that the book has forgotten.
func (x *reporter) next() (keys []roomKey, known []*Room, waiting []func()) {
	x.book.mu.Lock()
	defer x.book.mu.Unlock()
	for key, done := range x.changed {
		keys, known, waiting = append(keys, key), append(known, x.book.rooms[key]), append(waiting, done...)
		if delete(x.changed, key); len(keys) == maxReported {
			break
		}
	}
	return keys, known, waiting
}

// tell exchanges reports with shard n.
func (x *reporter) tell(ctx context.Context, n int, keys []roomKey) {
	a, err := callReport.Call(ctx, x.peers, n, x.describe(keys))
	if err == nil {
		x.take(&a)
		return
	}
	term := x.peers.Term(n)
	x.book.mu.Lock()
	defer x.book.mu.Unlock()
	if x.followLocked(n, term); term == 0 { // it is told when it is back
		return
	}
	for _, key := range keys {
		x.failed[key] = struct{}{}
	}
}

// answer serves callReport.
func (x *reporter) answer(q report) report { return x.describe(x.take(&q)) }

// describe returns this shard's report about some rooms.
func (x *reporter) describe(keys []roomKey) report {
	b, out := x.book, report{Rooms: make([]roomState, len(keys))}
	out.Shard, out.Term = x.peers.Self()
	now := b.clock.Now()
	b.mu.Lock()
	defer b.mu.Unlock()
	x.version++
	out.Version = x.version
	for i, key := range keys {
		s := &out.Rooms[i]
		s.App, s.Topic = key.app.Name(), key.topic
		if r := b.rooms[key]; r != nil {
			s.Members, s.Registered, s.Held = r.members.Load(), r.registered.Load(), r.holders > 0
			s.Newest, s.Recent = r.newest.Load(), r.numbers.recent(now, b.keep)
		}
	}
	return out
}

// take records the report of another shard, and returns the rooms that it is about.
func (x *reporter) take(in *report) (keys []roomKey) {
	if self, _ := x.peers.Self(); in.Shard < 0 || in.Shard >= len(x.terms) || in.Shard == self || len(in.Rooms) > maxReported {
		return nil
	}
	for _, s := range in.Rooms {
		keys = append(keys, roomKey{x.broker.App(s.App), s.Topic})
	}
	b, term := x.book, x.peers.Term(in.Shard)
	b.mu.Lock()
	defer b.mu.Unlock()
	if x.followLocked(in.Shard, term); term == 0 || term != in.Term { // a later leader is asked when this node knows it
		return keys
	}
	for i, s := range in.Rooms {
		r := b.rooms[keys[i]]
		if r == nil {
			continue
		}
		at := r.shareOf(in.Shard)
		if at < 0 {
			at, r.shares = len(r.shares), append(r.shares, share{shard: in.Shard})
		}
		if in.Version > r.shares[at].version {
			b.setShare(r, at, share{in.Shard, in.Version, max(s.Members, 0), max(s.Registered, 0), s.Held})
			r.newest.Store(r.numbers.learn(s.Newest, s.Recent, r.newest.Load(), b.clock.Now()))
		}
	}
	return keys
}

// shareOf returns the index of shard n in r.shares, or -1. The book's mu must be held.
func (r *Room) shareOf(n int) int {
	return slices.IndexFunc(r.shares, func(s share) bool { return s.shard == n })
}

// heldElsewhere reports whether a connection in another shard holds the room. The book's mu must be held.
func (r *Room) heldElsewhere() bool {
	return slices.ContainsFunc(r.shares, func(s share) bool { return s.held })
}

// setShare replaces r.shares[i]. mu must be held.
func (b *book) setShare(r *Room, i int, s share) {
	old := r.shares[i]
	r.shares[i] = s
	r.otherMembers.Add(s.members - old.members)
	r.otherRegistered.Add(s.registered - old.registered)
	if r.place != nil && (old.held || s.held) {
		b.renew(r, b.clock.Now())
	}
}

// Settle must follow each Join that has succeeded, and each Listen and Quit, before the client is answered. On a
// single node it returns false. In a cluster it returns true, and calls done on the connection's loop when the other
// shards send the room's messages here, and count its members as they are now.
func (m *Member) Settle(id string, done func()) bool {
	b := m.rooms.book
	if b.reporter == nil {
		return false
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.reporter.markLocked(m.keyOf(Topic(id)), func() { m.Client.Post(done) })
	return true
}
