package placement

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Seed is the answer of a node behind the join list that belongs to no cluster. An empty ID means no answer.
type Seed struct {
	Member
	Sees []NodeID // what its own Founding.Sees returns
	Why  string   // there is no answer, if that is known
}

// Founding is the state of a node that belongs to no cluster. The node asks all seeds in rounds. If one has a
// cluster, the node joins that. A cluster is formed only if all seeds answer, none has one, and all see the
// same seeds; and only by the seed with the first name.
//
// A founder that returns with an empty disk has a new NodeID. The others see that only in a later round, so they
// can no longer be about to enter its first cluster when it forms another.
//
// An entry of the join list may be a name that stands for several nodes, and for other ones in each round. Then the
// number of nodes to expect must be known. A node that has seen a set of seeds never agrees to one without the first
// of them, who may have formed a cluster meanwhile. So two clusters need two sets that have no node in common.
//
// A Founding is not safe for concurrent use.
type Founding struct {
	self   NodeID
	expect int
	sees   []NodeID
	firsts []string // names of the first seeds of all that Sees has returned; only with expect
}

// NewFounding returns the state of a node that has just started. expect is the least number of founders. If it is 0,
// each entry of the join list must lead to one node.
func NewFounding(self NodeID, expect int) *Founding { return &Founding{self: self, expect: expect} }

// Sees returns the seeds of the last round, if all of them answered and had no cluster.
func (f *Founding) Sees() []NodeID { return f.sees }

// Decide ends a round in which no seed had a cluster. It takes their answers by entry of the join list, and returns the
// founders if this node must form the cluster now. Otherwise the error says what the node waits for.
func (f *Founding) Decide(entries map[string][]Seed) ([]Member, error) {
	f.sees = nil
	seeds, err := f.distinct(entries)
	if err != nil {
		return nil, err
	}
	var founders []Member
	var sees []NodeID
	for _, s := range seeds {
		founders, sees = append(founders, Member{ID: s.ID, Address: s.Address}), append(sees, s.ID)
	}
	if len(seeds) < f.expect {
		return nil, fmt.Errorf("--join leads to %d of the %d nodes of --cluster-expect: start the others, and let the name list nodes that are not ready", len(seeds), f.expect)
	}
	for _, name := range f.firsts {
		if !slices.ContainsFunc(sees, func(id NodeID) bool { return id.Name() == name }) {
			return nil, fmt.Errorf("--join no longer leads to %s, which may have formed the cluster: start it, or restart this node if it is gone for good", name)
		}
	}
	if !slices.Contains(sees, f.self) {
		return nil, errors.New("the nodes of --join have no cluster yet: to form one, they need the same --join, which includes themselves")
	}
	f.sees = sees
	if first := sees[0].Name(); f.expect > 0 && !slices.Contains(f.firsts, first) {
		f.firsts = append(f.firsts, first)
	}
	for _, s := range seeds {
		if !slices.Equal(s.Sees, sees) {
			return nil, fmt.Errorf("%s does not see the same nodes as this one: give all the same --join, and let them reach each other", s.ID.Name())
		}
	}
	if sees[0] != f.self {
		return nil, fmt.Errorf("%s is about to form the cluster", sees[0].Name())
	}
	return founders, nil
}

// distinct returns the seeds sorted by name, each once, if all have answered.
func (f *Founding) distinct(entries map[string][]Seed) (seeds []Seed, err error) {
	var silent []string
	for _, entry := range slices.Sorted(maps.Keys(entries)) {
		if len(entries[entry]) > 1 && f.expect == 0 {
			return nil, fmt.Errorf("%s stands for several nodes, and none that answers has a cluster: to form a new one, give all nodes --cluster-expect with their number", entry)
		}
		for _, s := range entries[entry] {
			switch {
			case s.ID != "":
				seeds = append(seeds, s)
			case s.Why != "":
				silent = append(silent, entry+" ("+s.Why+")")
			default:
				silent = append(silent, entry)
			}
		}
	}
	slices.SortStableFunc(seeds, func(a, b Seed) int { return byName(a.Member, b.Member) })
	if f.expect > 0 { // names may overlap
		seeds = slices.CompactFunc(seeds, func(a, b Seed) bool { return a.Member == b.Member })
	}
	for i := 1; i < len(seeds); i++ {
		if a, b := seeds[i-1].Member, seeds[i].Member; a == b {
			return nil, fmt.Errorf("two entries of --join lead to %s: list each node once", a.ID.Name())
		} else if byName(a, b) == 0 {
			return nil, fmt.Errorf("the nodes at %s and %s are both named %s: give each its own --node", a.Address, b.Address, a.ID.Name())
		}
	}
	if len(silent) > 0 {
		return nil, fmt.Errorf("no answer from %s: a new cluster needs all nodes of --join; to join one that exists, list a node of it that runs", strings.Join(silent, ", "))
	}
	return seeds, nil
}
