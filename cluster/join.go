package cluster

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-mqtt/holdfast/cluster/link"
	"github.com/holdfast-mqtt/holdfast/cluster/overview"
	"github.com/holdfast-mqtt/holdfast/cluster/placement"
)

// listenFirst is how long one or two seeds wait before they form a cluster. If they have only lost their disks,
// the other members call them within this time.
const listenFirst = 3 * time.Second

var (
	errAskAgain = errors.New("the nodes are getting to know each other")
	errRestored = errors.New("the data directory was restored from a backup, but a cluster runs already: stop its nodes and empty their directories, or empty this one")
)

// newcomer is the state of a node until it has entered a cluster.
type newcomer struct {
	waitsFor atomic.Pointer[string] // nil unless keepTrying runs, which it also does for a member that waits for its name

	mu       sync.Mutex // guards the rest
	founding *placement.Founding
	missedBy *sighting // a node that has looked for a member of this name here
}

func (c *Cluster) answerAsNewcomer(req request) (answer, error) {
	n := &c.newcomer
	n.mu.Lock()
	defer n.mu.Unlock()
	if req.From.Cluster != "" && req.To.Name() == c.cfg.Node {
		n.missedBy = &sighting{address: req.From.Address, at: time.Now()}
	}
	if req.Op != opHello {
		return answer{}, overview.ErrUnavailable
	}
	return answer{Sees: n.founding.Sees()}, nil
}

// join returns nil when the node is a member, and an error if it never will be.
func (c *Cluster) join() error {
	if err := c.awaitPorts(); err != nil {
		return err
	}
	if c.Formed() {
		return c.checkClone()
	}
	return c.keepTrying(c.tryToJoin, func(err error) bool { return errors.Is(err, placement.ErrNameTaken) || errors.Is(err, errRestored) })
}

// keepTrying calls try until it returns nil or a final error. Other errors say what the node waits for.
func (c *Cluster) keepTrying(try func(waited time.Duration) error, final func(error) bool) error {
	defer c.newcomer.waitsFor.Store(nil)
	for began := time.Now(); ; {
		err := try(time.Since(began))
		if err == nil || final(err) {
			return err
		}
		reason := err.Error()
		before := c.newcomer.waitsFor.Swap(&reason)
		if time.Since(began) > listenFirst && before != nil && *before == reason && c.notices.due(reason) {
			c.log.Warn("cluster_waiting", "reason", reason)
		}
		if !c.pause(min(retryEvery/2+time.Since(began)/20, time.Second)) {
			return c.ctx.Err()
		}
	}
}

// checkClone returns an error if another process has this node's ID, and the address that the table has for it.
func (c *Cluster) checkClone() error {
	m, _ := c.states.load().Table.Named(c.cfg.Node)
	if m.ID == c.self.ID && m.Address != c.self.Address && c.runsElsewhere(c.ctx, m, c.run) {
		return fmt.Errorf("%w: %s runs at %s, and this data directory is a copy of its own; use another --node and an empty directory", placement.ErrNameTaken, c.cfg.Node, m.Address)
	}
	return nil
}

// runsElsewhere reports whether a member answers at its address, from another process than run.
func (c *Cluster) runsElsewhere(ctx context.Context, m placement.Member, run string) bool {
	a, err := c.ask(ctx, m.Address, request{Op: opHello, To: m.ID})
	return err == nil && a.From.Run != run
}

// tryToJoin is one round of questions.
func (c *Cluster) tryToJoin(waited time.Duration) error {
	n, entries := &c.newcomer, slices.Clone(c.cfg.Seeds)
	n.mu.Lock()
	if n.missedBy.within(time.Minute) {
		entries = append(entries, n.missedBy.address)
	}
	n.mu.Unlock()

	replies := make([][]reply, len(entries))
	var asking sync.WaitGroup
	for i, entry := range entries {
		asking.Go(func() { replies[i] = c.askEach(entry) })
	}
	asking.Wait()

	var err, refused error
	for _, r := range slices.Concat(replies...) {
		if refusal, ok := errors.AsType[*link.Refusal](r.err); ok && refused == nil {
			refused = refusal
		}
		if r.From.Cluster != "" {
			if err = c.joinThrough(r.address.String()); err == nil || errors.Is(err, placement.ErrNameTaken) {
				return err
			}
		}
	}
	if err := cmp.Or(err, refused); err != nil {
		return err
	}
	seeds := make(map[string][]placement.Seed)
	for i, entry := range entries {
		seeds[entry] = seedsOf(entry, replies[i])
	}
	return c.found(seeds, waited)
}

// joinThrough enters the cluster of the node at address.
func (c *Cluster) joinThrough(address string) error {
	if c.dir.restored {
		return errRestored
	}
	ctx, cancel := context.WithTimeout(c.ctx, callTimeout+askTimeout)
	defer cancel()
	a, err := c.call(ctx, address, request{Op: opState})
	listed := func() bool { return a.State.check(c.cfg.Shards) == nil && a.State.Table.Has(c.self.ID) }
	if err == nil && !listed() { // a founder is listed from the start
		if err := c.checkVersions(ctx, a.State); err != nil {
			return err
		}
		a, err = c.call(ctx, address, request{Op: opAdmit, Joiner: c.sender()})
	}
	if err != nil {
		return err
	}
	if !listed() {
		return errAskAgain
	}
	return c.enter(a.State)
}

// checkVersions returns a *link.Refusal if a member has no version in common with this node. The member that
// lets it in may speak with both. Members that do not answer are passed over: this node may replace one.
func (c *Cluster) checkVersions(ctx context.Context, s *state) error {
	if s.check(c.cfg.Shards) != nil {
		return errAskAgain
	}
	errs := make([]error, len(s.Table.Members))
	var asking sync.WaitGroup
	for i, m := range s.Table.Members {
		if m.ID.Name() != c.cfg.Node {
			asking.Go(func() { _, errs[i] = c.ask(ctx, m.Address, request{Op: opHello}) })
		}
	}
	asking.Wait()
	for _, err := range errs {
		if refusal, ok := errors.AsType[*link.Refusal](err); ok && refusal.Versions {
			return refusal
		}
	}
	return nil
}

// found forms a cluster if this node is the one to do so.
func (c *Cluster) found(seeds map[string][]placement.Seed, waited time.Duration) error {
	n := &c.newcomer
	n.mu.Lock()
	founders, err := n.founding.Decide(seeds)
	missed := n.missedBy.within(time.Minute)
	n.mu.Unlock()
	if err != nil {
		return err
	}
	if missed || len(founders) < placement.Copies && waited < listenFirst {
		return errAskAgain
	}
	if len(founders) == 1 && !namesNode(c.cfg.Seeds[0], c.self) {
		return fmt.Errorf("%s leads only to this node, but may stand for others too: to form a cluster of several nodes give --cluster-expect, "+
			"and for a cluster of one give --join %s", c.cfg.Seeds[0], c.self.Address)
	}
	table := placement.NewTable(founders, c.cfg.Shards)
	if err := table.Check(c.cfg.Shards); err != nil {
		return err
	}
	values, err := c.dir.restoredValues()
	if err != nil {
		return err
	}
	return c.enter(&state{ID: rand.Text(), First: table, Table: table, Values: values})
}

func (c *Cluster) enter(s *state) error {
	if err := c.dir.saveState(s); err != nil {
		return err
	}
	c.network.Belong(s.ID)
	c.states.advance(s)
	c.log.Info("cluster_joined", "node", c.cfg.Node, "cluster_id", s.ID, "nodes", len(s.Table.Members))
	return nil
}
