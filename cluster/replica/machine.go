package replica

import (
	"bytes"
	"context"
	"errors"
	"io"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// machine applies the committed entries of a shard. It is Raft's FSM.
type machine struct {
	m *member

	waiting  atomic.Pointer[proposal] // whoever takes it away decides whether it has succeeded
	applied  atomic.Uint64
	applying atomic.Bool // the Copy is at work

	// Owned by Raft's goroutine for the FSM.
	parts  [][]byte // of a command that is not complete yet
	vacant bool     // the last command was commandEnd
}

// proposal is a command of this node that is not committed yet.
type proposal struct {
	last      *byte // identifies its last entry: the start of the Extensions
	committed chan struct{}

	// Set when it is committed.
	index    uint64
	vacant   bool     // the command before it was commandEnd
	checksum *dataSum // to be computed, if it starts a comparison
}

var errTooLarge = errors.New("a batch of writes has more than 2 GiB")

// propose appends a command and waits until it is committed or ctx ends. After an error it may still be
// committed, and is then applied like that of another node. Only one call may run at a time.
//
// It does not use Raft's futures, which can't be abandoned when a disk hangs.
func (f *machine) propose(ctx context.Context, h header, data []byte) (*proposal, error) {
	entries := entriesOf(h, data)
	if len(entries) > maxParts {
		return nil, errTooLarge
	}
	p := &proposal{last: &entries[len(entries)-1].Extensions[0], committed: make(chan struct{})}
	f.waiting.Store(p)
	for i := 0; i < len(entries) && ctx.Err() == nil; i++ {
		f.m.ApplyLog(entries[i], f.m.cfg.patience())
	}
	select {
	case <-p.committed:
	case <-ctx.Done():
		if f.waiting.CompareAndSwap(p, nil) {
			return nil, context.Cause(ctx)
		}
		<-p.committed
	}
	return p, nil
}

// Apply implements raft.FSM.
func (f *machine) Apply(e *raft.Log) any {
	if f.m.Err() != nil { // an earlier entry may be missing
		return nil
	}
	if err := f.apply(e); err != nil {
		f.m.fail(err)
		return nil
	}
	f.applied.Store(e.Index)
	return nil
}

func (f *machine) apply(e *raft.Log) error {
	h, err := headerOf(e)
	if err != nil {
		return damaged(f.m.entries.list.fileOf(e.Index), "%v", err)
	}
	parts := f.collect(h, e)
	if parts == nil {
		return nil
	}
	vacant := f.vacant
	f.vacant = h.command == commandEnd
	if p := f.waiting.Load(); p != nil && p.last == &e.Extensions[0] && f.waiting.CompareAndSwap(p, nil) {
		p.index, p.vacant = e.Index, vacant
		if h.horizon != 0 {
			p.checksum = f.m.checksums.add(e.Index)
		}
		close(p.committed)
		return nil
	}
	if t := f.m.serving.Load(); t != nil { // its Store must undo its own batch and let go of the Copy
		t.End(ErrNotLeader)
	}
	if h.command != commandBatch {
		return nil
	}
	if h.horizon != 0 {
		f.m.applyComparison(e.Index, h.horizon)
		return nil
	}
	batch := parts[0]
	if len(parts) > 1 {
		batch = bytes.Join(parts, nil)
	}
	f.applying.Store(true)
	defer f.applying.Store(false)
	return f.m.data.Apply(e.Index, batch)
}

// collect returns the parts of a command if e completes it. It drops a command that lacks a part.
func (f *machine) collect(h header, e *raft.Log) [][]byte {
	parts := f.parts
	if f.parts = nil; h.part == 0 {
		parts = nil
	}
	if h.term != e.Term || h.part != uint64(len(parts)) {
		return nil
	}
	if parts = append(parts, e.Data); h.part+1 == h.parts {
		return parts
	}
	f.parts = parts
	return nil
}

// StoreConfiguration implements raft.ConfigurationStore. Without it Raft makes no snapshot after a change
// of members.
func (f *machine) StoreConfiguration(index uint64, _ raft.Configuration) { f.applied.Store(index) }

// Snapshot implements raft.FSM.
func (f *machine) Snapshot() (raft.FSMSnapshot, error) {
	if f.parts != nil {
		return nil, errors.New("a command is not complete yet")
	}
	return f, f.m.Err()
}

// Persist implements raft.FSMSnapshot. The Copy is the snapshot; see checkpoints.
func (f *machine) Persist(raft.SnapshotSink) error { return f.m.data.Sync() }

// Release implements raft.FSMSnapshot.
func (f *machine) Release() {}

// Restore implements raft.FSM. Raft never gets a snapshot of a shard; see member.receiveSnapshot.
func (f *machine) Restore(io.ReadCloser) error { return errors.ErrUnsupported }
