package broker

import "github.com/holdfast-mqtt/holdfast/broker/inflight"

// pump sends waiting messages as long as the window and the Link have space, and lets waiting
// publishers in as space appears. It does nothing until the Session is ready. s.mu must be held.
func (s *Session) pump(sc *Scratch) {
	if s.client.has(unawaited) { // nobody waits for it, even if its connection has no space
		s.releaseWaiting(sc)
	}
	if s.link == nil || s.paused != 0 {
		return
	}
	if !s.repeat(sc) {
		return
	}
	for {
		drained := s.overtake(sc) && (s.backlog == nil || s.drain(sc))
		if s.backlog == nil || !s.admit(sc) || !drained {
			break
		}
	}
	if s.backlog == nil || s.backlog.queued.Len() == 0 {
		s.readOn()
	}
	// Retained messages wait until the mailbox has been read, because they are added to its end.
	if b := s.backlog; b != nil && len(b.jobs) > 0 && b.queued.Len() == 0 && !s.behind() {
		s.runJobs(sc)
	}
	s.relax()
	s.hasCaughtUp()
	s.tellReader(sc)
	s.dropMailbox()
}

// repeat sends the deliveries in flight again, in their original order: v5 [MQTT-4.4.0-1],
// [MQTT-4.6.0-1], v3.1.1 [MQTT-4.4.0-1], [MQTT-4.6.0-1]. It returns false if pump must continue
// later, because the Link is Full or because the client now accepts fewer at once than before: v5
// [MQTT-3.3.4-7].
func (s *Session) repeat(sc *Scratch) bool {
	if !s.repeating() {
		return true
	}
	x, w := s.extra, s.window
	if w == nil {
		x.resend = 0
		return true
	}
	// If x.resend has left the window, it and everything before it are acknowledged.
	from := max(w.Index(x.resend), 0)
	x.resend = 0
	unacked := w.UnacknowledgedBefore(from)
	var oversized []PacketID
	for i := from; i < w.Span() && x.resend == 0; i++ {
		id := w.ID(i)
		if w.State(i) == inflight.Acknowledged {
			continue
		}
		if unacked >= int(s.limit) {
			x.resend = id
			break
		}
		unacked++
		switch s.sendAgain(sc, w, i, id) {
		case Full:
			s.paused |= linkFull
			x.resend = id
		case Gone:
			x.resend = id
		case Oversized:
			oversized = append(oversized, id)
			unacked--
		case Sent:
		}
	}
	for _, id := range oversized { // v5 [MQTT-3.1.2-25]: treated as acknowledged
		i := w.Index(id)
		s.dropped(sc, w.Held(i).msg, DropOversized) // only held messages are sent again, so only they can be oversized
		s.discharge(sc, i)
	}
	return x.resend == 0
}

// sendAgain repeats the delivery at place i of the window.
func (s *Session) sendAgain(sc *Scratch, w *window, i int, id PacketID) Verdict {
	switch w.State(i) {
	case inflight.AwaitDone:
		s.link.Release(id, sc.via)
		return Sent
	case inflight.AwaitSafe: // the release follows once it is safe
		return Sent
	}
	held := w.Held(i)
	if held == nil || held.msg == nil {
		return Sent
	}
	it := *held
	it.dup = true
	return s.send(sc, &it, id)
}

// drain sends queued messages. It returns false if some are left.
func (s *Session) drain(sc *Scratch) bool {
	b := s.backlog
	for b.queued.Len() > 0 {
		it := b.queued.At(0)
		if why, is := s.unwanted(it); is || it.lost {
			if !it.lost {
				s.dropped(sc, it.msg, why)
			}
			s.dequeue(sc, true)
			continue
		}
		if !s.windowOpen() || !it.unsafe.safe() || !s.spans(it) {
			return false
		}
		switch s.sendQueued(sc, it) {
		case Sent:
			it.unsafe = nil
			s.inFlight(sc, it)
			s.dequeue(sc, it.seq == 0)
		case Oversized:
			s.dropped(sc, it.msg, DropOversized)
			s.dequeue(sc, true)
		case Full:
			s.paused |= linkFull
			return false
		case Gone:
			return false
		}
	}
	return true
}

// sendKept sends a message that has just got its place in the mailbox, unless something else must
// happen first. It reports whether the message has been sent.
func (s *Session) sendKept(sc *Scratch, k *item) bool {
	if s.paused != 0 || s.unfinished() || !s.windowOpen() || !k.unsafe.safe() || !s.spans(k) || !k.msg.Expires.IsZero() {
		return false
	}
	switch s.sendQueued(sc, k) {
	case Sent:
		s.extra.reader.loaded = k.seq
		k.unsafe = nil
		s.inFlight(sc, k)
		return true
	case Full:
		s.paused |= linkFull
	case Oversized, Gone: // pump finds out again
	}
	return false
}

// sendQueued sends the message, or only its release if that is all that is owed.
func (s *Session) sendQueued(sc *Scratch, it *item) Verdict {
	if it.seq != 0 && it.seq <= s.extra.reader.skip {
		return Sent
	}
	id := s.nextPacketID(it)
	if s.lane().flies(it.seq) { // its turn has come before its acknowledgement
		s.leaveLane(sc, id)
		return Sent
	}
	if it.released {
		s.link.Release(id, sc.via)
		return Sent
	}
	return s.send(sc, it, id)
}

// send passes the message to the Link.
func (s *Session) send(sc *Scratch, it *item, id PacketID) Verdict {
	d := &sc.delivery
	*d = Delivery{
		Message:         it.msg,
		QoS:             it.qos,
		Retain:          it.retain,
		Dup:             it.dup,
		PacketID:        id,
		Seq:             it.seq,
		Log:             it.log,
		SubscriptionIDs: it.ids,
		Via:             sc.via,
	}
	if it.qos == 0 && s.client.has(pulls) {
		d.Seq = s.passingSeq()
	}
	v := s.link.Deliver(d)
	if v == Sent {
		c := sc.of(s.app)
		c.Delivered[it.qos].add(1)
		c.BytesOut.add(uint64(len(it.msg.Payload)))
		s.track(EventSent, it.msg, it.qos)
		if sc.tracing() {
			s.traceItem("sent", it, id)
		}
		if h := sc.hooks; h != nil {
			h.tellDelivered(s.connection(), d)
		}
	}
	return v
}

// inFlight records that the message has been sent as the next delivery.
func (s *Session) inFlight(sc *Scratch, it *item) {
	w := s.window
	if w == nil {
		w = windowPool.Get().(*window)
		s.window = w
	}
	id := s.nextPacketID(it)
	st := inflight.AwaitAck
	switch {
	case it.released:
		st = inflight.AwaitDone
	case it.qos == 2:
		st = inflight.AwaitReceipt
	}
	switch {
	case it.seq != 0: // it owns its memory already
		w.push(id, st, it)
	case it.group != nil || it.msg.ID != "":
		k := it.keep()
		w.push(id, st, &k)
	default:
		w.push(id, st, nil)
	}
	s.nextID = id.After(1)
	if it.seq != 0 {
		r := &s.extra.reader
		r.sent = max(r.sent, it.seq)
	}
	sc.of(s.app).inflight.add(1)
}

// dequeue removes the first item from the queue. gone means that the Session no longer owes it, or
// has it in a transient window.
func (s *Session) dequeue(sc *Scratch, gone bool) {
	it := s.backlog.queued.Pop()
	s.backlog.bytes -= it.msg.size()
	if gone {
		s.unstore(sc, &it)
	}
}

// Resume continues sending after the Link was Full. The front calls it when the connection has space
// again.
func (s *Session) Resume(sc *Scratch, epoch uint64) {
	s.mu.Lock()
	if s.epoch.Load() == epoch {
		s.paused &^= linkFull
		s.pump(sc)
	}
	s.unlock(sc)
}
