package replica

import (
	"context"
	"fmt"

	"github.com/holdfast-mqtt/holdfast/storage/badger"
)

// CopyFunc reads the copy of shard n. It must return when ctx ends.
type CopyFunc func(ctx context.Context, n int, c *badger.Copy) error

// EachCopy calls f for the node's copies, one after the other, until it fails. It leaves out damaged ones.
func (h *Host) EachCopy(ctx context.Context, f CopyFunc) error {
	for _, g := range h.all() {
		m := g.member.Load()
		if err := m.use(ctx, func(ctx context.Context) error { return f(ctx, g.shard, m.data) }); err != nil && g.damage(m) == nil {
			return fmt.Errorf("shard %d: %w", g.shard, err)
		}
	}
	return nil
}

// use keeps the Copy open while f runs. f's context ends with the member, too.
func (m *member) use(ctx context.Context, f func(context.Context) error) error {
	m.inUse.RLock()
	defer m.inUse.RUnlock()
	if err := m.Err(); err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(m.ctx, cancel)()
	return f(ctx)
}

// Stats returns the sum over the node's copies. The counters include copies that are closed.
func (h *Host) Stats() badger.Stats {
	h.mu.Lock()
	defer h.mu.Unlock()
	sum := h.retired
	for _, g := range h.groups {
		m := g.member.Load()
		if m.retired {
			continue
		}
		s := m.data.Stats()
		addCounters(&sum, &s)
		sum.PendingOps += s.PendingOps
		sum.PendingBytes += s.PendingBytes
		sum.Bodies += s.Bodies
		sum.Damaged += s.Damaged
		sum.LSMBytes += s.LSMBytes
		sum.VlogBytes += s.VlogBytes
		sum.Full, sum.Broken = sum.Full || s.Full, sum.Broken || s.Broken
	}
	return sum
}

// retire keeps the counters of a member that has ended.
func (h *Host) retire(m *member) {
	h.mu.Lock()
	defer h.mu.Unlock()
	addCounters(&h.retired, new(m.data.Stats()))
	m.retired = true
}

func addCounters(sum, s *badger.Stats) {
	sum.Batches += s.Batches
	sum.Entries += s.Entries
	sum.Cancelled += s.Cancelled
	sum.Refused += s.Refused
	sum.Reads += s.Reads
	sum.Corrupt += s.Corrupt
	sum.GCRuns += s.GCRuns
	sum.Errors += s.Errors
	sum.CommitTime += s.CommitTime
	for i, n := range s.CommitLatency {
		sum.CommitLatency[i] += n
	}
	if s.LastErrorAt.After(sum.LastErrorAt) {
		sum.LastError, sum.LastErrorAt = s.LastError, s.LastErrorAt
	}
}
