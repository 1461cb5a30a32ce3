package center

import (
	"context"
	"strings"
	"sync"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/broker/fifo"
	"github.com/holdfast-mqtt/holdfast/broker/refusal"
)

// Bounds of traces. Together they hold some 30 MiB at most.
const (
	maxTraces    = 64          // clients at a time; further ones are refused
	maxAppTraces = 16          // of them in one App
	traceEvents  = 500         // kept for a client; the oldest leave, and count as missed
	traceText    = 256         // bytes kept of a topic, a payload or a detail
	traceLease   = time.Minute // a trace ends when nobody has asked for this long
)

// Trace is the response of GET /v1/clients/ID/trace.
type Trace struct {
	Since  time.Time    `json:"since" doc:"When the trace began. Nothing is known of the time before."`
	Events []TraceEvent `json:"events" doc:"The oldest first."`
	Missed uint64       `json:"missed" doc:"Events before these that are no longer kept."`
	Next   uint64       `json:"next" doc:"Value of the parameter after in the next request."`
}

// TraceEvent is something that has happened to a client. Its texts are cut, and what is not printable
// in them is escaped.
type TraceEvent struct {
	At        time.Time       `json:"at"`
	Kind      string          `json:"kind" doc:"One of connected, disconnected, subscribed, unsubscribed, published, unmatched, stored, sent, acknowledged, dropped and refused. More may be added."`
	Topic     string          `json:"topic,omitempty" doc:"Topic Name or Topic Filter."`
	QoS       *broker.QoS     `json:"qos,omitempty"`
	PacketID  broker.PacketID `json:"packet_id,omitempty" doc:"The same in sent and acknowledged."`
	MessageID string          `json:"message_id,omitempty" doc:"ID of a push."`
	Bytes     int             `json:"bytes,omitempty" doc:"Size of the payload."`
	Payload   string          `json:"payload,omitempty" doc:"The first 256 bytes, with escapes for what is not printable. A key needs the scope admin for it."`
	Detail    string          `json:"detail,omitempty" doc:"For people. The words may change."`
}

// traces holds the running traces. The zero value is ready to use.
type traces struct {
	mu  sync.Mutex
	all map[broker.SessionKey]*trace
}

// trace holds the latest events of one client, for all who ask.
type trace struct {
	since time.Time

	leases int         // requests under way, and one for a running timer; guarded by traces.mu
	timer  *time.Timer // guarded by traces.mu

	mu     sync.Mutex // taken under the lock of a Session
	events fifo.Queue[TraceEvent]
	last   uint64        // number of the newest event
	news   chan struct{} // closed at the next event; nil if nobody waits
}

// open returns the trace of a client, and begins it if need be. The caller must call done. It returns
// nil if there are too many.
func (ts *traces) open(b inspector, client broker.SessionKey) (t *trace, done func()) {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	if t = ts.all[client]; t == nil {
		if ts.fullLocked(client.App) {
			return nil, nil
		}
		if ts.all == nil {
			ts.all = make(map[broker.SessionKey]*trace)
		}
		t = &trace{since: time.Now().UTC()}
		t.last = t.origin()
		ts.all[client] = t
		b.Trace(client, t.add)
	}
	t.leases++
	return t, func() { // the request's lease passes to a timer
		ts.mu.Lock()
		defer ts.mu.Unlock()
		if t.timer != nil && t.timer.Stop() {
			t.leases--
		}
		t.timer = time.AfterFunc(traceLease, func() { ts.release(b, client) })
	}
}

// release gives up a lease, and ends the trace if that was the last.
func (ts *traces) release(b inspector, client broker.SessionKey) {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	t := ts.all[client]
	if t.leases--; t.leases == 0 {
		delete(ts.all, client)
		b.Trace(client, nil)
	}
}

func (ts *traces) fullLocked(app string) bool {
	n := 0
	for client := range ts.all {
		if client.App == app {
			n++
		}
	}
	return len(ts.all) >= maxTraces || n >= maxAppTraces
}

// origin returns the number before that of the first event. It follows from the time, so that a number
// from an earlier trace is not taken for one of this.
func (t *trace) origin() uint64 { return uint64(t.since.UnixMicro()) }

// add keeps a copy of e. It runs on the broker's loops, so escaping is left to read.
func (t *trace) add(e broker.TraceEvent) {
	kept := TraceEvent{At: time.Now().UTC(), Kind: e.Kind, Topic: headOf(e.Topic), PacketID: e.PacketID, Detail: headOf(e.Detail)}
	if e.Message != nil || e.Kind == "subscribed" {
		kept.QoS = new(e.QoS)
	}
	if m := e.Message; m != nil {
		kept.MessageID = headOf(strings.TrimSuffix(m.ID, "+")) // package push marks the IDs of topics and broadcasts so
		kept.Bytes, kept.Payload = len(m.Payload), headOf(m.Payload)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.events.Len() == traceEvents {
		t.events.Pop()
	}
	t.events.Push(kept)
	t.last++
	if t.news != nil {
		close(t.news)
		t.news = nil
	}
}

// headOf returns a copy of the first traceText bytes.
func headOf[T string | []byte](text T) string {
	if len(text) > traceText {
		return string(text[:traceText]) + "…"
	}
	return strings.Clone(string(text))
}

// read returns the events after a number. If there are none, it blocks until there is one or ctx ends.
func (t *trace) read(ctx context.Context, after uint64, payloads bool) Trace {
	page, news := t.page(after)
	if news != nil {
		select {
		case <-news:
			page, _ = t.page(page.Next)
		case <-ctx.Done():
		}
	}
	for i := range page.Events {
		e := &page.Events[i]
		if !payloads {
			e.Payload = ""
		}
		e.Topic, e.Payload, e.Detail = refusal.Printable(e.Topic), refusal.Printable(e.Payload), refusal.Printable(e.Detail)
	}
	return page
}

// page copies the events after a number. If there are none, it also returns a channel that is closed at
// the next one.
func (t *trace) page(after uint64) (Trace, <-chan struct{}) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if after < t.origin() || after > t.last {
		after = t.origin()
	}
	n := min(t.last-after, uint64(t.events.Len()))
	page := Trace{Since: t.since, Events: make([]TraceEvent, n), Missed: t.last - after - n, Next: t.last}
	for i := range page.Events {
		page.Events[i] = *t.events.At(t.events.Len() - int(n) + i)
	}
	if n > 0 {
		return page, nil
	}
	if t.news == nil {
		t.news = make(chan struct{})
	}
	return page, t.news
}
