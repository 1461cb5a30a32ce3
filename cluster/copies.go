package cluster

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-mqtt/holdfast/cluster/placement"
	"github.com/holdfast-mqtt/holdfast/cluster/replica"
	"github.com/holdfast-mqtt/holdfast/cluster/shard"
)

const headStart = 3 * time.Second // see bootstrap

// raftGroup is a *replica.Group or a *metaGroup.
type raftGroup interface {
	Bootstrap(voters []string) error
	AddLearner(ctx context.Context, id string) error
	Promote(ctx context.Context, id string) error
	Remove(ctx context.Context, id string) error
	HandOver(ctx context.Context, id string) error
	Status() replica.Status
	Close(ctx context.Context) error
}

// localCopy is this node's part in a group.
type localCopy struct {
	id      placement.CopyID
	group   raftGroup // nil if it could not be opened
	err     error     // why not
	opened  time.Time
	holds   atomic.Pointer[func() bool] // of its Tenure, if it has one
	leaving atomic.Bool                 // it is closed in order to be deleted, which is no trouble

	mu      sync.Mutex // guards the rest
	orders  uint64     // how many it has taken
	obeying bool
}

// groupName returns what operators call a group.
func (c *Cluster) groupName(g int) string {
	if g == c.cfg.Shards {
		return "meta"
	}
	return strconv.Itoa(g)
}

// keepCopies opens and deletes copies as the table says. It acts only on a table that is on disk, so a restart
// never goes back to an older one.
func (c *Cluster) keepCopies(serve shard.ServeFunc) {
	for {
		changed := c.Changed()
		s := c.states.load()
		if err := c.dir.saveState(s); err != nil && c.notices.due(err.Error()) {
			c.log.Error("cluster_state_not_saved", "error", err)
		}
		if !s.Table.Has(c.self.ID) {
			c.fail(errRemoved)
			return
		}
		for g := c.cfg.Shards; g >= 0 && c.ctx.Err() == nil; g-- {
			if err := c.keepCopy(g, serve); err != nil && c.notices.due(c.groupName(g)+err.Error()) {
				c.log.Error("cluster_copy_failed", "shard", c.groupName(g), "error", err)
			}
		}
		select {
		case <-changed:
		case <-time.After(2 * time.Second):
		case <-c.ctx.Done():
			return
		}
	}
}

func (c *Cluster) keepCopy(g int, serve shard.ServeFunc) error {
	id := c.dir.State.Table.Groups[g].On(c.self.ID)
	if old := c.copies[g].Load(); old != nil && old.group != nil {
		if meta, ok := old.group.(*metaGroup); old.id == id && (!ok || !meta.mustReopen()) {
			return c.bootstrap(g, old)
		}
		if id == "" {
			old.leaving.Store(true)
		}
		ctx, cancel := context.WithTimeout(c.ctx, callTimeout)
		defer cancel()
		// Other errors do not matter: it has failed already, or its files are deleted.
		if err := old.group.Close(ctx); ctx.Err() != nil && errors.Is(err, ctx.Err()) {
			return err // it may still write into the directory
		}
	}
	err := c.dir.prepare(g, id)
	if id == "" {
		c.copies[g].Store(nil)
		return err
	}
	lc := &localCopy{id: id, err: err, opened: time.Now()}
	if err == nil {
		lc.err = c.openGroup(g, lc, serve)
	}
	c.copies[g].Store(lc)
	if lc.err != nil {
		return lc.err
	}
	return c.bootstrap(g, lc)
}

func (c *Cluster) openGroup(g int, lc *localCopy, serve shard.ServeFunc) error {
	if g == c.cfg.Shards {
		r, err := c.host.OpenRaft("meta", string(lc.id), c.dir.groupDir(g), &c.states)
		if err == nil {
			lc.group = &metaGroup{Raft: r, closed: make(chan struct{})}
		}
		return err
	}
	group, err := c.host.Open(g, string(lc.id), c.dir.groupDir(g), func(ctx context.Context, t shard.Tenure) error {
		c.log.Info("cluster_shard_leading", "shard", g)
		defer c.log.Info("cluster_shard_released", "shard", g)
		holds := t.Holds
		lc.holds.Store(&holds)
		defer lc.holds.Store(nil)
		return serve(ctx, t)
	})
	if err == nil {
		lc.group = group
	}
	return err
}

// bootstrap tells a copy of the first table who the voters are, unless it knows. The one that should lead is told
// first, and so wins the election: a new cluster need not disconnect its first devices to spread the leaders.
func (c *Cluster) bootstrap(g int, lc *localCopy) error {
	first := c.dir.State.First.Groups[g].Want
	if i := slices.Index(first, lc.id); i < 0 || i > 0 && time.Since(lc.opened) < headStart {
		return nil
	}
	var voters []string
	for _, voter := range first {
		voters = append(voters, string(voter))
	}
	return lc.group.Bootstrap(voters)
}

// closeCopies deals the shards that this node leads out evenly, so that they need not move again, and closes all.
func (c *Cluster) closeCopies(ctx context.Context) error {
	errs, dealt := make([]error, len(c.copies)), make(map[placement.NodeID]int)
	var closing sync.WaitGroup
	for g := range c.copies {
		lc := c.copies[g].Swap(nil)
		if lc == nil || lc.group == nil {
			continue
		}
		var heir placement.CopyID
		for _, m := range lc.group.Status().Members {
			id := placement.CopyID(m.ID)
			if id != lc.id && m.Voter && m.Reachable && m.CaughtUp && (heir == "" || dealt[id.Node()] < dealt[heir.Node()]) {
				heir = id
			}
		}
		dealt[heir.Node()]++
		closing.Go(func() {
			if heir != "" {
				_ = lc.group.HandOver(ctx, string(heir)) // Close tries another one
			}
			errs[g] = lc.group.Close(ctx)
		})
	}
	closing.Wait()
	return errors.Join(errs...)
}
