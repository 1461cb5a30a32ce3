package placement

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Seed is the answer of a node in the join list that belongs to no cluster. An empty ID means no answer.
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
// A Founding is not safe for concurrent use.
type Founding struct {
	self NodeID
	sees []NodeID
}

// NewFounding returns the state of a node that has just started.
func NewFounding(self NodeID) *Founding { return &Founding{self: self} }

// Sees returns the seeds of the last round, if all of them answered and had no cluster.
func (f *Founding) Sees() []NodeID { return f.sees }

// Decide ends a round in which no seed had a cluster. It takes their answers by address, and returns the
// founders if this node must form the cluster now. Otherwise the error says what the node waits for.
func (f *Founding) Decide(seeds map[string]Seed) ([]Member, error) {
	f.sees = nil
	var silent []string
	var founders []Member
	addresses := slices.Sorted(maps.Keys(seeds))
	for _, address := range addresses {
		if s := seeds[address]; s.ID == "" {
			if s.Why != "" {
				address += " (" + s.Why + ")"
			}
			silent = append(silent, address)
		} else {
			founders = append(founders, Member{ID: s.ID, Address: s.Address})
		}
	}
	slices.SortStableFunc(founders, byName)
	for i := 1; i < len(founders); i++ {
		if a, b := founders[i-1], founders[i]; a == b {
			return nil, fmt.Errorf("two entries of --join lead to %s: list each node once", a.ID.Name())
		} else if byName(a, b) == 0 {
			return nil, fmt.Errorf("the nodes at %s and %s are both named %s: give each its own --node", a.Address, b.Address, a.ID.Name())
		}
	}
	if len(silent) > 0 {
		return nil, fmt.Errorf("no answer from %s: a new cluster needs all nodes of --join; to join one that exists, list a node of it that runs", strings.Join(silent, ", "))
	}
	for _, m := range founders {
		f.sees = append(f.sees, m.ID)
	}
	if !slices.Contains(f.sees, f.self) {
		return nil, errors.New("the nodes of --join have no cluster yet: to form one, they need the same --join, which includes themselves")
	}
	for _, address := range addresses {
		if s := seeds[address]; !slices.Equal(s.Sees, f.sees) {
			return nil, fmt.Errorf("%s does not see the same nodes as this one: give all the same --join, and let them reach each other", s.ID.Name())
		}
	}
	if f.sees[0] != f.self {
		return nil, fmt.Errorf("%s is about to form the cluster", f.sees[0].Name())
	}
	return founders, nil
}
