package broker

import (
	"fmt"
	"time"
)

// scanPage is how many entries are read at a time from the mailbox of an ended Session.
const scanPage = 64

// A scan that is under way is a value of the Store under the App "", so that it goes on after a crash. The key is
// scan:BOX.UNTIL, and the value has box, after, until, sent, erase and the App's name.
const (
	scanPrefix = "scan:"
	scanFormat = "%d %d %d %d %t %q"
)

// sharedScan searches the mailbox of an ended Session for messages of Shared Subscriptions, which
// are owed to other members.
type sharedScan struct {
	app   *App
	box   Mailbox // 0 means none
	after uint64  // entries up to this one have been dealt with
	until uint64  // later entries belong to the mailbox's new owner
	sent  uint64  // entries up to this one may have been sent to the client
	erase bool    // the mailbox is deleted afterwards
	ended func()  // tells whoever waits to read the mailbox; nil if nobody does
}

// ownedAfter returns the entry after which a mailbox may hold messages that its Session owes to
// others. Entries up to loaded are in RAM. Entries before dropBefore were owed by an older Session.
func ownedAfter(loaded, dropBefore uint64) uint64 {
	if dropBefore == noSession {
		return loaded
	}
	return max(loaded, max(dropBefore, 1)-1)
}

// mayOweGroup reports whether the mailbox may hold messages of Shared Subscriptions. They stay there when the
// client unsubscribes, and go to other members when the Session ends: v5 4.8.2.
func (s *Session) mayOweGroup() bool { return s.facts.has(leftGroup) || s.subs.shared() }

// scanned records that one scan of the mailbox has finished.
func (s *Session) scanned() {
	var heir *Session
	s.app.broker.withScratch(func(sc *Scratch) {
		s.mu.Lock()
		s.extra.scans--
		if heir = s.extra.heir; heir == nil && !s.in(ended) {
			s.goOnWaiting(sc)
		}
		s.unlock(sc)
	})
	if heir != nil {
		heir.scanned()
	}
}

// key is where the scan is stored. A mailbox that changes hands often may have several.
func (c *sharedScan) key() string { return fmt.Sprintf("%s%d.%d", scanPrefix, c.box, c.until) }

// save stores the scan. It must be called in the transaction that ends the Session.
func (c *sharedScan) save() {
	if st, ok := c.app.broker.store.(ValueStore); ok {
		st.SetValue("", c.key(), fmt.Appendf(nil, scanFormat, c.box, c.after, c.until, c.sent, c.erase, c.app.name), time.Time{}, nil)
	}
}

// shorten makes a stored scan end at an earlier entry.
func (c *sharedScan) shorten(until uint64) {
	st := c.app.broker.store.(ValueStore)
	tx := st.Begin()
	defer st.End(tx)
	st.SetValue("", c.key(), nil, time.Time{}, nil)
	c.until = until
	c.save()
}

// storedScans returns the scans that had not finished when the node went down. It blocks.
func (b *Broker) storedScans() (all []sharedScan, err error) {
	err = b.eachValue(scanPrefix, savePace, func(v Value) {
		var c sharedScan
		var app string
		if _, err := fmt.Sscanf(string(v.Value), scanFormat, &c.box, &c.after, &c.until, &c.sent, &c.erase, &app); err == nil {
			c.app = b.App(app)
			all = append(all, c)
		}
	})
	if err != nil {
		return nil, fmt.Errorf("read what ended Sessions owe to Shared Subscriptions: %w", err)
	}
	return all, nil
}

// run starts the scan. It does not block. If the mailbox cannot be read, the next start tries again.
func (c sharedScan) run() {
	b := c.app.broker
	b.store.Load(c.box, c.after, scanPage, pageBytes, func(es []Entry, more bool, err error) {
		b.withScratch(func(sc *Scratch) {
			for i := range es {
				c.handOn(sc, &es[i])
			}
		})
		switch {
		case err != nil:
			b.cfg.Logger.Error("mailbox_unreadable", "mailbox", uint64(c.box), "error", err)
		case more && len(es) > 0 && es[len(es)-1].Seq < c.until:
			c.after = es[len(es)-1].Seq
			c.run()
			return
		default:
			c.finish()
		}
		if c.ended != nil {
			c.ended()
		}
	})
}

// finish deletes what the scan no longer needs.
func (c *sharedScan) finish() {
	st := c.app.broker.store
	tx := st.Begin()
	defer st.End(tx)
	if c.erase {
		st.DeleteMailbox(c.box, nil)
	}
	if st, ok := st.(ValueStore); ok {
		st.SetValue("", c.key(), nil, time.Time{}, nil)
	}
}

func (c *sharedScan) handOn(sc *Scratch, e *Entry) {
	// A QoS 2 message that was sent to this client must not go to another: v5 [MQTT-4.8.2-5].
	if e.Group == "" || e.QoS == 2 && e.Seq <= c.sent || e.Seq > c.until {
		return
	}
	st := c.app.broker.store
	tx := st.Begin() // whoever reads the mailbox again hands on what is left
	defer st.End(tx)
	if g := c.app.group(e.Group); g != nil {
		c.app.handOn(sc, item{msg: e.Message, group: g})
	} else {
		sc.drop(c.app, ConnectionID{App: c.app.name}, e.Message, DropSessionEnd)
	}
	st.Remove(c.box, e.Seq, e.Message.Body)
}
