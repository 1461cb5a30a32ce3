package broker

import (
	"cmp"

	"github.com/holdfast-mqtt/holdfast/broker/missed"
)

// Forward is a message on its way from this shard to those that want it; see Router. The Router must not
// change its fields.
type Forward struct {
	App     string
	Message *Message // not borrowed
	// Sender names whose messages must keep their order: a Client Identifier, or "" for the server,
	// whose messages keep it for each Topic Name.
	Sender string
	// FromClient means that a connected client has published it. Message.Publisher names the client.
	FromClient bool
	// Pipeline is as in Publish.
	Pipeline Pipeline
	// Attended means that somebody waits for the result, and can send the message again.
	Attended bool
	// Will means that it is a Will: it goes to whoever takes it, and each shard offers it to the others again.
	Will bool

	// Without any of the following three, the message is for the shards that have subscribers.
	Inbox      string // it is only for the home of this Client Identifier
	Group      string // it is only for one member of this Shared Subscription; in another shard unless Hops is 0
	Everywhere bool   // it is for all shards

	Retain bool   // the shard of its Topic Name must retain it before anybody gets it
	Hops   uint8  // how many shards have handed it on within Group
	Skip   uint64 // a bit for each shard that got it before the publish was refused

	// Slot is not 0 for a message that may be repeated at the next leader of this shard, and must not be taken twice.
	// It stands for the Session and the Packet Identifier, or the like. The Router must then call Record before it
	// sends anything. QoS 0 has none.
	Slot uint64
	// Recorded is what Record got when the message was sent before; nil for a new message.
	Recorded []uint64

	app     *App
	op      *publishOp // nil if nobody waits
	session *Session   // the publisher; nil if there is none
	box     Mailbox    // keeps the receipt; 0 if none is stored
	id      PacketID
	print   uint64
	sole    bool         // it is handed on, and had come to this shard for nobody but Group
	stored  *consignment // nil unless this shard repeats the message by itself
	note    *Note        // as in Publish
}

// recordMark distinguishes the Router's numbers from mailboxes, in whose place a PartialReceipt holds them.
const recordMark = 1 << 63

// leaves reports whether the message goes through the Router.
func (p *publishing) leaves() bool {
	b := p.App.broker
	switch {
	case p.Local || p.fetches():
		return false
	case p.Session != nil || p.willOf != "":
		return true
	}
	if id, ok := inboxOwner(p.Message.TopicName); ok {
		return !b.IsHome(id) // so that the caller can store something together with it
	}
	return !isSystem(p.Message.TopicName) // each shard has figures of its own
}

// forward gives the message to the Router.
func (p *publishing) forward() Result {
	a, b, m := p.App, p.App.broker, p.Message
	f := &Forward{App: a.name, Sender: p.willOf, Attended: p.attended, Will: p.attempt > 0, app: a, session: p.Session}
	if p.Session != nil {
		m.Publisher, f.Sender, f.FromClient, f.Pipeline = p.Session.clientID, p.Session.clientID, true, p.Pipeline
	}
	f.Message = m.Keep()
	name := f.Message.TopicName
	f.Inbox, _ = inboxOwner(name)
	_, toGroup := b.groupOf(name)
	f.Everywhere = toGroup || isSystem(name) || m.QoS > 0 && name == a.broadcastTopic
	f.Retain = m.Retain && f.Inbox == "" && !toGroup && !isSystem(name)
	if p.attended {
		f.op = p.waits()
	}
	switch {
	case p.Note != nil:
		if m.QoS > 0 { // a hook may have lowered it
			f.keepNote(p.Note)
		}
	case p.box != 0:
		f.keepOnce(p)
	case !b.missed.Empty():
		if p.repeated(); p.again != nil {
			f.Skip = p.again.Shards
		}
	}
	p.forwarded = true
	if f.Retain && f.FromClient {
		b.consigned.outdate(retainer{f.App, f.Sender, name}, nil)
	}
	if f.Will && (m.QoS > 0 || f.Retain) {
		b.consigned.add(f)
	} else {
		b.cfg.Router.Forward(f)
	}
	return Accepted
}

// keepOnce prepares a QoS 2 publish whose receipt is stored.
func (f *Forward) keepOnce(p *publishing) {
	f.box, f.id, f.print = p.box, p.PacketID, cmp.Or(p.print, p.Message.print())
	f.Slot = uint64(f.box)<<16 | uint64(f.id)
	if f.Recorded = recordedIn(p.had); f.Recorded != nil {
		f.remember(f.Recorded)
	}
}

// keepNote is keepOnce for a message of the server.
func (f *Forward) keepNote(n *Note) { f.note, f.Slot, f.Recorded = n, n.Ticket|1, recordedIn(n.had) }

// recordedIn returns the Router's numbers among the mailboxes of a receipt.
func recordedIn(had []Mailbox) (numbers []uint64) {
	for _, mb := range had {
		if mb&recordMark != 0 {
			numbers = append(numbers, uint64(mb&^recordMark))
		}
	}
	return numbers
}

// asMailboxes is the reverse of recordedIn.
func asMailboxes(numbers []uint64) (given []Mailbox) {
	for _, n := range numbers {
		given = append(given, Mailbox(n)|recordMark)
	}
	return given
}

// Record stores some numbers below 2^63 in this shard. They come back as Recorded, in any order, when the
// message is repeated. No lock may be held.
func (f *Forward) Record(numbers []uint64, c Commit) {
	if f.stored != nil {
		f.app.broker.consigned.record(f.stored, numbers, f.Recorded != nil, c)
		return
	}
	if n := f.note; n != nil {
		n.had = asMailboxes(numbers) // so that a refusal keeps them: other shards may have the message
		n.write(0, n.had, c)
		return
	}
	if f.Group != "" {
		f.op.note.recordDetour(f, numbers, c)
		return
	}
	f.app.broker.store.AddPartialReceipt(f.box, f.id, 0, f.remember(numbers), c)
}

// remember keeps the numbers in RAM, in case the publish is refused.
func (f *Forward) remember(numbers []uint64) PartialReceipt {
	r := PartialReceipt{Print: f.print, Given: asMailboxes(numbers)}
	s := f.session
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.asleep() && s.extra != nil {
		s.extra.receipts.begun(f.id, r)
	}
	return r
}

// Done reports the result. reached has a bit for each shard that has the message. No lock may be held.
func (f *Forward) Done(r Result, reached uint64) {
	b, op := f.app.broker, f.op
	switch {
	case f.stored != nil:
		b.consigned.done(f, r)
		return
	case op == nil:
		return
	case f.sole && r == NoSubscribers: // so that the shard that sent it can count its loss
	case f.Group != "" && r.OK():
		r = Accepted // the message may have had other subscribers
	case f.Group != "":
		op.lack(f.Group)
	case r.OK() && f.box != 0 && f.session.epoch.Load() != 0: // else the Session has ended
		op.left.Add(1)
		b.store.AddReceipt(f.box, f.id, op)
	case !r.OK() && f.box == 0 && f.session != nil && reached != 0:
		m := &missed.Message{Print: f.Message.print(), Shards: reached, Passed: true}
		b.missed.Add(missedKey(f.session, f.Message.TopicName), m, b.deadlines.now())
	}
	op.finish(r)
}

// maxHops bounds how often shards hand on a message whose Shared Subscription has no members in them.
const maxHops = 4

// handAway gives a message to a member of its Shared Subscription in another shard, because this one has
// none left. op gets the result.
func (a *App) handAway(group string, m *Message, hops uint8, sole bool, op *publishOp) {
	f := &Forward{App: a.name, Message: m.Keep(), Group: group, Hops: hops + 1, Attended: true, app: a, op: op, sole: sole}
	if op.note != nil {
		op.note.divert(f)
	}
	a.broker.cfg.Router.Forward(f)
}
