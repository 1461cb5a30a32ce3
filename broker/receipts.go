package broker

import (
	"slices"
	"sync/atomic"
)

// receipts remember the QoS 2 publishes of one client, each from its PUBLISH until its release
// (PUBREL). The message must not be published twice. Nor may the client be told that it was received
// before it is accepted. Both hold even if the client reconnects or the node restarts in between, so
// the receipts of a lasting Session are also in the Store.
//
// The zero value has no receipts. The Session's lock guards them.
type receipts struct {
	m         map[PacketID]receipt // nil if there are none
	unremoved atomic.Int32         // receipts whose removal from the Store is under way or has failed
}

type receipt struct {
	pending  bool           // the publish has no result yet
	restored bool           // it is from before the Session woke
	waiter   Completion     // of a repetition that arrived while pending
	partial  PartialReceipt // if Given is not empty, the publish was not accepted, but these mailboxes have it
	forget   Commit         // if not nil, the receipt is dropped once it has a result, and forget is notified
}

func (rs *receipts) set(id PacketID, r receipt) {
	if rs.m == nil {
		rs.m = make(map[PacketID]receipt)
	}
	rs.m[id] = r
}

func (rs *receipts) drop(id PacketID) {
	delete(rs.m, id)
	if len(rs.m) == 0 {
		rs.m = nil
	}
}

// restore adds the receipts of a Session's record.
func (rs *receipts) restore(r *SessionRecord) {
	for _, id := range r.Received {
		rs.set(id, receipt{restored: true})
	}
	for id, p := range r.Partial {
		rs.set(id, receipt{restored: true, partial: p})
	}
}

// begin adds a receipt for p, unless p repeats a publish. The results are those of Session.receive.
//
// A receipt from before a restart applies only to a repetition with DUP set: v5 [MQTT-3.3.1-1],
// v3.1.1 [MQTT-3.3.1-1]. If the Store has lost its last writes with the disk, the client may have
// finished that exchange and be using the identifier again.
func (rs *receipts) begin(p *Publish) (result Result, given []Mailbox) {
	r, known := rs.m[p.PacketID]
	switch partial := len(r.partial.Given) > 0; {
	case known && r.pending:
		if p.Deferrer != nil {
			r.waiter = p.Deferrer.Defer()
			rs.m[p.PacketID] = r
		}
		return Pending, nil
	case !known, r.restored && !p.Dup: // a new publish
	case !partial:
		return Repeated, nil
	case r.partial.Print == p.Message.print():
		given = slices.Sorted(slices.Values(r.partial.Given))
	}
	rs.set(p.PacketID, receipt{pending: true})
	return Accepted, given
}

// begun records what a repetition of a pending publish must know, should it be refused: see Forward.Record.
func (rs *receipts) begun(id PacketID, p PartialReceipt) {
	if r := rs.m[id]; r.pending {
		r.partial = p
		rs.m[id] = r
	}
}

// conclude records whether a pending publish was accepted. It returns the receipt as it was, or the
// zero value if no publish is pending under that identifier.
func (rs *receipts) conclude(id PacketID, accepted bool) receipt {
	r := rs.m[id]
	switch {
	case !r.pending:
		return receipt{}
	case accepted && r.forget == nil:
		rs.m[id] = receipt{}
	case len(r.partial.Given) > 0 && r.forget == nil: // other shards may have it
		rs.m[id] = receipt{restored: true, partial: r.partial}
	default: // if the message was not taken, a repetition is a new publish
		rs.drop(id)
	}
	return r
}

// refused reports whether the publish with that identifier was refused, and only its repetition needs the receipt.
func (rs *receipts) refused(id PacketID) bool {
	r := rs.m[id]
	return !r.pending && len(r.partial.Given) > 0
}

// release ends the publish with that identifier. It reports whether the release is expected: there
// is such a publish, and it has a result. A repeated release is expected, too, as long as the first
// one may not be on disk.
func (rs *receipts) release(id PacketID) bool {
	r, known := rs.m[id]
	if known && !r.pending {
		rs.drop(id)
		return true
	}
	return !known && rs.unremoved.Load() > 0
}

// forgetLater drops the receipt of a pending publish once it has a result. It returns false if no
// publish is pending under that identifier.
func (rs *receipts) forgetLater(id PacketID, c Commit) bool {
	r := rs.m[id]
	if !r.pending {
		return false
	}
	r.forget = c
	rs.m[id] = r
	return true
}

// pending reports whether a publish has no result yet.
func (rs *receipts) pending() bool {
	for _, r := range rs.m {
		if r.pending {
			return true
		}
	}
	return false
}

// unstore removes the receipts from mailbox mb, which another Session gets.
func (rs *receipts) unstore(st Store, mb Mailbox) {
	for id := range rs.m {
		st.RemoveReceipt(mb, id, nil)
	}
}
