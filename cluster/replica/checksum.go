package replica

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// The leader starts a comparison with an entry in the log; see header.horizon. Each replica computes the
// checksum of its data at that entry, and asks the others for theirs. One that differs from a majority of the
// voters is damaged.
//
// A request to checksumService is a frame with a shard, the ID of a member and an index. Index 0 asks the leader
// to start a comparison. The answer is as in wire.go, with a checksumAnswer. A release without the service
// takes no part.
const checksumService = "checksum"

const (
	checkEvery    = 5 * time.Minute // or up to a quarter less; also for the files of the log
	checkShare    = 1000            // a large shard waits so many times as long as its last checksum took
	checkAtLeast  = 24 * time.Hour  // but no longer than this
	checkHorizon  = time.Hour       // what expires within this time is left out, because clocks differ
	keptChecksums = 8               // also how many are computed at a time, at most
)

type checksumRequest struct {
	shard, index uint64
	id           string
}

type checksumAnswer struct {
	index   uint64
	pending bool // ask again
	sum     uint64
}

func (c *codec) checksumRequest(q *checksumRequest) {
	c.numbers(&q.shard, &q.index)
	c.text(&q.id, maxID)
}

var errNoChecksum = errors.New("this replica has no checksum at that entry")

// dataSum is the checksum of a replica at one entry.
type dataSum struct {
	index uint64
	done  chan struct{}

	// Set before done is closed.
	sum uint64 // up to maxNumber
	err error
}

// checksums holds the last checksums of a member.
type checksums struct {
	starts  chan chan uint64       // requests to the leader; each gets the index, or 0
	due     atomic.Int64           // uptime from which the leader starts the next comparison
	differs atomic.Pointer[string] // result of the last comparison; nil if all were equal
	running sync.WaitGroup

	mu   sync.Mutex // guards last
	last []*dataSum
}

// add returns a new checksum to be computed, or nil if too many are under way.
func (cs *checksums) add(index uint64) *dataSum {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if len(cs.last) == keptChecksums {
		select {
		case <-cs.last[0].done:
			cs.last = slices.Delete(cs.last, 0, 1)
		default:
			return nil
		}
	}
	s := &dataSum{index: index, done: make(chan struct{})}
	cs.last = append(cs.last, s)
	return s
}

func (cs *checksums) find(index uint64) *dataSum {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	for _, s := range cs.last {
		if s.index == index {
			return s
		}
	}
	return nil
}

// postpone sets when the next comparison is due, after one that took so long.
func (cs *checksums) postpone(took time.Duration) {
	cs.due.Store(int64(uptime() + spread(min(max(checkEvery, checkShare*took), checkAtLeast))))
}

// startComparisons starts comparisons when they are due or asked for, until ctx ends.
func (t *tenure) startComparisons(ctx context.Context) {
	m := t.m
	for {
		var asker chan uint64
		select {
		case <-ctx.Done():
			return
		case asker = <-m.checksums.starts:
		case <-time.After(max(time.Duration(m.checksums.due.Load())-uptime(), m.cfg.patience())):
			if uptime() < time.Duration(m.checksums.due.Load()) {
				continue
			}
		}
		m.checksums.postpone(0)
		horizon, index := uint64(time.Now().Add(checkHorizon).Unix()), uint64(0)
		m.beginChecksum(horizon, func(uint64) *dataSum { // the Store has no batch under way meanwhile
			p, err := m.machine.propose(t.ctx, header{command: commandBatch, term: t.term, horizon: horizon}, nil)
			if err != nil {
				return nil
			}
			index = p.index
			return p.checksum
		})
		if asker != nil {
			asker <- index
		}
	}
}

// applyComparison begins the checksum that an entry of another leader asks for.
func (m *member) applyComparison(index, horizon uint64) {
	m.beginChecksum(horizon, func(high uint64) *dataSum {
		if high > index { // the entry is applied again, to later data
			return nil
		}
		return m.checksums.add(index)
	})
}

// beginChecksum calls at while the Copy stands still, and returns after that. Unless at returns nil, the
// checksum of that state is computed and compared in the background.
func (m *member) beginChecksum(horizon uint64, at func(high uint64) *dataSum) {
	begun := make(chan struct{})
	goOn := sync.OnceFunc(func() { close(begun) })
	m.checksums.running.Go(func() {
		defer goOn()
		var s *dataSum
		began := uptime()
		sum, err := m.data.Checksum(m.ctx, time.Unix(int64(horizon), 0), func(high uint64) error {
			defer goOn()
			if s = at(high); s == nil {
				return errNoChecksum
			}
			return nil
		})
		if s == nil {
			return
		}
		s.sum, s.err = sum%maxNumber, err
		m.checksums.postpone(uptime() - began)
		m.noteRead(err)
		close(s.done)
		if err == nil {
			m.compare(m.ctx, s.index)
		}
	})
	<-begun
}

// compare asks all members for their checksums at an entry, and ends this one if it differs from a majority. It
// returns an error for each member that differs or has no checksum.
func (m *member) compare(ctx context.Context, index uint64) (differing, missing []error) {
	sums, voters := make(map[raft.ServerID]uint64), m.voters()
	var mu sync.Mutex
	var asking sync.WaitGroup
	for _, s := range m.members() {
		asking.Go(func() {
			a, err := m.askChecksum(ctx, s.ID, index)
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				missing = append(missing, fmt.Errorf("the replica on %s is not compared: %w", nodeOf(s.ID), err))
			} else {
				sums[s.ID] = a.sum
			}
		})
	}
	asking.Wait()
	right, known := majoritySum(sums, voters)
	if !known && len(slices.Compact(slices.Collect(maps.Values(sums)))) > 1 {
		text := fmt.Sprintf("the replicas of shard %d differ at entry %d, and no majority agrees", m.group.shard, index)
		if old := m.checksums.differs.Swap(&text); old == nil {
			m.log.Error("replicas differ, and no majority agrees", "error", text)
		}
		return []error{errors.New(text)}, missing
	}
	if known {
		m.checksums.differs.Store(nil)
	}
	for id, sum := range sums {
		switch {
		case !known || sum == right:
		case id == m.id:
			m.fail(damaged(m.checkpoints.dir, "its checksum at entry %d differs from that of the majority", index))
		default:
			differing = append(differing, fmt.Errorf("the replica on %s differs from the majority at entry %d", nodeOf(id), index))
		}
	}
	return differing, missing
}

// majoritySum returns the checksum that a majority of the voters has, if there is one.
func majoritySum(sums map[raft.ServerID]uint64, voters []raft.ServerID) (sum uint64, ok bool) {
	votes := make(map[uint64]int)
	for _, id := range voters {
		if sum, ok := sums[id]; ok {
			if votes[sum]++; votes[sum] > len(voters)/2 {
				return sum, true
			}
		}
	}
	return 0, false
}

func nodeOf(id raft.ServerID) string {
	name, _, _ := strings.Cut(string(id), "/")
	return name
}

// askChecksum sends a request to a member, and repeats it while the answer is pending.
func (m *member) askChecksum(ctx context.Context, id raft.ServerID, index uint64) (a checksumAnswer, err error) {
	ctx, cancel := context.WithTimeout(ctx, checkHorizon)
	defer cancel()
	once := func() (checksumAnswer, error) { return m.answerChecksum(index) }
	if id != m.id {
		c, err := m.cfg.dial(ctx, m.cfg.Address(string(id)), checksumService)
		if err != nil {
			return a, err
		}
		defer c.close()
		c.limit = 2 * m.cfg.patience()
		once = func() (a checksumAnswer, err error) {
			request := codec{b: c.frame()}
			request.checksumRequest(&checksumRequest{shard: uint64(m.group.shard), index: index, id: string(id)})
			if err = c.send(request.b); err == nil {
				_, err = readAnswer(c, &a)
			}
			return a, err
		}
	}
	for ctx.Err() == nil {
		if a, err = once(); err != nil || !a.pending {
			return a, err
		}
	}
	return a, context.Cause(ctx)
}

// serveChecksums answers the requests on a connection.
func (h *Host) serveChecksums(c *conn) {
	for {
		b, err := c.receive(maxAnswer)
		if err != nil {
			return
		}
		var q checksumRequest
		request := codec{b: b, reading: true}
		if request.checksumRequest(&q); request.bad {
			h.malformed.Add(1)
			return
		}
		a, err := checksumAnswer{}, errClosed
		if g := h.group(int(q.shard)); g != nil && g.id == q.id {
			a, err = g.member.Load().answerChecksum(q.index)
		}
		if c.send(appendAnswer(c.frame(), note{}, &a, err)) != nil {
			return
		}
	}
}

// answerChecksum answers a request. It blocks for a little more than the patience at most.
func (m *member) answerChecksum(index uint64) (a checksumAnswer, err error) {
	ctx, cancel := context.WithTimeout(m.ctx, m.cfg.patience())
	defer cancel()
	if index == 0 {
		result := make(chan uint64, 1)
		select {
		case m.checksums.starts <- result:
			a.index = <-result
		case <-ctx.Done():
		}
		if a.index == 0 {
			return a, ErrNotLeader
		}
		return a, nil
	}
	for m.machine.applied.Load() < index && pause(ctx, m.cfg.tick()/4) {
	}
	s := m.checksums.find(index)
	if s == nil {
		return a, errNoChecksum
	}
	select {
	case <-s.done:
	case <-ctx.Done():
	}
	select {
	case <-s.done: // also after the member has ended, so that the others learn how it has differed
		return checksumAnswer{index: index, sum: s.sum}, s.err
	default:
		return checksumAnswer{index: index, pending: true}, m.Err()
	}
}

// Check verifies the log, calls f, and compares the replica with the others. It returns the damage and the
// differences that it finds. A replica that is down or behind is no fault, and is left out.
func (g *Group) Check(ctx context.Context, f CopyFunc) (faults []error, err error) {
	m := g.member.Load()
	if err = m.Verify(); err == nil {
		err = m.use(ctx, func(ctx context.Context) error {
			defer m.noteRead(nil)
			return f(ctx, g.shard, m.data)
		})
	}
	if leader := raft.ServerID(m.Leader()); err == nil && m.Err() == nil {
		a, failed := m.askChecksum(ctx, leader, 0)
		if failed == nil {
			var missing []error
			faults, missing = m.compare(ctx, a.index)
			failed = errors.Join(missing...)
		}
		if failed != nil {
			m.log.Info("not all replicas could be compared", "error", failed)
		}
	}
	if damage := g.damage(m); damage != nil {
		return append(faults, damage), nil
	}
	return faults, err
}
