package push

import (
	"context"
	"sync"

	"github.com/holdfast-mqtt/holdfast/broker"
)

// relays holds what clients have published to groups. Each App has a queue of its own, so that a device
// gets the messages in their order. The zero value is empty.
type relays struct {
	mu     sync.Mutex
	closed bool
	queues map[string]*relayQueue // by App
}

// relayQueue is what clients of an App have published to groups.
type relayQueue struct {
	next     []relayed
	running  bool // a goroutine takes from next
	messages int  // those in next, and those that are not on disk yet
	bytes    int
}

// relayed is a message to a group.
type relayed struct {
	group   string
	message *broker.Message
	done    broker.Completion
}

// Bounds of a relayQueue. Messages beyond them are refused.
const (
	maxRelayed      = 10_000
	maxRelayedBytes = 32 << 20
)

var _ broker.Groups = (*Service)(nil)

// Relay implements broker.Groups. Clients do not ask what becomes of their messages, so there are no
// receipts.
func (s *Service) Relay(a *broker.App, group string, m *broker.Message, done broker.Completion) {
	if !s.relays.add(a.Name(), relayed{group, m, done}, func(q *relayQueue) {
		s.work.Go(func() { s.runRelays(a.Name(), q) })
	}) {
		done.Published(broker.QuotaExceeded)
	}
}

// add puts a message into the queue of an App, unless that is full. If nobody takes from the queue, add
// calls run.
func (rs *relays) add(app string, r relayed, run func(q *relayQueue)) bool {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	q := rs.queues[app]
	if q == nil {
		if rs.queues == nil {
			rs.queues = make(map[string]*relayQueue)
		}
		q = new(relayQueue)
		rs.queues[app] = q
	}
	size := r.message.Size()
	if rs.closed || q.messages >= maxRelayed || q.messages > 0 && q.bytes+size > maxRelayedBytes {
		return false
	}
	q.next = append(q.next, r)
	q.messages++
	q.bytes += size
	if !q.running {
		q.running = true
		run(q)
	}
	return true
}

// take returns the next message. If there is none, the caller must not take from the queue any more.
func (rs *relays) take(q *relayQueue) (r relayed, ok bool) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	if len(q.next) == 0 {
		q.next, q.running = nil, false
		return relayed{}, false
	}
	r, q.next[0], q.next = q.next[0], relayed{}, q.next[1:]
	return r, true
}

// end makes room for others, and tells the publisher what has become of its message.
func (rs *relays) end(q *relayQueue, r relayed, result broker.Result) {
	rs.mu.Lock()
	q.messages--
	q.bytes -= r.message.Size()
	rs.mu.Unlock()
	r.done.Published(result)
}

// close makes add refuse everything.
func (rs *relays) close() {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	rs.closed = true
}

// largeGroup is the number of devices above which a message is on disk before the next one is sent.
// Otherwise thousands of messages to a large group would take gigabytes.
const largeGroup = 1000

// runRelays sends the messages in a queue one after the other. In small groups it does not wait for the
// disk in between.
func (s *Service) runRelays(app string, q *relayQueue) {
	for {
		r, ok := s.relays.take(q)
		if !ok {
			return
		}
		sg, f := s.relay(app, &r)
		if f != nil {
			s.relays.end(q, r, resultOf(f))
			continue
		}
		conclude := func() {
			result := broker.StoreFailed
			if s.await(sg.barrier) {
				result = sg.result()
			}
			s.relays.end(q, r, result)
		}
		if len(sg.devices) > largeGroup {
			conclude()
		} else {
			s.work.Go(conclude)
		}
	}
}

// relay offers a message to the devices of its group.
func (s *Service) relay(app string, r *relayed) (*sending, *Fault) {
	devices, f := s.members(context.Background(), app, r.group, MaxMembers)
	if f != nil {
		return nil, f
	}
	m := r.message
	sg := &sending{barrier: newBarrier(), push: &push{app: app, devices: devices, message: broker.Message{
		Payload: m.Payload, Properties: m.Properties, QoS: m.QoS, Expires: m.Expires, Published: m.Published,
	}}}
	f = s.withBroker(func(b *broker.Broker) { s.publish(b, sg) })
	sg.barrier.finish()
	return sg, f
}

// result returns what the publisher of a message to a group is told. If some devices get the message and
// others have no room, it must not be sent again. If the Store has failed for one, it must.
func (sg *sending) result() broker.Result {
	worst, some := broker.Accepted, false
	for i := range sg.deliveries {
		r := sg.deliveries[i].result
		if r == broker.StoreFailed {
			return r
		}
		worst, some = max(worst, r), some || r == broker.Accepted
	}
	if some {
		return broker.Accepted
	}
	return worst
}

// resultOf returns the Result that means the same as f.
func resultOf(f *Fault) broker.Result {
	switch f.Code {
	case NotFound:
		return broker.NoSubscribers
	case TooLarge:
		return broker.QuotaExceeded
	default:
		return broker.StoreFailed
	}
}
