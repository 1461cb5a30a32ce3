package placement

import (
	"slices"
	"time"
)

// A hand-over makes the shard's devices connect again. So they are spread out, and a shard whose new leader
// did not last is not tried again at once.
const (
	handOverEvery = 500 * time.Millisecond
	handOverRest  = 15 * time.Second
)

// mourning is for how long no leaders are spread after a node has fallen silent. The others are busy loading its
// shards and taking its devices, and it may be about to return.
const mourning = 10 * time.Second

// mourns reports whether m has fallen silent lately. An election may be the first sign of that.
func (v *view) mourns(m Member) bool {
	return (!v.up(m.ID) || v.deposed(m.ID)) && v.silence(m.ID) < mourning
}

// led returns how many shards each node leads.
func (v *view) led() map[NodeID]int {
	led := make(map[NodeID]int)
	for _, leader := range v.leaders[:v.table.Meta()] {
		led[leader.ID.Node()]++
	}
	return led
}

// heirs returns the copies that could lead a group instead of its leader.
func (v *view) heirs(g int) []CopyID {
	return slices.DeleteFunc(without(v.table.Groups[g].Want, v.leaders[g].ID), func(id CopyID) bool {
		return !slices.Contains(v.leaders[g].Voters, id) || !v.caughtUp(g, id)
	})
}

// spreadLeaders returns one Order at most, which evens out the numbers of shards that nodes lead.
func (v *view) spreadLeaders() []Order {
	led := v.led()
	// While the last hand-over is under way, the numbers are not final.
	underWay := slices.ContainsFunc(v.leaders, func(c Copy) bool { return c.Ticket == 0 })
	if v.now < v.nextHandOver || underWay && v.now < v.nextHandOver+steadyAfter || slices.ContainsFunc(v.table.Members, v.mourns) {
		return nil
	}
	busiest := slices.Clone(v.table.Members)
	slices.SortStableFunc(busiest, func(a, b Member) int { return led[b.ID] - led[a.ID] })
	for _, m := range busiest {
		if g, heir := v.relieve(m.ID, led); heir != "" {
			v.nextHandOver, v.resting[g] = v.now+handOverEvery, v.now+handOverRest
			return []Order{v.order(g, HandOver, heir)}
		}
	}
	return nil
}

// relieve looks for the shortest chain of hand-overs from a node to one that leads at least two shards fewer,
// and returns its last step. A chain is needed if the two have no shard in common.
func (v *view) relieve(from NodeID, led map[NodeID]int) (group int, heir CopyID) {
	reached := []NodeID{from}
	for i := 0; i < len(reached) && heir == ""; i++ {
		fewest := led[from] - 1
		for g, leader := range v.leaders[:v.table.Meta()] {
			if leader.ID.Node() != reached[i] || !v.ready(g) || !v.settled(g) || v.now < v.resting[g] {
				continue
			}
			for _, id := range v.heirs(g) {
				switch node := id.Node(); {
				case !v.steady(node) || !v.table.stays(node):
				case led[node] < fewest:
					group, heir, fewest = g, id, led[node]
				case !slices.Contains(reached, node):
					reached = append(reached, node)
				}
			}
		}
	}
	return group, heir
}
