package replica

import (
	"cmp"
	"context"
	"sync"
	"sync/atomic"
	"time"
)

// tenure is the lease of a shard.Tenure, and the badger.CopyLog of its Store.
type tenure struct {
	m      *member
	term   uint64          // Raft's
	ctx    context.Context // ends with the tenure, after holds has become false
	cancel context.CancelCauseFunc
	slept  time.Duration // how long the machine had been suspended before the tenure, at most
	began  time.Duration // uptime at which the election was won

	mu    sync.Mutex   // held while until is changed
	until atomic.Int64 // uptime at which the lease must be renewed; 0 after the end
	wall  atomic.Int64 // the same by the wall clock, in ns since 1970
	full  atomic.Bool

	loadTime atomic.Pointer[time.Duration] // from began until clients could reach the shard; nil before
}

func (m *member) newTenure(term uint64) *tenure {
	t := &tenure{m: m, term: term, began: uptime()}
	_, t.slept = suspended()
	t.ctx, t.cancel = context.WithCancelCause(context.Background())
	return t
}

// loaded implements shard.Tenure.Loaded.
func (t *tenure) loaded() { t.loadTime.Store(new(uptime() - t.began)) }

// holds implements shard.Tenure.Holds.
//
// The uptime stands still while the machine is suspended, and CLOCK_BOOTTIME costs a system call. So the wall
// clock, which goes on, says when to ask. If that has only been set, the lease is renewed early.
func (t *tenure) holds() bool {
	if now := time.Now(); int64(now.Sub(origin)) < t.until.Load() && now.UnixNano() < t.wall.Load() {
		return true
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.renewLocked() {
		t.endLocked(errNoMajority)
	}
	return t.ctx.Err() == nil
}

// renewLocked extends the lease by the promises that have come in, and reports whether it holds.
func (t *tenure) renewLocked() bool {
	m, now := t.m, time.Now()
	if slept, _ := suspended(); slept > t.slept+time.Millisecond {
		t.endLocked(errSuspended)
	}
	if t.ctx.Err() != nil {
		return false
	}
	until := m.peers.claim(m.id, m.voters(), t.term, m.cfg.lease())
	if !m.leads(t.term) || until <= uptime() { // after the claim: a vote of this node either sees it, or is seen here
		return false
	}
	t.wall.Store(now.Add(until - now.Sub(origin)).UnixNano())
	t.until.Store(int64(until))
	return true
}

// acquire waits for the first lease.
func (t *tenure) acquire() bool {
	for {
		t.mu.Lock()
		ok := t.renewLocked()
		t.mu.Unlock()
		if ok || !pause(t.ctx, t.m.cfg.tick()) {
			return ok
		}
	}
}

// End implements badger.CopyLog.
func (t *tenure) End(why error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.endLocked(why)
}

func (t *tenure) endLocked(why error) {
	t.until.Store(0)
	t.cancel(why)
}

// Err implements badger.CopyLog.
func (t *tenure) Err() error {
	if err := t.m.checkData(); err != nil {
		t.End(err)
	}
	if t.holds() {
		return nil
	}
	return context.Cause(t.ctx)
}

// Full implements badger.CopyLog.
func (t *tenure) Full() bool { return t.full.Load() }

// Append implements badger.CopyLog.
func (t *tenure) Append(batch []byte) (uint64, error) {
	if err := t.m.checkData(); err != nil { // the batch may rest on a wrong read
		t.End(err)
		return 0, err
	}
	p, err := t.m.machine.propose(t.ctx, header{command: commandBatch, term: t.term}, batch)
	if err != nil {
		t.End(err)
		t.m.group.refused.Add(1)
		return 0, err
	}
	return p.index, nil
}

// guard ends the tenure when the leadership is lost or nothing is committed any more. Followers whose
// disks hang still answer heartbeats.
func (t *tenure) guard() {
	m := t.m
	tick := time.NewTicker(m.cfg.tick())
	defer tick.Stop()
	for applied, moved := uint64(0), uptime(); t.ctx.Err() == nil; {
		if now := m.machine.applied.Load(); now != applied || m.machine.waiting.Load() == nil {
			applied, moved = now, uptime()
		}
		t.full.Store(t.majorityFull())
		switch err := m.disabled(); {
		case err == nil && t.until.Load() != 0 && !t.holds():
		case err != nil || !m.leads(t.term):
			t.End(cmp.Or(err, ErrNotLeader))
		case !recent(moved, m.cfg.patience()):
			t.End(errNoMajority)
		}
		select {
		case <-t.ctx.Done():
		case <-m.ctx.Done():
		case <-m.LeaderCh():
		case <-tick.C:
		}
	}
}

// majorityFull reports whether a write needs a follower whose disk is full. The rest of that disk is kept
// for deletions.
func (t *tenure) majorityFull() bool {
	voters, roomy, full := t.m.voters(), 1, false
	for _, id := range voters {
		switch p := t.m.peers.get(id, t.term); {
		case !recent(p.asked, t.m.cfg.Timeout):
		case p.trouble&diskFull != 0:
			full = true
		default:
			roomy++
		}
	}
	return full && roomy <= len(voters)/2
}
