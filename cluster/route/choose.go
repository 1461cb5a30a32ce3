package route

import (
	"slices"
	"strings"

	"github.com/cespare/xxhash/v2"
	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/cluster/shard"
)

// turns counts the messages of Shared Subscriptions, by a hash of the group, so that shards take turns.
type turns [1024]uint32

// choose picks one shard for each group among all, which it reorders. If f is only for one group, it picks one
// for that alone, and not the shard self if that hands f on.
func (t *turns) choose(all []members, f *broker.Forward, self int) (chosen []members) {
	if f.Group != "" {
		all = slices.DeleteFunc(all, func(m members) bool { return m.group != f.Group || m.shard == self && f.Hops > 0 })
	}
	slices.SortStableFunc(all, func(a, b members) int { return strings.Compare(a.group, b.group) })
	for len(all) > 0 {
		n := 1
		for n < len(all) && all[n].group == all[0].group {
			n++
		}
		turn := &t[xxhash.Sum64String(all[0].group)%uint64(len(t))]
		*turn++
		chosen, all = append(chosen, pick(all[:n], uint64(*turn)+uint64(self))), all[n:]
	}
	return chosen
}

// pick gives each shard as many turns as it has connected members. If none has any, each gets one. Shards
// that are cut off get none while others have connected members. It changes of.
func pick(of []members, turn uint64) members {
	if slices.ContainsFunc(of, func(m members) bool { return m.connected > 0 && !m.cutOff }) {
		of = slices.DeleteFunc(of, func(m members) bool { return m.cutOff })
	}
	connected := uint64(0)
	for _, m := range of {
		connected += uint64(m.connected)
	}
	if connected == 0 {
		return of[turn%uint64(len(of))]
	}
	for turn %= connected; turn >= uint64(of[0].connected); of = of[1:] {
		turn -= uint64(of[0].connected)
	}
	return of[0]
}

// A repetition of a QoS 2 message must have the same ticket, and go to the same shard for each group. So
// these are recorded as numbers: the ticket has ticketMark set, and a choice is groupMark plus the shard.
const ticketMark = 1 << 62

func groupMark(group string) uint64 { return xxhash.Sum64String(group) % ticketMark &^ (shard.Max - 1) }

// record returns the numbers for broker.Forward.Record.
func (p *parcel) record() []uint64 {
	numbers := []uint64{p.ticket}
	for _, g := range p.groups {
		numbers = append(numbers, groupMark(g.group)|uint64(g.shard))
	}
	return numbers
}

// recall restores what was recorded. groups are those that match the message now.
func (p *parcel) recall(groups []members, shards int) {
	p.again = shard.All(shards)
	for _, number := range p.forward.Recorded {
		if number&ticketMark != 0 {
			p.ticket = number
			continue
		}
		n := number % shard.Max
		if i := slices.IndexFunc(groups, func(m members) bool { return groupMark(m.group) == number-n }); i >= 0 {
			p.groups = append(p.groups, members{group: groups[i].group, shard: int(n) % shards})
		}
	}
}
