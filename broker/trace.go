package broker

import (
	"fmt"
	"maps"

	"github.com/holdfast-mqtt/holdfast/broker/refusal"
	"github.com/holdfast-mqtt/holdfast/internal/doorbell"
)

// TraceEvent is something that has happened to a traced client. Fields that do not apply are zero. Its
// strings and its Message may be borrowed, and are valid only during the call.
type TraceEvent struct {
	// Kind is one of connected, disconnected, subscribed, unsubscribed, published, unmatched, stored,
	// sent, acknowledged, dropped and refused. More may be added.
	Kind     string
	Topic    string   // Topic Name or Topic Filter
	Message  *Message // nil if there is none, or it is no longer known
	QoS      QoS
	PacketID PacketID
	Detail   string // for people
}

// tracers holds a function for each traced client. It is replaced and never changed. While nobody is
// traced, the Broker has a nil pointer, and loading that is the only cost.
type tracers map[SessionKey]func(TraceEvent)

// Trace passes the events of one client to f, in place of any earlier function. A nil f ends the trace,
// though a call may still be under way. Neither the client nor its App need exist yet.
//
// f is called concurrently, mostly with the lock of a Session held. It must not block or call the broker.
func (b *Broker) Trace(client SessionKey, f func(TraceEvent)) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.traceRefusals(client, f)
	all := make(tracers)
	if old := b.tracers.Load(); old != nil {
		maps.Copy(all, *old)
	}
	if all[client] = f; f == nil {
		delete(all, client)
	}
	if len(all) == 0 {
		b.tracers.Store(nil)
		return
	}
	b.tracers.Store(&all)
}

// traceRefusals passes the client's refusals to f. Other Brokers may share the Recorder.
func (b *Broker) traceRefusals(client SessionKey, f func(TraceEvent)) {
	var watch func(refusal.Refusal)
	if f != nil {
		watch = func(r refusal.Refusal) {
			f(TraceEvent{Kind: "refused", Topic: r.Topic, Detail: r.Kind.String() + ": " + r.Reason})
		}
	}
	b.cfg.Refusals.Watch(client.App, client.ClientID, watch)
	if client.App == DefaultApp { // a client that has not logged in may have no App yet
		b.cfg.Refusals.Watch("", client.ClientID, watch)
	}
}

// tracing reports whether any client is traced. Paths that every message takes ask before they make an event.
func (sc *Scratch) tracing() bool { return sc.broker.tracers.Load() != nil }

// tracer returns the function that traces a client, or nil.
func (a *App) tracer(clientID string) func(TraceEvent) {
	all := a.broker.tracers.Load()
	if all == nil {
		return nil
	}
	return (*all)[SessionKey{App: a.name, ClientID: clientID}]
}

// trace passes e on if the client is traced. It takes the Topic Name from the message.
func (a *App) trace(clientID string, e TraceEvent) {
	if f := a.tracer(clientID); f != nil {
		if e.Message != nil {
			e.Topic = e.Message.TopicName
		}
		e.Topic = doorbell.WithoutSecret(e.Topic)
		f(e)
	}
}

// trace traces an event of the publisher.
func (p *Publish) trace(kind string) {
	e := TraceEvent{Kind: kind, Message: p.Message, QoS: p.Message.QoS}
	if p.willOf != "" {
		e.Detail = "its Will"
	}
	p.App.trace(p.from().ClientID, e)
}

// traceItem traces an event of a delivery. it is nil if the Session has not kept the message.
func (s *Session) traceItem(kind string, it *item, id PacketID) {
	e := TraceEvent{Kind: kind, PacketID: id}
	if it != nil {
		e.Message, e.QoS = it.msg, it.qos
		if it.dup {
			e.Detail = "it may have been sent before"
		}
	}
	s.app.trace(s.clientID, e)
}

func (s *Session) traceConnected(c *Connect, present bool) {
	f := s.app.tracer(s.clientID)
	if f == nil {
		return
	}
	text := "a new Session"
	if present {
		text = "its Session continues"
	}
	text += fmt.Sprintf(", Session Expiry %d s, %s", s.expiry, c.Protocol)
	if c.Version != 0 {
		text += fmt.Sprint(" ", c.Version)
	}
	if c.Remote.IsValid() {
		text += ", from " + c.Remote.String()
	}
	if c.User != "" {
		text += ", user " + refusal.WithoutToken(c.User)
	}
	f(TraceEvent{Kind: "connected", Detail: text})
}

func (s *Session) traceDisconnected(e *Disconnected) {
	f := s.app.tracer(s.clientID)
	if f == nil {
		return
	}
	text := "the connection was lost"
	switch {
	case e.Graceful:
		text = "the client has ended the connection"
	case e.Reason != nil:
		text = e.Reason.Error()
	}
	if e.Ended {
		text += "; its Session has ended"
	}
	f(TraceEvent{Kind: "disconnected", Detail: text})
}

// traceSubscribed traces the subscriptions that were made. The front records a refusal for the others.
func (s *Session) traceSubscribed(subs []Subscribe, errs []error) {
	for i, sub := range subs {
		if errs[i] == nil {
			s.app.trace(s.clientID, TraceEvent{Kind: "subscribed", Topic: sub.TopicFilter, QoS: QoS(sub.Options.QoS())})
		}
	}
}

// traceRemoved traces that n messages have left the mailbox without being read from the Store.
func (s *Session) traceRemoved(n int, why DropReason) {
	if f := s.app.tracer(s.clientID); f != nil {
		f(TraceEvent{Kind: "dropped", Detail: fmt.Sprintf("%s: %d from the mailbox", why, n)})
	}
}
