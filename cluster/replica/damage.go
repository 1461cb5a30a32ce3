package replica

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"
	"syscall"

	"github.com/hashicorp/raft"

	"github.com/holdfast-mqtt/holdfast/storage/badger"
)

// ErrDamaged means that a replica has lost data or has wrong data. It takes no part in its group any more,
// also after a restart. The caller should replace it by an empty one with a new ID.
var ErrDamaged = errors.New("replica is damaged")

// damagedFile marks the directory of a damaged replica. It has the reason.
const damagedFile = "DAMAGED"

// damageError is ErrDamaged with a file. It hides its cause from errors.Is, because badger.ErrDamaged says
// that the rest can be used.
type damageError struct{ file, reason string }

func (e *damageError) Error() string { return fmt.Sprintf("%v: %s: %s", ErrDamaged, e.file, e.reason) }
func (e *damageError) Unwrap() error { return ErrDamaged }

func damaged(file, format string, args ...any) error {
	return &damageError{file, fmt.Sprintf(format, args...)}
}

// otherCauses are the errors that say nothing about the contents of a file.
var otherCauses = []error{
	syscall.ENOSPC, syscall.EDQUOT, syscall.EROFS, syscall.EACCES, syscall.EPERM, syscall.EMFILE, syscall.ENFILE, syscall.ENOMEM,
	syscall.EAGAIN, syscall.EFBIG, badger.ErrInUse, badger.ErrNoSpace, badger.ErrLayout, context.Canceled,
}

// reading runs f, which reads a file through a library. The libraries report damage with any error, with
// a panic, or with a fault in a memory map. reading returns ErrDamaged for all of these.
func reading(file string, f func() error) (err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if p := recover(); p != nil {
			err = damaged(file, "%v", p)
		}
	}()
	err = f()
	is := func(cause error) bool { return strings.Contains(err.Error(), cause.Error()) } // libraries keep only the text
	if err == nil || errors.Is(err, ErrDamaged) || slices.ContainsFunc(otherCauses, is) {
		return err
	}
	return damaged(file, "%v", err)
}

// noteDamage logs damage and marks the replica's directory. It does nothing for other errors, and for a
// directory that is marked.
func (h *Host) noteDamage(log *slog.Logger, dir string, err error) {
	d, ok := errors.AsType[*damageError](err)
	if !ok || markedDamage(dir) != nil {
		return
	}
	h.damaged.Add(1)
	log.Error("replica is damaged, it is rebuilt from the others", "file", d.file, "error", d.reason)
	path := filepath.Join(dir, damagedFile)
	if os.WriteFile(path, []byte(d.file+"\n"+d.reason+"\n"), 0o600) == nil { // otherwise the next start finds the damage again
		_ = errors.Join(syncPath(path), syncPath(dir))
	}
}

// markedDamage returns the damage that noteDamage has recorded in a directory, or nil.
func markedDamage(dir string) error {
	b, err := os.ReadFile(filepath.Join(dir, damagedFile))
	if err != nil {
		return nil
	}
	file, reason, _ := strings.Cut(strings.TrimSpace(string(b)), "\n")
	return &damageError{file, reason}
}

// fail ends the Raft, unless it has ended.
func (r *Raft) fail(err error) {
	if r.cancel(err); errors.Is(r.Err(), ErrDamaged) {
		r.noted.Do(func() { r.host.noteDamage(r.log, r.dir, r.Err()) })
	}
}

// checkData ends the member and returns ErrDamaged if its Copy has lost data. A group with fewer than three
// voters can't replace one. There the member goes on with what is left; its log is whole, so it may vote.
func (m *member) checkData() error {
	err := m.data.Damage()
	if err == nil {
		return nil
	}
	if voters := m.voters(); m.restored() || len(voters) < 3 && slices.Contains(voters, m.id) {
		return nil
	}
	err = damaged(m.checkpoints.dir, "%v", err)
	m.fail(err)
	return err
}

// noteRead ends the member if a read of the whole Copy, which has returned err, has found damage.
func (m *member) noteRead(err error) {
	if m.checkData() == nil && m.data.Damage() == nil && errors.Is(err, badger.ErrDamaged) { // Badger could not open it again
		m.fail(damaged(m.checkpoints.dir, "%v", err))
	}
}

// stoppingFSM applies nothing after its Raft has failed, because an earlier entry may be missing.
type stoppingFSM struct {
	raft.FSM
	r *Raft
}

// Apply implements raft.FSM.
func (f stoppingFSM) Apply(e *raft.Log) any {
	if err := f.r.Err(); err != nil {
		return err
	}
	return f.FSM.Apply(e)
}

// Snapshot implements raft.FSM.
func (f stoppingFSM) Snapshot() (raft.FSMSnapshot, error) {
	if err := f.r.Err(); err != nil {
		return nil, err
	}
	return f.FSM.Snapshot()
}

// verifySnapshot reads the newest snapshot of a group that is not a shard, or the checkpoint of a shard.
func (r *Raft) verifySnapshot() error {
	if m := r.shard; m != nil {
		want := m.checkpoints.index() // first: the file is written before it changes
		c, err := readCheckpoint(m.checkpoints.dir)
		if err == nil && c.Index < want {
			err = damaged(filepath.Join(m.checkpoints.dir, checkpointFile), "it is missing")
		}
		return err
	}
	newest, err := r.entries.newestSnapshot()
	if err != nil || newest.Index == 0 {
		return err
	}
	return reading(filepath.Join(r.dir, snapshotsDir, newest.ID), func() error {
		if !strings.HasPrefix(newest.ID, fmt.Sprintf("%d-%d-", newest.Term, newest.Index)) {
			return errors.New("meta.json does not match the name")
		}
		_, data, err := r.entries.snapshots.Open(newest.ID) // it verifies the checksum
		if err != nil {
			return err
		}
		_, err = io.Copy(io.Discard, data)
		return errors.Join(err, data.Close())
	})
}

// snapshotsDir is where the library keeps the snapshots of a group that is not a shard.
const snapshotsDir = "snapshots"

// Verify reads the log and the newest snapshot from the disk. If it finds damage, it ends the Raft and returns
// ErrDamaged.
func (r *Raft) Verify() error {
	err := r.entries.verify()
	if err == nil {
		err = r.verifySnapshot()
	}
	if errors.Is(err, ErrDamaged) {
		r.fail(err)
	}
	if failed := r.Err(); failed != nil {
		return failed
	}
	return err
}

// scrub verifies the files regularly, until the Raft ends.
func (r *Raft) scrub() {
	for pause(r.ctx, spread(checkEvery)) {
		if err := r.Verify(); err != nil && r.Err() == nil {
			r.log.Debug("check of a replica is put off", "error", err)
		}
	}
}
