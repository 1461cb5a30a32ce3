package placement

import (
	"slices"
	"time"
)

// place names a copy among those of all groups.
type place struct {
	group int
	id    CopyID
}

// noteUseful records which of the wanted copies store entries, and vote or can come to vote. It is not enough
// that a node answers: its process may well outlive its disk.
func (v *view) noteUseful() {
	useful := make(map[place]time.Duration, len(v.useful))
	for g, group := range v.table.Groups {
		for _, id := range group.Want {
			at, known := v.useful[place{g, id}]
			node := v.nodes[id.Node()]
			c, runs := v.copy(g, id)
			if !known || runs && !c.Stopped && (slices.Contains(c.Voters, id) || !c.Unfit && !node.Sidelined) {
				at = node.asked
			}
			useful[place{g, id}] = at
		}
	}
	v.useful = useful
}

// useless returns for how long a wanted copy has been of no use.
func (v *view) useless(g int, id CopyID) time.Duration {
	if at, known := v.useful[place{g, id}]; known {
		return v.now - at
	}
	return 0
}
