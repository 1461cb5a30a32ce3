package replica

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hashicorp/raft"

	"github.com/holdfast-mqtt/holdfast/cluster/shard"
	"github.com/holdfast-mqtt/holdfast/storage/badger"
)

// Group is this node's copy of a shard. It is safe for concurrent use.
type Group struct {
	// Static.
	host    *Host
	shard   int
	id, dir string
	serve   shard.ServeFunc
	log     *slog.Logger
	closing context.Context // ends when Close is called
	close   context.CancelFunc
	closed  chan struct{}

	member                      atomic.Pointer[member] // the last one, which may have ended
	reopening                   atomic.Pointer[error]  // the damage that has kept the next member from opening
	err                         error                  // of closing the files; set before closed is closed
	refused, tenures, snapshots atomic.Uint64
}

// Open opens the copy of shard n in dir, or makes an empty one. That waits for Bootstrap, or for a leader
// to add it. serve is called for each Tenure, one call at a time. The caller must close the Group.
// The error may wrap ErrDamaged.
//
// id is the node's name, a slash, and something that is new whenever dir has been empty.
func (h *Host) Open(n int, id, dir string, serve shard.ServeFunc) (*Group, error) {
	g := &Group{host: h, shard: n, id: id, dir: dir, serve: serve, log: h.cfg.Logger.With("shard", n), closed: make(chan struct{})}
	g.closing, g.close = context.WithCancel(context.Background())
	if h.group(n) != nil {
		return nil, fmt.Errorf("shard %d is still open", n)
	}
	m, err := g.openMember()
	if err != nil {
		return nil, err
	}
	g.member.Store(m)
	h.mu.Lock()
	defer h.mu.Unlock()
	h.groups[n] = g
	go g.run(m)
	return g, nil
}

// run opens a new member whenever one has ended, until the Group is closed.
func (g *Group) run(m *member) {
	defer close(g.closed)
	for ; m != nil; m = g.reopen(m.Err()) {
		g.member.Store(m)
		<-m.ctx.Done()
		g.err = m.close()
	}
	g.host.mu.Lock()
	defer g.host.mu.Unlock()
	delete(g.host.groups, g.shard)
}

// reopen returns the next member after one has ended with err. It returns nil when the Group is closed.
func (g *Group) reopen(err error) (m *member) {
	for told := false; m == nil && g.closing.Err() == nil; m, err = g.openMember() {
		switch {
		case errors.Is(err, errReplaced):
			continue
		case errors.Is(err, errClosed):
		case errors.Is(err, ErrDamaged):
			g.reopening.Store(new(err))
			<-g.closing.Done()
		case errors.Is(err, syscall.EIO), errors.Is(err, badger.ErrLayout):
			// After EIO, the kernel may show data that the disk does not have.
			g.log.Error("copy of a shard has failed, it stays closed until the next start", "dir", g.dir, "error", err)
			<-g.closing.Done()
		case !told:
			g.log.Error("copy of a shard has failed, it is opened again", "dir", g.dir, "error", err)
			told = true
		}
		if !pause(g.closing, 2*g.host.cfg.Timeout) {
			return nil
		}
	}
	return m
}

// damage returns ErrDamaged if m, or an attempt to open its successor, has ended with that.
func (g *Group) damage(m *member) error {
	if err := m.Err(); errors.Is(err, ErrDamaged) {
		return err
	}
	if err := g.reopening.Load(); err != nil {
		return *err
	}
	return nil
}

// Bootstrap is like Raft.Bootstrap. A copy from Restore must be the only voter.
func (g *Group) Bootstrap(voters []string) error {
	m := g.member.Load()
	if g.damage(m) != nil {
		return nil
	}
	if m.restored() {
		return m.found(voters)
	}
	return m.Bootstrap(voters)
}

// AddLearner adds a member that gets the data but has no vote. Like Promote and Remove, it blocks until
// the change is committed or ctx ends, and returns ErrNotLeader on other nodes than the leader.
func (g *Group) AddLearner(ctx context.Context, id string) error {
	m := g.member.Load()
	return m.await(ctx, func() raft.Future {
		return m.AddNonvoter(raft.ServerID(id), raft.ServerAddress(id), 0, m.cfg.patience())
	})
}

// Promote gives a learner a vote. It returns ErrBehind until the learner has caught up.
func (g *Group) Promote(ctx context.Context, id string) error {
	m := g.member.Load()
	if m.State() == raft.Leader && !m.caughtUp(m.peers.get(raft.ServerID(id), m.CurrentTerm())) {
		return ErrBehind
	}
	return m.await(ctx, func() raft.Future {
		return m.AddVoter(raft.ServerID(id), raft.ServerAddress(id), 0, m.cfg.patience())
	})
}

// Remove removes a member. A leader should hand over first, and be removed by the next one.
func (g *Group) Remove(ctx context.Context, id string) error {
	m := g.member.Load()
	return m.await(ctx, func() raft.Future { return m.RemoveServer(raft.ServerID(id), 0, m.cfg.patience()) })
}

// HandOver ends the Tenure in good order and passes the leadership to the voter id, or to the best one if
// id is "". If that voter is not ready, it returns ErrBehind and the Tenure goes on.
func (g *Group) HandOver(ctx context.Context, id string) error {
	m := g.member.Load()
	h := handOver{to: raft.ServerID(id), result: make(chan error, 1)}
	for requests := m.handOvers; ; requests = nil {
		select {
		case requests <- h:
		case err := <-h.result:
			return err
		case <-m.ctx.Done():
			return ErrNotLeader
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// Close ends a Tenure in good order, hands the leadership over and closes the files. When ctx ends, it
// ends the Tenure at once. It waits only some seconds more then, because the disk may hang.
func (g *Group) Close(ctx context.Context) error {
	g.close()
	select {
	case <-g.closed:
		return g.err
	case <-ctx.Done():
	}
	g.member.Load().fail(errClosed)
	select {
	case <-g.closed:
		return g.err
	case <-time.After(g.host.cfg.patience()):
		return fmt.Errorf("close shard %d: %w", g.shard, context.Cause(ctx))
	}
}
