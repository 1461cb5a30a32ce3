package route

import (
	"encoding/binary"

	"github.com/cespare/xxhash/v2"
)

// Deduplicate makes the shard take a QoS 1 message only once, even if another shard sends it again, provided that
// wanted reports true for it. That costs a write for each such message. wanted must not block, nor keep its arguments.
// Call Deduplicate before Serve.
func (p *Port) Deduplicate(wanted func(app, topicName string) bool) { p.intake.deduplicates = wanted }

// withTicket returns r, or a copy with a ticket if it has none and must be taken only once. A parcel keeps its head
// when it is sent again, so the ticket follows from that, and the sender need not know of it.
func (in *intake) withTicket(r *received) *received {
	m := &r.message
	if r.ticket != 0 || r.from.id == 0 || r.flags&parcelRetain != 0 || in.deduplicates == nil || !in.deduplicates(r.app, m.TopicName) {
		return r
	}
	var head [32]byte
	for i, n := range [...]uint64{uint64(r.from.shard), r.from.term, r.from.id, uint64(m.Published)} {
		binary.BigEndian.PutUint64(head[8*i:], n)
	}
	own := *r // r serves the other shards of this node, too
	own.ticket, own.slot = ticketMark|xxhash.Sum64(head[:]), 0
	return &own
}
