package replica

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"sync"

	"github.com/hashicorp/raft"

	"github.com/holdfast-mqtt/holdfast/storage/badger"
)

// The directories within that of a shard; see the package comment.
const (
	dataDir     = "data"
	incomingDir = "incoming"
	nextDir     = "next"
)

// errReplaced ends a member so that it starts again with a snapshot.
var errReplaced = errors.New("a snapshot replaces this copy")

// sendSnapshot streams the Copy as it is now, under the index of the last checkpoint. The receiver
// applies the entries in between again, as it would after a crash.
func (m *member) sendSnapshot(id raft.ServerID, q *raft.InstallSnapshotRequest, a *raft.InstallSnapshotResponse) error {
	present := func() bool {
		p := m.peers.get(id, q.Term)
		return m.leads(q.Term) && recent(p.asked, m.cfg.patience()) && p.trouble&disabling == 0
	}
	if !present() {
		return ErrBehind
	}
	m.peers.update(id, q.Term, func(p *peer) { p.copying = q.LastLogIndex })
	ctx, cancel := context.WithCancel(m.ctx)
	var watching sync.WaitGroup
	defer watching.Wait()
	defer cancel()
	watching.Go(func() {
		for pause(ctx, m.cfg.tick()) {
			if !present() {
				cancel()
			}
		}
	})
	select {
	case m.host.copying <- struct{}{}:
		defer func() { <-m.host.copying }()
	case <-ctx.Done():
		return ErrBehind
	}
	return m.transport.stream(ctx, id, q, a, func(w io.Writer) error {
		err := m.data.Backup(ctx, w, nil)
		if m.noteRead(err); m.Err() != nil {
			return m.Err()
		}
		if _, better := m.successor(""); errors.Is(err, badger.ErrDamaged) && !better {
			return nil // what is left is the best that the cluster has
		}
		return err
	})
}

// receiveSnapshot stores a snapshot beside the Copy. If it sets m.replaced, the caller must end the member.
func (m *member) receiveSnapshot(q *raft.InstallSnapshotRequest, data io.Reader) error {
	if err := m.disabled(); err != nil {
		return err
	}
	if m.restored() {
		return errRestored
	}
	if q.Term != m.CurrentTerm() || m.State() == raft.Leader {
		return errors.New("the snapshot does not come from the leader")
	}
	if !m.receiving.TryLock() {
		return errors.New("another snapshot is arriving")
	}
	defer m.receiving.Unlock()
	if has, _ := m.entries.has(q.LastLogIndex, q.LastLogTerm); has || q.LastLogIndex <= m.checkpoints.index() {
		_, err := io.Copy(io.Discard, data)
		return err
	}
	began := uptime()
	if err := m.storeSnapshot(q, data); err != nil {
		m.log.Warn("copy of a shard has not arrived", "error", err)
		return err
	}
	m.group.snapshots.Add(1)
	m.log.Info("copy of a shard has arrived", "took", uptime()-began)
	return nil
}

func (m *member) storeSnapshot(q *raft.InstallSnapshotRequest, data io.Reader) error {
	dir := filepath.Join(m.group.dir, incomingDir)
	defer os.RemoveAll(dir)
	if err := badger.Restore(m.ctx, dir, data); err != nil {
		return err
	}
	c := checkpoint{
		Index: q.LastLogIndex, Term: q.LastLogTerm,
		Members: raft.DecodeConfiguration(q.Configuration).Servers, MembersIndex: q.ConfigurationIndex,
	}
	if err := c.write(dir); err != nil {
		return err
	}
	m.replaced.Store(true)
	return moveSafely(dir, filepath.Join(m.group.dir, nextDir))
}

// installSnapshot replaces the Copy in a shard's directory if a later one has arrived. It can be repeated
// after a crash at any point.
func installSnapshot(dir string) error {
	data, next, unused := filepath.Join(dir, dataDir), filepath.Join(dir, nextDir), filepath.Join(dir, incomingDir)
	if err := os.RemoveAll(unused); err != nil {
		return err
	}
	arrived, err := readCheckpoint(next)
	if err != nil || arrived.Index == 0 {
		return err
	}
	if old, err := readCheckpoint(data); err == nil && old.Index >= arrived.Index { // another leader's entries were faster
		return errors.Join(moveSafely(next, unused), os.RemoveAll(unused))
	}
	if err := os.RemoveAll(data); err != nil {
		return err
	}
	return moveSafely(next, data)
}
