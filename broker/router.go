package broker

import (
	"errors"

	"github.com/holdfast-mqtt/holdfast/broker/topic"
)

// Router makes a Broker one shard of a cluster; see Config.Router. The Broker then gives what is published
// to the Router, which brings it to [Broker.Accept] of each shard that wants it, this one included.
//
// Its methods are called from any goroutine and must not block. They may call back before they return.
type Router interface {
	// IsHome reports whether the Session of a Client Identifier belongs to this shard.
	IsHome(clientID string) bool

	// Forward passes a message on, and calls f.Done once. No lock is held.
	Forward(f *Forward)

	// Subscribed says that this shard has one subscription to a Topic Filter more (1) or less (-1). The lock
	// of a Session may be held.
	Subscribed(app, filter string, change int)

	// Announce calls c when no publisher in the cluster can miss the subscriptions made so far. The lock of a
	// Session may be held.
	Announce(c Commit)

	// Retained reads the next retained messages from the shards that keep them. It begins when the
	// subscriptions made so far are announced. No lock is held, nor may one be when done is called.
	Retained(q RetainedQuery, done func(RetainedPage, error))
}

// ErrNotHome means that the Session of a Client Identifier belongs to another shard of the cluster.
var ErrNotHome = errors.New("the Session belongs to another shard")

// IsHome reports whether the Session of a Client Identifier belongs to b. Outside a cluster, all do.
func (b *Broker) IsHome(clientID string) bool {
	return b.cfg.Router == nil || b.cfg.Router.IsHome(clientID)
}

// addToIndex adds or replaces a subscription.
func (a *App) addToIndex(filter string, m groupMember) {
	if existed, r := a.index.Subscribe(filter, m), a.broker.cfg.Router; !existed && r != nil {
		r.Subscribed(a.name, filter, 1)
		a.reportSubscription(filter, 1)
	}
}

// removeFromIndex removes the subscription of s, if there is one.
func (a *App) removeFromIndex(filter string, s *Session) {
	if existed, r := a.index.Unsubscribe(filter, s), a.broker.cfg.Router; existed && r != nil {
		r.Subscribed(a.name, filter, -1)
		a.reportSubscription(filter, -1)
	}
}

// group returns a Shared Subscription, or nil if it has no members. In a cluster, other shards may have some:
// then it returns an empty group in place of nil.
func (a *App) group(filter string) *group {
	g := a.index.Group(filter)
	if g == nil && a.broker.cfg.Router != nil {
		g = new(group)
		g.Name, g.Filter, _, _ = topic.ParseShared(filter)
	}
	return g
}

// ConnectedMembers returns how many members of a Shared Subscription, "$share/{ShareName}/{filter}", are
// connected. It locks each Session for a moment.
func (a *App) ConnectedMembers(filter string) (n int) {
	if g := a.index.Group(filter); g != nil {
		g.Any(func(m groupMember) bool {
			if memberConnected(m) {
				n++
			}
			return false
		})
	}
	return n
}

// commitFunc turns a function into a Commit.
type commitFunc func(error)

func (f commitFunc) Committed(err error) { f(err) }

// confirm tells c when new subscriptions are in force: on disk if save is true, and known to the other
// shards. It returns false if there is nothing to wait for. s.mu must be held.
func (s *Session) confirm(save bool, c Commit) (pending bool) {
	r := s.app.broker.cfg.Router
	switch alone := r == nil || c == nil; {
	case alone && !save:
		return false
	case alone:
		s.saveRecord(c)
	case !save:
		r.Announce(c)
	default:
		s.saveRecord(commitFunc(func(err error) {
			if err != nil {
				c.Committed(err)
				return
			}
			r.Announce(c)
		}))
	}
	return true
}

// announcing returns done, delayed until other shards know the subscriptions that a client gets with its
// connection.
func (b *Broker) announcing(c *Connect, done func(Connected)) func(Connected) {
	r := b.cfg.Router
	if r == nil || len(b.cfg.AutoSubscribe)+len(c.Subscriptions) == 0 {
		return done
	}
	return func(result Connected) {
		r.Announce(commitFunc(func(error) { done(result) })) // the client has its Session in any case
	}
}
