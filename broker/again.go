package broker

import (
	"hash/maphash"
	"math/bits"
	"slices"

	"github.com/holdfast-mqtt/holdfast/broker/missed"
)

// A client publishes a message again if it was refused, or if the connection or the node went down
// before the answer. The repetition must reach only Sessions that lack the message:
//
//   - A publish that is known to fail is refused before anybody is offered it: foresee.go.
//   - If it fails later, the broker remembers in RAM who lacks it, at any QoS: this file.
//   - A QoS 2 publish has a receipt until it is released, in the Store if the Session is there. It
//     says whether the publish was accepted and, until it is, which mailboxes have it: receipt.go and
//     partial.go.
//
// A refused message is recognised by its publisher, Topic Name, payload and DUP flag. Without DUP it
// must be the publisher's next message to that Topic Name, and the refusal must have come at once.
// A client that sends "on", "off" and "on" means three messages, whatever happened to the first.

// repeated finds out whether the publish was refused before. It must be called for each publish of a
// client.
func (p *publishing) repeated() {
	b, s := p.App.broker, p.Session
	if s == nil {
		return
	}
	p.again = b.missed.Take(missedKey(s, p.Message.TopicName), p.Message.print, p.Message.QoS > 0, p.Dup, b.deadlines.now())
}

// missedKey returns the key for one Topic Name of one publisher.
func missedKey(publisher *Session, topicName string) uint64 {
	return maphash.String(shardSeed, publisher.clientID) ^ bits.RotateLeft64(maphash.String(shardSeed, topicName), 1) + uint64(publisher.app.number)
}

// reached reports whether s got the message when it was published before. s.mu must be held.
func (p *publishing) reached(s *Session, it *item) bool {
	return p.again != nil && it.group == nil && !p.missedBy(s) || it.qos > 0 && len(p.had) > 0 && p.storedFor(s, it)
}

// storedFor reports whether an earlier attempt has stored the message for s, in its mailbox or in the log
// that it follows.
func (p *publishing) storedFor(s *Session, it *item) bool {
	if it.group != nil {
		return s.persistent() && p.reachedBox(s.box.id) && !p.marksGroups()
	}
	return p.reachedBox(s.box.id) || p.reachedBox(0) && s.followsLog()
}

// reachedBox reports whether a mailbox got the message when it was published before. 0 is the App's
// log.
func (p *publishing) reachedBox(mb Mailbox) bool {
	_, has := slices.BinarySearch(p.had, mb)
	return has
}

// missedBy reports whether s lacks the refused message. It does if it has subscribed since. s.mu
// must be held.
func (p *publishing) missedBy(s *Session) bool {
	return p.lacked(s.identity()) || p.lacked(s.epoch.Load()) || p.before(s)
}

// missedByGroup reports whether g lacks the refused message. It does if all its members have
// subscribed since.
func (p *publishing) missedByGroup(g *group) bool {
	return p.lacked(g) || !g.Any(func(m groupMember) bool {
		s := m.Subscriber
		s.mu.Lock()
		defer s.mu.Unlock()
		return !p.before(s)
	})
}

func (p *publishing) lacked(who any) bool {
	_, lacked := p.again.Lack[who]
	return lacked
}

// before reports whether s has a subscription newer than the refused message. s.mu must be held.
func (p *publishing) before(s *Session) bool { return int32(s.subscribedAt-p.again.Since) > 0 }

// identity returns the Session's key in missed.Message.Lack: its Mailbox or, without one, its epoch as
// uint64. The key of a group is the group. s.mu must be held.
func (s *Session) identity() any {
	if s.persistent() {
		return s.box.id
	}
	return s.epoch.Load()
}

// who is identity for callers that do not hold s.mu.
func (s *Session) who() any {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.identity()
}

// hand gives op what it needs to remember the publish if it is refused. m is the message.
func (p *publishing) hand(op *publishOp, m *Message) {
	if !p.spread || p.Session == nil {
		return
	}
	op.from, op.subscribed, op.msg = p.Session, p.subscribed, m
	for _, who := range p.lack {
		op.lack(who)
	}
}

// lacking is a linked list of those who lack a message.
type lacking struct {
	who  any
	next *lacking
}

// lack records that a Session or group will not get the message. It must be called before finish.
func (op *publishOp) lack(who any) {
	l := &lacking{who: who}
	for {
		l.next = op.lacking.Load()
		if op.lacking.CompareAndSwap(l.next, l) {
			return
		}
	}
}

// allLacking returns those who lack the message, or more than missed.MaxLack of them.
func (op *publishOp) allLacking() map[any]struct{} {
	all := make(map[any]struct{})
	for l := op.lacking.Load(); l != nil && len(all) <= missed.MaxLack; l = l.next {
		all[l.who] = struct{}{}
	}
	return all
}

// refused remembers who lacks the message of op. late means that the publisher hears of the refusal
// only after Publish has returned, and may have sent something else since.
func (op *publishOp) refused(late bool) {
	if op.from == nil || op.msg == nil {
		return
	}
	m := &missed.Message{Print: op.msg.print(), Lack: op.allLacking(), Since: op.subscribed, Passed: late}
	b := op.from.app.broker
	b.missed.Add(missedKey(op.from, op.msg.TopicName), m, b.deadlines.now())
}
