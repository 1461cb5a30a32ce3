package broker

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker/fifo"
)

// hooks holds the hooks of a Broker, sorted by what they implement. A Broker without hooks has a
// nil pointer, and checking that is their only cost.
type hooks struct {
	interceptors []PublishInterceptor
	doors        []ConnectInterceptor
	queues       []*hookQueue // of all hooks that observe

	established, disconnected, subscribed, unsubscribed []*hookQueue
	published, delivered, completed, dropped            []*hookQueue
}

// newHooks starts a goroutine for each hook that observes. It returns nil if there are no hooks.
func newHooks(b *Broker, list []Hook) *hooks {
	if len(list) == 0 {
		return nil
	}
	hs := new(hooks)
	for _, h := range list {
		q := newHookQueue(b, h)
		observes := false
		add := func(wants bool, to *[]*hookQueue) {
			if wants {
				observes = true
				*to = append(*to, q)
			}
		}
		add(is[SessionEstablishedObserver](h), &hs.established)
		add(is[DisconnectObserver](h), &hs.disconnected)
		add(is[SubscribedObserver](h), &hs.subscribed)
		add(is[UnsubscribedObserver](h), &hs.unsubscribed)
		add(is[PublishedObserver](h), &hs.published)
		add(is[DeliveredObserver](h), &hs.delivered)
		add(is[CompletedObserver](h), &hs.completed)
		add(is[DroppedObserver](h), &hs.dropped)
		i, intercepts := h.(PublishInterceptor)
		if intercepts {
			hs.interceptors = append(hs.interceptors, i)
		}
		if d, ok := h.(ConnectInterceptor); ok {
			hs.doors = append(hs.doors, d)
			intercepts = true
		}
		switch {
		case observes:
			hs.queues = append(hs.queues, q)
			q.done.Go(q.run)
		case !intercepts:
			b.cfg.Logger.Error("hook_does_nothing", "hook", q.id) // its methods have the wrong names or parameters
		}
	}
	return hs
}

func is[T any](h Hook) bool {
	_, ok := h.(T)
	return ok
}

// tell puts e into queues. It does not block. A Session's lock may be held.
func tell(queues []*hookQueue, e event) {
	for _, q := range queues {
		q.put(e)
	}
}

// observeDrops reports whether a hook wants to know which messages are dropped.
func (hs *hooks) observeDrops() bool { return hs != nil && len(hs.dropped) > 0 }

// stop delivers waiting events for up to hookGrace, and ends the goroutines.
func (hs *hooks) stop() {
	if hs == nil {
		return
	}
	for _, q := range hs.queues {
		q.close()
	}
	for _, q := range hs.queues {
		q.wait()
	}
}

// hookQueue holds the events that one hook has yet to get.
type hookQueue struct {
	// static
	broker *Broker
	hook   Hook
	id     string
	ctx    context.Context // ends hookGrace after Close
	cancel context.CancelFunc
	done   sync.WaitGroup

	lost atomic.Uint64 // events

	// guarded by mu; no other lock is taken while it is held
	mu     sync.Mutex
	cond   sync.Cond
	events fifo.Queue[event]
	bytes  int
	closed bool
}

func newHookQueue(b *Broker, h Hook) *hookQueue {
	q := &hookQueue{broker: b, hook: h, id: h.ID()}
	q.cond.L = &q.mu
	q.ctx, q.cancel = context.WithCancel(context.Background())
	return q
}

// put adds e or, if the queue is full, counts it as lost.
func (q *hookQueue) put(e event) {
	cfg, size := &q.broker.cfg, e.size()
	q.mu.Lock()
	defer q.mu.Unlock()
	n := q.events.Len()
	if q.closed || n >= cfg.HookQueueEvents || n > 0 && q.bytes+size > cfg.HookQueueBytes {
		q.lost.Add(1)
		return
	}
	q.events.Push(e)
	q.bytes += size
	if n == 0 {
		q.cond.Signal()
	}
}

// take waits for the next event. It returns nil when the queue is closed and empty.
func (q *hookQueue) take() event {
	q.mu.Lock()
	defer q.mu.Unlock()
	for q.events.Len() == 0 && !q.closed {
		q.cond.Wait()
	}
	if q.ctx.Err() != nil { // too late for the rest
		q.lost.Add(uint64(q.events.Len()))
		q.events.Clear()
	}
	if q.events.Len() == 0 {
		return nil
	}
	e := q.events.Pop()
	q.bytes -= e.size()
	return e
}

func (q *hookQueue) run() {
	for {
		e := q.take()
		if e == nil {
			return
		}
		q.tell(e)
	}
}

// tell passes an event to the hook.
func (q *hookQueue) tell(e event) {
	defer q.broker.contain(e.kind())
	e.tell(q.ctx, q.hook)
}

// close makes the queue refuse further events.
func (q *hookQueue) close() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.closed = true
	q.cond.Signal()
}

// hookGrace is how long hooks still get waiting events after Close.
const hookGrace = 2 * time.Second

// wait waits for the goroutine to end, for about hookGrace.
func (q *hookQueue) wait() {
	defer time.AfterFunc(hookGrace, q.cancel).Stop()
	q.done.Wait()
	q.cancel()
}

// connection identifies the Session's current or last connection. s.mu must be held, or must have
// been held while there was a connection.
func (s *Session) connection() ConnectionID {
	return ConnectionID{App: s.app.name, ClientID: s.clientID, Epoch: s.epoch.Load()}
}

// tellEstablished tells hooks that c's client is connected.
func (h *hooks) tellEstablished(id ConnectionID, c *Connect, r *Connected, resumed bool) {
	if h != nil && len(h.established) > 0 {
		tell(h.established, &SessionEstablished{
			ConnectionID: id, User: c.User, Remote: c.Remote, Listener: c.Listener, Protocol: c.Protocol, Version: c.Version,
			CleanStart: c.CleanStart, Present: r.Present, Resumed: resumed, Expiry: r.Expiry,
		})
	}
}

// dropped counts a message that does not reach the Session, and tells hooks.
func (s *Session) dropped(sc *Scratch, m *Message, why DropReason) {
	sc.drop(s.app, s.connection(), m, why)
}

// drop counts a message that does not reach a Session of the App, and tells hooks.
func (sc *Scratch) drop(a *App, id ConnectionID, m *Message, why DropReason) {
	sc.of(a).Dropped[why].add(1)
	if sc.tracing() {
		a.trace(id.ClientID, TraceEvent{Kind: "dropped", Message: m, QoS: m.QoS, Detail: why.String()})
	}
	if m.ID != "" {
		a.broker.track(Tracked{Event: EventDropped, App: a.name, ClientID: id.ClientID, Message: m, QoS: m.QoS, Reason: why})
	}
	if h := sc.hooks; h != nil && len(h.dropped) > 0 {
		tell(h.dropped, &Dropped{ConnectionID: id, Message: m.Keep(), Reason: why})
	}
}

// tellDelivered tells hooks that d is on its way.
func (h *hooks) tellDelivered(id ConnectionID, d *Delivery) {
	if len(h.delivered) > 0 {
		tell(h.delivered, &Delivered{
			ConnectionID: id, Message: d.Message.Keep(), QoS: d.QoS, Retain: d.Retain, Dup: d.Dup, PacketID: d.PacketID,
		})
	}
}

// tellCompleted tells hooks that a client has settled a delivery. m is its message, or nil if that is
// unknown.
func (h *hooks) tellCompleted(id ConnectionID, delivery PacketID, m *Message) {
	if len(h.completed) > 0 {
		tell(h.completed, &Completed{ConnectionID: id, PacketID: delivery, Message: m})
	}
}
