package cluster

import (
	"slices"
	"time"

	"github.com/holdfast-mqtt/holdfast/cluster/placement"
)

const contactEvery = 500 * time.Millisecond

// addressOf returns the gossip address of a node, or "". Gossip comes first, because the table cannot change
// while most nodes have new addresses.
func (c *Cluster) addressOf(id placement.NodeID) string {
	if id == c.self.ID {
		return c.self.Address
	}
	var listed string
	if s := c.states.load(); s != nil {
		if m, _ := s.Table.Named(id.Name()); m.ID == id {
			listed = m.Address
		}
	}
	if heard := c.gossip.addresses(id); len(heard) > 0 && !slices.Contains(heard, listed) {
		return heard[0]
	}
	return listed
}

// keepContact looks for lost members, and logs who comes and goes.
func (c *Cluster) keepContact() {
	up := make(map[placement.NodeID]bool)
	for size, open := 0, true; open; open = c.pause(contactEvery) {
		s := c.states.load()
		c.greetAll(s)
		c.stepAside()
		if m, _ := s.Table.Named(c.cfg.Node); m.Address != c.self.Address {
			c.beside(&c.contacting, c.self.ID, c.tellAddress)
		}
		up = c.logPresence(s.Table, up)
		if n := len(s.Table.Members); n != size {
			size = n
			for _, advice := range c.advice(n) {
				c.log.Warn("cluster_fragile", "reason", advice)
			}
		}
	}
}

// tellAddress asks for this node's address to be put into the table. It ends a node that has a clone at the
// listed one, because both would vote under one ID.
func (c *Cluster) tellAddress() {
	if err := c.checkClone(); err != nil {
		c.fail(err)
		return
	}
	_, _ = c.callLeader(c.ctx, request{Op: opMove, Joiner: c.sender()}) // the leader logs a refusal
}

// greetAll greets the other members. One may have a newer state, be back with an empty disk, or have been given
// up by gossip, which never tries again by itself. While one is missing it greets all addresses of the seeds, too.
func (c *Cluster) greetAll(s *state) {
	meet := func(a answer, address string) bool {
		ok := a.Error == nil && a.From.Cluster == s.ID
		if ok {
			c.beside(&c.contacting, a.From.Member, func() { c.gossip.meet(c.ctx, a.From, address) })
		}
		return ok
	}
	for _, m := range s.Table.Members {
		if m.ID != c.self.ID {
			c.beside(&c.contacting, m.ID, func() {
				address := c.addressOf(m.ID)
				a, err := c.ask(c.ctx, address, request{Op: opHello, To: m.ID})
				ok := err == nil && meet(a, address)
				c.reach.note(c.states.load().Table, c.self.ID, m.ID, a.Reach, ok)
			})
		}
	}
	if own, _ := c.reach.load(); len(own.Peers) < len(s.Table.Members)-1 {
		for _, entry := range c.cfg.Seeds {
			c.beside(&c.contacting, entry, func() {
				for _, r := range c.askEach(entry) {
					meet(r.answer, r.address.String())
				}
			})
		}
	}
}

// logPresence returns which of the other members are up, and logs the differences to before.
func (c *Cluster) logPresence(t *placement.Table, before map[placement.NodeID]bool) map[placement.NodeID]bool {
	up := make(map[placement.NodeID]bool)
	for _, m := range t.Members {
		up[m.ID] = m.ID != c.self.ID && c.gossip.alive(m.ID)
		switch {
		case up[m.ID] && !before[m.ID]:
			c.log.Info("cluster_node_up", "node", m.ID.Name(), "remote", c.addressOf(m.ID))
		case !up[m.ID] && before[m.ID]:
			c.log.Warn("cluster_node_down", "node", m.ID.Name(), "remote", m.Address)
		}
	}
	for id := range before {
		if !t.Has(id) {
			c.log.Info("cluster_node_removed", "node", id.Name())
		}
	}
	return up
}

// advice says what makes a cluster of that many nodes fragile.
func (c *Cluster) advice(nodes int) []string {
	advice := []string{}
	switch nodes {
	case 1:
		advice = append(advice, "one node has the only copy of all data: add two more")
	case 2:
		advice = append(advice, "a cluster of two nodes stops when either of them does: add a third")
	}
	if nodes > 1 && c.cfg.Expect == 0 && slices.Equal(c.cfg.Seeds, []string{c.self.Address}) {
		advice = append(advice, "--join of "+c.cfg.Node+" lists only itself, so with an empty disk and no network it would form a second cluster: add other nodes to its list")
	}
	return advice
}
