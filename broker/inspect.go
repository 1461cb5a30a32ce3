package broker

import (
	"context"
	"iter"
	"slices"
)

// ConnectedClients yields the clients that have a connection, in no order and with no lock held. One that
// connects or leaves meanwhile may be among them or not. It looks at every Session in RAM, and must not
// be used on a loop.
func (b *Broker) ConnectedClients() iter.Seq[SessionKey] {
	return func(yield func(SessionKey) bool) {
		for _, s := range b.sessions() {
			s.mu.Lock()
			is := s.in(connected)
			s.mu.Unlock()
			if is && !yield(s.key()) {
				return
			}
		}
	}
}

// SubscriptionsOf returns a copy of a client's subscriptions, in the order in which they were made. A
// client without a Session has none. It blocks while the Store reads, or until ctx ends.
func (b *Broker) SubscriptionsOf(ctx context.Context, client SessionKey) ([]Subscribe, error) {
	if a := b.lookUp(client.App); a != nil {
		if s := a.lock(client.ClientID); s != nil {
			subs, known := slices.Clone(s.subs), s.in(awake)
			s.mu.Unlock()
			if known {
				return subs, nil
			}
		}
	}
	var subs []Subscribe
	done := make(chan error, 1)
	b.store.LoadSession(client, func(r *SessionRecord, err error) {
		if r != nil {
			subs = slices.Clone(r.Subscriptions)
		}
		done <- err
	})
	select {
	case err := <-done:
		return subs, err
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}
