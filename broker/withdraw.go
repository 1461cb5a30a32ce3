package broker

import "runtime"

// Withdraw takes a message back from the mailbox of a client. where is from EventStored. It returns
// false if the message may have been sent, or is not there any more. It does not block.
// Call it once for each Place that you have got.
//
// The client may be fetching the message at the same moment: then its acknowledgement still comes.
func (b *Broker) Withdraw(a *App, clientID string, where Place, qos QoS, reason DropReason) bool {
	for {
		s := a.find(clientID)
		if s == nil {
			return b.withdrawStored(where, qos)
		}
		s.mu.Lock()
		if s.in(ended) { // it is just being removed; look again
			s.mu.Unlock()
			runtime.Gosched()
			continue
		}
		withdrawn := false
		b.withScratch(func(sc *Scratch) {
			withdrawn = s.withdraw(sc, where, qos, reason)
			s.unlock(sc)
		})
		return withdrawn
	}
}

// withdraw is Withdraw with s.mu held.
func (s *Session) withdraw(sc *Scratch, where Place, qos QoS, reason DropReason) bool {
	switch {
	case s.box.id != where.Mailbox:
		return false
	case s.in(asleep):
	case s.in(opening) || s.busy(mailboxWork) || s.extra == nil || s.lane().flies(where.Seq):
		return false // it may be on its way to the client
	case where.Seq <= s.extra.reader.loaded:
		return s.withdrawQueued(sc, where.Seq, reason)
	}
	if !s.app.broker.withdrawStored(where, qos) {
		return false
	}
	sc.of(s.app).Dropped[reason].add(1)
	s.traceRemoved(1, reason)
	s.count(-1, -where.Size, where.Mail)
	return true
}

// withdrawQueued drops a message that waits in RAM, unless the client may have seen it before.
func (s *Session) withdrawQueued(sc *Scratch, seq uint64, reason DropReason) bool {
	b := s.backlog
	if b == nil {
		return false
	}
	found := false
	for i := range b.queued.Len() {
		it := b.queued.At(i)
		found = found || it.seq == seq && !it.dup && !it.released
	}
	if found {
		s.filterQueue(sc, func(it *item) bool { return it.seq != seq }, reason)
	}
	return found
}

// withdrawStored removes an entry that is only in the Store. A QoS 2 message stays: the client may
// have begun to receive it, and then its Packet Identifier must stay taken.
func (b *Broker) withdrawStored(where Place, qos QoS) bool {
	if qos == 2 {
		return false
	}
	var body *Body
	if where.Body != 0 {
		body = new(Body)
		body.ID.Store(where.Body)
	}
	b.store.Remove(where.Mailbox, where.Seq, body)
	return true
}
