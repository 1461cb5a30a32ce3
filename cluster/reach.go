package cluster

import (
	"context"
	"fmt"
	"maps"
	"sync"
	"time"

	"github.com/holdfast-mqtt/holdfast/cluster/placement"
)

// sidelineAfter is longer than it takes all nodes to notice that one has stopped or started.
const sidelineAfter = 4 * time.Second

// reach finds links that are down between nodes that run. Raft and gossip both get by without such a link, but
// messages and connections do not. The zero value is ready to use.
type reach struct {
	mu      sync.Mutex
	answers map[placement.NodeID]placement.Reach // of the members that have answered the last greeting
	own     placement.Reach
	whole   time.Time // when own last missed nobody
}

// note takes the result of a greeting.
func (r *reach) note(t *placement.Table, self, peer placement.NodeID, told placement.Reach, answered bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.answers == nil {
		r.answers = make(map[placement.NodeID]placement.Reach)
	}
	r.answers[peer] = told
	maps.DeleteFunc(r.answers, func(id placement.NodeID, _ placement.Reach) bool { return !t.Has(id) || id == peer && !answered })
	if len(r.own.Misses) == 0 {
		r.whole = time.Now()
	}
	r.own = placement.ReachOf(t, self, r.answers)
}

// load returns this node's Reach, and whether it has missed somebody for so long that it should not lead.
func (r *reach) load() (own placement.Reach, sidelined bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.own, len(r.own.Misses) > 0 && time.Since(r.whole) > sidelineAfter
}

// mayLead reports whether a peer answers and misses nobody.
func (r *reach) mayLead(peer placement.NodeID) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	told, ok := r.answers[peer]
	return ok && len(told.Misses) == 0
}

// cutLink says why this node should not lead, or returns "".
func (c *Cluster) cutLink() string {
	own, sidelined := c.reach.load()
	if !sidelined {
		return ""
	}
	return fmt.Sprintf("%s cannot reach %s, though other nodes can, and leaves its shards to them: repair the network, or do what cluster_link_refused in the log says",
		c.cfg.Node, own.Misses[0].Name())
}

// stepAside hands over what this node leads while one of its links is down. It does not wait for an order,
// because the coordinator may be at the other end of that link.
func (c *Cluster) stepAside() {
	reason := c.cutLink()
	if reason == "" {
		return
	}
	if c.notices.due(reason) {
		c.log.Warn("cluster_fragile", "reason", reason)
	}
	for g := range c.copies {
		lc := c.copies[g].Load()
		if lc == nil || lc.group == nil {
			continue
		}
		s := lc.group.Status()
		var heirs []string
		for _, m := range s.Members {
			if s.Serving && m.Voter && m.CaughtUp && c.reach.mayLead(placement.CopyID(m.ID).Node()) {
				heirs = append(heirs, m.ID)
			}
		}
		if len(heirs) > 0 {
			c.beside(&c.contacting, g, func() {
				ctx, cancel := context.WithTimeout(c.ctx, callTimeout)
				defer cancel()
				_ = lc.group.HandOver(ctx, heirs[g%len(heirs)]) // it is tried again
			})
		}
	}
}
