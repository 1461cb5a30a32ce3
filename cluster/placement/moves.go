package placement

import "slices"

// maxMoves is how many groups may be filling a new copy at one time.
const maxMoves = 2

// draft is the next Table while it is made.
type draft struct {
	*view
	next    *Table
	changed bool
	usable  map[NodeID]bool // it can take copies
	held    map[NodeID]int  // how many shards it should hold
}

func (v *view) draft() *draft {
	d := &draft{view: v, next: v.table.next(), usable: make(map[NodeID]bool), held: make(map[NodeID]int)}
	for _, m := range v.table.Members {
		usable := v.up(m.ID) && !m.Leaving
		for _, c := range v.nodes[m.ID].Copies {
			usable = usable && !c.Unfit
		}
		d.usable[m.ID] = usable
	}
	for p := range v.useful { // otherwise two moves to such a node would hold up all repairs
		if v.useless(p.group, p.id) >= steadyAfter {
			d.usable[p.id.Node()] = false
		}
	}
	for _, group := range v.table.Groups[:v.table.Meta()] {
		for _, id := range group.Want {
			d.held[id.Node()]++
		}
	}
	return d
}

// nextTable returns nil if the Table should stay as it is.
func (v *view) nextTable() *Table {
	d := v.draft()
	d.tidy()
	moving := d.moving()
	// Repairs come before balance. The meta group is first, because all other repairs need it.
	for _, move := range []func(g int){d.repair, d.balance} {
		for g := d.next.Meta(); g >= 0 && moving < maxMoves; g-- {
			if d.leaders[g].Leads {
				move(g)
			}
			if d.changed {
				moving = d.moving()
			}
		}
	}
	if !d.changed {
		return nil
	}
	return d.next
}

// tidy gives up lost copies, and forgets the copies and members that have left.
func (d *draft) tidy() {
	for g, group := range d.table.Groups {
		for _, id := range group.Old {
			if d.removed(g, id) {
				d.next.Groups[g].Old, d.changed = without(d.next.Groups[g].Old, id), true
			}
		}
		for _, id := range group.Want {
			if d.lost(g, id) {
				d.drop(g, id)
			}
		}
	}
	for _, m := range d.table.Members {
		if m.Leaving && !slices.ContainsFunc(d.next.Groups, func(g Group) bool { return g.On(m.ID) != "" }) {
			d.next.Members, d.changed = without(d.next.Members, m), true
		}
	}
}

// removed reports whether Raft no longer counts on a copy. Its files are deleted then, so the word of one node
// is not enough.
func (d *draft) removed(g int, old CopyID) bool {
	want := d.table.Groups[g].Want
	return d.ready(g) && !d.leaders[g].includes(old) && 2*count(want, func(id CopyID) bool {
		c, _ := d.copy(g, id)
		return d.follows(g, id, d.leaders[g]) && c.includes(id) && !c.includes(old)
	}) > len(want)
}

// moving counts the groups that fill a new copy. One that waits for a node that is down holds up nobody.
func (d *draft) moving() (n int) {
	for g, group := range d.next.Groups {
		filling := func(id CopyID) bool { return d.usable[id.Node()] && !slices.Contains(d.leaders[g].Voters, id) }
		if d.leaders[g].Leads && slices.ContainsFunc(group.Want, filling) {
			n++
		}
	}
	return n
}

// repair gives a group the right number of copies, on nodes that stay. It replaces one that has long been useless.
func (d *draft) repair(g int) {
	want, size, to := d.next.Groups[g].Want, d.next.Size(g), d.emptiest(g)
	bad := slices.IndexFunc(want, func(id CopyID) bool { return !d.next.stays(id.Node()) })
	if bad < 0 {
		bad = slices.IndexFunc(want, func(id CopyID) bool { return d.useless(g, id) >= d.rebuildAfter })
	}
	switch {
	case len(want) > size:
		if bad < 0 {
			bad = max(0, slices.IndexFunc(want, func(id CopyID) bool { return !d.runs(g, id) }))
		}
		d.drop(g, want[bad])
	case to == "":
	case len(want) < size:
		d.put(g, to)
	case bad >= 0:
		d.drop(g, want[bad])
		d.put(g, to)
	}
}

// balance moves a copy of a healthy shard to a node that has at least two fewer.
func (d *draft) balance(g int) {
	want, to := d.next.Groups[g].Want, d.emptiest(g)
	healthy := d.settled(g) && count(want, func(id CopyID) bool { return d.runs(g, id) }) == d.next.Size(g)
	if g == d.next.Meta() || !healthy || !d.steady(to) {
		return
	}
	weight := func(id CopyID) int {
		if id == d.leaders[g].ID { // among equals move a follower, which no device notices
			return 2*d.held[id.Node()] - 1
		}
		return 2 * d.held[id.Node()]
	}
	from := slices.MaxFunc(want, func(a, b CopyID) int { return weight(a) - weight(b) })
	if d.held[from.Node()] >= d.held[to]+2 {
		d.drop(g, from)
		d.put(g, to)
	}
}

// emptiest returns the best node for another copy of a group, or "".
func (d *draft) emptiest(g int) (best NodeID) {
	group := d.next.Groups[g]
	for _, m := range d.next.Members {
		id := group.On(m.ID)
		free := id == "" || slices.Contains(group.Old, id) && d.runs(g, id)
		if free && d.usable[m.ID] && (best == "" || d.held[m.ID] < d.held[best]) {
			best = m.ID
		}
	}
	return best
}

func (d *draft) drop(g int, id CopyID) {
	group := &d.next.Groups[g]
	group.Want, group.Old, d.changed = without(group.Want, id), append(group.Old, id), true
	if g != d.next.Meta() {
		d.held[id.Node()]--
	}
}

// put wants a copy on a node. If the node still has an old one, that is kept.
func (d *draft) put(g int, node NodeID) {
	group := &d.next.Groups[g]
	id := group.On(node)
	if id == "" {
		id = newCopy(node, d.next.Version)
	}
	group.Want, group.Old, d.changed = append(group.Want, id), without(group.Old, id), true
	if g != d.next.Meta() {
		d.held[node]++
	}
}
