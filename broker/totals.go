package broker

import (
	"crypto/sha256"
	"strings"

	"github.com/holdfast-mqtt/holdfast/internal/usage"
)

// appTotals are the counts of an App in all shards of a cluster. Its limits are compared with these.
type appTotals struct {
	connections, subscriptions, retained, queued, queuedBytes *usage.Count
}

// joinTotals makes b a part of the cluster's usage, if there is a cluster.
func (b *Broker) joinTotals() {
	if b.cfg.Usage == nil {
		return
	}
	b.part = b.cfg.Usage.NewPart()
	b.flash.nodeCount = b.part.Watch(usage.Key{Kind: usage.LingeringSessions}, b.flash.count.Load)
	b.flash.nodeBytes = b.part.Watch(usage.Key{Kind: usage.LingeringBytes}, b.flash.bytes.Load)
}

// newTotals returns nil outside a cluster.
func (a *App) newTotals() *appTotals {
	part := a.broker.part
	if part == nil {
		return nil
	}
	watch := func(kind usage.Kind, read func() int64) *usage.Count {
		return part.Watch(usage.Key{Kind: kind, App: a.name}, read)
	}
	return &appTotals{
		connections:   watch(usage.Connections, a.usage.admitted.Load),
		subscriptions: watch(usage.Subscriptions, func() int64 { return int64(a.index.Len()) }),
		retained:      watch(usage.Retained, func() int64 { return int64(a.retainedLen()) }),
		queued:        watch(usage.Queued, a.usage.messages),
		queuedBytes:   watch(usage.QueuedBytes, a.usage.bytes),
	}
}

// takeConnection counts a connection if the App has fewer than most. 0 means no limit.
func (a *App) takeConnection(most int64) bool {
	if a.totals != nil && most > 0 {
		return a.totals.connections.Take(&a.usage.admitted, most)
	}
	if n := a.usage.admitted.Add(1); most == 0 || n <= most {
		return true
	}
	a.usage.admitted.Add(-1)
	return false
}

func (a *App) totalSubscriptions() int {
	if a.totals != nil {
		return int(a.totals.subscriptions.Total())
	}
	return a.index.Len()
}

func (a *App) totalRetained() int {
	if a.totals != nil {
		return int(a.totals.retained.Total())
	}
	return a.retainedLen()
}

func (a *App) totalQueued() int64 {
	if a.totals != nil {
		return a.totals.queued.Total()
	}
	return a.usage.messages()
}

func (a *App) totalQueuedBytes() int64 {
	if a.totals != nil {
		return a.totals.queuedBytes.Total()
	}
	return a.usage.bytes()
}

// The following methods tell the other nodes of a change. Any lock may be held.

func (a *App) reportConnections() {
	if a.totals != nil {
		a.totals.connections.Changed(int64(a.limits.Load().MaxConnections))
	}
}

func (a *App) reportRetained() {
	if a.totals != nil {
		a.totals.retained.Changed(int64(a.limits.Load().MaxRetained))
	}
}

func (a *App) reportQueued() {
	if a.totals != nil {
		l := a.limits.Load()
		a.totals.queued.Changed(int64(l.MaxQueuedMessages))
		a.totals.queuedBytes.Changed(int64(l.MaxQueuedBytes))
	}
}

// reportSubscription takes 1 for a new subscription, and -1 for one that has ended.
func (a *App) reportSubscription(filter string, n int64) {
	if a.totals == nil {
		return
	}
	a.totals.subscriptions.Changed(int64(a.limits.Load().MaxSubscriptions))
	if strings.HasPrefix(filter, "$share/") { // a group with members in several shards is one group
		hash := sha256.Sum256([]byte(filter))
		a.broker.part.Add(usage.Key{Kind: usage.Members, App: a.name, Item: string(hash[:8])}, n, 0)
	}
}
