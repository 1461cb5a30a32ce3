package replica

import (
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

const checkpointFile = "checkpoint.json"

// checkpoint says up to which entry a Copy is safe on disk. The Copy may have later writes, too.
type checkpoint struct {
	Index        uint64        `json:"index"`
	Term         uint64        `json:"term"`
	Members      []raft.Server `json:"members"`
	MembersIndex uint64        `json:"members_index"`

	// Earlier releases have written neither.
	Transaction uint64 `json:"transaction,omitempty"` // see badger.Copy.Synced
	Sum         uint32 `json:"sum,omitempty"`         // see sum
}

// sum returns a CRC-32C of the other fields.
func (c *checkpoint) sum() uint32 {
	b := fmt.Append(nil, c.Index, c.Term, c.MembersIndex, c.Transaction)
	for _, s := range c.Members {
		b = fmt.Appendf(b, " %d %s %s", s.Suffrage, s.ID, s.Address)
	}
	return crc32.Checksum(b, castagnoli)
}

// write replaces the checkpoint in a directory.
func (c *checkpoint) write(dir string) error {
	c.Sum = c.sum()
	b, err := json.Marshal(c)
	if err != nil {
		return err
	}
	path := filepath.Join(dir, checkpointFile)
	if err := os.WriteFile(path+".new", b, 0o600); err != nil {
		return err
	}
	return moveSafely(path+".new", path)
}

// moveSafely renames a file or directory so that a loss of power leaves the old one or the whole new one.
func moveSafely(from, to string) error {
	if err := syncPath(from); err != nil {
		return err
	}
	if err := os.Rename(from, to); err != nil {
		return err
	}
	return syncPath(filepath.Dir(to))
}

// checkpoints is the raft.SnapshotStore of a shard. Its snapshots have no contents, so making one costs
// the same however much is stored.
type checkpoints struct {
	dir    string
	synced func() uint64              // of the Copy
	last   atomic.Pointer[checkpoint] // its Index is 0 if there is none
}

// readCheckpoint returns the checkpoint in a directory. Its Index is 0 if there is none.
func readCheckpoint(dir string) (*checkpoint, error) {
	c, path := new(checkpoint), filepath.Join(dir, checkpointFile)
	err := reading(path, func() error {
		b, err := os.ReadFile(path)
		if errors.Is(err, os.ErrNotExist) {
			return nil
		}
		if err == nil {
			err = json.Unmarshal(b, c)
		}
		if err == nil && (c.Sum != 0 || c.Transaction != 0) && c.Sum != c.sum() {
			err = errors.New("it has a wrong checksum")
		}
		return err
	})
	if err != nil {
		return new(checkpoint), err
	}
	return c, nil
}

func (s *checkpoints) open(dir string) error {
	c, err := readCheckpoint(dir)
	s.dir = dir
	s.last.Store(c)
	return err
}

// replace writes a new checkpoint. The Copy must have been synced.
func (s *checkpoints) replace(c checkpoint) error {
	c.Transaction = s.synced()
	if err := c.write(s.dir); err != nil {
		return err
	}
	s.last.Store(&c)
	return nil
}

func (s *checkpoints) index() uint64 { return s.last.Load().Index }

func (s *checkpoints) meta() *raft.SnapshotMeta {
	c := s.last.Load()
	return &raft.SnapshotMeta{
		Version: snapshotVersion, ID: checkpointFile, Index: c.Index, Term: c.Term,
		Configuration: raft.Configuration{Servers: c.Members}, ConfigurationIndex: c.MembersIndex,
	}
}

// List implements raft.SnapshotStore.
func (s *checkpoints) List() ([]*raft.SnapshotMeta, error) {
	if s.index() == 0 {
		return nil, nil
	}
	return []*raft.SnapshotMeta{s.meta()}, nil
}

// Open implements raft.SnapshotStore.
func (s *checkpoints) Open(string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	return s.meta(), io.NopCloser(strings.NewReader("")), nil
}

// Create implements raft.SnapshotStore.
func (s *checkpoints) Create(_ raft.SnapshotVersion, index, term uint64, c raft.Configuration, at uint64, _ raft.Transport) (raft.SnapshotSink, error) {
	return &checkpointSink{to: s, next: checkpoint{Index: index, Term: term, Members: c.Servers, MembersIndex: at}}, nil
}

type checkpointSink struct {
	raft.DiscardSnapshotSink
	to   *checkpoints
	next checkpoint
}

// Close implements raft.SnapshotSink.
func (s *checkpointSink) Close() error { return s.to.replace(s.next) }

// Sizes of a shard's log, in segments.
const (
	checkpointAfter = 2   // so much is applied again after a crash
	keepAlways      = 4   // a member that has missed more gets a snapshot
	keepAtMost      = 256 // for a member that is catching up
)

// checkpointEvery is the longest time for which writes are only in the log and in memory.
const checkpointEvery = time.Minute

// compact makes checkpoints and trims the log, until the member ends.
func (m *member) compact() {
	written, last := int64(0), uptime()
	for pause(m.ctx, 2*m.cfg.tick()) {
		now := m.entries.written.Load()
		if now-written < checkpointAfter*m.cfg.segment && recent(last, checkpointEvery) {
			continue
		}
		if m.machine.applied.Load() > m.checkpoints.index() {
			if err := m.await(m.ctx, func() raft.Future { return m.Snapshot() }); err != nil {
				m.log.Debug("checkpoint is put off", "error", err)
				m.trim()
				continue
			}
		}
		written, last = now, uptime()
		m.trim()
	}
}

// trim deletes the entries that neither this member nor one that is catching up needs.
func (m *member) trim() {
	keep := m.entries.tail(keepAlways * m.cfg.segment)
	term := m.CurrentTerm()
	for _, s := range m.members() {
		if p := m.peers.get(s.ID, term); recent(p.asked, m.cfg.patience()) && p.trouble&disabling == 0 {
			keep = min(keep, max(p.match, p.copying))
		}
	}
	most := keepAtMost * m.cfg.segment
	if m.trouble()&diskFull != 0 {
		most = m.cfg.segment
	}
	keep = min(max(keep, m.entries.tail(most)), m.checkpoints.index())
	if first, err := m.entries.FirstIndex(); err == nil && first > 0 && first < keep {
		_ = m.entries.DeleteRange(first, keep-1) // an error ends the member
	}
}
