package presence

import (
	"context"
	"slices"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/center/pull"
)

const (
	// catchUpEvery is how often the Watcher asks whether it has missed events.
	catchUpEvery = 10 * time.Second
	// describePace is how many clients the fronts are asked about at a time.
	describePace = 1000
)

// catchUp makes up for events that did not fit into the hook's queue, as in a storm of connections. It
// compares what the Watcher knows with who is connected. It must not run beside look, which could forget
// a client that catchUp has just found to be known.
func (w *Watcher) catchUp(ctx context.Context) {
	lost := w.broker.Stats().HookEventsLost[w.ID()]
	if lost == w.lost {
		return
	}
	w.lost = lost
	var unknown []broker.SessionKey
	for key := range w.broker.ConnectedClients() {
		if !w.see(key) {
			unknown = append(unknown, key)
		}
	}
	w.noteUnseen()
	for keys := range slices.Chunk(unknown, describePace) {
		for _, c := range w.broker.ClientsOf(ctx, keys) {
			if c.Connected && c.Peer.Protocol != pull.Protocol {
				w.note(broker.ConnectionID{App: c.App, ClientID: c.ClientID}, true)
			}
		}
	}
}

// see marks a client as connected, and reports whether it is known.
func (w *Watcher) see(key broker.SessionKey) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	c := w.clients[key]
	if c != nil {
		c.seen = true
	}
	return c != nil
}

// noteUnseen treats the clients that see has not marked as if they had just left, and clears the marks.
func (w *Watcher) noteUnseen() {
	w.mu.Lock()
	defer w.mu.Unlock()
	now := time.Now()
	for key, c := range w.clients {
		if !c.seen && !c.queued && !c.awaited {
			c.changed = now
			w.enqueue(key, c)
		}
		c.seen = false
	}
}
