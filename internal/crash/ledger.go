package crash

import (
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker/mqtt/packet"
)

// kind is the kind of an event in the history of a message.
type kind uint8

const (
	sent          kind = iota // PUBLISH by its publisher, recorded before it is sent
	acked                     // PUBACK or PUBREC with success; a push is taken; the connection of a Will ends without DISCONNECT
	refused                   // PUBACK or PUBREC with a failure (MQTT 5)
	completed                 // PUBCOMP
	abandoned                 // the publisher's Session was lost, and the message with it
	received                  // it arrived at a subscriber, which took it for new
	repeated                  // a QoS 2 PUBLISH arrived again before its PUBREL
	ackSent                   // PUBACK or PUBREC by the subscriber, recorded before it is sent
	ackSeen                   // the server has certainly read that acknowledgement
	connected                 // the CONNECT with this Will got its CONNACK
	disconnecting             // DISCONNECT on that connection, recorded before it is sent
	cancelled                 // the server has certainly taken the DISCONNECT that deletes this Will
	kinds                     // their number
)

// event is an event in the history of a message.
type event struct {
	order  uint64 // position among all events of the run; a lower one happened earlier
	at     time.Duration
	client uint16
	round  uint16 // round of the server that the connection belonged to
	id     packet.PacketID
	kind   kind
	dup    bool
	node   uint8 // of a cluster, from 1; 0 if it is not known
}

// message is a message with its history, in order.
type message struct {
	key    key
	events []event
}

// subscription is a subscription that the server has acknowledged.
type subscription struct {
	client int
	filter string
	qos    packet.QoS
}

// ledger records what all clients have seen. Its methods are safe for concurrent use.
type ledger struct {
	// static
	began   time.Time
	topics  []topic
	cluster bool // the server is a cluster with faults, which may refuse clients and repeat QoS 1
	// keepsOrder has the publishers whose messages must not be overtaken in a cluster even if they are sent again.
	keepsOrder map[uint16]bool

	mu            sync.Mutex
	order         uint64
	round         uint16
	kills         []kill          // by round; the last round has no kill
	streams       map[key]*stream // by the key of their message 0
	subscriptions []subscription
	faults        []fault // that clients have reported
	violations    []fault // that the ledger has found in events
	overtakings   []overtaking

	// Histories. In a cluster they only explain faults, and old ones are forgotten.
	messages map[key]*message
	keep     int        // bounds recent and overdue
	recent   []*message // the oldest first
	overdue  []*message // no longer recent, but still missing somewhere

	counts    [kinds]int
	takeovers int
	readings  int // of retained messages
}

// kill is the moment at which a round's server ended.
type kill struct {
	order uint64
	at    time.Duration
}

func newLedger(topics []topic) *ledger {
	return &ledger{
		began: time.Now(), topics: topics, keepsOrder: make(map[uint16]bool),
		streams: make(map[key]*stream), messages: make(map[key]*message), keep: 100_000,
	}
}

// stepLocked returns the order and time for a new event.
func (l *ledger) stepLocked() (uint64, time.Duration) {
	l.order++
	return l.order, time.Since(l.began)
}

// note records an event of message k. It sets the order and time of e.
func (l *ledger) note(k key, e event) {
	l.mu.Lock()
	defer l.mu.Unlock()
	m := l.messages[k]
	if m == nil {
		m = &message{key: k}
		l.messages[k] = m
		if l.cluster {
			l.recent = append(l.recent, m)
			l.forgetLocked()
		}
	}
	e.order, e.at = l.stepLocked()
	m.events = append(m.events, e)
	l.counts[e.kind]++
	l.applyLocked(m, e)
}

// forgetLocked keeps the number of histories below 2*keep. It prefers those of messages that may be lost.
func (l *ledger) forgetLocked() {
	if len(l.recent) <= l.keep {
		return
	}
	oldest := l.recent[0]
	l.recent[0], l.recent = nil, l.recent[1:]
	if !l.streamLocked(oldest.key).lacks(oldest.key.number) {
		delete(l.messages, oldest.key)
		return
	}
	if l.overdue = append(l.overdue, oldest); len(l.overdue) < l.keep {
		return
	}
	kept := 0
	l.overdue = slices.DeleteFunc(l.overdue, func(m *message) bool {
		if kept < l.keep/2 && l.streamLocked(m.key).lacks(m.key.number) {
			kept++
			return false
		}
		delete(l.messages, m.key)
		return true
	})
}

// count returns the number of events of a kind so far.
func (l *ledger) count(k kind) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.counts[k]
}

// sentAgain reports whether the publisher has sent a message more than once.
func (l *ledger) sentAgain(k key) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.streamLocked(k).again.has(k.number)
}

// arrived reports whether a client has got a message.
func (l *ledger) arrived(client int, k key) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.streamLocked(k).arrived(uint16(client), k.number)
}

// subscribed records a SUBACK.
func (l *ledger) subscribed(client int, filter string, q packet.QoS) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.stepLocked()
	sub := subscription{client, filter, q}
	l.subscriptions = append(l.subscriptions, sub)
	for _, s := range l.streams {
		s.subscribe(sub)
	}
}

// fault records an error that is visible at once. It concerns message k, or no message if k is nil.
func (l *ledger) fault(rule rule, k *key, format string, args ...any) {
	l.mu.Lock()
	defer l.mu.Unlock()
	_, at := l.stepLocked()
	f := fault{rule: rule, text: fmt.Sprintf("at %.3f s in round %d: ", at.Seconds(), l.round) + fmt.Sprintf(format, args...)}
	if k != nil {
		f.message = l.messages[*k]
	}
	if len(l.faults) < mostFaults {
		l.faults = append(l.faults, f)
	}
}

// violateLocked records an error that the latest event proves. m may be nil.
func (l *ledger) violateLocked(rule rule, m *message, format string, args ...any) {
	if len(l.violations) < mostFaults {
		text := fmt.Sprintf("at %.3f s: ", time.Since(l.began).Seconds()) + fmt.Sprintf(format, args...)
		l.violations = append(l.violations, fault{rule, text, m})
	}
}

// killed records the end of the round's server. It must be called after the process has ended and
// before the next round.
func (l *ledger) killed() {
	l.mu.Lock()
	defer l.mu.Unlock()
	order, at := l.stepLocked()
	l.kills = append(l.kills, kill{order, at})
	l.round++
}

// now returns the round and the number of events so far.
func (l *ledger) now() (round uint16, events uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.round, l.order
}

// all returns the messages that have a history, in the order of their keys. The ledger must not change afterwards.
func (l *ledger) all() []*message {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.SortedFunc(maps.Values(l.messages), func(a, b *message) int { return a.key.compare(b.key) })
}

func (k key) compare(o key) int {
	if c := int(k.publisher) - int(o.publisher); c != 0 {
		return c
	}
	if c := int(k.topic) - int(o.topic); c != 0 {
		return c
	}
	return int(int64(k.number) - int64(o.number))
}

// first returns the first event of a kind, or nil if there is none.
func (m *message) first(k kind) *event {
	for i := range m.events {
		if m.events[i].kind == k {
			return &m.events[i]
		}
	}
	return nil
}
