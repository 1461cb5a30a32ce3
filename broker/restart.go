package broker

import (
	"iter"
	"math"
	"slices"
	"time"
)

// SessionLender is a Store that can walk over its Sessions without allocating each record. Only a Broker with
// a Router uses it: the Store of another may be a program's own, which embeds one and replaces Sessions.
type SessionLender interface {
	// LendSessions is like Store.Sessions, but overwrites *r after each call. f may keep a copy.
	LendSessions(f func(key SessionKey, r *SessionRecord)) error
}

// Restore loads what the Store holds from before: subscriptions of sleeping Sessions, Wills that
// are due later, and retained messages. It must be called before any other method, and blocks until
// everything is loaded. progress is called now and then with the number of records read so far; it
// may be nil.
//
// A mailbox is read only when its Session wakes, or when the first message for it arrives.
func (b *Broker) Restore(progress func(records int)) error {
	finish, err := b.Load(progress)
	if err == nil {
		finish()
	}
	return err
}

// Load is Restore in two steps. It reads the Store, which keeps a processor busy. finish then waits for writes.
// Unless there is an error, it must be called before any other method.
func (b *Broker) Load(progress func(records int)) (finish func(), err error) {
	if progress == nil {
		progress = func(int) {}
	}
	r := restorer{broker: b, now: b.deadlines.wallNow(), inherited: make(map[Mailbox]uint64), sleepers: make(map[*App][]*Session)}
	n := 0
	note := func() {
		if n++; n%restoreNotice == 0 {
			progress(n)
		}
	}
	sessions := b.store.Sessions
	if lender, ok := b.store.(SessionLender); ok && b.cfg.Router != nil {
		sessions = lender.LendSessions
	}
	err = sessions(func(key SessionKey, rec *SessionRecord) {
		r.session(key, rec)
		note()
	})
	if err != nil {
		return nil, err
	}
	r.enrol()
	if err := b.restoreRetained(note); err != nil {
		return nil, err
	}
	if err := b.restoreShares(); err != nil {
		return nil, err
	}
	if r.scans, err = b.storedScans(); err != nil {
		return nil, err
	}
	for i, c := range r.scans { // bury does not know where a mailbox ends
		if last, ok := r.inherited[c.box]; ok && c.until == math.MaxUint64 {
			r.scans[i].shorten(last)
		}
	}
	if err := b.consigned.restore(); err != nil {
		return nil, err
	}
	return r.finish, nil
}

// restoreNotice is the number of records between two calls of progress.
const restoreNotice = 100_000

// restorer collects what Restore finds.
type restorer struct {
	broker *Broker
	now    time.Time
	dead   []deadSession // ended with the node
	lost   []lostSession // connected when the node went down
	wills  []*Session    // with a Will that is due later
	ends   time.Duration // when the first sleeping Session expires; 0 means never
	boxes  []restoredBox // of sleeping Sessions
	scans  []sharedScan  // stored, and yet to run

	inherited map[Mailbox]uint64  // the last entry that was owed to an older Session
	sleepers  map[*App][]*Session // that stay in RAM, and wait for enrol
	app       *App                // of the last record
}

type deadSession struct {
	key SessionKey
	rec *SessionRecord
}

type lostSession struct {
	key SessionKey
	rec *SessionRecord
}

// session processes one record, which may be borrowed.
func (r *restorer) session(key SessionKey, rec *SessionRecord) {
	if rec.DropBefore != 0 && rec.DropBefore != noSession {
		r.inherited[rec.Mailbox] = rec.DropBefore - 1
	}
	if rec.Expiry == 0 || rec.outlived(r.now.UnixMilli()) {
		r.dead = append(r.dead, deadSession{key, new(*rec)})
		return
	}
	if rec.SleptAt == 0 { // its connection ended with the node
		rec.SleptAt = unixMilli(r.now)
		if rec.Will != nil {
			rec.WillAt = unixMilli(r.now.Add(rec.Will.Delay))
		}
		lost := *rec
		lost.Sent, lost.Mail = noSession, true // unknown after a crash
		lost.KeepFor = max(lost.KeepFor, r.broker.cfg.inboxExpiry())
		r.lost = append(r.lost, lostSession{key, &lost})
	}
	if r.app == nil || r.app.name != key.App {
		r.app = r.broker.App(key.App)
	}
	a := r.app
	indexed := slices.ContainsFunc(rec.Subscriptions, func(sub Subscribe) bool { return !a.logged(&sub) })
	if !indexed && rec.Will == nil { // it can stay in the Store alone
		r.shelve(a, rec)
		return
	}
	s := &Session{app: a, clientID: key.ClientID, state: asleep, expiry: rec.Expiry, facts: uncounted}
	s.box = box{id: rec.Mailbox, next: max(rec.Next, 1)}
	s.slept = uint32(rec.SleptAt / 1000)
	if rec.Mail {
		s.facts |= hasMail
	}
	if indexed {
		s.subs = rec.Subscriptions
	}
	r.sleepers[a] = append(r.sleepers[a], s)
	r.ends = earlier(r.ends, s.ends())
	if rec.Will != nil {
		r.wills = append(r.wills, s)
	}
}

// enrol puts the sleepers into the registry and the index. It has waited for the last record, because
// growing those step by step costs more than filling them.
func (r *restorer) enrol() {
	for a, all := range r.sleepers {
		a.usage.sessions.Add(int64(len(all)))
		a.registerAll(all)
		a.index.Reserve(func(yield func(string) bool) {
			for _, sub := range a.indexed(all) {
				if !yield(sub.TopicFilter) {
					return
				}
			}
		})
		for s, sub := range a.indexed(all) {
			s.index(sub)
		}
		r.boxes = slices.Grow(r.boxes, len(all))
		for _, s := range all {
			r.boxes = append(r.boxes, restoredBox{box: s.box.id, session: s})
		}
	}
	r.sleepers = nil
}

// indexed yields the subscriptions of restored Sessions that belong in the index.
func (a *App) indexed(all []*Session) iter.Seq2[*Session, *Subscribe] {
	return func(yield func(*Session, *Subscribe) bool) {
		for _, s := range all {
			for i := range s.subs {
				if !a.logged(&s.subs[i]) && !yield(s, &s.subs[i]) {
					return
				}
			}
		}
	}
}

// finish does what had to wait until all records were loaded.
func (r *restorer) finish() {
	b := r.broker
	r.saveLost()
	for _, s := range r.wills { // they stay awake until the Will is published
		b.withScratch(func(sc *Scratch) {
			s.mu.Lock()
			s.enter(loading)
			s.unlock(sc)
		})
	}
	for _, d := range r.dead {
		if r.bury(d); d.rec.DropBefore == noSession { // its mailbox stays
			r.shelve(b.App(d.key.App), d.rec)
		}
	}
	r.scan()
	if r.ends != 0 {
		b.sweeper.expect(r.ends)
	}
	b.census.begin(b.store, r.boxes)
}

// shelve counts a Session that is only in the Store.
func (r *restorer) shelve(a *App, rec *SessionRecord) {
	hour := shelfHour(rec.SleptAt/1000, rec.Expiry)
	if rec.DropBefore != noSession {
		a.shelf.put(hour, shelved{sessions: 1, listeners: a.listeners(rec.Subscriptions)})
	}
	r.boxes = append(r.boxes, restoredBox{box: rec.Mailbox, app: a, hour: hour})
}

// saveLost saves the time at which the connections of lost Sessions ended.
func (r *restorer) saveLost() {
	w := newWaiter()
	for i, l := range r.lost {
		if i%savePace != savePace-1 && i != len(r.lost)-1 {
			r.broker.store.SaveSession(l.key, l.rec, nil)
			continue
		}
		r.broker.store.SaveSession(l.key, l.rec, w)
		_ = w.wait() // if the Store is full the records stay as they were, which does no harm
	}
}

// bury publishes the Will of a Session that ended with the node, or while the node was down. Then
// it deletes what no client will fetch.
func (r *restorer) bury(d deadSession) {
	b := r.broker
	a := b.App(d.key.App)
	tx := b.store.Begin()
	defer b.store.End(tx)
	if d.rec.Will != nil {
		b.withScratch(func(sc *Scratch) {
			b.publishWillOf(sc, a, d.key.ClientID, d.rec.Will)
		})
	}
	box := d.rec.Mailbox
	if subscriptions(d.rec.Subscriptions).shared() {
		c := sharedScan{app: a, box: box, after: ownedAfter(0, d.rec.DropBefore), until: math.MaxUint64, sent: d.rec.Sent, erase: !d.rec.Mail}
		c.save()
		r.scans, box = append(r.scans, c), 0
	}
	if !d.rec.Mail {
		b.store.DeleteSession(d.key, box, nil)
		return
	}
	d.rec.Will, d.rec.WillAt = nil, 0
	b.orphan(d.rec)
	b.store.SaveSession(d.key, d.rec, nil)
}

// scan runs the scans. It waits for each one whose mailbox stays: a client or another scan may soon read that.
func (r *restorer) scan() {
	for _, c := range r.scans {
		if !c.erase {
			ended := make(chan struct{})
			c.ended = func() { close(ended) }
			c.run()
			<-ended
		}
	}
	for _, c := range r.scans {
		if c.erase {
			c.run()
		}
	}
}
