package crash

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker/mqtt/packet"
)

// rule is one of the rules in the package comment.
type rule string

const (
	ruleAcked    rule = "acked"
	ruleOnce     rule = "once"
	ruleOrder    rule = "order"
	ruleReturned rule = "returned"
	ruleSession  rule = "session"
	ruleProtocol rule = "protocol"
	ruleSingle   rule = "single"
	ruleRetained rule = "retained"
	ruleReceipt  rule = "receipt"
	ruleWebhook  rule = "webhook"
	ruleWill     rule = "will"
	rulePrefix   rule = "prefix" // only for files cut short
)

// fault is a violation of a rule.
type fault struct {
	rule    rule
	text    string
	message *message // nil if it concerns no single message
}

const (
	// mostFaults bounds each list of faults.
	mostFaults = 10_000
	// onDisk is how long before a kill a write must have been acknowledged. Only then is everything
	// before it considered committed. The ledger knows only that some message was acknowledged. That
	// may have happened without a write, because the subscriber already had the message.
	onDisk = time.Second
	// willWait is how long a Will may take. The server gives up after 5 minutes.
	willWait = 6 * time.Minute
)

// missing returns the number of expected messages that have not arrived yet.
func (l *ledger) missing() (n int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, s := range l.streams {
		for _, r := range s.recipients {
			for number := range s.acked.without(r.got, r.from) {
				if !s.topic.will || !s.excused.has(number) {
					n++
				}
			}
		}
	}
	return n
}

// check applies all rules at the end of a run.
func (l *ledger) check() []fault {
	messages := l.all()
	l.mu.Lock()
	defer l.mu.Unlock()
	faults := slices.Concat(l.faults, l.violations, l.checkOrder(true), l.checkAcked(true))
	if !l.cluster {
		durable := l.durable(messages)
		for _, m := range messages {
			for _, r := range l.streamLocked(m.key).recipients {
				faults = append(faults, l.checkReturned(r, m, durable)...)
			}
		}
	}
	return faults
}

// checkSoFar returns the faults that no later event can excuse. It is cheap enough to be called during a run.
func (l *ledger) checkSoFar() []fault {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Concat(l.faults, l.violations, l.checkOrder(false), l.checkAcked(false))
}

// checkOrder applies the rule order. Until the end, a message without an answer may yet be refused.
func (l *ledger) checkOrder(end bool) (faults []fault) {
	l.overtakings = slices.DeleteFunc(l.overtakings, func(o overtaking) bool {
		return l.streamLocked(o.by).excused.has(o.message.key.number)
	})
	for _, o := range l.overtakings {
		if end || l.streamLocked(o.by).acked.has(o.message.key.number) {
			faults = append(faults, fault{ruleOrder, fmt.Sprintf("%s came to %s after %s", o.message.key, o.recipient.name, o.by), o.message})
		}
	}
	return faults
}

// checkAcked applies the rule acked. Before the end, it reports only messages that can no longer come lawfully.
func (l *ledger) checkAcked(end bool) (faults []fault) {
	for _, k := range slices.SortedFunc(maps.Keys(l.streams), key.compare) {
		s := l.streams[k]
		for _, r := range s.recipients {
			for n := range s.acked.without(r.got, r.from) {
				passed := r.ordered && n < r.got.end()
				if len(faults) == mostFaults || !end && !passed && !s.topic.will {
					break
				}
				m := l.messages[s.key(n)]
				switch {
				case s.topic.will && s.excused.has(n):
				case s.topic.will && (end || m != nil && time.Since(l.began) > m.events[len(m.events)-1].at+willWait):
					faults = append(faults, fault{ruleWill, fmt.Sprintf("the Will %s has not come to %s", s.key(n), r.name), m})
				case passed && (end || !s.excused.has(n)):
					faults = append(faults, fault{ruleAcked, fmt.Sprintf(
						"%s was acknowledged and has not come to %s, which has %s", s.key(n), r.name, s.key(r.got.end()-1)), m})
				case end:
					faults = append(faults, fault{ruleAcked, fmt.Sprintf("%s was acknowledged and has not come to %s", s.key(n), r.name), m})
				}
			}
		}
	}
	return faults
}

// durable returns, for each round, the order of the last event that must have been on disk at the
// kill. That is the sending of the last message that was acknowledged at least onDisk before the
// kill.
func (l *ledger) durable(messages []*message) []uint64 {
	out := make([]uint64, len(l.kills)+1)
	for _, m := range messages {
		var last *event // last PUBLISH in this round
		for i := range m.events {
			switch e := &m.events[i]; {
			case e.kind == sent:
				last = e
			case e.kind == acked && last != nil && last.round == e.round && int(e.round) < len(l.kills) &&
				e.at+onDisk <= l.kills[e.round].at:
				out[e.round] = max(out[e.round], last.order)
			}
		}
	}
	out[len(l.kills)] = math.MaxUint64 // the last server was not killed
	return out
}

// checkReturned applies the rule returned.
func (l *ledger) checkReturned(r *recipient, m *message, durable []uint64) (faults []fault) {
	if r.qos != packet.AtLeastOnce {
		return nil
	}
	sends := 0
	var seen []event
	for _, e := range m.events {
		switch {
		case e.kind == sent:
			sends++
		case e.kind == ackSeen && r.has(e.client):
			seen = append(seen, e)
		case e.kind == received && r.has(e.client) && sends > 0:
			settled := 0
			for _, s := range seen {
				if s.round == e.round || s.order < durable[s.round] {
					settled++
				}
			}
			instances := 1 // number of times it may arrive: a repeated QoS 1 PUBLISH is another message
			if l.topics[m.key.topic].qos == packet.AtLeastOnce {
				instances = sends
			}
			if settled >= instances {
				faults = append(faults, fault{ruleReturned, fmt.Sprintf(
					"%s came again to %s at %.3f s, after %d settled acknowledgement(s) of %d instance(s)",
					m.key, r.name, e.at.Seconds(), settled, instances), m})
			}
		}
	}
	return faults
}
