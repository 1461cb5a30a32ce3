package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// The library's formats that this version speaks.
const (
	raftProtocol    = 3
	snapshotVersion = 1
)

// cachedEntries is how many of the newest entries are kept in memory.
const cachedEntries = 24

// keptSnapshots is how many snapshots a group keeps that is not a shard.
const keptSnapshots = 2

// Raft is a member of a Raft group, with its log and its connections. A server's address is its ID.
type Raft struct {
	*raft.Raft

	// Static.
	host    *Host
	cfg     *Config
	id      raft.ServerID
	name    string
	dir     string
	log     *slog.Logger
	entries *diskLog
	shard   *member                 // nil unless the group is a shard
	ctx     context.Context         // ends when the Raft has failed or is closed; nothing is sent after that
	cancel  context.CancelCauseFunc // see fail
	noted   sync.Once               // damage
	ready   chan struct{}           // closed when Raft is set
	running sync.WaitGroup

	transport transport
	peers     peers
	clocks    clocks
	troubles  atomic.Uint64 // as the shard has reported them
	ahead     atomic.Int64  // by how many ms the wall clock was ahead of the leader's at its last heartbeat
}

// OpenRaft opens a group that is not a shard, with snapshots in files. id is as with Open. The caller
// must close it. The error may wrap ErrDamaged.
func (h *Host) OpenRaft(name, id, dir string, fsm raft.FSM) (*Raft, error) {
	log := h.cfg.Logger.With("shard", name)
	r, err := h.newRaft(name, id, dir, log)
	if err != nil {
		h.noteDamage(log, dir, err)
		return nil, err
	}
	snapshots, err := raft.NewFileSnapshotStoreWithLogger(dir, keptSnapshots, libraryLog(r.log))
	if err == nil {
		err = r.start(stoppingFSM{fsm, r}, snapshots)
	}
	if err != nil {
		r.fail(err)
		return nil, errors.Join(fmt.Errorf("open %s: %w", dir, err), r.Close())
	}
	return r, nil
}

// newRaft opens the log.
func (h *Host) newRaft(name, id, dir string, log *slog.Logger) (*Raft, error) {
	if err := markedDamage(dir); err != nil {
		return nil, err
	}
	r := &Raft{host: h, cfg: &h.cfg, id: raft.ServerID(id), name: name, dir: dir, log: log, ready: make(chan struct{})}
	r.ctx, r.cancel = context.WithCancelCause(context.Background())
	r.transport = transport{r: r, requests: make(chan raft.RPC), idle: make(map[raft.ServerID][]*conn)}
	r.peers.byID = make(map[raft.ServerID]peer)
	r.peers.promise(uint64(r.cfg.Timeout.Milliseconds())) // it may have promised that just before a crash
	var err error
	if r.entries, err = openLog(r, filepath.Join(dir, "log")); err != nil {
		return nil, fmt.Errorf("open the log: %w", err)
	}
	return r, nil
}

func (r *Raft) start(fsm raft.FSM, snapshots raft.SnapshotStore) error {
	c := raft.DefaultConfig()
	c.ProtocolVersion, c.LocalID, c.Logger = raftProtocol, r.id, libraryLog(r.log)
	c.HeartbeatTimeout, c.LeaderLeaseTimeout, c.ElectionTimeout = r.cfg.Timeout, r.cfg.Timeout, r.cfg.Timeout+1 // see hurry
	c.MaxAppendEntries, c.ShutdownOnRemove, c.NoLegacyTelemetry = maxEntries, false, true
	if r.shard != nil { // it makes checkpoints and trims the log by itself, and nobody reads from a follower
		c.SnapshotThreshold, c.TrailingLogs, c.NoSnapshotRestoreOnStart = math.MaxUint64, math.MaxUint64, true
		c.CommitTimeout, c.BatchApplyCh = 3*r.cfg.tick(), true
	}
	if err := r.entries.follow(snapshots); err != nil {
		return err
	}
	if err := r.verifySnapshot(); err != nil {
		return err
	}
	cached, err := raft.NewLogCache(cachedEntries, r.entries)
	if err != nil {
		return err
	}
	if r.Raft, err = raft.NewRaft(c, fsm, cached, r.entries, snapshots, &r.transport); err != nil {
		return cmp.Or(r.Err(), err)
	}
	close(r.ready)
	if err := r.Err(); err != nil {
		return err
	}
	l := r.cfg.Network.Listen(r.service(r.id))
	r.running.Go(func() { accept(r.ctx, l, 32, r.cfg.patience(), r.serve) })
	r.running.Go(r.hurry)
	r.running.Go(r.scrub)
	return nil
}

// service names the group's member on a node. A node that has lost its disk has a new ID, and so does
// not get what is meant for its former self.
func (r *Raft) service(id raft.ServerID) string { return "raft/" + r.name + "/" + string(id) }

// hurry makes a follower notice a silent leader after Timeout. The library looks at random times, and
// takes up to three times as long. But it looks at once when its time-out is lowered.
func (r *Raft) hurry() {
	for wait := r.cfg.Timeout; pause(r.ctx, wait); {
		if wait = r.cfg.Timeout - time.Since(r.LastContact()); wait > 0 {
			continue
		}
		if wait = r.cfg.Timeout; r.State() == raft.Follower {
			c := r.ReloadableConfig()
			for _, c.HeartbeatTimeout = range []time.Duration{r.cfg.Timeout + 1, r.cfg.Timeout} {
				_ = r.ReloadConfig(c) // both are valid
			}
		}
	}
}

// Bootstrap makes a new group of these voters. Each of them may call it, with the same IDs. It does
// nothing if the member belongs to a group already.
func (r *Raft) Bootstrap(voters []string) error {
	if r.LastIndex() > 0 {
		return nil
	}
	if err := r.BootstrapCluster(configurationOf(voters)).Error(); !errors.Is(err, raft.ErrCantBootstrap) {
		return err
	}
	return nil
}

func configurationOf(voters []string) (c raft.Configuration) {
	for _, id := range slices.Sorted(slices.Values(voters)) {
		c.Servers = append(c.Servers, raft.Server{ID: raft.ServerID(id), Address: raft.ServerAddress(id)})
	}
	return c
}

// Err returns why the member no longer takes part, or nil. After an error of the disk it must be closed
// and opened again.
func (r *Raft) Err() error { return context.Cause(r.ctx) }

// Close stops the member. It waits for a write to the disk that is under way.
func (r *Raft) Close() error {
	r.fail(errClosed)
	var err error
	if r.Raft != nil {
		err = r.Shutdown().Error()
	}
	r.running.Wait()
	if r.shard != nil {
		r.shard.checksums.running.Wait() // last: the others start them
	}
	return errors.Join(err, r.entries.Close())
}

func (r *Raft) members() []raft.Server { return r.GetConfiguration().Configuration().Servers }

func (r *Raft) voters() (ids []raft.ServerID) {
	for _, s := range r.members() {
		if s.Suffrage == raft.Voter {
			ids = append(ids, s.ID)
		}
	}
	return ids
}

// leads reports whether this node considers itself the leader of that term.
func (r *Raft) leads(term uint64) bool {
	return r.State() == raft.Leader && r.CurrentTerm() == term && r.ctx.Err() == nil
}

func (r *Raft) trouble() trouble {
	t := trouble(r.troubles.Load())
	if r.entries.writing() > r.cfg.stall() {
		t |= diskStalled
	}
	return t
}

// disabled returns why the member can neither lead nor store entries now, or nil.
func (r *Raft) disabled() error {
	if t := r.trouble(); t&disabling != 0 {
		return cmp.Or(r.Err(), errors.New(t.String()))
	}
	return r.Err()
}

func (r *Raft) note(promise time.Duration) note {
	ms := (promise + time.Millisecond - 1) / time.Millisecond
	return note{id: string(r.id), wall: uint64(max(r.cfg.wall().UnixMilli(), 0)), promise: uint64(ms), trouble: r.trouble()}
}

// await waits for a future of the library, which knows no contexts.
func (r *Raft) await(ctx context.Context, start func() raft.Future) error {
	if err := r.Err(); err != nil { // a Raft that is shutting down may never answer
		return err
	}
	result := make(chan error, 1)
	go func() { result <- start().Error() }()
	select {
	case err := <-result:
		if errors.Is(err, raft.ErrNotLeader) || errors.Is(err, raft.ErrLeadershipLost) {
			return ErrNotLeader
		}
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-r.ctx.Done():
		return r.Err()
	}
}
