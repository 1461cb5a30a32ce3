package broker

import (
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker/inflight"
	"github.com/holdfast-mqtt/holdfast/broker/topic"
)

// NeverExpires is the Session Expiry Interval of a Session that never expires.
const NeverExpires = math.MaxUint32

// Session is the state of one client of one App. It exists while the client is connected and, if
// persistent, for its Session Expiry Interval after that.
//
// An idle transient Session consists of this struct, its live part and its subscriptions.
// Everything else is allocated only while it is needed. A sleeping Session has no live part: its
// state is in the Store, and only what a publish needs is here. A sleeping Session without
// subscriptions in the index is only in the Store, unless it may owe messages to a group.
type Session struct {
	// static
	app      *App
	clientID string

	epoch atomic.Uint64 // of the connection that owns the Session; changed under mu

	// guarded by mu
	mu     sync.Mutex
	*live  // nil while the Session sleeps
	subs   subscriptions
	box    box
	expiry uint32 // Session Expiry Interval in seconds; 0 is transient

	state state // changed by enter
	work
	facts boxFacts // about box, where they would cost 8 bytes more

	slept        uint32 // Unix time in seconds at which a sleeping Session lost its connection
	subscribedAt uint32 // App.subscribed after its latest new subscription
}

// item is a message on its way to a Session.
type item struct {
	msg       *Message
	ids       []uint32 // Subscription Identifiers
	op        *publishOp
	group     *group    // the Shared Subscription through which it came
	unsafe    *appended // QoS 2: it may be sent once this is committed; nil means at once
	seq       uint64    // place in the mailbox; 0 for none
	log       uint64    // place in the App's log; 0 for none
	qos       QoS
	retain    bool
	dup       bool
	released  bool  // QoS 2: only the release is owed
	addressed bool  // published to the device's inbox
	owed      bool  // its publisher has been answered, and another Session had the message before
	lost      bool  // the Store has failed to keep it, and it is no longer counted
	refused   uint8 // owed: how many members in a row could not take it
}

// extra is state that few Sessions need.
type extra struct {
	session   *Session
	heapIndex int           // guarded by deadlines.mu; -1 while not in the heap
	due       time.Duration // guarded by deadlines.mu

	will       *Will
	at         alarms
	waits      *waits // nil unless publishers wait and the client is watched
	receipts   receipts
	releasing  []*appended     // QoS 2 releases that are being written to disk
	connect    *pendingConnect // set while the record is being fetched
	logs       atomic.Int32    // broadcasts whose entries are being written; if that fails, the log is read again
	flash      int32           // bytes that it counts towards Broker.flash
	reader     reader
	log        logReader
	urgent     *fastLane // nil while there are no urgent messages
	refused    []item    // owed to another member of their group
	heir       *Session  // the Session that now has the mailbox and waits for the scans; nil if there is none
	scans      int32     // running scans of the mailbox for messages that an older Session left to others; it is not read before they end
	resend     PacketID  // delivery at which repetition continues; 0 if it is complete
	reconnects uint8     // in a row, without an acknowledgement: see reconnects.go
	record     recordState
	changes    uint32        // grows with the subscriptions, and with the first mail
	stored     atomic.Uint32 // changes when the record in the Store was made
	sleptAt    int64         // when the connection ended, in ns since 1970; 0 while there is one
	note       string        // text of the front: see SetNote
}

// awaySince returns when the connection ended, or the zero time while there is one.
func (x *extra) awaySince() time.Time {
	if x.sleptAt == 0 {
		return time.Time{}
	}
	return time.Unix(0, x.sleptAt)
}

func newSession(a *App, clientID string, st state) *Session {
	return &Session{app: a, clientID: clientID, state: st, live: newLive()}
}

// ClientID returns the Client Identifier.
func (s *Session) ClientID() string { return s.clientID }

// App returns the App that the Session belongs to.
func (s *Session) App() *App { return s.app }

// persistent reports whether the Session's messages are in a mailbox. Even a Session that ends with
// its connection has one while it holds messages from before, or messages addressed to the device.
func (s *Session) persistent() bool { return s.box.id != 0 }

// lasting reports whether the Session outlives its connection.
func (s *Session) lasting() bool { return s.expiry > 0 }

func (s *Session) more() *extra {
	if s.extra == nil {
		s.extra = &extra{session: s, heapIndex: -1}
	}
	return s.extra
}

// idle reports whether a transient Session can do without x.
func (x *extra) idle() bool {
	return x.will == nil && x.receipts.m == nil && x.connect == nil && !x.record.saved && x.resend == 0 && x.at.slow == 0
}

// unfinished reports whether something is under way that needs the Session in RAM.
func (x *extra) unfinished() bool {
	return x.connect != nil || x.receipts.pending() || len(x.releasing) > 0 || x.scans > 0 || len(x.refused) > 0 || x.logs.Load() > 0
}

// windowOpen reports whether another delivery may be in flight.
func (s *Session) windowOpen() bool {
	w := s.window
	return s.unacknowledged() < s.windowSize() && (w == nil || w.Span() < inflight.MaxPacketID)
}

// windowSize returns how many deliveries may be in flight at present.
func (s *Session) windowSize() int {
	return max(int(s.limit)>>s.app.broker.relief.windowShift.Load(), 1)
}

// Subscribe is one entry of a SUBSCRIBE.
type Subscribe struct {
	TopicFilter string
	ID          uint32 // Subscription Identifier; 0 means none
	Options     topic.Options
	// Fleeting ends the subscription with the Network Connection, even if the Session continues. It
	// is not stored.
	Fleeting bool
}

// key returns the key of the Session in the Store.
func (s *Session) key() SessionKey { return SessionKey{App: s.app.name, ClientID: s.clientID} }
