package broker

import (
	"hash/fnv"
	"io"
)

// The receipt of a QoS 2 publish lists the Shared Subscriptions that have the message beside the mailboxes. The
// mailbox of a member is not enough: the member may leave, or have the message for another subscription.

// groupMark stands for a Shared Subscription in a receipt. No mailbox has that number.
func groupMark(filter string) Mailbox {
	h := fnv.New64a()
	_, _ = io.WriteString(h, filter)
	return Mailbox(h.Sum64() | recordMark)
}

// groupsMarked in a receipt says that only groups with their groupMark have the message. Without it, as in the
// receipts of earlier releases, a group counts as reached if the mailbox of a member is listed.
const groupsMarked Mailbox = recordMark | 1

// listed returns a groupMark, or groupsMarked, as the receipt of op lists it. Only the Note of a message from the
// Router keeps recordMark. In a Session's receipt, a cluster that is made from this node's data would take the
// mark for a number of the Router. op may be nil.
func (op *publishOp) listed(mark Mailbox) Mailbox {
	if op != nil && op.note != nil {
		return mark
	}
	return mark >> 1
}

// marksGroups reports whether an earlier attempt has listed the groups that have the message.
func (p *publishing) marksGroups() bool { return p.reachedBox(p.op.listed(groupsMarked)) }

// reachedGroup reports whether an earlier attempt has stored the message for a member of g.
func (p *publishing) reachedGroup(g *group) bool {
	if p.reachedBox(p.op.listed(groupMark(groupFilter(g)))) {
		return true
	}
	return !p.marksGroups() && g.Any(func(m groupMember) bool {
		mb, persistent := m.Subscriber.who().(Mailbox)
		return persistent && p.reachedBox(mb)
	})
}
