package cluster

import (
	"context"
	"errors"

	"github.com/holdfast-mqtt/holdfast/cluster/placement"
	"github.com/holdfast-mqtt/holdfast/cluster/replica"
)

var errStaleOrder = errors.New("the order does not apply")

// report tells the planner about this node's copies.
func (c *Cluster) report() placement.Report {
	r := placement.Report{Version: c.states.load().Table.Version, Copies: make(map[int]placement.Copy)}
	_, r.Sidelined = c.reach.load()
	for g := range c.copies {
		if lc := c.copies[g].Load(); lc != nil {
			lc.mu.Lock()
			r.Copies[g] = lc.reportLocked()
			lc.mu.Unlock()
		}
	}
	return r
}

func (lc *localCopy) reportLocked() placement.Copy {
	if lc.group == nil {
		lost := errors.Is(lc.err, errLost) || errors.Is(lc.err, replica.ErrDamaged)
		return placement.Copy{ID: lc.id, Lost: lost, Unfit: !lost, Stopped: !lost}
	}
	s := lc.group.Status()
	if s.Damaged {
		return placement.Copy{ID: lc.id, Lost: true}
	}
	r := placement.Copy{ID: lc.id, Unfit: s.Trouble != "", Stopped: s.Stopped, Term: s.Term, Applied: s.Applied, Leads: s.Serving}
	if _, meta := lc.group.(*metaGroup); !meta { // the planner verifies its own leadership
		holds := lc.holds.Load()
		r.Leads = r.Leads && holds != nil && (*holds)()
	}
	for _, m := range s.Members {
		if m.Voter {
			r.Voters = append(r.Voters, placement.CopyID(m.ID))
		} else {
			r.Learners = append(r.Learners, placement.CopyID(m.ID))
		}
	}
	if r.Leads && !lc.obeying {
		r.Ticket = lc.orders + 1
	}
	return r
}

// obey begins to carry out an order. The planner sees the result in later reports.
func (c *Cluster) obey(o placement.Order) error {
	if o.Group < 0 || o.Group >= len(c.copies) {
		return errStaleOrder
	}
	lc := c.copies[o.Group].Load()
	if lc == nil {
		return errStaleOrder
	}
	lc.mu.Lock()
	defer lc.mu.Unlock()
	if !o.Applies(c.states.load().Table, lc.reportLocked()) {
		return errStaleOrder
	}
	lc.orders++
	lc.obeying = true
	do := map[placement.Action]func(context.Context, string) error{
		placement.Add: lc.group.AddLearner, placement.Promote: lc.group.Promote, placement.Remove: lc.group.Remove, placement.HandOver: lc.group.HandOver,
	}[o.Action]
	c.running.Go(func() {
		log := c.log.With("shard", c.groupName(o.Group), "step", string(o.Action), "node", o.Copy.Node().Name())
		// No time-out: there must be no new ticket until Raft has committed the change or lost the leadership.
		if err := do(c.ctx, string(o.Copy)); err != nil {
			log.Debug("cluster_step_failed", "error", err)
		} else {
			log.Info("cluster_shard_moving")
		}
		lc.mu.Lock()
		defer lc.mu.Unlock()
		lc.obeying = false
	})
	return nil
}
