package overview

import (
	"slices"

	"github.com/holdfast-mqtt/holdfast/cluster/placement"
)

// Waiting describes a node that has not entered a cluster yet.
func Waiting(cluster, node, reason string) Cluster {
	return Cluster{Name: cluster, Node: node, Health: Joining, Advice: []string{reason}, Nodes: []Node{}, Shards: []Shard{}}
}

// Of describes a cluster. locals has the nodes that have answered.
func Of(cluster, node string, t *placement.Table, locals map[placement.NodeID]Local) Cluster {
	c := Cluster{Name: cluster, Node: node, Health: Healthy, Advice: []string{}}
	for g := range t.Meta() {
		c.Shards = append(c.Shards, c.describeGroup(t, g, locals))
		if c.Shards[g].Leader == "" {
			c.note(Unavailable, "shards without a leader serve nobody: each needs a majority of its copies up and in touch")
		}
	}
	if c.Coordinator = c.describeGroup(t, t.Meta(), locals).Leader; c.Coordinator == "" {
		c.note(Degraded, ErrUnavailable.Error())
	}
	for _, m := range t.Members {
		local, up := locals[m.ID]
		n := Node{Name: m.ID.Name(), Address: m.Address, State: Up, Leaving: m.Leaving, Version: local.Release, Leads: []int{}}
		if !up {
			n.State = Down
			c.note(Degraded, n.Name+" does not answer: "+c.remedy(n.Name, len(t.Members)))
		}
		for g := range t.Groups { // also of copies that were rebuilt elsewhere, and that it can't delete
			if trouble := local.Copies[g].Trouble; trouble != "" {
				c.note(Degraded, n.Name+": "+trouble)
			}
		}
		if local.CutLink != "" {
			c.note(Degraded, local.CutLink)
		}
		c.note(Healthy, local.Advice...)
		n.count(c.Shards)
		c.Nodes = append(c.Nodes, n)
	}
	for _, n := range c.Nodes {
		if n.Leaving || slices.ContainsFunc(c.Nodes, func(o Node) bool { return o.Copies >= n.Copies+2 || len(o.Leads) >= len(n.Leads)+2 }) {
			c.note(Moving)
		}
	}
	return c
}

// remedy says what to do about a node that is down.
func (c *Cluster) remedy(name string, members int) string {
	if c.Health == Unavailable || c.Coordinator == "" {
		return "start it, and keep its data, which the others may need. If too few disks are left for a majority, restore a backup"
	}
	if members <= placement.Copies {
		return "start it, or another machine under its name, with an empty disk if need be"
	}
	return "start it, with an empty disk if need be, or use 'holdfast nodes remove " + name + "'"
}

// note lowers the health to that level, and adds the advice that is new.
func (c *Cluster) note(health string, advice ...string) {
	levels := []string{Healthy, Moving, Degraded, Unavailable}
	c.Health = levels[max(slices.Index(levels, c.Health), slices.Index(levels, health))]
	for _, text := range advice {
		if !slices.Contains(c.Advice, text) {
			c.Advice = append(c.Advice, text)
		}
	}
}

func (c *Cluster) describeGroup(t *placement.Table, g int, locals map[placement.NodeID]Local) Shard {
	ids := slices.DeleteFunc(slices.Concat(t.Groups[g].Want, t.Groups[g].Old), func(id placement.CopyID) bool { return !t.Has(id.Node()) })
	slices.Sort(ids)
	var leader LocalCopy
	for _, id := range ids {
		if l := locals[id.Node()].Copies[g]; l.ID == id && l.Leads && l.Term >= leader.Term {
			leader = l
		}
	}
	s, current := Shard{Shard: g, Leader: leader.ID.Node().Name(), Copies: []Copy{}}, 0
	s.Loading, s.LoadSeconds = leader.Loading, float64(leader.LoadTime.Milliseconds())/1000
	if s.Loading {
		c.note(Moving, s.Leader+" is loading Sessions: their devices can connect when it has finished")
	}
	var late []string
	for _, id := range ids {
		o := Copy{Node: id.Node().Name(), State: Down}
		if local, up := locals[id.Node()]; up {
			l := local.Copies[g]
			o.State, o.Lag, o.LastSync = stateOf(id, l, leader), leader.Applied-min(leader.Applied, l.Applied), l.LastSync
			s.Refused += l.Refused
		}
		if o.current() {
			current++
		}
		if o.State == "filling" || o.State == "behind" {
			late = append(late, o.Node+" is catching up: stop no other node until it has")
		}
		s.Copies = append(s.Copies, o)
	}
	if current < t.Size(g) {
		c.note(Degraded, late...)
	} else if len(t.Groups[g].Old) > 0 || len(ids) > t.Size(g) {
		c.note(Moving)
	}
	return s
}

func stateOf(id placement.CopyID, l, leader LocalCopy) string {
	switch {
	case id == leader.ID:
		return "leader"
	case l.Trouble != "":
		return "failed"
	case !leader.Leads:
		return "waiting"
	case !slices.Contains(leader.Voters, id):
		return "filling"
	case l.ID == id && l.Term == leader.Term && (l.Applied >= leader.Applied || slices.Contains(leader.CaughtUp, id)):
		return "current"
	}
	return "behind"
}

func (c Copy) current() bool { return c.State == "leader" || c.State == "current" }

func (n *Node) count(shards []Shard) {
	for _, s := range shards {
		if s.Leader == n.Name {
			n.Leads = append(n.Leads, s.Shard)
		}
		if i := slices.IndexFunc(s.Copies, func(c Copy) bool { return c.Node == n.Name }); i >= 0 {
			n.Copies, n.Lag = n.Copies+1, max(n.Lag, s.Copies[i].Lag)
			if s.Copies[i].current() {
				n.Current++
			}
		}
	}
}
