package broker

import (
	"math"
	"slices"
	"time"
)

// noSession is the DropBefore of a mailbox that belongs to no Session. Such a mailbox holds
// messages addressed to a device that has never connected, or whose Session has ended.
const noSession = math.MaxUint64

// endSlack is the least number of seconds for which a record is kept after its Session has expired,
// if it leaves something to others. The broker needs that time to notice the end.
const endSlack = 3600

// recordState describes the Session's record in the Store.
type recordState struct {
	saved  bool // there is one
	awake  bool // it says that the client is connected
	will   bool // it contains a Will
	expiry uint32
}

// orphaned reports whether the mailbox belongs to no Session.
func (l *live) orphaned() bool {
	return l.extra != nil && l.extra.reader.dropBefore == noSession
}

// makeRecord returns the record to store for the Session.
func (s *Session) makeRecord() *SessionRecord {
	x := s.more()
	r := &SessionRecord{
		Mailbox:    s.box.id,
		Expiry:     s.expiry,
		SleptAt:    unixMilli(x.awaySince()),
		Next:       max(s.box.next, 1),
		Head:       s.head(),
		Sent:       x.reader.sent,
		SentAhead:  x.urgent.sentAhead(),
		DropBefore: x.reader.dropBefore,
		Mail:       s.facts.has(hasMail),
		Fruitless:  x.reconnects,
		Note:       x.note,
		Will:       x.will,
	}
	if x.will != nil && x.at.will != 0 {
		r.WillAt = unixMilli(s.app.broker.deadlines.wall(x.at.will))
	}
	if s.lasting() {
		r.Subscriptions = s.subs.lasting()
	}
	if r.Mail || r.Will != nil || subscriptions(r.Subscriptions).shared() || s.facts.has(leftGroup) { // these outlive the Session
		r.KeepFor = max(s.app.broker.cfg.inboxExpiry(), uint32(min(uint64(s.expiry)+endSlack, NeverExpires-1)))
	}
	if s.lasting() {
		return r
	}
	if s.persistent() { // what remains of it if the node goes down
		s.app.broker.orphan(r)
	}
	return r
}

// orphan turns r into the record of a mailbox without a Session.
func (b *Broker) orphan(r *SessionRecord) {
	r.Expiry, r.Subscriptions, r.Mail = b.cfg.inboxExpiry(), nil, true
	r.DropBefore, r.SleptAt, r.KeepFor = noSession, unixMilli(b.deadlines.wallNow()), 0
}

// saveRecord passes the Session's record to the Store. c is notified when it is on disk.
func (s *Session) saveRecord(c Commit) {
	r := s.makeRecord()
	x := s.more()
	x.record = recordState{saved: true, awake: s.link != nil, will: r.Will != nil, expiry: s.expiry}
	s.app.broker.store.SaveSession(s.key(), r, &recordSave{x, x.changes, c})
}

// recordRetry is the pause before a record that the Store has refused is saved again.
const recordRetry = time.Second

// saveRecordLater saves the record until that succeeds or the connection ends. After a crash, the older record
// would say that the client was away: it would have no Will, and messages would come again without DUP.
func (s *Session) saveRecordLater(epoch uint64) {
	s.app.broker.cfg.Clock.AfterFunc(recordRetry, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.epoch.Load() != epoch || !s.in(online) {
			return
		}
		s.saveRecord(commitFunc(func(err error) {
			if err != nil {
				s.saveRecordLater(epoch)
			}
		}))
	})
}

// recordSave is the write of a record. It is the Store's Commit.
type recordSave struct {
	x       *extra
	changes uint32 // x.changes when the record was made
	c       Commit // may be nil
}

// Committed implements Commit. The writes of one Session complete in order.
func (r *recordSave) Committed(err error) {
	if err == nil {
		r.x.stored.Store(r.changes)
	}
	if r.c != nil {
		r.c.Committed(err)
	}
}

// safe reports whether the Store has the Session's subscriptions, and knows that there may be mail.
func (x *extra) safe() bool { return x.stored.Load() == x.changes }

// subscriptionsChanged records that the subscriptions differ from those in the Store.
func (l *live) subscriptionsChanged() {
	if l.extra != nil { // else there is no record
		l.extra.changes++
	}
}

// recordChanged records that the record in the Store is out of date.
func (l *live) recordChanged() {
	if l.extra != nil {
		l.extra.record.awake = false
	}
}

// restore fills in a Session from its record. A Session that was asleep already has its
// subscriptions.
func (s *Session) restore(sc *Scratch, r *SessionRecord) {
	b := s.app.broker
	if s.box.id == 0 && r.Mailbox != 0 {
		s.app.unshelve(r)
	}
	s.expiry = r.Expiry
	s.box.set(s.app, r.Count, r.Bytes)
	s.facts &^= uncounted | hasMail | mailUnrecorded
	if r.Mail || r.SleptAt == 0 {
		s.facts |= hasMail
	}
	x := s.more()
	if r.Mailbox != 0 {
		s.box.id = r.Mailbox
		s.box.next = max(s.box.next, r.Next, 1)
		s.box.skipTo(b.deadlines.wallNow())
	}
	x.reader = reader{
		loaded: max(r.Head, 1) - 1, behind: r.Count > 0, sent: r.Sent, dropBefore: r.DropBefore,
		mail: uint32(r.MailCount), mailBytes: uint32(r.MailBytes),
	}
	x.urgent = newLane(r.Urgent, r.SentAhead)
	x.log = logReader{taken: r.Cursor, cursor: r.Cursor}
	if !x.reader.behind {
		x.reader.loaded = s.box.next - 1
	}
	x.reader.sent = min(x.reader.sent, s.box.next-1) // Sent is noSession after a crash
	if r.SleptAt == 0 {                              // the node went down: it is unknown what had been sent
		x.reader.sent = s.box.next - 1
		x.sleptAt = b.deadlines.wallNow().UnixNano()
	} else {
		x.sleptAt = time.UnixMilli(r.SleptAt).UnixNano()
	}
	if r.Will != nil {
		x.will = r.Will
		x.at.will = b.deadlines.of(time.UnixMilli(r.WillAt))
	}
	x.reconnects, x.note = r.Fruitless, r.Note
	x.record = recordState{saved: true, will: r.Will != nil, expiry: r.Expiry}
	x.receipts.restore(r)
	if s.subs == nil {
		s.subs = r.Subscriptions
		for i := range s.subs {
			s.index(&s.subs[i])
		}
	} else {
		if !slices.Equal(s.subs, subscriptions(r.Subscriptions)) { // the Store failed to keep some
			s.subscriptionsChanged()
		}
		for i := range s.subs {
			if s.app.logged(&s.subs[i]) {
				s.index(&s.subs[i])
			}
		}
	}
}
