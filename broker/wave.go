package broker

import (
	"errors"
	"math"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/holdfast-mqtt/holdfast/broker/topic"
)

// Wave is a broadcast that reaches the subscribers a few at a time. Each Client Identifier has its
// turn at a position between 0 and WaveEnd, which follows from a hash. So the progress is one number,
// and nothing is written for Sessions that sleep: see waveshares.go.
//
// An App has one Wave at a time. A Wave is not safe for concurrent use.
type Wave struct {
	app     *App
	store   ValueStore
	message Message
	ttl     time.Duration

	entry  *Message  // the copy that is being released
	place  uint64    // of entry in the log; 0 if there is none
	opened time.Time // when entry was made
	before uint64    // position before the last Advance

	transient bool // see HasTransient

	roster roster // guarded by the mutex of the App's shares
}

// WaveEnd is the position of a Wave at which everybody has had their turn.
const WaveEnd uint64 = 1 << 32

// NewWave begins to broadcast m, which must have an ID, or goes on from the position that an earlier
// Wave for that ID has reached. The message expires ttl after a subscriber's turn, or up to a quarter
// of that earlier; 0 means never.
//
// NewWave blocks while it looks for the subscribers. The error is ErrNotAuthorized if a hook stops the
// message. The Store must be a ValueStore. The caller must call Close.
func (a *App) NewWave(m *Message, ttl time.Duration, position uint64) (*Wave, error) {
	store, ok := a.broker.store.(ValueStore)
	if !ok {
		return nil, errors.New("the Store keeps no values")
	}
	w := &Wave{app: a, store: store, message: *m, ttl: ttl, before: position, roster: roster{id: m.ID, position: position}}
	w.message.TopicName = a.broadcastTopic
	if !w.askHooks(position == 0) {
		return nil, ErrNotAuthorized
	}
	a.shares.wave.Store(w)
	w.muster()
	return w, nil
}

// askHooks lets interceptors change the message, and reports whether they let it pass. Observers hear
// of it if it is new; in a cluster, only those of one shard.
func (w *Wave) askHooks(isNew bool) (passes bool) {
	h := w.app.broker.hooks
	if h == nil {
		return true
	}
	w.app.broker.withScratch(func(sc *Scratch) {
		p := publishing{sc: sc, Publish: Publish{App: w.app, Message: &w.message}}
		passes = p.intercept(h) == Pass && p.Message.TopicName == w.app.broadcastTopic
		w.message = *p.Message
		if passes && isNew && w.speaksForAll() {
			tell(h.published, &Published{ConnectionID: p.from(), Message: p.Message, Matched: true})
		}
	})
	return passes
}

// speaksForAll reports whether this Wave does what must happen once. In a cluster, each shard has a Wave for the message.
func (w *Wave) speaksForAll() bool { return w.app.broker.IsHome(w.message.ID) }

// Finish must be called when the position is WaveEnd. In a cluster, it gives the message to Shared Subscriptions, whose
// members may be in any shard. It does not block, and may be repeated by the next leader. c gets the result.
func (w *Wave) Finish(c Commit) {
	a, b, m := w.app, w.app.broker, w.message
	if b.cfg.Router == nil || !w.speaksForAll() {
		c.Committed(nil)
		return
	}
	now := b.cfg.Clock.Now()
	if m.Published = now.UnixMilli(); w.ttl > 0 {
		m.Expires = now.Add(w.ttl)
	}
	n := &Note{Key: "wave." + m.ID, Ticket: xxhash.Sum64String(m.ID), Keep: waveNoteLife, broker: b}
	b.LoadNote(n, func(err error) {
		if err != nil {
			c.Committed(err)
			return
		}
		f := &Forward{App: a.name, Message: &m, Attended: true, Skip: math.MaxUint64, app: a, op: &publishOp{done: waveCommit{c}}}
		if f.op.left.Store(1); m.QoS > 0 {
			f.keepNote(n)
		}
		b.cfg.Router.Forward(f)
	})
}

// waveNoteLife is how long a shard may take to repeat Finish.
const waveNoteLife = 24 * time.Hour

// Close ends the Wave where it is. Sleepers that have had their turn still get the message.
func (w *Wave) Close() { w.app.shares.wave.CompareAndSwap(w, nil) }

// muster fills the roster anew with the subscribers in RAM.
func (w *Wave) muster() {
	a := w.app
	a.shares.locked(w.roster.open)
	for i := range a.shards {
		for _, s := range a.shards[i].sessions() {
			s.mu.Lock()
			if _, ok := s.broadcastItem(&w.message); ok {
				w.meet(s)
				a.shares.locked(func() { w.roster.add(s.clientID) })
			}
			s.mu.Unlock()
		}
	}
	a.shares.locked(w.roster.seal)
}

// meet notes what kind of Session a subscriber has. s.mu must be held.
func (w *Wave) meet(s *Session) {
	w.transient = w.transient || s.in(online) && !s.lasting() && !s.client.has(internal)
}

// HasTransient reports whether the Wave has met subscribers whose Sessions end with their connections.
// After a restart nothing is known of these, so Advance passes over those that are not back yet.
func (w *Wave) HasTransient() bool { return w.transient }

// joinWave makes sure that a Session that has just subscribed, or woken, gets its turn.
func (s *Session) joinWave(sub *Subscribe) {
	a := s.app
	if w := a.shares.wave.Load(); w != nil && topic.Match(sub.TopicFilter, a.broadcastTopic) {
		a.shares.locked(func() { w.roster.add(s.clientID) })
	}
}

// broadcastItem returns the broadcast m as the Session's own subscriptions ask for it. ok is false if
// none does.
func (s *Session) broadcastItem(m *Message) (it item, ok bool) {
	it.msg = m
	for i := range s.subs {
		sub := &s.subs[i]
		if !topic.Match(sub.TopicFilter, m.TopicName) {
			continue
		}
		ok, it.qos = true, max(it.qos, min(m.QoS, QoS(sub.Options.QoS())))
		if sub.ID != 0 {
			it.ids = append(it.ids, sub.ID)
		}
	}
	return it, ok && !s.in(ended)
}

// sleepers returns the number of subscribers that are only in the Store.
func (w *Wave) sleepers() uint64 {
	return uint64(w.app.shelf.sum(w.app.broker.deadlines.wallNow()).listeners)
}

// Left returns about how many subscribers have yet to have their turn, sleepers included.
func (w *Wave) Left() (n int) {
	sleepers := w.sleepers()
	w.app.shares.locked(func() { n = w.roster.left(sleepers) })
	return n
}

// Advance gives about n more subscribers their turn, and returns how many these were. It does not wait
// for the disk. It calls save with the new position and the same number, within the transaction that
// releases the message. c gets the result of the Wave's own writes: after an error, call Undo.
func (w *Wave) Advance(n int, c Commit, save func(position uint64, turns int)) (turns int) {
	a := w.app
	var lost bool
	if a.shares.locked(func() { lost = w.roster.lost }); lost {
		w.muster()
	}
	a.shares.prune(w.store, a.name)
	all := &publishOp{done: waveCommit{c}}
	all.left.Store(1)
	defer all.finish(Accepted)
	a.broker.withScratch(func(sc *Scratch) {
		a.logMu.Lock()
		defer a.logMu.Unlock()
		tx := w.store.Begin()
		defer w.store.End(tx)
		due, sleepers, position := w.release(n, all)
		turns = sleepers + w.offer(sc, due, position == WaveEnd)
		save(position, turns)
	})
	return turns
}

// release moves the position on by n subscribers, and widens the share of the log's entry. It returns
// those of them that are in RAM, and the number of the others. logMu must be held.
func (w *Wave) release(n int, all *publishOp) (due []string, sleepers int, position uint64) {
	a, stored := w.app, w.sleepers()
	a.shares.mu.Lock() // whoever is too late for the roster must find the share in the log
	defer a.shares.mu.Unlock()
	w.before = w.roster.position
	due, sleepers = w.roster.advance(n, stored)
	position = w.roster.position
	of := share{from: a.shares.byPlace[w.place].from, to: position}
	if now := a.broker.cfg.Clock.Now(); w.needsEntry(now) {
		w.open(now, all)
		of.from = w.before
	}
	if w.place != 0 {
		all.left.Add(1)
		a.shares.saveLocked(w.store, a.name, w.place, of, all)
	}
	return due, sleepers, position
}

// maxEntryAge is how long a Wave releases one entry of the log. An entry expires for everybody at once,
// and those whose turn comes late need their time, too.
const maxEntryAge = time.Hour

// needsEntry reports whether the next subscribers need a new entry of the log.
func (w *Wave) needsEntry(now time.Time) bool {
	age := now.Sub(w.opened)
	return w.place == 0 || w.place != w.app.logEnd.Load() || age > maxEntryAge || w.ttl > 0 && age > w.ttl/4
}

// open makes a new copy of the message, and appends it to the log unless it has QoS 0.
func (w *Wave) open(now time.Time, all *publishOp) {
	m := w.message
	w.entry, w.opened = &m, now
	if w.ttl > 0 {
		m.Expires = now.Add(w.ttl)
	}
	if m.QoS == 0 {
		return
	}
	m.Published = now.UnixMilli()
	m.share()
	all.left.Add(1)
	w.place = w.store.AppendLog(w.app.name, &m, all)
	w.app.logEnd.Store(w.place)
}

// offer offers the message to the given clients, and returns how many of them still subscribe. Shared
// Subscriptions have their turn at the end; in a cluster, with Finish.
func (w *Wave) offer(sc *Scratch, due []string, last bool) (n int) {
	a, m := w.app, w.entry
	p := publishing{sc: sc, Publish: Publish{App: a, Message: m}}
	for _, id := range due {
		s := a.find(id)
		if s == nil {
			continue
		}
		s.mu.Lock()
		if it, ok := s.broadcastItem(m); ok {
			n++
			w.meet(s)
			if it.log = w.place; !s.offerLocked(&p, &it).OK() {
				s.dropped(sc, m, DropSlow)
			}
		}
		s.unlock(sc)
	}
	if last && a.broker.cfg.Router == nil && a.index.Groups() > 0 {
		to := sc.lendMatches()
		defer sc.returnMatches(to)
		a.index.Match(m.TopicName, nil, to)
		for _, g := range to.Shared {
			p.offerShared(g, item{msg: m, qos: m.QoS, group: g})
		}
	}
	p.conclude(Accepted)
	return n
}

// Undo takes the last Advance back from those who have not been sent the message yet, so that a new
// Wave can begin at the position before. Only Close may follow.
func (w *Wave) Undo() {
	all := &w.app.shares
	all.locked(func() {
		if of, ok := all.byPlace[w.place]; ok {
			all.saveLocked(w.store, w.app.name, w.place, share{of.from, w.before}, nil)
		}
	})
}

// waveCommit passes the result of several writes to one Commit.
type waveCommit struct{ Commit }

// Published implements Completion.
func (c waveCommit) Published(r Result) {
	switch {
	case r.OK():
		c.Committed(nil)
	case r == QuotaExceeded:
		c.Committed(ErrStoreFull)
	default:
		c.Committed(errors.New("the broadcast could not be stored"))
	}
}
