// Package placement decides which nodes form a cluster, which of them hold each shard, and which one leads
// it. It is pure: it has no clock, no socket and no goroutine.
//
// The [Table] says what should be, and is agreed on in the meta group. Each node's [Report] says what is. The
// [Planner] compares them, and proposes the next Table or gives [Order]s to the leaders of Raft groups. Any
// Report or Order may be lost, late or repeated, and a new Planner may take over at any time.
package placement

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

const (
	// Copies is how many nodes hold a shard, if there are that many.
	Copies = 3
	// MaxMembers is the largest number of nodes.
	MaxMembers = 64

	metaCopies = 5 // of the meta group, once there are that many nodes
)

// NodeID is a node's name, a slash, and a random text that lasts as long as its data directory.
type NodeID string

// Name returns the node's name.
func (id NodeID) Name() string {
	name, _, _ := strings.Cut(string(id), "/")
	return name
}

// CopyID is a NodeID, a "#", and the version of the Table that has put the copy there. It is the server's ID
// in Raft. A copy that begins empty always has a new one, so it can never vote in the name of lost data.
type CopyID string

// Node returns the node that holds the copy.
func (id CopyID) Node() NodeID {
	node, _, _ := strings.Cut(string(id), "#")
	return NodeID(node)
}

func newCopy(node NodeID, version uint64) CopyID { return CopyID(fmt.Sprintf("%s#%d", node, version)) }

// Member is a node of the cluster.
type Member struct {
	ID      NodeID `json:"id"`
	Address string `json:"address"`           // HOST:PORT of its gossip
	Leaving bool   `json:"leaving,omitempty"` // it is removed when it has no more copies
}

// Group says where a Raft group is. A node has one of its copies at most.
type Group struct {
	Want []CopyID `json:"want"`          // these should be the voters
	Old  []CopyID `json:"old,omitempty"` // these are kept until Raft no longer counts on them
}

// On returns the copy that a node should keep, or "".
func (g Group) On(node NodeID) CopyID {
	for _, list := range [][]CopyID{g.Want, g.Old} {
		for _, id := range list {
			if id.Node() == node {
				return id
			}
		}
	}
	return ""
}

// Table lists the members and what they hold. It is never changed once it has been returned.
type Table struct {
	Version uint64   `json:"version"` // grows by one with each change
	Members []Member `json:"members"` // sorted by name
	Groups  []Group  `json:"groups"`  // the shards, and then the meta group
}

// NewTable returns the first Table of a cluster. The first copy of each group is the one that should lead it.
func NewTable(founders []Member, shards int) *Table {
	t := &Table{Version: 1, Members: slices.SortedFunc(slices.Values(founders), byName), Groups: make([]Group, shards+1)}
	n := len(founders)
	held := make([]int, n)
	for g := range t.Groups {
		t.Groups[g].Want = []CopyID{newCopy(t.Members[g%n].ID, 1)}
		if g != t.Meta() {
			held[g%n]++
		}
	}
	for g := range t.Groups {
		for group := &t.Groups[g]; len(group.Want) < t.Size(g); {
			best := -1
			for i := range n {
				if m := (g + i) % n; group.On(t.Members[m].ID) == "" && (best < 0 || held[m] < held[best]) {
					best = m
				}
			}
			held[best]++
			group.Want = append(group.Want, newCopy(t.Members[best].ID, 1))
		}
	}
	return t
}

func byName(a, b Member) int { return strings.Compare(a.ID.Name(), b.ID.Name()) }

// Meta returns the number of the meta group, which is also the number of shards.
func (t *Table) Meta() int { return len(t.Groups) - 1 }

// Named returns the member with that name.
func (t *Table) Named(name string) (Member, bool) {
	for _, m := range t.Members {
		if m.ID.Name() == name {
			return m, true
		}
	}
	return Member{}, false
}

// Has reports whether a node is a member.
func (t *Table) Has(id NodeID) bool {
	m, ok := t.Named(id.Name())
	return ok && m.ID == id
}

// stays reports whether a node is a member that is not leaving.
func (t *Table) stays(id NodeID) bool {
	m, ok := t.Named(id.Name())
	return ok && m.ID == id && !m.Leaving
}

func (t *Table) staying() int { return count(t.Members, func(m Member) bool { return !m.Leaving }) }

// Size returns how many voters a group should have.
func (t *Table) Size(group int) int {
	if group == t.Meta() && t.staying() >= metaCopies {
		return metaCopies
	}
	return min(Copies, t.staying())
}

// Check returns an error if a Table from outside cannot be that of a cluster with so many shards.
func (t *Table) Check(shards int) error {
	switch {
	case t == nil:
		return errors.New("the table is missing")
	case t.Meta() != shards:
		return fmt.Errorf("the cluster has %d shards, not %d", t.Meta(), shards)
	case t.staying() == 0 || len(t.Members) > MaxMembers:
		return fmt.Errorf("the table has %d members, of which %d stay", len(t.Members), t.staying())
	}
	return nil
}

// next returns a deep copy with the next version.
func (t *Table) next() *Table {
	n := &Table{Version: t.Version + 1, Members: slices.Clone(t.Members)}
	for _, g := range t.Groups {
		n.Groups = append(n.Groups, Group{Want: slices.Clone(g.Want), Old: slices.Clone(g.Old)})
	}
	return n
}

func count[T any](list []T, is func(T) bool) (n int) {
	for _, v := range list {
		if is(v) {
			n++
		}
	}
	return n
}

// without returns a new list that lacks v.
func without[T comparable](list []T, v T) []T {
	return slices.DeleteFunc(slices.Clone(list), func(x T) bool { return x == v })
}
