package broker

import (
	"sync"
	"time"
)

// A sleeping Session without subscriptions in the index is only in the Store, and expires there
// without any notice. To count such Sessions only until they expire, an App sums them up by the
// hour in which they end.

// shelf counts the Sessions of an App that are only in the Store, and the content of their
// mailboxes.
type shelf struct {
	mu    sync.Mutex
	hours map[int64]shelved // by shelfHour
}

type shelved struct {
	sessions, messages, bytes int64
	listeners                 int64 // the Sessions that subscribe to broadcasts
}

// listeners returns 1 if subs has the subscription to broadcasts, else 0.
func (a *App) listeners(subs subscriptions) int64 {
	if subs.find(a.broadcastTopic) < 0 {
		return 0
	}
	return 1
}

func (a *shelved) add(b shelved) {
	a.sessions += b.sessions
	a.messages += b.messages
	a.bytes += b.bytes
	a.listeners += b.listeners
}

// maxShelfTime is the longest Session Expiry Interval that is counted by the hour. Sessions that
// live longer are counted until they wake or the node restarts.
const maxShelfTime = 31 * 24 * time.Hour

// shelfHour returns the hour since 1970 in which a Session expires that has slept since the Unix
// time slept. 0 means never.
func shelfHour(slept int64, expiry uint32) int64 {
	if int64(expiry) > int64(maxShelfTime/time.Second) {
		return 0
	}
	return (slept + int64(expiry)) / 3600
}

// put adds a Session that is now only in the Store.
func (f *shelf) put(hour int64, what shelved) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.hours == nil {
		f.hours = make(map[int64]shelved)
	}
	sum := f.hours[hour]
	sum.add(what)
	f.hours[hour] = sum
}

// take subtracts what put has added.
func (f *shelf) take(hour int64, what shelved) {
	f.mu.Lock()
	defer f.mu.Unlock()
	sum, ok := f.hours[hour]
	if !ok {
		return // it has expired meanwhile
	}
	// Some messages may have expired since they were counted. The difference goes with the hour.
	sum.add(shelved{-what.sessions, -what.messages, -what.bytes, -what.listeners})
	sum = shelved{max(sum.sessions, 0), max(sum.messages, 0), max(sum.bytes, 0), max(sum.listeners, 0)}
	if sum == (shelved{}) {
		delete(f.hours, hour)
		return
	}
	f.hours[hour] = sum
}

// sum returns the totals at time now, and forgets Sessions that have expired.
func (f *shelf) sum(now time.Time) (all shelved) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for hour, what := range f.hours {
		if hour != 0 && hour < now.Unix()/3600 {
			delete(f.hours, hour)
			continue
		}
		all.add(what)
	}
	return all
}

// shelve counts the Session as one that is only in the Store.
func (a *App) shelve(s *Session, orphan bool) {
	what := shelved{sessions: 1, messages: int64(s.box.count), bytes: int64(s.box.bytes), listeners: a.listeners(s.subs)}
	if orphan {
		what.sessions = 0
	}
	a.shelf.put(shelfHour(int64(s.slept), s.expiry), what)
}

// unshelve reverses shelve, once the Session's record has been read.
func (a *App) unshelve(r *SessionRecord) {
	what := shelved{sessions: 1, listeners: a.listeners(r.Subscriptions)}
	if r.DropBefore == noSession {
		what.sessions = 0
	}
	if a.broker.census.counted(r.Mailbox) {
		what.messages, what.bytes = int64(r.Count), int64(r.Bytes)
	}
	a.shelf.take(shelfHour(r.SleptAt/1000, r.Expiry), what)
}
