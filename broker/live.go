package broker

import (
	"time"

	"github.com/holdfast-mqtt/holdfast/broker/fifo"
	"github.com/holdfast-mqtt/holdfast/broker/inflight"
)

// live is the part of a Session that exists only while it is awake.
type live struct {
	link    Link     // nil without a connection
	window  *window  // nil while nothing is in flight
	backlog *backlog // nil while nothing waits
	extra   *extra   // nil while nothing in it is needed
	limit   uint16   // most deliveries in flight
	nextID  PacketID // the next delivery's, if that has no place in the mailbox
	paused  pauses
	client  clientFacts
}

func newLive() *live { return &live{nextID: 1, paused: notStarted} }

// started reports whether there is a connection whose front has called Start.
func (l *live) started() bool { return l != nil && !l.paused.has(notStarted) }

// pauses say why the Link gets no messages at present.
type pauses uint8

const (
	notStarted pauses = 1 << iota // there is no connection, or its front has yet to call Start
	linkFull                      // the Link has no space; the front will call Resume
	heldBack                      // the client has not acknowledged anything for long: see reconnects.go
)

func (p pauses) has(any pauses) bool { return p&any != 0 }

// clientFacts say what is special about the connected client.
type clientFacts uint8

const (
	pulls      clientFacts = 1 << iota // it fetches its messages: see pull.go
	readsLater                         // it waits for Yield: see tellReader
	unawaited                          // no publisher waits for it: see slow.go
	kicked                             // its connection must be ended as soon as there is one
	kickedOut                          // and the Session with it
	internal                           // it is a part of the node: see Connect.Internal
)

func (f clientFacts) has(any clientFacts) bool { return f&any != 0 }

// backlog holds the messages that wait for space in the window. Those in queued are accepted and
// kept. Those in waiting are not accepted yet: their publishers wait.
type backlog struct {
	queued       fifo.Queue[item]
	waiting      fifo.Queue[item]
	bytes        int // of queued
	waitingBytes int
	purgedAt     time.Duration // when queued was last searched for expired messages; 0 means never

	// Retained messages for new subscriptions.
	jobs       []retainedJob
	jobSeq     uint64            // place in the mailbox of the last one that a job has queued
	lastJob    uint32            // number of the newest
	superseded map[uint64]uint32 // lastJob when a message was taken, by a hash of its Topic Name
	reads      *shardReads       // nil until a job asks other shards
}

// asleep reports whether the Session is asleep, and so has no live part.
func (l *live) asleep() bool { return l == nil }

func (l *live) pending() *backlog {
	if l.backlog == nil {
		l.backlog = new(backlog)
	}
	return l.backlog
}

// relax frees the backlog if it is empty.
func (l *live) relax() {
	if b := l.backlog; b != nil && b.queued.Len() == 0 && b.waiting.Len() == 0 && len(b.jobs) == 0 {
		l.backlog = nil
	}
}

// behind reports whether some messages of the mailbox are only in the Store.
func (l *live) behind() bool { return l.extra != nil && l.extra.reader.behind }

// caughtUp reports whether a new message may be sent at once, because nothing older waits.
func (l *live) caughtUp() bool {
	return !l.behind() && (l.backlog == nil || l.backlog.queued.Len() == 0 && l.backlog.waiting.Len() == 0)
}

// eachKept calls f for each message in the queue, and for each entry of the mailbox that is in flight.
func (l *live) eachKept(f func(*item)) {
	if b := l.backlog; b != nil {
		for i := range b.queued.Len() {
			f(b.queued.At(i))
		}
	}
	if w := l.window; w != nil {
		for it := range w.AllHeld() {
			if it.seq != 0 {
				f(it)
			}
		}
	}
}

// findStored returns the item in RAM for entry seq, or nil.
func (l *live) findStored(seq uint64) (found *item) {
	l.eachKept(func(it *item) {
		if it.seq == seq {
			found = it
		}
	})
	return found
}

// sent reports whether the entry seq is in the window.
func (l *live) sent(seq uint64) bool {
	if l.asleep() || l.window == nil {
		return false
	}
	w := l.window
	for it := range w.AllHeld() {
		if it.seq == seq {
			return true
		}
	}
	return false
}

// firstOwed returns the number of the first entry that the client has yet to settle.
func (l *live) firstOwed() uint64 {
	if w := l.window; w != nil {
		for it := range w.AllHeld() {
			if it.seq != 0 {
				return it.seq
			}
		}
	}
	if b := l.backlog; b != nil {
		for i := range b.queued.Len() {
			if it := b.queued.At(i); it.seq != 0 {
				return it.seq
			}
		}
	}
	if l.extra == nil {
		return 1
	}
	return l.extra.reader.loaded + 1
}

// head returns the number of the first entry that may be left in the mailbox.
func (l *live) head() uint64 {
	head := l.firstOwed()
	if l.extra != nil {
		for _, e := range l.extra.log.early {
			head = min(head, e.seq)
		}
	}
	return head
}

// begun reports whether the client may have begun to receive QoS 2 messages.
func (l *live) begun() bool {
	if l.behind() && l.extra.reader.loaded < l.extra.reader.sent {
		return true
	}
	if w := l.window; w != nil {
		for i := range w.Span() {
			if w.State(i) > inflight.AwaitAck {
				return true
			}
		}
	}
	if b := l.backlog; b != nil {
		for i := range b.queued.Len() {
			if b.queued.At(i).begun() {
				return true
			}
		}
	}
	return false
}

// unload drops the messages of mailbox b from RAM. They remain in the Store. It returns how many
// deliveries were in flight.
func (l *live) unload(b *box) (inFlight int) {
	r, log := &l.extra.reader, &l.extra.log
	r.loaded, r.behind = l.head()-1, b.count > 0 || log.early != nil
	log.early = nil // read again with the rest
	if !r.behind {
		r.loaded = b.next - 1
	}
	l.backlog = nil
	return l.dropWindow()
}

// dropWindow drops the deliveries in flight, and returns their number.
func (l *live) dropWindow() (inFlight int) {
	if w := l.window; w != nil {
		inFlight = w.Unacknowledged()
		w.recycle()
		l.window = nil
	}
	return inFlight
}

// unfinished reports whether pump has something to do: a message waits in RAM, in the mailbox or in
// the App's log, or must be repeated.
func (l *live) unfinished() bool {
	return l.backlog != nil || l.behind() || l.repeating() || l.logBehind() || l.lane() != nil
}

// unacknowledged returns the number of deliveries in flight, in the window and beside it.
func (l *live) unacknowledged() int {
	n := l.lane().inFlight()
	if l.window != nil {
		n += l.window.Unacknowledged()
	}
	return n
}

// repeating reports whether deliveries that an earlier connection left unacknowledged have yet to
// be sent again.
func (l *live) repeating() bool { return l.extra != nil && l.extra.resend != 0 }

// spans reports whether the item's Packet Identifier is free, and not still used by an older
// delivery.
func (l *live) spans(it *item) bool {
	w := l.window
	return it.seq == 0 || !l.lane().blocks(it.seq) && (w == nil || w.SpanWith(inflight.PacketIDOf(it.seq)) <= inflight.MaxPacketID)
}

// nextPacketID returns the Packet Identifier for sending it.
func (l *live) nextPacketID(it *item) PacketID {
	switch {
	case it.qos == 0:
		return 0
	case it.seq != 0:
		return inflight.PacketIDOf(it.seq)
	}
	return l.nextID
}
