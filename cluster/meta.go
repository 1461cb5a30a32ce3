package cluster

import (
	"context"
	"errors"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hashicorp/raft"

	"github.com/holdfast-mqtt/holdfast/cluster/replica"
)

// metaGroup is this node's copy of the meta group. It is placed and moved like a shard.
type metaGroup struct {
	*replica.Raft
	settledTerm atomic.Uint64 // the last term in which it has led and committed an entry
	closed      chan struct{}
}

// meta returns nil if this node has no open copy of the meta group.
func (c *Cluster) meta() (m *metaGroup) {
	if lc := c.copies[c.cfg.Shards].Load(); lc != nil {
		m, _ = lc.group.(*metaGroup)
	}
	return m
}

// mustReopen reports whether an error of the disk has ended the copy. After EIO it stays closed, because the
// kernel may then show data that the disk does not have.
func (m *metaGroup) mustReopen() bool { return m.Err() != nil && !errors.Is(m.Err(), syscall.EIO) }

// await starts an operation of Raft, which takes no context, and waits for it.
func (m *metaGroup) await(ctx context.Context, start func() raft.Future) error {
	done := make(chan error, 1)
	go func() { done <- start().Error() }()
	select {
	case err := <-done:
		return err
	case <-m.closed:
		return raft.ErrRaftShutdown
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (m *metaGroup) AddLearner(ctx context.Context, id string) error {
	return m.await(ctx, func() raft.Future { return m.AddNonvoter(raft.ServerID(id), raft.ServerAddress(id), 0, 0) })
}

func (m *metaGroup) Promote(ctx context.Context, id string) error {
	return m.await(ctx, func() raft.Future { return m.AddVoter(raft.ServerID(id), raft.ServerAddress(id), 0, 0) })
}

func (m *metaGroup) Remove(ctx context.Context, id string) error {
	return m.await(ctx, func() raft.Future { return m.RemoveServer(raft.ServerID(id), 0, 0) })
}

func (m *metaGroup) HandOver(ctx context.Context, id string) error {
	return m.await(ctx, func() raft.Future { return m.LeadershipTransferToServer(raft.ServerID(id), raft.ServerAddress(id)) })
}

func (m *metaGroup) Status() replica.Status {
	s := m.Raft.Status()
	s.Serving = s.Serving && m.settledTerm.Load() == s.Term
	return s
}

func (m *metaGroup) Close(ctx context.Context) error {
	if m.State() == raft.Leader {
		ctx, cancel := context.WithTimeout(ctx, 500*time.Millisecond)
		defer cancel()
		_ = m.await(ctx, m.LeadershipTransfer) // otherwise the others hold an election
	}
	close(m.closed)
	return m.Raft.Close()
}
