package broker

import "time"

// How much a Session may keep, and what leaves when that is too much.
//
// A Session without a connection never makes a publisher wait, nor has its publish refused. Its
// mailbox keeps the newest messages within its bounds and drops the oldest. Dropped messages are
// deleted in the Store without being sent anywhere: trim.go does that.
//
// Some messages are never dropped. One kind is messages addressed to the device, since their
// publisher was promised delivery. The other is messages that the client may have begun to receive
// with QoS 2, since their Packet Identifier must not be used again before the exchange has ended.

// purgeEvery is the least time between two searches of a full queue for expired messages.
const purgeEvery = time.Second

// mayKeep reports whether the App has space to keep the message. A message that was accepted before
// is only moved, and one in the App's log is bounded there.
func (s *Session) mayKeep(it *item) bool {
	return it.owed || it.log != 0 || !it.addressed && s.yields() || s.app.keeps(it.msg.size())
}

// fits reports whether the queue or mailbox has space for size more bytes.
func (s *Session) fits(size int) bool {
	return s.bounds().fit(int(s.box.count), int(s.box.bytes), size)
}

// makeSpace tries to make space for the message in the queue or mailbox, and reports whether the
// message may be kept. It drops expired messages and, if the Session keeps the newest, the oldest
// ones. Messages that are only in the Store are dropped later.
func (s *Session) makeSpace(sc *Scratch, it *item) bool {
	size := it.msg.size()
	if s.fits(size) {
		return true
	}
	s.purge(sc)
	switch {
	case !s.keepsNewest():
		return s.fits(size)
	case it.addressed && !s.fitsMail(s.bounds(), size):
		return false
	}
	s.dropOldest(sc, size)
	return s.persistent() || s.fits(size)
}

// purge removes expired messages from the queue.
func (s *Session) purge(sc *Scratch) {
	b := s.backlog
	if b == nil || b.queued.Len() == 0 {
		return
	}
	now := s.app.broker.deadlines.now()
	if b.purgedAt != 0 && now < b.purgedAt+purgeEvery {
		return
	}
	b.purgedAt = max(now, 1)
	s.filterQueue(sc, func(it *item) bool { return !it.msg.expired(s.app.broker.cfg.Clock) || it.dup || it.released }, DropExpired)
}

// filterQueue drops the queued messages for which keep returns false.
func (s *Session) filterQueue(sc *Scratch, keep func(*item) bool, reason DropReason) {
	b := s.backlog
	for range b.queued.Len() {
		it := b.queued.Pop()
		if keep(&it) {
			b.queued.Push(it)
			continue
		}
		b.bytes -= it.msg.size()
		s.unstore(sc, &it)
		s.dropped(sc, it.msg, reason)
	}
}

// keepsNewest reports whether a full mailbox or queue drops its oldest messages, so that nobody
// waits for the Session. s.mu must be held.
func (s *Session) keepsNewest() bool {
	switch cfg := &s.app.broker.cfg; {
	case cfg.DropOldest:
		return true
	case cfg.RejectNew:
		return false
	}
	return !s.in(online) || s.client.has(unawaited)
}

// yields reports whether the Session also drops its oldest messages when its App has no space left.
// It does while the client is away, so that no publish is refused because of it.
func (s *Session) yields() bool {
	return s.persistent() && s.keepsNewest() && (!s.in(online) || s.client.has(unawaited))
}

// waitingSize returns the number and the bytes of the messages in the queue or mailbox beyond the
// window.
func (s *Session) waitingSize() (messages, bytes int) {
	messages, bytes = int(s.box.count), int(s.box.bytes)
	if !s.asleep() && s.window != nil && s.persistent() {
		messages, bytes = messages-s.window.Unacknowledged(), bytes-s.window.bytes
	}
	return max(messages, 0), max(bytes, 0)
}

// bounds returns the bounds of the queue or mailbox.
func (s *Session) bounds() bounds {
	cfg := &s.app.broker.cfg
	if s.persistent() {
		return s.app.mailboxBounds(s.clientID)
	}
	return bounds{cfg.queueMessages, cfg.queueBytes}
}

// fitsMail reports whether a message to the device would fit if the mailbox held only such
// messages.
func (l *live) fitsMail(b bounds, size int) bool {
	return l.extra == nil || b.fit(int(l.extra.reader.mail), int(l.extra.reader.mailBytes), size)
}

// dropOldest drops the oldest unsent messages in RAM until there is space for size bytes.
func (s *Session) dropOldest(sc *Scratch, size int) {
	b := s.backlog
	if b == nil {
		return
	}
	crowded := func() bool {
		count, sum := s.waitingSize()
		messages, bytes := s.bounds().excess(count+1, sum+size)
		return messages > 0 || bytes > 0
	}
	all := b.queued.Len()
	for b.queued.Len() > 0 && crowded() && !b.queued.At(0).stays() {
		oldest := b.queued.At(0).msg
		s.dequeue(sc, true)
		s.dropped(sc, oldest, DropOldest)
	}
	if crowded() {
		s.filterQueue(sc, func(it *item) bool { return it.stays() || !crowded() }, DropOldest)
	}
	if left := all - b.queued.Len(); left > 0 && s.persistent() {
		s.app.broker.overflows.count(s, left)
	}
}

// stays reports whether the message must never be dropped to make space.
func (it *item) stays() bool { return it.addressed || it.begun() }

// begun reports whether the client may have begun to receive the message with QoS 2.
func (it *item) begun() bool { return it.released || it.qos == 2 && it.dup }
