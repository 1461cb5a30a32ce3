package route

import (
	"math/bits"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/broker/topic"
	"github.com/holdfast-mqtt/holdfast/cluster/shard"
)

// Flags of a parcel, and of each of its addresses.
const (
	parcelFromClient = 1
	parcelRetain     = 2
	parcelWill       = 4

	addressSubscribers = 1
	addressAgain       = 2
)

// parcel is a message, or a query, for some shards.
type parcel struct {
	forward     *broker.Forward // nil for a query
	query       *query
	retainFor   *errand   // the message is only to be retained, and this waits for it; else nil
	subscribers shard.Set // those that offer it to their subscribers
	groups      []members // those that offer it to a member of a group
	ticket      uint64    // of a QoS 2 message; else 0
	deadline    time.Duration

	// owned by the outbox
	id      uint64
	open    shard.Set // those that have yet to answer
	again   shard.Set // those that may have got it before
	reached shard.Set // those that have it
	matched bool      // somebody there wanted it
	refusal broker.Result
	account uint16 // its place in outbox.accounts
}

// parcelOverhead is about how many bytes of RAM a parcel takes beside its message.
const parcelOverhead = 480

func (p *parcel) size() int {
	if q := p.query; q != nil {
		return parcelOverhead + len(q.TopicFilter)
	}
	return parcelOverhead + p.forward.Message.Size()
}

// fleeting reports whether the parcel is done with once it is sent.
func (p *parcel) fleeting() bool {
	return p.query == nil && p.retainFor == nil && p.forward.Message.QoS == 0
}

// final reports whether the message must arrive, and nobody would send it again: a Will, or what an ended
// Session leaves to its group.
func (p *parcel) final() bool {
	return p.query == nil && !p.forward.Attended && p.forward.Message.QoS > 0
}

// result sums up the answers.
func (p *parcel) result() broker.Result {
	if p.refusal.OK() && !p.matched {
		return broker.NoSubscribers
	}
	return p.refusal
}

// write sends p to the shards in to, which one node serves.
func (o *outbox) write(via sink, p *parcel, to shard.Set) {
	head := [...]uint64{uint64(o.shard), o.term, flagIf(!p.fleeting(), p.id)}
	if q := p.query; q != nil {
		b := appendNumbers(appendNumbers(via.begin(frameQuery), head[:]...), uint64(q.Shard), o.lanes[q.Shard].term)
		via.end(q.append(b))
		return
	}
	f := p.forward
	var b []byte
	if f.Pipeline.ID != 0 && via.version() >= quorumVersion {
		b = appendPipeline(via.begin(framePipelined), f.Pipeline)
	} else {
		b = via.begin(frameParcel)
	}
	b = appendNumbers(b, head[:]...)
	flags := flagIf(f.FromClient, parcelFromClient) | flagIf(p.retainFor != nil, parcelRetain) | flagIf(f.Will, parcelWill)
	b = appendNumbers(b, flags, uint64(f.Hops), p.ticket, f.Slot)
	b = appendMessage(appendText(b, f.App), f.Message)
	b = appendNumbers(b, uint64(bits.OnesCount64(uint64(to))))
	for n := range to.Each() {
		groups := uint64(0)
		for _, g := range p.groups {
			groups += flagIf(g.shard == n, 1)
		}
		b = appendNumbers(b, uint64(n), o.lanes[n].term, flagIf(p.subscribers.Has(n), addressSubscribers)|flagIf(p.again.Has(n), addressAgain), groups)
		for _, g := range p.groups {
			if g.shard == n {
				b = appendText(b, g.group)
			}
		}
	}
	via.end(b)
}

// sender says who has sent a parcel or query.
type sender struct {
	shard int
	term  uint64
	id    uint64 // 0 if no answer is wanted
}

func (f *fields) sender(shards int) sender { return sender{f.below(shards), f.number(), f.number()} }

// received is a parcel as one shard gets it. app and message are valid only as long as the frame.
type received struct {
	from         sender
	flags        uint64
	hops         uint8
	ticket, slot uint64
	app          string
	message      broker.Message
	pipeline     broker.Pipeline

	shard   int
	term    uint64
	address uint64 // flags
	groups  []string
}

// parcel decodes a parcel up to its addresses, and returns how many follow.
func (f *fields) parcel(r *received, shards int) (addresses int) {
	r.from, r.flags, r.hops, r.ticket, r.slot = f.sender(shards), f.number(), uint8(f.below(256)), f.number(), f.number()
	r.app, r.message = f.borrowed(), f.message()
	if r.app == "" || r.ticket != 0 && (r.from.id == 0 || r.flags&parcelRetain != 0) {
		f.fail()
	}
	return f.below(shards + 1)
}

// address decodes the next address of a parcel.
func (f *fields) address(r *received, shards int) {
	r.shard, r.term, r.address, r.groups = f.below(shards), f.number(), f.number(), nil
	for range f.below(len(f.b)) {
		group := f.text()
		if _, filter, shared, err := topic.ParseShared(group); err != nil || !shared || !topic.Match(filter, r.message.TopicName) {
			f.fail()
			return
		}
		r.groups = append(r.groups, group)
	}
}
