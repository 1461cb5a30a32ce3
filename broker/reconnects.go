package broker

import (
	"strconv"
	"time"
)

// A client that gets its messages, acknowledges none and connects again must not do so forever. So the
// Session counts unacknowledged reconnects: connections that begin with messages that were sent
// before. Any acknowledgement resets the count. For a client with Connect.Pulls, only connections on
// which it has fetched messages count: see Fetched.
const (
	reconnectsFree    = 3           // this many in a row have no consequence
	reconnectsMost    = 10          // the next connection is closed
	reconnectWait     = time.Second // the first pause; each further one is twice as long
	reconnectWaitMost = time.Minute // but no longer
)

// acknowledgedSome resets the count of unacknowledged reconnects.
func (l *live) acknowledgedSome() {
	if x := l.extra; x != nil {
		x.reconnects = 0
	}
}

// countReconnect counts a new connection if the client owes acknowledgements. It returns false if
// deliveries must wait, or the connection is being closed.
func (s *Session) countReconnect() bool {
	x := s.extra
	if x == nil || !s.persistent() || s.box.count == 0 || s.head() > x.reader.sent && !x.urgent.repeats() {
		return true
	}
	if !s.client.has(pulls) {
		x.reconnects++
	}
	b := s.app.broker
	switch n := x.reconnects; {
	case n <= reconnectsFree:
		return true
	case n > reconnectsMost:
		x.reconnects = reconnectsFree + 1
		b.reconnectsEnded.Add(1)
		b.tellSlow(s, "it has acknowledged nothing on "+strconv.Itoa(int(n))+" connections in a row, so its connection is closed; it probably crashes on a message")
		s.link.End(ErrNeverAcknowledges)
		return false
	default:
		x.at.release = b.deadlines.now() + min(reconnectWait<<(n-reconnectsFree-1), reconnectWaitMost)
		s.paused |= heldBack
		s.schedule()
		return false
	}
}

// Fetched records that the client has fetched messages that it has yet to acknowledge, on a
// connection with Connect.Pulls. The front calls it once for each connection. It does not call it
// for so few messages that the client cannot acknowledge them before there are more.
func (s *Session) Fetched(epoch uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.epoch.Load() != epoch || s.asleep() || !s.persistent() {
		return
	}
	if x := s.more(); x.reconnects <= reconnectsMost {
		x.reconnects++
	}
}
