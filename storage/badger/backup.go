package badger

import (
	"context"
	"errors"
	"fmt"
	"io"

	bdb "github.com/dgraph-io/badger/v4"
)

// Backup writes a consistent snapshot of everything stored to w, while the Store keeps working. It
// includes all writes handed over before the call. Backup blocks until it has finished or ctx ends.
//
// Data that the disk has damaged is left out. The backup is usable all the same, but Backup returns
// ErrDamaged until somebody has dealt with the damage.
func (s *Store) Backup(ctx context.Context, w io.Writer) error {
	err := s.tool(ctx, "backup", func(txn *bdb.Txn) error { return s.backup(ctx, txn, w) })
	if err != nil {
		return fmt.Errorf("backup: %w", err)
	}
	return nil
}

// backup writes all that txn sees to w.
func (s *Store) backup(ctx context.Context, txn *bdb.Txn, w io.Writer) error {
	p := progress{s: s, ctx: ctx, what: "backup"}
	if err := s.scrub.all(p.ended); err != nil {
		return err
	}
	b, unread := newBackupWriter(w), 0
	it := iterate(txn, nil)
	defer it.Close()
	for it.Rewind(); it.Valid(); it.Next() {
		if err := p.step(); err != nil {
			return err
		}
		item := it.Item()
		var written error
		err := readValue(item, func(value []byte) error {
			written = b.add(frame{key: item.Key(), value: value, until: item.ExpiresAt()})
			return nil
		})
		switch {
		case errors.Is(err, errLost):
			s.lose(item.Key())
		case err != nil:
			s.corrupt(item.Key(), err)
			unread++
		}
		if written != nil {
			return written
		}
	}
	if err := b.end(); err != nil {
		return err
	}
	if unread > 0 {
		return fmt.Errorf("%w: %d values can't be read", ErrDamaged, unread)
	}
	return s.scrub.err()
}

// tool runs a long read of the whole database for an operator. walk reads its own snapshot on the
// caller's goroutine, so that it does not occupy one of the Store's readers. walk must watch ctx
// itself.
func (s *Store) tool(ctx context.Context, what string, walk func(txn *bdb.Txn) error) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	if s.copy != nil {
		return s.copy.view(nil, walk)
	}
	snaps := make(chan *snapshot, 1)
	var err error
	s.read(op{}, what, func(snap *snapshot) error {
		snaps <- snap.hold()
		return nil
	}, func(e error) {
		if err = e; e != nil {
			close(snaps)
		}
	})
	snap := <-snaps
	if snap == nil {
		return err
	}
	s.tools.RLock()
	defer s.tools.RUnlock()
	defer snap.release()
	p := progress{s: s, ctx: ctx}
	if err := p.step(); err != nil {
		return err
	}
	return guard(func() error { return walk(snap.txn) })
}

// progress counts the keys that a walk has read, and ends the walk early if necessary.
type progress struct {
	s    *Store
	ctx  context.Context // of the walk; stored because step is called for every key
	what string
	keys uint64
}

// progressKeys is the number of keys between two calls of Options.Progress.
const progressKeys = 100_000

// ended returns an error if the walk must stop: its context has ended or the Store is closed.
func (p *progress) ended() error {
	if err := p.ctx.Err(); err != nil {
		return err
	}
	if p.s.isClosed() {
		return ErrClosed
	}
	return nil
}

// step counts a key. It returns an error if the walk must stop.
func (p *progress) step() error {
	if err := p.ended(); err != nil {
		return err
	}
	if p.keys++; p.keys%progressKeys == 0 && p.s.opts.Progress != nil {
		p.s.opts.Progress(p.what, p.keys)
	}
	return nil
}
