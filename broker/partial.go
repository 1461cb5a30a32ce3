package broker

import (
	"slices"
	"sync"

	"github.com/holdfast-mqtt/holdfast/broker/parts"
)

// passOnce is pass for a QoS 2 publish. The message and its receipt are stored together, or neither
// is.
func (p *publishing) passOnce(verdict Interception, keeper receiptStore) Result {
	st := p.sc.broker.store
	tx := st.Begin()
	p.given = slices.Clone(p.had)
	result := p.pass(verdict)
	p.storeReceipt(result, keeper)
	st.End(tx)
	p.settle()
	return result
}

// storeReceipt stores that the publish was accepted. If a Session has yet to take the message, the
// receipt lists the mailboxes that have it. That of a message to a group lists none: after a crash, a
// repetition goes to all its devices again.
func (p *publishing) storeReceipt(result Result, st receiptStore) {
	switch {
	case p.forwarded:
	case !result.OK() && len(p.given) > 0:
		st.RemoveReceipt(p.box, p.PacketID, p.waits())
	case !result.OK():
	case len(p.parkedAt) > 0 || p.relayed:
		rc := &publishReceipt{store: p.sc.broker.store, keeper: st, owner: p.Session, box: p.box, id: p.PacketID, print: p.print, had: p.had}
		rc.marked = p.marksGroups()
		if p.toGroups && len(p.had) == 0 {
			p.gave(p.op.listed(groupsMarked))
		}
		rc.given.Add(p.given...)
		if rc.print == 0 {
			rc.print = p.Message.print()
		}
		rc.begin(p.op)
	default:
		st.AddReceipt(p.box, p.PacketID, p.waits())
	}
}

// settle lets Sessions take the parked message.
func (p *publishing) settle() {
	if len(p.parkedAt) == 0 {
		return
	}
	p.op.unsettled.Store(false)
	for _, s := range p.parkedAt {
		p.sc.broker.resumer.post(s) // there may be space by now
	}
}

// publishReceipt is the receipt of a QoS 2 publish that some Sessions have yet to take.
type publishReceipt struct {
	store  Store
	keeper receiptStore
	owner  *Session // nil if the publisher is in another shard
	box    Mailbox
	id     PacketID
	print  uint64
	had    []Mailbox // that got the message in an earlier attempt, in order
	marked bool      // had lists groups, too: see groupsMarked

	mu        sync.Mutex          // guards the fields below
	given     parts.List[Mailbox] // mailboxes that have the message
	forgotten bool                // see forget
}

// ended reports whether the publisher's Session has ended, and its receipts with it.
func (r *publishReceipt) ended() bool { return r.owner != nil && r.owner.epoch.Load() == 0 }

// begin makes op wait for r, too, and records which mailboxes already have the message. The Store
// may have failed for one of them before op knew r.
func (r *publishReceipt) begin(op *publishOp) {
	op.receipt.Store(r)
	if op.incomplete.Load() {
		r.forget()
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.noteLocked()
}

// give calls put, which stores the message in mailbox mb, and records in the same transaction that
// mb has it.
func (r *publishReceipt) give(mb Mailbox, put func()) {
	if r.ended() {
		put()
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	st := r.store
	tx := st.Begin()
	r.given.Add(mb)
	r.noteLocked()
	put() // last: a Store that answers at once completes the receipt
	st.End(tx)
}

// noteLocked writes to the Store the mailboxes in given that it does not know yet. r.mu must be
// held.
func (r *publishReceipt) noteLocked() {
	if r.forgotten {
		return
	}
	if n, given := r.given.Next(); given != nil {
		r.keeper.AddPartialReceipt(r.box, r.id, n, PartialReceipt{Print: r.print, Given: given}, &receiptPart{r, n})
	}
}

// has reports whether mailbox mb has that copy of the message. One attempt may bring it several: one for
// its own subscriptions, and one for each Shared Subscription.
func (r *publishReceipt) has(mb Mailbox, it *item) bool {
	if !it.addressed {
		_, had := slices.BinarySearch(r.had, mb)
		return had && (it.group == nil || !r.marked)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.given.Has(mb)
}

// forget removes the receipt because the Store has failed to keep the message for a mailbox that
// may be listed in it. After a crash, a repetition would not reach that mailbox. The publish will
// be refused, so without a crash the repetition is a new publish, too.
func (r *publishReceipt) forget() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.forgotten {
		return
	}
	r.forgotten = true
	if !r.ended() {
		r.keeper.RemoveReceipt(r.box, r.id, nil)
	}
}

// receiptPart is a part that is being written. It is the Store's Commit.
type receiptPart struct {
	receipt *publishReceipt
	part    int
}

// Committed implements Commit. A part that the Store has failed to write is written again with the
// next mailbox.
func (p *receiptPart) Committed(err error) {
	if err == nil { // possibly within the call, with r.mu held
		return
	}
	r := p.receipt
	r.mu.Lock()
	defer r.mu.Unlock()
	r.given.Failed(p.part)
}
