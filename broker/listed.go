package broker

import (
	"cmp"
	"context"
	"slices"
	"time"
)

// SessionLister is a Store that can read records in the order of Client Identifiers. With it
// Broker.Clients includes Sessions that are only in the Store.
type SessionLister interface {
	// ListSessions reads records, with what is known of their mailboxes, as LoadSession does. done
	// gets them in order, and the last Client Identifier looked at, or "" if there are no more.
	// done is called as that of Store.LoadSession.
	ListSessions(q SessionsAfter, done func(rs []StoredSession, last string, err error))
}

// SessionsAfter selects the records that ListSessions reads.
type SessionsAfter struct {
	App, Prefix string
	After       string                     // only Client Identifiers after this one
	Limit       int                        // most records to look at
	Skip        func(clientID string) bool // reports which records not to read; called from any goroutine
}

// StoredSession is a record read by ListSessions.
type StoredSession struct {
	ClientID string
	Record   *SessionRecord
}

// listChunk is how many records are looked at before other requests to the Store get their turn.
const listChunk = 1000

// addStored adds the Sessions of a that are only in the Store.
func (l *listing) addStored(ctx context.Context, a *App) {
	lister, ok := a.broker.store.(SessionLister)
	if !ok || l.query.State == ClientConnected {
		return
	}
	until := "" // further ones belong to the next page
	if len(l.found) == l.most {
		until = l.found[l.most-1].ClientID
	}
	type answer struct {
		records []StoredSession
		last    string
	}
	q := SessionsAfter{
		App: a.name, Prefix: l.query.Prefix, After: l.after, Limit: listChunk,
		Skip: func(id string) bool { return until != "" && id > until || a.find(id) != nil },
	}
	for added := 0; added < l.most; {
		answers := make(chan answer, 1)
		lister.ListSessions(q, func(rs []StoredSession, last string, _ error) { answers <- answer{rs, last} }) // the Store has logged any error
		var got answer
		select {
		case got = <-answers:
		case <-ctx.Done():
			return
		}
		for _, r := range got.records {
			if c := a.storedInfo(&r); l.query.State.includes(&c) {
				l.found = append(l.found, listed{ClientInfo: c})
				added++
			}
		}
		if got.last == "" || until != "" && got.last >= until {
			break
		}
		q.After = got.last
	}
	slices.SortStableFunc(l.found, func(x, y listed) int { return cmp.Compare(x.ClientID, y.ClientID) })
	l.found = slices.CompactFunc(l.found, func(x, y listed) bool { return x.ClientID == y.ClientID }) // a Session may have gone to sleep in between
	l.found = l.found[:min(len(l.found), l.most)]
}

// storedOf returns the clients of keys that have a Session in the Store.
func (b *Broker) storedOf(ctx context.Context, keys []SessionKey) (all []ClientInfo) {
	answers := make(chan *ClientInfo, len(keys))
	for _, k := range keys {
		a := b.App(k.App)
		b.store.LoadSession(k, func(r *SessionRecord, _ error) { // the Store has logged any error
			if r == nil {
				answers <- nil
				return
			}
			c := a.storedInfo(&StoredSession{ClientID: k.ClientID, Record: r})
			answers <- &c
		})
	}
	for range keys {
		select {
		case c := <-answers:
			if c != nil {
				all = append(all, *c)
			}
		case <-ctx.Done():
			return all
		}
	}
	return all
}

// storedInfo describes a client from its record.
func (a *App) storedInfo(r *StoredSession) ClientInfo {
	c := ClientInfo{
		SessionKey: SessionKey{App: a.name, ClientID: r.ClientID}, AwaySince: time.UnixMilli(r.Record.SleptAt), Expiry: expiryTime(r.Record.Expiry),
		InboxOnly: r.Record.DropBefore == noSession, Subscriptions: len(r.Record.Subscriptions), Queued: r.Record.Count, QueuedBytes: r.Record.Bytes,
	}
	if c.InboxOnly { // what its last Session was owed is not removed yet
		c.Queued, c.QueuedBytes = r.Record.MailCount, r.Record.MailBytes
	}
	c.Fill = a.mailboxBounds(r.ClientID).fill(c.Queued, c.QueuedBytes)
	return c
}

// fill returns how full a queue or mailbox is; 1 means that it has reached a bound.
func (b bounds) fill(count, bytes int) float64 {
	return max(float64(count)/float64(b.messages), float64(bytes)/float64(b.bytes))
}

// expiryTime converts a Session Expiry Interval in seconds for ClientInfo.
func expiryTime(seconds uint32) time.Duration {
	if seconds == NeverExpires {
		return -1
	}
	return time.Duration(seconds) * time.Second
}
