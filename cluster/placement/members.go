package placement

import (
	"errors"
	"fmt"
	"slices"
	"time"
)

// A node at another address gets a member's name when the member has been silent for this long. A restart of
// the member should take less.
const replaceAfter = 10 * time.Second

// Errors of Admit and Dismiss.
var (
	ErrNameTaken = errors.New("the node name is in use")
	ErrNoMember  = errors.New("the cluster has no such node")
)

// Admit returns the Table in which m is a member at its address, or nil if t is that already. A member of the
// same name is replaced: the node has lost its disk. answers says whether that member has just answered at its
// own address. After an error other than ErrNameTaken, the node should ask again.
func (p *Planner) Admit(now time.Duration, t *Table, m Member, answers bool) (*Table, error) {
	v, name := p.view(now, t), m.ID.Name()
	old, exists := t.Named(name)
	m.Leaving = old.ID == m.ID && old.Leaving
	switch {
	case old == m:
		return nil, nil
	case !exists && len(t.Members) >= MaxMembers:
		return nil, fmt.Errorf("a cluster has %d nodes at most: remove one with 'holdfast nodes remove'", MaxMembers)
	case exists && answers:
		return nil, fmt.Errorf("%w: %s runs at %s; give the node at %s another --node and an empty data directory", ErrNameTaken, name, old.Address, m.Address)
	case !exists || old.ID == m.ID:
	case old.Address != m.Address && v.silence(old.ID) < replaceAfter:
		return nil, fmt.Errorf("%s was at %s a moment ago: it is replaced when it has been silent for %v", name, old.Address, replaceAfter)
	default:
		if err := v.dispensable(old.ID); err != nil {
			return nil, err
		}
	}
	next := t.next()
	next.Members = append(without(next.Members, old), m)
	slices.SortFunc(next.Members, byName)
	return next, nil
}

// dispensable returns an error if a group has no majority without the node. Its disk may then be the only one
// with some acknowledged messages.
func (v *view) dispensable(node NodeID) error {
	for g, group := range v.table.Groups {
		voters := v.leaders[g].Voters
		others := count(voters, func(id CopyID) bool { return id.Node() != node && v.follows(g, id, v.leaders[g]) })
		if group.On(node) != "" && 2*others <= len(voters) {
			return fmt.Errorf("a shard has no majority without the data that %s had: start the nodes that are down, or %[1]s with its old data directory; "+
				"'holdfast nodes remove --force %[1]s' gives that data up", node.Name())
		}
	}
	return nil
}

// Dismiss returns the Table in which a member is leaving, or nil if t is that already. force permits that
// shards are left with fewer than three copies, and removes a member that is down at once.
func (p *Planner) Dismiss(now time.Duration, t *Table, name string, force bool) (*Table, error) {
	v := p.view(now, t)
	m, exists := t.Named(name)
	if !exists {
		return nil, fmt.Errorf("%w: %.70q", ErrNoMember, name)
	}
	next, at := t.next(), slices.Index(t.Members, m)
	next.Members[at].Leaving = true
	switch {
	case next.staying() == 0:
		return nil, fmt.Errorf("%s is the last node", name)
	case force && v.silence(m.ID) >= replaceAfter:
		next.Members = slices.Delete(next.Members, at, at+1)
	case m.Leaving:
		return nil, nil
	case !force && next.staying() < Copies:
		return nil, fmt.Errorf("without %s the cluster could not survive the loss of a node: add another node first, or use --force", name)
	}
	return next, nil
}
