package replica

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/holdfast-mqtt/holdfast/storage/badger"
)

// member is a Group from the opening of its files to their closing. A snapshot or an error of the disk
// ends it, and the Group opens another. So there is one way to recover: that after a crash.
type member struct {
	*Raft
	group       *Group
	data        *badger.Copy
	machine     machine
	checkpoints checkpoints
	checksums   checksums
	handOvers   chan handOver

	serving   atomic.Pointer[tenure] // nil between Tenures
	receiving sync.Mutex             // held while a snapshot arrives
	replaced  atomic.Bool            // a snapshot has arrived
	committed atomic.Uint64          // as the leader has last told
	inUse     sync.RWMutex           // read-locked while a tool reads the Copy
	retired   bool                   // guarded by the Host's mutex
}

func (g *Group) openMember() (*member, error) {
	r, err := g.host.newRaft(shardName(g.shard), g.id, g.dir, g.log)
	if err != nil {
		g.host.noteDamage(g.log, g.dir, err)
		return nil, err
	}
	m := &member{Raft: r, group: g, handOvers: make(chan handOver)}
	r.shard, m.machine.m = m, m
	m.checksums.starts = make(chan chan uint64)
	m.checksums.postpone(0)
	if err := m.open(); err != nil {
		m.fail(err)
		return nil, errors.Join(fmt.Errorf("shard %d: %w", g.shard, err), m.close())
	}
	m.running.Go(m.compact)
	m.running.Go(m.watch)
	m.running.Go(m.lead)
	return m, nil
}

func (m *member) open() error {
	if err := installSnapshot(m.group.dir); err != nil {
		return err
	}
	o := m.cfg.Store
	o.Dir, o.Logger = filepath.Join(m.group.dir, dataDir), m.log
	err := m.checkpoints.open(o.Dir)
	if err != nil {
		return err
	}
	m.machine.applied.Store(m.checkpoints.index())
	if m.data, err = openData(context.Background(), o, m.checkpoints.last.Load()); err != nil {
		return err
	}
	m.checkpoints.synced = m.data.Synced
	if err := m.numberCheckpoint(); err != nil {
		return err
	}
	if err := syncPath(m.group.dir); err != nil {
		return err
	}
	if m.health().NoSpace { // before the first entry can arrive
		m.troubles.Store(uint64(diskFull | noSpace))
	}
	if err := m.start(&m.machine, &m.checkpoints); err != nil {
		return err
	}
	return m.checkData()
}

// openData opens the Copy of a shard, and makes sure that it has all that its checkpoint covers. It may return
// a Copy with ErrDamaged, which the caller must close.
func openData(ctx context.Context, o badger.Options, safe *checkpoint) (c *badger.Copy, err error) {
	err = reading(o.Dir, func() (err error) {
		if c, err = badger.OpenCopy(ctx, o); err != nil {
			return err
		}
		return c.Require(safe.Transaction)
	})
	return c, err
}

// numberCheckpoint adds the Copy's transaction to a checkpoint that has none. That comes from a snapshot, a
// backup or an earlier release.
func (m *member) numberCheckpoint() error {
	c := *m.checkpoints.last.Load()
	if c.Index == 0 || c.Transaction != 0 || m.health().NoSpace {
		return nil
	}
	if err := m.data.Sync(); err != nil {
		return err
	}
	return m.checkpoints.replace(c)
}

func (m *member) close() error {
	err := m.Close()
	if m.data != nil {
		m.host.retire(m)
		for m.Raft.Raft != nil && m.health().NoSpace { // it could not be opened again
			if !pause(m.group.closing, m.cfg.tick()) {
				break // the log has everything, and a copy that is removed frees space
			}
		}
		m.inUse.Lock()
		defer m.inUse.Unlock()
		err = errors.Join(err, m.data.Close())
	}
	return err
}

// admit checks the leader's entries before Raft gets them.
func (m *member) admit(q *raft.AppendEntriesRequest) error {
	if m.restored() {
		return errRestored
	}
	if m.replaced.Load() {
		return errReplaced
	}
	for _, e := range q.Entries {
		if e.Type != raft.LogCommand {
			continue
		}
		if _, err := headerOf(e); err != nil {
			m.host.malformed.Add(1)
			return err
		}
	}
	m.committed.Store(q.LeaderCommitIndex)
	// What the checkpoint covers is committed, and so equal to the leader's. Raft would look for it in
	// the log, and make the leader go back further and further.
	if safe := m.checkpoints.index(); q.PrevLogEntry <= safe {
		q.Entries = q.Entries[min(safe-q.PrevLogEntry, uint64(len(q.Entries))):]
		q.PrevLogEntry, q.PrevLogTerm = 0, 0
	}
	// Raft would queue gigabytes for a Copy that is slower than the log.
	for began := uptime(); m.machine.applying.Load() && m.CommitIndex() > m.machine.applied.Load()+2*maxEntries; {
		if !pause(m.ctx, m.cfg.tick()/20) || !recent(began, m.cfg.patience()) {
			return errors.New("too busy")
		}
	}
	return nil
}

// farAhead is by how much the wall clock must be ahead of the leader's for the Copy to keep what seems
// to have expired.
const farAhead = time.Hour

// watch looks for trouble with the disk and the clock, until the member ends.
func (m *member) watch() {
	for was := trouble(0); m.ctx.Err() == nil; pause(m.ctx, m.cfg.tick()) {
		m.troubles.Store(uint64(m.examine()))
		is := m.trouble() &^ leaving
		if is&^was != 0 {
			m.log.Warn("copy of a shard is in trouble", "reason", is.String())
		} else if is == 0 && was != 0 {
			m.log.Info("copy of a shard is well again")
		}
		was = is
	}
}

func (m *member) health() badger.CopyHealth {
	h := m.data.Health()
	if m.cfg.health != nil {
		m.cfg.health(&h)
	}
	return h
}

func (m *member) examine() (t trouble) {
	h := m.health()
	if h.Damaged {
		_ = m.checkData() // it ends the member
	}
	if h.Broken != nil {
		m.fail(h.Broken)
	}
	if m.State() == raft.Leader {
		m.ahead.Store(m.aheadOfMajority().Milliseconds())
	}
	ahead := m.ahead.Load()
	m.data.KeepExpired(ahead > farAhead.Milliseconds())
	add := func(kind trouble, present bool) {
		if present {
			t |= kind
		}
	}
	add(diskFull, h.Full)
	add(noSpace, h.NoSpace)
	add(diskDamaged, h.Damaged)
	add(diskStalled, h.Writing > m.cfg.patience())
	add(wrongClock, max(ahead, -ahead) > maxSkew.Milliseconds())
	add(leaving, m.group.closing.Err() != nil)
	return t
}

// aheadOfMajority returns by how much a leader's wall clock is ahead of one on which a majority of the
// voters agrees without it. It returns 0 if there is no such majority. A voter that is down counts with the
// clock that it last had: the other two could not tell who is right.
func (m *member) aheadOfMajority() time.Duration { return m.offset(m.cfg.wall()) }

// offset is aheadOfMajority for any clock that shows wall now.
func (m *member) offset(wall time.Time) time.Duration {
	voters := m.voters()
	var skews []time.Duration
	for _, id := range voters {
		skew := m.clocks.skew(id, wall)
		if id == m.id {
			skew = m.cfg.wall().Sub(wall.Round(0)) // Round drops the monotonic reading
		}
		if skew.Abs() > maxSkew {
			skews = append(skews, skew)
		}
	}
	for _, a := range skews {
		agree := 0
		for _, b := range skews {
			if (a - b).Abs() < maxSkew/2 {
				agree++
			}
		}
		if agree > len(voters)/2 {
			return -a
		}
	}
	return 0
}
