package broker

import "math"

// Phones and programs that fetch their messages do not want them as they come. Their front connects
// with Connect.Pulls, and its Link takes as much as it likes: it answers Full to the rest, which the
// Session keeps.
//
//	Link.Deliver        offers a message, during a Read or when it arrives
//	Read                goes on after Full, or begins again after some message
//	AcknowledgeThrough  settles everything up to some message
//	Fetched             says that the client itself has got some
//
// A program that reads 20 messages at a time has a Link that takes 20 during each Read. At any other
// time it answers Full, and notes that there is something to read. A phone's inbox takes what it has
// space for, at any time, and calls Read when it has space again.
//
// A message that the Link has taken is in flight: it counts towards the Receive Maximum, Ack settles
// it, and it comes again after a reconnect.

// Seq is the number of a message in the mailbox of a Session, as in Delivery.Seq. 0 is before the
// first message.
type Seq uint64

// Onward makes Read go on where it ended.
const Onward Seq = math.MaxUint64

// ReadState says whether a client that reads can get more.
type ReadState uint8

// States.
const (
	// AllRead means that there is nothing more. The Link is offered the next message when it arrives.
	AllRead ReadState = iota
	// MoreWaits means that there is more, but no space for it. The client must acknowledge something, or
	// the Link must take more in the next Read.
	MoreWaits
	// ReadLater means that the Store is being asked. Link.Yield follows: then call Read again.
	ReadLater
)

// Read offers the Link the messages after the given one, or Onward, until it answers Full or nothing
// more may be in flight. It does not matter whether the Link has had them before. The messages up to
// the given one stay owed until they are acknowledged.
//
// Read does not block. The Link's Deliver is called before it returns. A Session that ends with its
// connection has no numbers, and always reads onward. A connection that no longer owns the Session has
// read everything.
func (s *Session) Read(sc *Scratch, epoch uint64, after Seq) ReadState {
	s.mu.Lock()
	defer s.unlock(sc)
	if s.epoch.Load() != epoch || !s.in(online) {
		return AllRead
	}
	if after != Onward && s.persistent() && s.started() {
		s.moveTo(uint64(after))
	}
	s.paused &^= linkFull
	s.client &^= readsLater
	s.pump(sc)
	st := s.readState()
	if st == ReadLater {
		s.client |= readsLater
	}
	return st
}

// moveTo makes pump go on with the first message after the given one.
func (s *Session) moveTo(after uint64) {
	x := s.more()
	x.reader.skip, x.resend = after, 0
	if w := s.window; w != nil {
		if i := w.after(after); i < w.Span() {
			x.resend = w.ID(i)
		}
	}
}

// AcknowledgeThrough settles all messages up to the given one, also those that the client got on an
// earlier connection. It does not block. What is only in the Store is removed as soon as it has been
// read from there; if the client is gone by then, it comes again.
func (s *Session) AcknowledgeThrough(sc *Scratch, epoch uint64, last Seq) {
	s.mu.Lock()
	defer s.unlock(sc)
	if s.epoch.Load() != epoch || !s.in(online) || !s.persistent() {
		return
	}
	through := min(uint64(last), s.lastSeq())
	for s.window != nil {
		i := s.window.through(through)
		if i < 0 {
			break
		}
		s.complete(sc, i)
	}
	for b := s.backlog; b != nil && b.queued.Len() > 0 && b.queued.At(0).seq <= through; {
		it := b.queued.At(0)
		s.track(EventAcknowledged, it.msg, it.qos)
		s.dequeue(sc, true)
	}
	r := &s.extra.reader
	r.acked = max(r.acked, through)
	s.progress()
	s.acknowledgedSome()
	s.paused &^= linkFull // or the rest would stay in the Store
	s.pump(sc)
}

// readState returns what Read returns if nothing more happens.
func (s *Session) readState() ReadState {
	steady := s.started() && !s.paused.has(heldBack) && !s.busy(mailboxWork|loadLog) && !s.repeating()
	if steady && !s.asksShards() && s.caughtUp() && !s.logBehind() {
		return AllRead
	}
	b := s.backlog
	queued := b != nil && b.queued.Len() > 0
	allSent := steady && !s.behind() && !queued
	switch {
	case !s.windowOpen(), s.paused.has(linkFull):
		return MoreWaits
	case queued && !s.spans(b.queued.At(0)):
		return MoreWaits
	case allSent && b != nil && b.waiting.Len() > 0: // the mailbox is full, and publishers wait
		return MoreWaits
	case allSent && s.logBehind() && !s.fits(int(s.extra.log.needs)): // the mailbox is full, and broadcasts wait in the log
		return MoreWaits
	}
	return ReadLater
}

// tellReader calls Yield if the client was told to read later, and now can.
func (s *Session) tellReader(sc *Scratch) {
	if s.client.has(readsLater) && s.readState() != ReadLater {
		s.client &^= readsLater
		s.link.Yield(sc.via)
	}
}

// CaughtUp reports whether the Link has got everything in the mailbox. If not, stalled reports
// whether the Link gets nothing more until the client acknowledges something or the connection has
// space again. all is true for a connection that no longer owns the Session.
//
// Deprecated: Use Read, which returns the same.
func (s *Session) CaughtUp(epoch uint64) (all, stalled bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.epoch.Load() != epoch || !s.in(online) {
		return true, false
	}
	st := s.readState()
	return st == AllRead, st == MoreWaits
}
