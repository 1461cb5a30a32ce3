package broker

import (
	"slices"
	"strings"
)

// Arrival is a message that a Router brings to this shard.
type Arrival struct {
	App        *App
	Message    *Message // borrowed; Accept may change it
	FromClient bool     // as in Forward
	Will       bool     // likewise
	Hops       uint8    // likewise

	Retain      bool     // retain it, and do nothing else
	Subscribers bool     // it is for all who are owed it, except Shared Subscriptions
	Groups      []string // it is for one member of each of these, "$share/{ShareName}/{filter}"

	// Note keeps a QoS 2 message from being taken twice; nil for other messages. It needs a Deferrer.
	Note *Note
	// Deferrer is as in Publish.
	Deferrer Deferrer
}

// Accept offers a message from the Router to the Sessions of this shard. It never blocks. Hooks have seen
// the message where it was published.
func (b *Broker) Accept(sc *Scratch, in *Arrival) Result {
	a, m := in.App, in.Message
	if m.TopicName == flushTopic {
		return Accepted
	}
	p := publishing{sc: sc, Publish: Publish{App: a, Message: m, Deferrer: in.Deferrer}, attended: in.Deferrer != nil, arrival: in}
	if in.Will {
		p.attempt = 1
	}
	if in.FromClient {
		if b.IsHome(m.Publisher) {
			p.sender = a.find(m.Publisher)
		}
		if !m.Retain && !a.namesPublishers.Load() && m.TopicName != a.broadcastTopic {
			m.Publisher = ""
		}
	}
	m.Publisher = strings.Clone(m.Publisher) // Keep does not copy it
	switch {
	case in.Retain:
		return p.conclude(p.retain())
	case in.Note != nil:
		return in.Note.accept(&p, Pass)
	}
	return p.conclude(p.arrive())
}

// arrive offers a message from the Router to everybody it is for.
func (p *publishing) arrive() Result {
	if !p.arrival.Subscribers {
		return p.offerAll(p.Message, 0)
	}
	if id, ok := inboxOwner(p.Message.TopicName); ok && !p.App.broker.IsHome(id) {
		return Rejected
	}
	p.App.broker.passes(p.App, p.Message)
	return p.route()
}

// narrow removes from the matches of m those that the message has not come for. If it has come for a Shared
// Subscription whose members have left, it goes on to another shard, and so does its repetition. narrow
// returns how many Shared Subscriptions it has dealt with.
func (p *publishing) narrow(m *Message, to *matches) (settled int) {
	in := p.arrival
	if !in.Subscribers {
		to.Subs = slices.Delete(to.Subs, 0, len(to.Subs))
	}
	to.Shared = slices.Delete(to.Shared, 0, len(to.Shared))
	p.toGroups = len(in.Groups) > 0
	for _, filter := range in.Groups {
		if len(p.had) > 0 && p.reachedBox(groupMark(filter)) {
			settled++
			continue
		}
		_, diverted := in.Note.detourOf(filter)
		if g := p.App.index.Group(filter); g != nil && !diverted {
			to.Shared = append(to.Shared, g)
			continue
		}
		p.handAway(filter, m)
		settled++
	}
	return settled
}

// handAway makes the publisher wait until a member of the group in another shard has the message.
func (p *publishing) handAway(group string, m *Message) {
	var hops uint8
	var sole bool
	if in := p.arrival; in != nil {
		hops, sole = in.Hops, !in.Subscribers && len(in.Groups) == 1
	}
	op := p.waits()
	p.relayed = true
	if hops >= maxHops {
		op.finish(QuotaExceeded)
		return
	}
	p.App.handAway(group, m, hops, sole, op)
}
