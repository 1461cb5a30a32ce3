package placement

import (
	"slices"
	"time"
)

const (
	downAfter   = 2 * time.Second // without a Report
	steadyAfter = 5 * time.Second // a node must be up for this long before it gets work that others could keep
	lagAllowed  = time.Second     // a copy that has what its leader had this long ago has caught up
)

// Planner runs on the leader of the meta group. Its times count from its creation. It is not safe for
// concurrent use.
type Planner struct {
	rebuildAfter time.Duration
	nodes        map[NodeID]heard
	nextHandOver time.Duration
	resting      map[int]time.Duration   // by group: until when its leader is left alone
	useful       map[place]time.Duration // when each wanted copy was last seen to be of use
}

// heard is what the Planner knows of a node.
type heard struct {
	Report
	asked   time.Duration
	upSince time.Duration

	// Two older Reports, lagAllowed apart.
	marked        time.Duration
	mark, earlier Report
}

// NewPlanner returns a Planner that gives up a copy that has been of no use for rebuildAfter.
func NewPlanner(rebuildAfter time.Duration) *Planner {
	return &Planner{rebuildAfter: max(rebuildAfter, downAfter), nodes: make(map[NodeID]heard), resting: make(map[int]time.Duration)}
}

// Observe takes a node's answer to a question that was sent at the time asked.
func (p *Planner) Observe(node NodeID, asked time.Duration, r Report) {
	h, known := p.nodes[node]
	if known && asked <= h.asked {
		return
	}
	if !known || asked-h.asked >= downAfter {
		h = heard{upSince: asked}
	}
	if r.Sidelined {
		h.upSince = asked
	}
	if asked-h.marked >= lagAllowed {
		h.earlier, h.mark, h.marked = h.mark, r, asked
	}
	h.Report, h.asked = r, asked
	p.nodes[node] = h
}

// Step returns the Table that should follow t, or else Orders, or neither. Before it sends Orders, the caller
// must make sure that t is still the newest Table.
func (p *Planner) Step(now time.Duration, t *Table) (*Table, []Order) {
	v := p.view(now, t)
	v.noteUseful()
	if next := v.nextTable(); next != nil {
		return next, nil
	}
	var orders []Order
	for g := range t.Groups {
		if !v.ready(g) {
			continue
		}
		if action, id := v.nextChange(g); action != "" {
			orders = append(orders, v.order(g, action, id))
		}
	}
	return nil, append(orders, v.spreadLeaders()...)
}

// view is the cluster at one moment.
type view struct {
	*Planner
	now     time.Duration
	table   *Table
	leaders []Copy // by group; the zero value for none
}

func (p *Planner) view(now time.Duration, t *Table) *view {
	for id := range p.nodes {
		if !t.Has(id) {
			delete(p.nodes, id)
		}
	}
	v := &view{Planner: p, now: now, table: t, leaders: make([]Copy, len(t.Groups))}
	for g, group := range t.Groups {
		all, most := slices.Concat(group.Want, group.Old), 0
		for _, id := range all {
			c, ok := v.copy(g, id)
			if !ok || !c.Leads {
				continue
			}
			// A claim to lead counts only as far as the other copies bear it out.
			follows := func(id CopyID) bool { return v.follows(g, id, c) }
			if n := count(all, follows); n > most && 2*count(c.Voters, follows) > len(c.Voters) {
				v.leaders[g], most = c, n
			}
		}
	}
	return v
}

func (v *view) follows(g int, id CopyID, leader Copy) bool {
	c, ok := v.copy(g, id)
	return ok && c.Term == leader.Term
}

func (v *view) up(node NodeID) bool {
	h, ok := v.nodes[node]
	return ok && v.now-h.asked < downAfter
}

func (v *view) steady(node NodeID) bool {
	return !v.deposed(node) && v.up(node) && v.now-v.nodes[node].upSince >= steadyAfter
}

// deposed reports whether a node has lost a shard since its last Report. It has probably stopped.
func (v *view) deposed(node NodeID) bool {
	for g, leader := range v.leaders {
		if c := v.nodes[node].Copies[g]; c.Leads && c.ID != leader.ID {
			return true
		}
	}
	return false
}

// silence returns for how long a node has not answered this Planner.
func (v *view) silence(node NodeID) time.Duration { return v.now - v.nodes[node].asked }

// copy returns the state of a copy, and whether it runs.
func (v *view) copy(g int, id CopyID) (Copy, bool) {
	c := v.nodes[id.Node()].Copies[g]
	return c, v.up(id.Node()) && c.ID == id && !c.Lost
}

func (v *view) runs(g int, id CopyID) bool {
	_, ok := v.copy(g, id)
	return ok
}

// lost reports whether a copy will never run again.
func (v *view) lost(g int, id CopyID) bool {
	c, _ := v.copy(g, id)
	return !v.table.Has(id.Node()) || c.ID == id && c.Lost
}

func (v *view) caughtUp(g int, id CopyID) bool {
	leader := v.leaders[g]
	if before := v.nodes[leader.ID.Node()].earlier.Copies[g]; before.Leads && before.Term == leader.Term {
		leader = before
	}
	c, ok := v.copy(g, id)
	return ok && !c.Unfit && c.Term == leader.Term && c.Applied >= leader.Applied
}

// ready reports whether the group's leader knows the Table and carries out no Order. Then its list of members
// is committed, and no Order for an earlier Table can change it any more.
func (v *view) ready(g int) bool {
	leader := v.leaders[g]
	return leader.Ticket != 0 && v.nodes[leader.ID.Node()].Version == v.table.Version
}

// settled reports whether the group is where the Table wants it.
func (v *view) settled(g int) bool {
	group, leader := v.table.Groups[g], v.leaders[g]
	voting := count(group.Want, func(id CopyID) bool { return slices.Contains(leader.Voters, id) })
	return leader.Leads && len(group.Old) == 0 && voting == len(group.Want)
}

func (v *view) order(g int, action Action, id CopyID) Order {
	leader := v.leaders[g]
	return Order{Group: g, Action: action, Copy: id, Leader: leader.ID, Version: v.table.Version, Term: leader.Term, Ticket: leader.Ticket}
}
