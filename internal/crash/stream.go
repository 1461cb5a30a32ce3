package crash

import (
	"fmt"
	"slices"
	"strings"

	"github.com/holdfast-mqtt/holdfast/broker/mqtt/packet"
)

// stream is what the rules need to know about the messages of one publisher to one topic. It stays small, so
// the ledger can forget the histories of old messages.
type stream struct {
	first key // of message 0
	topic *topic

	next      uint32  // all lower numbers have been sent
	acked     numbers // owed to the recipients
	again     numbers // sent more than once
	excused   numbers // later messages may overtake these; Wills that may be lost
	cancelled numbers // Wills that must not be published

	recipients []*recipient
	early      map[uint16]*numbers // by client: what arrived before its SUBACK
}

// recipient is a subscriber of a stream: a client, or all members of a Shared Subscription together.
type recipient struct {
	name    string
	clients []uint16
	ordered bool       // it must get the messages in order
	qos     packet.QoS // with which it gets them
	from    uint32     // the first message that was sent after the SUBACK
	got     numbers
}

func (r *recipient) has(client uint16) bool { return slices.Contains(r.clients, client) }

func (s *stream) key(number uint32) key { return key{s.first.publisher, s.first.topic, number} }

// streamLocked returns the stream of a message.
func (l *ledger) streamLocked(k key) *stream {
	k.number = 0
	s := l.streams[k]
	if s == nil {
		s = &stream{first: k, topic: &l.topics[k.topic], early: make(map[uint16]*numbers)}
		l.streams[k] = s
		if s.topic.inbox >= 0 {
			s.subscribe(subscription{s.topic.inbox, s.topic.name, packet.ExactlyOnce})
		}
		for _, sub := range l.subscriptions {
			s.subscribe(sub)
		}
	}
	return s
}

// subscribe adds a subscription, if it matches the topic.
func (s *stream) subscribe(sub subscription) {
	if !matches(sub.filter, s.topic.name) {
		return
	}
	client, name := uint16(sub.client), fmt.Sprint("client ", sub.client)
	shared := strings.HasPrefix(sub.filter, "$share/")
	if shared {
		name = "group " + sub.filter
	}
	i := slices.IndexFunc(s.recipients, func(r *recipient) bool { return r.name == name })
	if i < 0 {
		i = len(s.recipients)
		s.recipients = append(s.recipients, &recipient{name: name, ordered: !shared && !s.topic.will, from: s.next})
	}
	r := s.recipients[i]
	r.qos = max(r.qos, min(sub.qos, s.topic.qos))
	if !r.has(client) {
		r.clients = append(r.clients, client)
	}
	if early := s.early[client]; early != nil {
		for n := range early.without(nil, 0) {
			r.got.add(n)
		}
		delete(s.early, client)
	}
}

// lacks reports whether message n is owed to a recipient that has not got it.
func (s *stream) lacks(n uint32) bool {
	return s.acked.has(n) && slices.ContainsFunc(s.recipients, func(r *recipient) bool { return n >= r.from && !r.got.has(n) })
}

// arrived reports whether a client, or its group, has got message n.
func (s *stream) arrived(client uint16, n uint32) bool {
	if early := s.early[client]; early != nil && early.has(n) {
		return true
	}
	return slices.ContainsFunc(s.recipients, func(r *recipient) bool { return r.has(client) && r.got.has(n) })
}

// overtaking is a message that arrived after a later one. Its publisher's answer decides whether that is allowed.
type overtaking struct {
	message   *message
	by        key
	recipient *recipient
}

// applyLocked enters an event of m into its stream, and applies the rules that need no later event.
func (l *ledger) applyLocked(m *message, e event) {
	s, n := l.streamLocked(m.key), m.key.number
	switch e.kind {
	case sent:
		if n < s.next {
			s.again.add(n)
			if l.cluster && !l.keepsOrder[m.key.publisher] {
				s.excused.add(n)
			}
		}
		s.next = max(s.next, n+1)
	case acked:
		s.acked.add(n)
	case refused, abandoned:
		if l.cluster {
			s.excused.add(n)
		}
	case cancelled:
		s.cancelled.add(n)
		if slices.ContainsFunc(s.recipients, func(r *recipient) bool { return r.got.has(n) }) {
			l.violateLocked(ruleWill, m, "the Will %s was published, although the server took the DISCONNECT", m.key)
		}
	case received:
		l.arriveLocked(s, m, e.client)
	}
}

// arriveLocked handles a message that a client takes for new.
func (l *ledger) arriveLocked(s *stream, m *message, client uint16) {
	n := m.key.number
	if n >= s.next {
		l.violateLocked(ruleProtocol, m, "client %d received a message that nobody has published", client)
		return
	}
	if s.cancelled.has(n) {
		l.violateLocked(ruleWill, m, "the Will %s was published after the server took the DISCONNECT", m.key)
	}
	i := slices.IndexFunc(s.recipients, func(r *recipient) bool { return r.has(client) })
	if i < 0 {
		if s.early[client] == nil {
			s.early[client] = new(numbers)
		}
		s.early[client].add(n)
		return
	}
	r := s.recipients[i]
	switch {
	case r.got.has(n):
		if r.qos == packet.ExactlyOnce {
			l.violateLocked(ruleOnce, m, "%s came again to %s", m.key, r.name)
		}
	case n < r.from && s.again.has(n): // the first attempt may have come before the subscription
	case r.ordered && n < r.got.end() && len(l.overtakings) < mostFaults:
		l.overtakings = append(l.overtakings, overtaking{m, s.key(r.got.end() - 1), r})
	}
	r.got.add(n)
}
