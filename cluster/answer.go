package cluster

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/holdfast-mqtt/holdfast/cluster/overview"
)

// answer handles a request. The link has proved the caller's name.
func (c *Cluster) answer(ctx context.Context, req request) (a answer, err error) {
	if req.From.ID.Name() == c.cfg.Node && req.From.Run != c.run && c.notices.due("twin "+req.From.Address) {
		c.log.Warn("cluster_node_refused", "node", c.cfg.Node, "remote", req.From.Address, "reason", "the node name is in use: that node has the name of this one")
	}
	s := c.states.load()
	if s == nil {
		return c.answerAsNewcomer(req)
	}
	member := req.From.Cluster == s.ID && s.Table.Has(req.From.ID)
	if req.From.Cluster == s.ID && req.From.Index > s.Index && req.To == c.self.ID {
		offer(c.ahead, req.From.Address)
	}
	switch {
	case req.Op == opHello:
		a.Reach, _ = c.reach.load()
	case req.Op == opState: // also for a node that has yet to learn that it is no member
		a.State = s
	case req.Op == opAdmit && req.Joiner == req.From:
		a, err = c.callLeader(ctx, req)
	case !member:
		err = fmt.Errorf("%w: %s does not know %s as a member", overview.ErrUnavailable, c.cfg.Node, req.From.ID.Name())
	case req.Op == opReport:
		if s.Table.Groups[s.Table.Meta()].On(req.From.ID) != "" {
			c.leader.Store(&sighting{address: req.From.Address, at: time.Now()})
		}
		a.Report = c.report()
	case req.Op == opStatus:
		a.Status = c.localStatus()
	case req.Op == opOrder:
		err = c.obey(req.Order)
	default:
		a, err = c.decide(ctx, req)
	}
	return a, err
}

// sighting says where a node was, and when.
type sighting struct {
	address string
	at      time.Time
}

func (s *sighting) within(d time.Duration) bool { return s != nil && time.Since(s.at) < d }

// callLeader calls the leader of the meta group once.
func (c *Cluster) callLeader(ctx context.Context, req request) (answer, error) {
	leader := c.leader.Load()
	if !leader.within(callTimeout) {
		return answer{}, overview.ErrUnavailable
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	a, err := c.call(ctx, leader.address, req)
	if err != nil && a.Error == nil {
		err = fmt.Errorf("%w: %w", overview.ErrUnavailable, err)
	}
	return a, err
}

// change asks the leader of the meta group until there is one, and waits until this node has the result.
func (c *Cluster) change(ctx context.Context, req request) error {
	ctx, cancel := context.WithTimeout(ctx, 2*callTimeout)
	defer cancel()
	defer context.AfterFunc(c.ctx, cancel)()
	a, err := c.callLeader(ctx, req)
	for errors.Is(err, overview.ErrUnavailable) && c.pause(retryEvery) && ctx.Err() == nil {
		a, err = c.callLeader(ctx, req)
	}
	for changed := c.Changed(); err == nil && c.states.load().Index < a.From.Index; changed = c.Changed() {
		select {
		case <-changed:
		case <-ctx.Done():
			err = overview.ErrUnavailable
		}
	}
	return err
}

// Remove has a node leave the cluster. It returns when that is decided; the node's copies move afterwards. See
// [placement.Planner.Dismiss] for force. The error may wrap placement.ErrNoMember or overview.ErrUnavailable.
func (c *Cluster) Remove(ctx context.Context, name string, force bool) error {
	return c.change(ctx, request{Op: opDismiss, Name: name, Force: force})
}
