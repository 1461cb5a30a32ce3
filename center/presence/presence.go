// Package presence publishes which clients are connected.
//
// When a client has been connected, or away, for some time, a message says so: online or offline, to
// presence/ and the Client Identifier. A client that comes back sooner was never away, so a link that
// flaps is silent.
//
// The Store remembers who is online. After a restart the clients have a minute to come back.
package presence

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/broker/fifo"
	"github.com/holdfast-mqtt/holdfast/broker/topic"
	"github.com/holdfast-mqtt/holdfast/center/pull"
)

// prefix begins the topics, and the keys in the Store.
const prefix = "presence/"

// restartGrace is how long clients have to come back after a restart.
const restartGrace = time.Minute

var (
	online  = []byte("online")
	offline = []byte("offline")
)

// Watcher hears of connections and publishes presence. It is a hook of the broker, so it exists before
// the broker: call Start when there is one, and Close before the connections are closed, or all clients
// would go offline.
type Watcher struct {
	store  broker.ValueStore
	after  time.Duration
	log    *slog.Logger
	broker *broker.Broker // set by Start
	stop   context.CancelFunc
	work   sync.WaitGroup
	lost   uint64 // events that catchUp has made up for; only for run

	mu      sync.Mutex
	clients map[broker.SessionKey]*client
	due     fifo.Queue[check] // about in the order of their times
	wake    chan struct{}     // has a value if due was empty
}

// client is a client that is connected, or was not long ago.
type client struct {
	online  bool      // this was published last
	changed time.Time // when it connected or left
	queued  bool      // it is in due
	awaited bool      // it was online before the restart, and still has time to come back
	seen    bool      // for catchUp
}

// check is when to look at a client.
type check struct {
	key broker.SessionKey
	at  time.Time
}

// New returns a Watcher that publishes what has lasted for the time after.
func New(store broker.ValueStore, after time.Duration, log *slog.Logger) *Watcher {
	return &Watcher{store: store, after: after, log: log, clients: make(map[broker.SessionKey]*client), wake: make(chan struct{}, 1)}
}

// ID implements broker.Hook.
func (*Watcher) ID() string { return "presence" }

// OnSessionEstablished implements broker.SessionEstablishedObserver.
func (w *Watcher) OnSessionEstablished(_ context.Context, e *broker.SessionEstablished) {
	if e.Protocol != pull.Protocol { // programs are no devices
		w.note(e.ConnectionID, true)
	}
}

// OnDisconnect implements broker.DisconnectObserver.
func (w *Watcher) OnDisconnect(_ context.Context, e *broker.Disconnected) {
	w.note(e.ConnectionID, false)
}

// note has a client looked at when its new state has lasted.
func (w *Watcher) note(id broker.ConnectionID, connected bool) {
	key := broker.SessionKey{App: id.App, ClientID: id.ClientID}
	w.mu.Lock()
	defer w.mu.Unlock()
	c := w.clients[key]
	if c == nil && (!connected || len(storeKey(key)) > maxKey) {
		return
	}
	if c == nil {
		c = new(client)
		w.clients[key] = c
	}
	c.changed = time.Now()
	w.enqueue(key, c)
}

// enqueue has a client looked at. mu must be held.
func (w *Watcher) enqueue(key broker.SessionKey, c *client) {
	if c.queued {
		return
	}
	c.queued = true
	w.due.Push(check{key, c.changed.Add(w.after)})
	select {
	case w.wake <- struct{}{}:
	default:
	}
}

// Start begins to publish in b.
func (w *Watcher) Start(b *broker.Broker) {
	ctx, stop := context.WithCancel(context.Background())
	w.broker, w.stop = b, stop
	w.work.Go(func() { w.run(ctx) })
	w.work.Go(func() { w.remember(ctx) })
}

// Close stops publishing.
func (w *Watcher) Close() {
	if w.stop != nil {
		w.stop()
		w.work.Wait()
	}
}

// run looks at clients when it is time, until ctx ends.
func (w *Watcher) run(ctx context.Context) {
	for caughtUp := time.Now(); ctx.Err() == nil; {
		if time.Since(caughtUp) >= catchUpEvery {
			w.catchUp(ctx)
			caughtUp = time.Now()
		}
		next, wait := w.next()
		if wait == 0 {
			w.look(next)
			continue
		}
		t := time.NewTimer(min(wait, catchUpEvery-time.Since(caughtUp)))
		select {
		case <-t.C:
		case <-w.wake:
		case <-ctx.Done():
		}
		t.Stop()
	}
}

// next returns the client to look at now, or how long there is none.
func (w *Watcher) next() (broker.SessionKey, time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.due.Len() == 0 {
		return broker.SessionKey{}, time.Hour
	}
	if wait := time.Until(w.due.At(0).at); wait > 0 {
		return broker.SessionKey{}, wait
	}
	return w.due.Pop().key, 0
}

// look publishes the state of a client, if that is new and has lasted.
func (w *Watcher) look(key broker.SessionKey) {
	connected := w.broker.App(key.App).Connected(key.ClientID)
	w.mu.Lock()
	defer w.mu.Unlock()
	c := w.clients[key]
	c.queued = false
	switch {
	case time.Since(c.changed) < w.after:
		w.enqueue(key, c)
		return
	case connected != c.online && !w.publish(key, connected):
		c.changed = time.Now() // try again
		w.enqueue(key, c)
		return
	}
	c.online = connected
	if !connected {
		delete(w.clients, key)
	}
}

// publish tells who subscribes to presence, and notes it in the Store. It returns false if there was no
// room. It does not block.
func (w *Watcher) publish(key broker.SessionKey, connected bool) bool {
	text, value := offline, []byte(nil)
	if connected {
		text, value = online, online
	}
	name := string(topic.AppendLevel([]byte(prefix), key.ClientID))
	r := w.broker.Send(&broker.Publish{App: w.broker.App(key.App), Message: &broker.Message{TopicName: name, Payload: text, QoS: 1}})
	if !r.OK() && r != broker.Pending {
		w.log.Warn("presence_refused", "client_id", key.ClientID)
		return false
	}
	w.store.SetValue(storeApp, storeKey(key), value, time.Time{}, nil)
	return true
}

// Who is online belongs to the node, so that one look finds all.
const (
	storeApp = ""
	maxKey   = 8000 // bytes; who has a longer name has no presence
)

// storeKey returns the key of a client in the Store. Names of Apps have no slash.
func storeKey(key broker.SessionKey) string { return prefix + key.App + "/" + key.ClientID }

// remember reads who was online before the node started, and looks at them when they have had time to
// come back.
func (w *Watcher) remember(ctx context.Context) {
	type page struct {
		values []broker.Value
		more   bool
		err    error
	}
	var old []broker.SessionKey
	for after, more := "", true; more; {
		got := make(chan page, 1)
		w.store.LoadValues(storeApp, prefix, after, 1000, func(vs []broker.Value, more bool, err error) { got <- page{vs, more, err} })
		var p page
		select {
		case p = <-got:
		case <-ctx.Done():
			return
		}
		if p.err != nil {
			w.log.Error("presence_unreadable", "error", fmt.Errorf("read who was online: %w", p.err))
			break
		}
		w.mu.Lock()
		for _, v := range p.values {
			after = v.Key
			app, id, _ := strings.Cut(strings.TrimPrefix(v.Key, prefix), "/")
			key := broker.SessionKey{App: app, ClientID: id}
			old = append(old, key)
			if w.clients[key] == nil {
				w.clients[key] = new(client)
			}
			w.clients[key].online, w.clients[key].awaited = true, true
		}
		w.mu.Unlock()
		more = p.more && len(p.values) > 0
	}
	t := time.NewTimer(restartGrace)
	defer t.Stop()
	select {
	case <-t.C:
	case <-ctx.Done():
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, key := range old {
		if c := w.clients[key]; c != nil {
			c.awaited = false
			w.enqueue(key, c)
		}
	}
}
