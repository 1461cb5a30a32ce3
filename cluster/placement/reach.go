package placement

import "slices"

// Reach is what a node tells others about its links.
type Reach struct {
	// Peers has the other members that answer it, each with the number of Peers that it has told.
	Peers map[NodeID]int `json:"peers,omitempty"`
	// Misses has the members that run but do not answer it, unless they have fewer links than it has. Leaders
	// must reach each other and all doors, so a node that misses one should lead nothing.
	Misses []NodeID `json:"misses,omitempty"`
	// Stranded says that one of those has more links, and so goes on leading where this node cannot reach it.
	Stranded bool `json:"stranded,omitempty"`
}

// ReachOf returns a node's Reach, given the last answers of the members that answer it.
func ReachOf(t *Table, self NodeID, answers map[NodeID]Reach) Reach {
	r := Reach{Peers: make(map[NodeID]int)}
	for id, peer := range answers {
		r.Peers[id] = len(peer.Peers)
	}
	for _, m := range t.Members {
		if _, answered := answers[m.ID]; answered || m.ID == self {
			continue
		}
		for _, peer := range answers {
			if links := peer.Peers[m.ID]; links >= len(answers) && !slices.Contains(r.Misses, m.ID) {
				r.Misses, r.Stranded = append(r.Misses, m.ID), r.Stranded || links > len(answers)
			}
		}
	}
	return r
}
