package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/holdfast-mqtt/holdfast/cluster/overview"
	"github.com/holdfast-mqtt/holdfast/cluster/placement"
)

// The planner takes steps faster for a second after it had something to do.
const (
	planEvery     = 250 * time.Millisecond
	planEveryBusy = 50 * time.Millisecond
)

// leadership is the time for which this node leads the meta group.
type leadership struct {
	meta   *metaGroup
	term   uint64
	began  time.Time
	asking sync.Map // nodes and groups to which a call is under way

	mu      sync.Mutex // guards planner
	planner *placement.Planner
}

func (l *leadership) now() time.Duration { return time.Since(l.began) }
func (l *leadership) lasts() bool {
	s := l.meta.Status()
	return s.Serving && s.Term == l.term
}

// lead runs the planner whenever this node leads the meta group.
func (c *Cluster) lead() {
	for c.pause(retryEvery) {
		meta := c.meta()
		if meta == nil || meta.State() != raft.Leader {
			continue
		}
		l := &leadership{meta: meta, term: meta.CurrentTerm(), planner: placement.NewPlanner(c.cfg.RebuildAfter)}
		if meta.await(c.ctx, func() raft.Future { return meta.Barrier(0) }) != nil {
			continue
		}
		l.began = time.Now()
		meta.settledTerm.Store(l.term)
		c.leading.Store(l)
		c.log.Info("cluster_coordinating")
		var busy time.Time
		for every := time.Duration(0); c.pause(every) && l.lasts(); {
			if c.plan(l) {
				busy = time.Now()
			}
			if every = planEvery; time.Since(busy) < time.Second {
				every = planEveryBusy
			}
			c.collectReports(l)
		}
		c.leading.Store(nil)
	}
}

func (c *Cluster) collectReports(l *leadership) {
	for _, m := range c.states.load().Table.Members {
		c.beside(&l.asking, m.ID, func() {
			asked := l.now()
			if a, err := c.ask(c.ctx, c.addressOf(m.ID), request{Op: opReport, To: m.ID}); err == nil {
				l.mu.Lock()
				defer l.mu.Unlock()
				l.planner.Observe(m.ID, asked, a.Report)
			}
		})
	}
}

// plan takes one step, and reports whether there was something to do. What fails comes up again.
func (c *Cluster) plan(l *leadership) bool {
	l.mu.Lock()
	next, orders := l.planner.Step(l.now(), c.states.load().Table)
	l.mu.Unlock()
	if next != nil {
		return l.commit(c.ctx, command{Table: next}) == nil
	}
	if len(orders) == 0 || l.meta.await(c.ctx, l.meta.VerifyLeader) != nil || !l.lasts() {
		return false
	}
	for _, o := range orders {
		c.beside(&l.asking, o.Group, func() {
			_, _ = c.ask(c.ctx, c.addressOf(o.Leader.Node()), request{Op: opOrder, To: o.Leader.Node(), Order: o})
		})
	}
	return true
}

func (l *leadership) commit(ctx context.Context, cmd command) error {
	entry, err := json.Marshal(cmd)
	if err != nil {
		return err
	}
	if len(entry) > maxRequest {
		return errTooLarge
	}
	var applied raft.ApplyFuture
	err = l.meta.await(ctx, func() raft.Future {
		applied = l.meta.Apply(entry, callTimeout)
		return applied
	})
	if err == nil {
		if err, _ = applied.Response().(error); !errors.Is(err, errOvertaken) {
			return err
		}
	}
	return fmt.Errorf("%w: %w", overview.ErrUnavailable, err)
}

// decide handles a member's request for the leader of the meta group.
func (c *Cluster) decide(ctx context.Context, req request) (a answer, err error) {
	l, t := c.leading.Load(), c.states.load().Table
	var next *placement.Table
	switch {
	case l == nil:
		err = overview.ErrUnavailable
	case req.Op == opWrite && req.Write != nil:
		err = l.commit(ctx, command{Write: req.Write})
	case req.Op == opAdmit && req.Joiner.valid(), req.Op == opMove && req.Joiner.Member == req.From.Member && t.Has(req.From.ID):
		next, err = c.admit(ctx, l, t, req.Joiner)
	case req.Op == opDismiss:
		l.mu.Lock()
		next, err = l.planner.Dismiss(l.now(), t, req.Name, req.Force)
		l.mu.Unlock()
	default:
		err = fmt.Errorf("holdfast %s on %s does not understand the request %.30q", c.cfg.Release, c.cfg.Node, req.Op)
	}
	if next != nil {
		err = l.commit(ctx, command{Table: next})
	}
	if err == nil && req.Op == opAdmit {
		a.State = c.states.load()
	}
	return a, err
}

func (c *Cluster) admit(ctx context.Context, l *leadership, t *placement.Table, joiner sender) (next *placement.Table, err error) {
	name := joiner.ID.Name()
	old, exists := t.Named(name)
	answers := exists && c.runsElsewhere(ctx, old, joiner.Run)
	// This also refuses a late request of a node that has lost its disk again since.
	if _, err = c.ask(ctx, joiner.Address, request{Op: opHello, To: joiner.ID}); err != nil {
		err = fmt.Errorf("%s cannot reach %s: check its --cluster-advertise and the firewall: %w", c.cfg.Node, name, err)
	} else {
		l.mu.Lock()
		next, err = l.planner.Admit(l.now(), t, joiner.Member, answers)
		l.mu.Unlock()
	}
	if err != nil && c.notices.due(err.Error()) {
		c.log.Warn("cluster_node_refused", "node", name, "remote", joiner.Address, "reason", err.Error())
	}
	return next, err
}
