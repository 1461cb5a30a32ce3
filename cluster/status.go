package cluster

import (
	"cmp"
	"context"
	"sync"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker/metric"
	"github.com/holdfast-mqtt/holdfast/cluster/overview"
	"github.com/holdfast-mqtt/holdfast/cluster/placement"
)

// Status asks all nodes how they are. It needs no majority, and waits 1.5 s at most.
func (c *Cluster) Status(ctx context.Context) overview.Cluster {
	s := c.states.load()
	if reason := c.newcomer.waitsFor.Load(); reason != nil {
		return overview.Waiting(c.cfg.Name, c.cfg.Node, *reason)
	} else if s == nil {
		return overview.Waiting(c.cfg.Name, c.cfg.Node, errAskAgain.Error())
	}
	locals := make(map[placement.NodeID]overview.Local)
	var mu sync.Mutex
	var asking sync.WaitGroup
	for _, m := range s.Table.Members {
		asking.Go(func() {
			if a, err := c.ask(ctx, c.addressOf(m.ID), request{Op: opStatus, To: m.ID}); err == nil {
				mu.Lock()
				defer mu.Unlock()
				locals[m.ID] = a.Status
			}
		})
	}
	asking.Wait()
	return overview.Of(c.cfg.Name, c.cfg.Node, s.Table, locals)
}

// InTouch reports whether this node hears from the coordinator, or from the leader of one of its shards, and is
// not the one that a broken link leaves out. It does not block.
func (c *Cluster) InTouch() bool {
	if own, sidelined := c.reach.load(); sidelined && own.Stranded {
		return false
	}
	for g := range c.copies {
		if lc := c.copies[g].Load(); lc != nil && lc.group != nil && lc.group.Status().Leader != "" {
			return true
		}
	}
	return c.leader.Load().within(callTimeout)
}

func (c *Cluster) localStatus() overview.Local {
	l := overview.Local{Release: c.cfg.Release, CutLink: c.cutLink(), Advice: c.advice(len(c.states.load().Table.Members)), Copies: make(map[int]overview.LocalCopy)}
	for g, reported := range c.report().Copies {
		o := overview.LocalCopy{Copy: reported}
		if lc := c.copies[g].Load(); lc != nil && lc.group == nil {
			o.Trouble = lc.err.Error()
		} else if lc != nil && !lc.leaving.Load() {
			s := lc.group.Status()
			o.Trouble, o.Refused, o.LastSync = cmp.Or(s.Trouble, s.Differs), s.Refused, s.LastSync.UTC().Truncate(time.Millisecond)
			o.Loading, o.LoadTime = s.Loading, s.LoadTime
			for _, m := range s.Members {
				if m.Reachable && m.CaughtUp {
					o.CaughtUp = append(o.CaughtUp, placement.CopyID(m.ID))
				}
			}
		}
		l.Copies[g] = o
	}
	return l
}

// Measure implements [metric.Source], for the links and the copies of shards too.
func (c *Cluster) Measure(set *metric.Set) {
	c.network.Measure(set)
	c.host.Measure(set)
	var up, down, moving, coordinated float64
	if s := c.states.load(); s != nil {
		for _, m := range s.Table.Members {
			if c.gossip.alive(m.ID) {
				up++
			} else {
				down++
			}
		}
		for _, g := range s.Table.Groups {
			moving += float64(len(g.Old))
		}
	}
	if c.leader.Load().within(callTimeout) {
		coordinated = 1
	}
	nodes := set.Gauge("cluster_nodes", "Members of the cluster, as this node's gossip sees them. Both are 0 until it has joined.", "state")
	nodes.Add(up, "up")
	nodes.Add(down, "down")
	set.Gauge("cluster_copies_moving", "Copies of shards that are being replaced by copies on other nodes.").Add(moving)
	set.Gauge("cluster_coordinated", "1 if this node hears from a coordinator. Without one no node joins and no shard moves.").Add(coordinated)
	if c.certs != nil {
		set.Gauge("cluster_certificate_expiry_timestamp_seconds", "When this node's certificate for the cluster expires.").
			Add(float64(c.certs.Credentials().Certificate.Leaf.NotAfter.Unix()))
	}
}
