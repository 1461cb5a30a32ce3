package broker

import "sync/atomic"

// receive records a QoS 2 publish under its Packet Identifier. result is Accepted if the publish is
// new, and Repeated if it was accepted before. It is Pending if the message is being published;
// then p.Deferrer's Completion gets the result. box is the mailbox in which to store the receipt,
// or 0 for none. given lists, in order, mailboxes that already have the message, because a crash
// came before all had accepted it.
func (s *Session) receive(p *Publish) (result Result, box Mailbox, given []Mailbox) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.epoch.Load() != p.Epoch || s.asleep() {
		return Stale, 0, nil
	}
	result, given = s.more().receipts.begin(p)
	if result == Accepted && s.lasting() && s.persistent() {
		box = s.box.id
	}
	return result, box, given
}

// Conclude records the result of a QoS 2 publish that was Pending, even if its connection has
// ended. If the client has repeated the publish on another connection, Conclude returns the
// Completion of the repetition, which must get the same result.
func (s *Session) Conclude(id PacketID, result Result) Completion {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.asleep() || s.extra == nil {
		return nil
	}
	r := s.extra.receipts.conclude(id, result.OK())
	if r.forget != nil && (!result.OK() || s.removeReceipt(id, r.forget) == Accepted) {
		r.forget.Committed(nil)
	}
	return r.waiter
}

// Release ends a QoS 2 publish of the client (PUBREL). It returns Accepted, or Pending if c is
// notified once the release is on disk. The front must not acknowledge the release before that: the
// client could then use the Packet Identifier again, and its new message would be taken for a
// repetition. Release returns NoSubscribers if no publish with that identifier was accepted, and
// Stale if a newer connection owns the Session.
func (s *Session) Release(epoch uint64, id PacketID, c Commit) Result {
	return s.dropReceipt(epoch, id, false, c)
}

// dropReceipt is Release. With refusedToo it also drops what is kept of a publish that was refused.
func (s *Session) dropReceipt(epoch uint64, id PacketID, refusedToo bool, c Commit) Result {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.epoch.Load() != epoch || s.asleep():
		return Stale
	case s.extra == nil, !refusedToo && s.extra.receipts.refused(id), !s.extra.receipts.release(id):
		return NoSubscribers
	}
	return s.removeReceipt(id, c)
}

// Forget ends a QoS 2 publish that the client has repeated but may no longer publish. The result is
// as for Release. If the publish itself has no result yet, Forget returns Pending and c is notified
// after that.
func (s *Session) Forget(epoch uint64, id PacketID, c Commit) Result {
	s.mu.Lock()
	later := s.epoch.Load() == epoch && !s.asleep() && s.extra != nil && s.extra.receipts.forgetLater(id, c)
	s.mu.Unlock()
	if later {
		return Pending
	}
	return s.dropReceipt(epoch, id, true, c)
}

// removeReceipt removes a receipt from the Store. It returns Accepted if there is none to remove,
// or Pending if c will be notified.
func (s *Session) removeReceipt(id PacketID, c Commit) Result {
	if !s.persistent() {
		return Accepted
	}
	unremoved := &s.extra.receipts.unremoved
	unremoved.Add(1)
	s.app.broker.store.RemoveReceipt(s.box.id, id, &receiptRemoval{unremoved, c})
	return Pending
}

// receiptRemoval is the removal of a receipt. It is the Store's Commit.
type receiptRemoval struct {
	unremoved *atomic.Int32
	c         Commit
}

// Committed implements Commit. If the Store fails, unremoved stays raised for good, because the
// receipt may come back with a restart.
func (r *receiptRemoval) Committed(err error) {
	if err == nil {
		r.unremoved.Add(-1)
	}
	if r.c != nil {
		r.c.Committed(err)
	}
}
