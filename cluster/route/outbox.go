package route

import (
	"cmp"
	"slices"
	"time"

	"github.com/cespare/xxhash/v2"
	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/cluster/shard"
)

// Bounds in bytes for what one shard has sent to another without an answer. A message that does not fit is
// refused. QoS 0 is dropped earlier, so that it cannot cause that.
const (
	maxLane         = 16 << 20
	maxLaneModest   = 32 << 20 // for queries and modest senders, so that a few others cannot shut them out
	maxLaneFinal    = 64 << 20 // see parcel.final
	maxLaneFleeting = 1 << 20  // while the other shard has no leader
	maxWireFleeting = 32 << 20 // unwritten for its node, from all shards
)

// modest is how many bytes a modest sender has under way at most, to all shards together.
const modest = 64 << 10

// outbox keeps the parcels of one shard until all that they are for have answered, and sends them again to
// each new leader.
type outbox struct {
	shard  int
	term   uint64
	holds  func() bool // a leader that is not sure to lead sends nothing
	counts *counters

	lanes   []lane
	lastID  uint64
	open    map[uint64]*parcel
	done    []*parcel // have their result; the owner takes them from here
	refused refusals

	accounts [4096]int // bytes of open parcels, by a hash of their sender; queries are in the first
}

// lane is the way to one shard.
type lane struct {
	target
	bytes   int           // of open parcels
	reached time.Duration // when it last had a target
}

// bound returns up to how many bytes p may fill a lane.
func (o *outbox) bound(p *parcel) int {
	switch {
	case p.final():
		return maxLaneFinal
	case p.query != nil, o.accounts[p.account]+p.size() <= modest:
		return maxLaneModest
	}
	return maxLane
}

// post sends p to some shards. If there is no space for one of them, none gets it.
func (o *outbox) post(p *parcel, to shard.Set) {
	if p.query == nil {
		p.account = 1 + uint16(xxhash.Sum64String(senderOf(p.forward))%uint64(len(o.accounts)-1))
	}
	size, bound := p.size(), o.bound(p)
	for n := range to.Each() {
		switch l := &o.lanes[n]; {
		case !p.fleeting():
			if l.bytes > 0 && l.bytes+size > bound {
				o.fail(p, broker.QuotaExceeded)
			}
		case l.via == nil && l.bytes+size > maxLaneFleeting, l.via != nil && l.via.waiting() > maxWireFleeting:
			to &^= shard.Only(n)
			o.counts.dropped.Add(1)
		}
	}
	if !p.refusal.OK() {
		o.counts.full.Add(1)
		to = 0
	}
	if to == 0 {
		o.done = append(o.done, p)
		return
	}
	o.lastID++
	p.id, p.open = o.lastID, to
	o.open[p.id] = p
	o.accounts[p.account] += size
	for n := range to.Each() {
		o.lanes[n].bytes += size
	}
	o.send(p, to)
}

// send writes p once for each node that serves some of the shards.
func (o *outbox) send(p *parcel, to shard.Set) {
	if !o.holds() {
		return
	}
	for first := range to.Each() {
		via := o.lanes[first].via
		if via == nil || !to.Has(first) {
			continue
		}
		var there shard.Set
		for n := range to.Each() {
			if o.lanes[n].via == via {
				there |= shard.Only(n)
			}
		}
		to &^= there
		o.write(via, p, there)
		o.counts.sent.Add(1)
		p.again |= there
		if p.fleeting() {
			o.settle(p, there, broker.Accepted)
		}
	}
}

// fail records a reason to refuse p, which also applies to the messages behind it.
func (o *outbox) fail(p *parcel, why broker.Result) {
	p.refusal = max(p.refusal, why)
	o.refused.add(p.place(), why)
}

// behindRefusal marks p as refused if it is behind a message that was, and reports whether it is.
func (o *outbox) behindRefusal(p *parcel) bool {
	if !o.refused.any.Load() {
		return false
	}
	why := o.refused.check(p.place())
	if !why.OK() && p.refusal.OK() {
		o.counts.behind.Add(1)
		p.refusal = why
	}
	return !why.OK()
}

// settle records the result of p in some shards, which must be open.
func (o *outbox) settle(p *parcel, in shard.Set, r broker.Result) {
	if r.OK() {
		p.reached |= in
		p.matched = p.matched || r == broker.Accepted
	} else {
		o.fail(p, r)
	}
	for n := range in.Each() {
		o.lanes[n].bytes -= p.size()
	}
	if p.open &^= in; p.open == 0 {
		delete(o.open, p.id)
		o.accounts[p.account] -= p.size()
		o.done = append(o.done, p)
	}
}

// answer processes the rest of an answer frame. It counts only from the node that serves the shard.
func (o *outbox) answer(via sink, f *fields) {
	p, n, r := o.open[f.number()], f.below(len(o.lanes)), broker.Result(f.below(int(broker.Rejected)+1))
	if p == nil || !p.open.Has(n) || o.lanes[n].via != via {
		return
	}
	if q := p.query; q != nil && r.OK() {
		q.page = f.page(q.RetainedQuery)
	}
	if f.err == nil {
		o.settle(p, shard.Only(n), r)
	}
}

// follow learns who serves the shards, and sends to each new leader what its shard has not answered.
func (o *outbox) follow(targetOf func(n int) target, now time.Duration) {
	var fresh shard.Set
	for n := range o.lanes {
		l, t := &o.lanes[n], targetOf(n)
		if l.target != t && t.via != nil && l.bytes > 0 {
			fresh |= shard.Only(n)
		}
		if l.via != nil {
			l.reached = now
		}
		l.target = t
	}
	for _, p := range o.openFor(fresh) {
		if o.behindRefusal(p) {
			o.settle(p, p.open&fresh, p.refusal)
			continue
		}
		if p.open&fresh&p.again != 0 {
			o.counts.repeated.Add(1)
		}
		o.send(p, p.open&fresh)
	}
}

// openFor returns the parcels that one of the shards has yet to answer, oldest first.
func (o *outbox) openFor(shards shard.Set) (all []*parcel) {
	if shards == 0 {
		return nil
	}
	for _, p := range o.open {
		if p.open&shards != 0 {
			all = append(all, p)
		}
	}
	slices.SortFunc(all, func(a, b *parcel) int { return cmp.Compare(a.id, b.id) })
	return all
}

// publisher names a client.
type publisher struct{ app, id string }

// publisherOf returns the client that has published p, or the zero value.
func publisherOf(p *parcel) publisher {
	if f := p.forward; f != nil && f.FromClient {
		return publisher{f.App, f.Sender}
	}
	return publisher{}
}

// expire gives up on parcels that have waited too long for a shard without a leader. A shard that has one
// may take as long as its subscribers do. What a client has sent later, also on a new connection, is given up
// together with its first. expire returns these clients.
func (o *outbox) expire(now time.Duration) (late map[publisher]bool) {
	o.refused.age(now)
	var lost shard.Set
	for n, l := range o.lanes {
		if l.via == nil && l.bytes > 0 {
			lost |= shard.Only(n)
		}
	}
	for _, p := range o.openFor(lost) {
		switch who := publisherOf(p); {
		case now >= p.deadline || late[who]:
			if who.id != "" && p.forward.Message.QoS > 0 {
				if late == nil {
					late = make(map[publisher]bool)
				}
				late[who] = true
			}
			o.counts.unreachable.Add(1)
			o.settle(p, p.open&lost, broker.StoreFailed)
		case o.behindRefusal(p):
			o.settle(p, p.open&lost, p.refusal)
		}
	}
	return late
}

// end gives up on all parcels.
func (o *outbox) end() {
	for _, p := range o.openFor(shard.All(len(o.lanes))) {
		o.settle(p, p.open, broker.StoreFailed)
	}
}
