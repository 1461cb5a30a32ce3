package broker

import "time"

// Tracker hears what becomes of messages that have an ID; see Config.Tracker. It costs nothing for
// all others.
type Tracker interface {
	// Track is called from any goroutine, mostly with the lock of a Session held. It must not block
	// and must not call the broker, but may call the Store. Events of one message and client come
	// in order. After a crash some may come again.
	Track(e Tracked)
}

// Event is what has happened to a message on its way to one client.
type Event uint8

// Events.
const (
	// EventStored means that the message got an entry in the client's mailbox. The entry may not be
	// on disk yet, and its write may still fail.
	EventStored Event = iota
	// EventSent means that the message is on its way to the client. It may come several times.
	EventSent
	// EventAcknowledged means that the client has settled the delivery. It does not come at QoS 0.
	EventAcknowledged
	// EventDropped means that the message will not reach the client.
	EventDropped
)

// Tracked is an Event of one message and one client.
type Tracked struct {
	Event    Event
	App      string
	ClientID string
	Message  *Message   // its ID is not empty; only valid during the call
	QoS      QoS        // of the delivery
	Entry    Place      // of EventStored
	Reason   DropReason // of EventDropped
}

// Place says where a message is in a mailbox, so that it can be withdrawn.
type Place struct {
	Mailbox Mailbox
	Seq     uint64
	Size    int    // as Message.Size says
	Mail    bool   // it was addressed to the device
	Body    uint64 // number of the Body that it shares with other mailboxes; 0 if it shares none
}

// track tells the Tracker of m, which the Session is owed, if m has an ID.
func (s *Session) track(e Event, m *Message, qos QoS) {
	if m != nil && m.ID != "" {
		s.app.broker.track(Tracked{Event: e, App: s.app.name, ClientID: s.clientID, Message: m, QoS: qos})
	}
}

// trackEntry tells the Tracker that k has a place in the mailbox. The Store must have got it.
func (s *Session) trackEntry(k *item) {
	if k.msg.ID == "" {
		return
	}
	at := Place{Mailbox: s.box.id, Seq: k.seq, Size: k.msg.size(), Mail: k.addressed}
	if k.msg.Body != nil {
		at.Body = k.msg.Body.ID.Load()
	}
	s.app.broker.track(Tracked{Event: EventStored, App: s.app.name, ClientID: s.clientID, Message: k.msg, QoS: k.qos, Entry: at})
}

// tracksMail reports whether the message is addressed to the device, and has an ID.
func (it *item) tracksMail() bool { return it.addressed && it.msg.ID != "" }

// beginTracked and endTracked enclose the storing of a message after Publish has returned. What the Tracker writes
// meanwhile is stored with the message, and op waits for it. To wait for the entry is not enough: an
// acknowledgement cancels that write.
func (b *Broker) beginTracked(op *publishOp) Tx {
	op.left.Add(1)
	return b.store.Begin()
}

func (b *Broker) endTracked(tx Tx, op *publishOp) {
	defer b.store.End(tx)
	if st, ok := b.store.(ValueStore); ok {
		st.SetValue("", scanPrefix, nil, time.Time{}, op) // the Store keeps the order, so any write will do
	} else {
		op.finish(Accepted)
	}
}

func (b *Broker) track(e Tracked) {
	if t := b.cfg.Tracker; t != nil {
		t.Track(e)
	}
}

// Recaller is a Tracker that takes back messages from whoever has not been sent them yet. For a single
// mailbox, use Broker.Withdraw.
type Recaller interface {
	// Recalled reports whether the message with that ID was taken back. It is called like Track.
	Recalled(app, id string) bool
}

// recalled reports whether m was taken back.
func (a *App) recalled(m *Message) bool {
	return m.ID != "" && a.broker.recaller != nil && a.broker.recaller.Recalled(a.name, m.ID)
}

// unwanted reports whether a message that waits must not be sent any more, and why.
func (s *Session) unwanted(it *item) (why DropReason, is bool) {
	switch {
	case it.dup || it.released: // a delivery that has begun continues
		return 0, false
	case it.msg.expired(s.app.broker.cfg.Clock):
		return DropExpired, true
	default:
		return DropWithdrawn, s.app.recalled(it.msg)
	}
}
