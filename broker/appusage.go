package broker

import (
	"cmp"
	"slices"
	"sync/atomic"
)

// AppLimits bounds one App. 0 means no bound.
type AppLimits struct {
	// MaxConnections bounds the connected clients. Further ones are refused with ErrQuotaExceeded,
	// but a client may always take over its own connection.
	MaxConnections int
	// MaxSubscriptions bounds the subscriptions of all Sessions together. Further ones are refused
	// with ErrQuotaExceeded. Subscriptions made in the same moment may pass the bound by a few.
	MaxSubscriptions int
	// MaxRetained bounds the retained messages, not counting those below $SYS. 0 means
	// Config.MaxRetained.
	MaxRetained int
	// MaxQueuedMessages bounds the messages in the queues and mailboxes of all Sessions, including
	// those that wait for space, as AppStats.Queued and Waiting count them. Beyond it a publish that
	// a Session would have to keep is refused, whatever Config.DropOldest says. Publishes in the
	// same moment may pass the bound by a few.
	MaxQueuedMessages int
	// MaxQueuedBytes bounds the same by bytes.
	MaxQueuedBytes int
}

// SetAppLimits replaces the limits of all Apps with those that f returns; a nil f means no limits.
// f is called once for each App, now or when the App is first used. It runs with a lock held and
// must not block. Clients, subscriptions and messages beyond a new limit stay, but no more are
// accepted. SetAppLimits does not block and is safe for concurrent use.
func (b *Broker) SetAppLimits(f func(app string) AppLimits) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.appLimits = f
	for name, a := range b.apps {
		a.limits.Store(b.limitsLocked(name))
	}
}

// limitsLocked returns the limits of an App. b.mu must be held.
func (b *Broker) limitsLocked(app string) *AppLimits {
	l := new(AppLimits)
	if b.appLimits != nil {
		*l = b.appLimits(app)
	}
	if l.MaxRetained == 0 {
		l.MaxRetained = b.cfg.MaxRetained
	}
	return l
}

// AppLimit names one of the AppLimits.
type AppLimit uint8

// Bounds.
const (
	LimitConnections AppLimit = iota
	LimitSubscriptions
	LimitRetained
	LimitQueued
	appLimits
)

func (l AppLimit) String() string {
	return [...]string{"connections", "subscriptions", "retained", "queued"}[l]
}

// appUsage counts what an App uses, and what it was refused.
type appUsage struct {
	admitted     atomic.Int64 // connections that exist or are being set up
	connected    atomic.Int64
	sessions     atomic.Int64
	queued       atomic.Int64
	queuedBytes  atomic.Int64
	waiting      atomic.Int64
	waitingBytes atomic.Int64
	pauses       atomic.Uint64 // of clients that published too fast
	refused      [appLimits]atomic.Uint64
}

// messages returns what counts against AppLimits.MaxQueuedMessages, and bytes the same for MaxQueuedBytes.
func (u *appUsage) messages() int64 { return u.queued.Load() + u.waiting.Load() }
func (u *appUsage) bytes() int64    { return u.queuedBytes.Load() + u.waitingBytes.Load() }

// hold adds to the messages and bytes in queues and mailboxes; both may be negative.
func (a *App) hold(messages, bytes int) {
	a.usage.queued.Add(int64(messages))
	a.usage.queuedBytes.Add(int64(bytes))
	a.reportQueued()
}

// await adds to the messages and bytes of waiting publishes; both may be negative.
func (a *App) await(messages, bytes int) {
	a.usage.waiting.Add(int64(messages))
	a.usage.waitingBytes.Add(int64(bytes))
	a.reportQueued()
}

// refuse counts a refusal because of limit l.
func (a *App) refuse(l AppLimit) { a.usage.refused[l].Add(1) }

// keeps reports whether the App may store size more bytes, and counts a refusal if not.
func (a *App) keeps(size int) bool {
	if !a.hasSpace(size) {
		a.refuse(LimitQueued)
		return false
	}
	return true
}

// hasSpace reports whether the App may store size more bytes.
func (a *App) hasSpace(size int) bool {
	l := a.limits.Load()
	return (l.MaxQueuedMessages == 0 || a.totalQueued() < int64(l.MaxQueuedMessages)) &&
		(l.MaxQueuedBytes == 0 || a.totalQueuedBytes()+int64(size) <= int64(l.MaxQueuedBytes))
}

// excess returns how many messages and bytes the App holds beyond its limits, and those limits.
func (a *App) excess() (messages, bytes int, most bounds) {
	l := a.limits.Load()
	if l.MaxQueuedMessages > 0 {
		messages = max(int(a.totalQueued())-l.MaxQueuedMessages, 0)
	}
	if l.MaxQueuedBytes > 0 {
		bytes = max(int(a.totalQueuedBytes())-l.MaxQueuedBytes, 0)
	}
	return messages, bytes, bounds{l.MaxQueuedMessages, l.MaxQueuedBytes}
}

// canSubscribe reports whether the App allows another subscription.
func (a *App) canSubscribe() bool {
	if most := a.limits.Load().MaxSubscriptions; most > 0 && a.totalSubscriptions() >= most {
		a.refuse(LimitSubscriptions)
		return false
	}
	return true
}

// admit counts a client that connects, and reports whether the App has space for it. If so, dismiss
// must be called when the client fails to connect or leaves. A client that takes over its own
// connection is always admitted.
func (a *App) admit(clientID string) bool {
	switch {
	case a.takeConnection(int64(a.limits.Load().MaxConnections)):
	case a.Connected(clientID):
		a.usage.admitted.Add(1)
	default:
		a.refuse(LimitConnections)
		return false
	}
	a.reportConnections()
	return true
}

func (a *App) dismiss() {
	a.usage.admitted.Add(-1)
	a.reportConnections()
}

// dismissing wraps done to dismiss a client that fails to connect. A client with an epoch did
// connect, and is dismissed elsewhere.
func (a *App) dismissing(done func(Connected)) func(Connected) {
	return func(r Connected) {
		if r.Err != nil && r.Epoch == 0 {
			a.dismiss()
		}
		done(r)
	}
}

// left counts a Session that has lost its connection. An internal one was never admitted.
func (a *App) left(isInternal bool) {
	a.usage.connected.Add(-1)
	if !isInternal {
		a.dismiss()
	}
}

// of returns sc's counters for App a.
func (sc *Scratch) of(a *App) *Counters {
	if sc.app != a {
		sc.turnTo(a)
	}
	return sc.counters
}

func (sc *Scratch) turnTo(a *App) {
	sc.app, sc.counters = a, sc.apps[a]
	if sc.counters == nil {
		sc.counters = new(Counters)
		sc.apps[a] = sc.counters
		sc.broker.mu.Lock()
		a.counters = append(a.counters, sc.counters)
		sc.broker.mu.Unlock()
	}
}

// AppStats is a snapshot of an App.
type AppStats struct {
	Name string
	Stats

	Limited map[string]uint64 // refusals because of AppLimits, by AppLimit
}

// AppStats returns a snapshot of each App's counters, in the order in which the Apps were first
// used. Counters that belong to the whole node are 0.
func (b *Broker) AppStats() []AppStats {
	apps := b.allApps()
	slices.SortFunc(apps, func(x, y *App) int { return cmp.Compare(x.number, y.number) })
	all := make([]AppStats, len(apps))
	for i, a := range apps {
		all[i] = AppStats{Name: a.name, Stats: Stats{Dropped: make(map[string]uint64, dropReasons)}, Limited: make(map[string]uint64, appLimits)}
		st := &all[i]
		st.addApp(a)
		for l := range appLimits {
			st.Limited[l.String()] = a.usage.refused[l].Load()
		}
	}
	return all
}

// Add adds the counters of another App to s.
func (s *AppStats) Add(o *AppStats) {
	s.add(&o.Stats)
	for l, n := range o.Limited {
		s.Limited[l] += n
	}
}
