package replica

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/holdfast-mqtt/holdfast/cluster/shard"
)

// handOver is a request to pass the leadership on.
type handOver struct {
	to     raft.ServerID // "" means the best voter
	result chan error    // has space for the result; nil if nobody waits
}

var errHandedOver = errors.New("the shard is handed over")

// lead runs a Tenure whenever Raft has made this node the leader. When the Group closes, it hands the
// leadership over and ends the member.
func (m *member) lead() {
	defer m.fail(errClosed)
	closing := m.group.closing
	for m.ctx.Err() == nil && closing.Err() == nil {
		if term := m.CurrentTerm(); m.leads(term) && m.disabled() == nil {
			if h := m.hold(term); h != nil {
				m.transfer(*h)
			}
		}
		wait := m.cfg.Timeout
		if m.State() == raft.Leader {
			wait = m.cfg.tick()
		}
		select {
		case <-m.LeaderCh():
		case <-time.After(wait):
		case h := <-m.handOvers:
			m.transfer(h)
		case <-closing.Done():
		case <-m.ctx.Done():
		}
	}
	_ = m.await(m.ctx, func() raft.Future { return m.Snapshot() }) // without it, the next start has more to apply
}

// hold runs one Tenure. It returns nil if that was lost, and otherwise who should have the next one.
func (m *member) hold(term uint64) *handOver {
	t := m.newTenure(term)
	var guarding sync.WaitGroup
	guarding.Go(t.guard)
	defer guarding.Wait()
	defer t.End(errHandedOver)
	begin, err := m.machine.propose(t.ctx, header{command: commandBegin, term: term}, nil)
	if err != nil {
		return nil
	}
	if others, _ := m.peers.left(); !begin.vacant {
		pause(t.ctx, others)
	}
	m.serving.Store(t)
	defer m.serving.Store(nil)
	if !t.acquire() {
		return nil
	}
	h, err := m.serveTenure(t, begin.index)
	if lost := t.Err(); lost != nil {
		m.log.Warn("leadership of a shard is lost", "error", lost)
		return h
	}
	t.End(errHandedOver)
	ctx, cancel := context.WithTimeout(m.ctx, m.cfg.Timeout)
	defer cancel()
	_, _ = m.machine.propose(ctx, header{command: commandEnd, term: term}, nil) // without it, the next leader waits for the lease
	if h == nil {
		m.log.Error("shard can't be served here", "error", err)
		pause(m.group.closing, m.cfg.Timeout) // the next leader may fare no better
		return new(handOver)
	}
	return h
}

// serveTenure calls the ServeFunc. It returns the hand-over for which it has stopped that call, if any.
func (m *member) serveTenure(t *tenure, number uint64) (h *handOver, err error) {
	if m.shouldYield() {
		return new(handOver), nil
	}
	// The Store and the Broker read the time of day once, and then follow the uptime.
	wall, since := m.cfg.wall().Round(0), uptime()
	clock := func() time.Time { return wall.Add(uptime() - since) }
	store, err := m.data.Lead(t)
	if err != nil {
		return nil, err
	}
	defer store.Close()
	m.group.tenures.Add(1)
	ctx, stop := context.WithCancel(t.ctx)
	var serving sync.WaitGroup
	serving.Go(func() {
		defer stop()
		err = m.group.serve(ctx, shard.Tenure{Shard: m.group.shard, Term: number, Store: store, Holds: t.holds, Loaded: t.loaded})
	})
	serving.Go(func() { t.startComparisons(ctx) })
	h = m.awaitHandOver(ctx, t, clock)
	if m.offset(clock()) < 0 || m.cfg.wall().Sub(clock()) > maxSkew { // the others' clocks may have jumped since it last heard them
		t.End(errClocksSet) // in good order it would store that its clients left long ago
	}
	stop()
	serving.Wait()
	return h, err
}

// awaitHandOver blocks until the leadership should be passed on. It returns nil if ctx ends first. If t's clock
// is behind the majority's and this node's is right, it ends t, so that another can begin.
func (m *member) awaitHandOver(ctx context.Context, t *tenure, clock func() time.Time) *handOver {
	tick := time.NewTicker(m.cfg.tick())
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-m.group.closing.Done():
			return new(handOver)
		case <-tick.C:
			if m.shouldYield() {
				return new(handOver)
			}
			if m.offset(clock()) < 0 && m.aheadOfMajority() == 0 {
				t.End(errClocksSet)
				return nil
			}
		case h := <-m.handOvers:
			if _, ok := m.successor(h.to); ok {
				return &h
			}
			h.result <- ErrBehind
		}
	}
}

// shouldYield reports whether this leader is in trouble and another voter is not.
func (m *member) shouldYield() bool {
	if m.trouble()&^wrongClock == 0 && m.aheadOfMajority() == 0 { // wrongClock may date from the last leader
		return false
	}
	_, ok := m.successor("")
	return ok
}

// successor returns the voter that can take over soonest. If want is not "", only that one is considered.
func (m *member) successor(want raft.ServerID) (best raft.ServerID, ok bool) {
	voters, term, match := m.voters(), m.CurrentTerm(), uint64(0)
	ahead := m.aheadOfMajority()
	for i := range voters {
		id := voters[(i+m.group.shard)%len(voters)] // not the same for all shards
		p := m.peers.get(id, term)
		fit := p.trouble&^wrongClock == 0 && (m.clocks.skew(id, m.cfg.wall())+ahead).Abs() <= maxSkew // it compares its clock with ours, which may be the wrong one
		if id == cmp.Or(want, id) && fit && m.caughtUp(p) && p.match > match {
			best, match = id, p.match
		}
	}
	return best, best != ""
}

func (r *Raft) caughtUp(p peer) bool {
	return recent(p.level, r.cfg.Timeout) && p.trouble&disabling == 0
}

// transfer asks Raft to pass the leadership on. There must be no Tenure.
func (m *member) transfer(h handOver) {
	err := ErrBehind
	if m.State() != raft.Leader {
		err = ErrNotLeader
	} else if id, ok := m.successor(h.to); ok {
		err = m.await(m.ctx, func() raft.Future { return m.LeadershipTransferToServer(id, raft.ServerAddress(id)) })
	}
	// The election may still need this node's vote.
	for began := uptime(); err == nil && m.Leader() == "" && recent(began, m.cfg.Timeout) && m.Err() == nil; {
		pause(m.ctx, 10*time.Millisecond)
	}
	if h.result != nil {
		h.result <- err
	}
}
