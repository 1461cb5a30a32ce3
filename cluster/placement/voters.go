package placement

import "slices"

// nextChange returns the next step that brings a group's members closer to the Table, or "". A new copy learns
// first, and votes when it has caught up. Only then does an old one go.
func (v *view) nextChange(g int) (Action, CopyID) {
	want, leader := v.table.Groups[g].Want, v.leaders[g]
	var learned CopyID
	for _, id := range leader.Learners {
		if !slices.Contains(want, id) {
			return Remove, id
		}
		if v.caughtUp(g, id) {
			learned = id
		}
	}
	unwanted := slices.DeleteFunc(slices.Clone(leader.Voters), func(id CopyID) bool { return slices.Contains(want, id) })
	surplus := len(leader.Voters) > v.table.Size(g)
	for _, id := range unwanted {
		// A dead voter goes before its successor is promoted: of four voters, all three others would be needed.
		if !v.runs(g, id) && (v.lost(g, id) || learned != "" || surplus) {
			return Remove, id
		}
	}
	if learned != "" {
		return Promote, learned
	}
	for _, id := range want {
		if !leader.includes(id) && v.runs(g, id) {
			return Add, id
		}
	}
	if surplus && len(unwanted) > 0 {
		return v.retire(g, unwanted)
	}
	return "", ""
}

// retire removes one of the unwanted voters, which all run. If that is the leader, it hands over first.
func (v *view) retire(g int, unwanted []CopyID) (Action, CopyID) {
	leader := v.leaders[g]
	if followers := without(unwanted, leader.ID); len(followers) > 0 {
		rest := without(leader.Voters, followers[0])
		if 2*count(rest, func(id CopyID) bool { return v.caughtUp(g, id) }) > len(rest) {
			return Remove, followers[0]
		}
		return "", ""
	}
	heirs, led := v.heirs(g), v.led()
	if len(heirs) == 0 {
		return "", ""
	}
	return HandOver, slices.MinFunc(heirs, func(a, b CopyID) int { return led[a.Node()] - led[b.Node()] })
}
