package badger

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"time"

	bdb "github.com/dgraph-io/badger/v4"

	"github.com/holdfast-mqtt/holdfast/broker"
)

// Sharding tells RestoreShards where things go. In a set of shards, bit n stands for shard n.
type Sharding struct {
	// Dirs has a directory for each shard, 64 at most. They must be empty.
	Dirs []string
	// Scratch is a directory that does not exist. It holds a single node's data while that is divided.
	Scratch string
	// Session and Retained return the shard for a part of a single node's data, and Value a set of shards.
	// All calls of Value come first.
	Session  func(key broker.SessionKey) int
	Retained func(topicName string) int
	Value    func(app, key string, value []byte) uint64
	// Shared gets the values that a cluster has kept outside its shards.
	Shared func(key string, value []byte)
}

// RestoreShards fills the directories of a new cluster's shards. r is the backup of a single node, or of
// a cluster with as many shards. After an error the caller must remove the directories.
//
// To divide a single node's data it needs about 40 bytes of memory for each Session, and for each
// message that several Sessions share.
func RestoreShards(ctx context.Context, r io.Reader, to Sharding) error {
	s := splitter{to: to}
	defer os.RemoveAll(to.Scratch)
	err := readBackup(r, func(f frame) error { return s.add(ctx, f) })
	if err == nil && s.whole != nil {
		err = s.divide(ctx)
	}
	if err == nil && len(s.shards) != len(to.Dirs) {
		err = fmt.Errorf("%w: it lacks shards", ErrBackup)
	}
	for _, f := range append(s.shards, s.whole) {
		if f != nil {
			err = f.close(err)
		}
	}
	return err
}

// splitter is the state of RestoreShards.
type splitter struct {
	to      Sharding
	cluster bool    // it reads the backup of a cluster
	whole   *filler // a single node's data; its mailboxes come before the Sessions that say where they go
	shards  []*filler

	clock     *clock
	mailboxes map[broker.Mailbox]uint64 // sets of shards
	bodies    map[uint64]uint64
}

func (s *splitter) add(ctx context.Context, f frame) (err error) {
	if s.whole == nil && !s.cluster {
		if s.cluster = bytes.Equal(f.key, shardsKey); !s.cluster {
			if s.whole, err = openFiller(s.to.Scratch, memTableSize); err != nil {
				return err
			}
		} else if n := decodeOr0(f.value); n != uint64(len(s.to.Dirs)) {
			return fmt.Errorf("%w with %d shards, not %d", ErrClusterBackup, n, len(s.to.Dirs))
		}
	}
	switch {
	case bytes.Equal(f.key, highKey), bytes.Equal(f.key, shardsKey): // the new log starts from the beginning
	case !s.cluster:
		return s.whole.add(ctx, f)
	case bytes.Equal(f.key, nextShardKey):
		return s.nextShard()
	case len(s.shards) > 0:
		return s.shards[len(s.shards)-1].add(ctx, f)
	case bytes.HasPrefix(f.key, sharedPrefix):
		s.to.Shared(string(f.key[len(sharedPrefix):]), f.value)
	default:
		return fmt.Errorf("%w: it has a key outside all shards", ErrBackup)
	}
	return nil
}

func (s *splitter) nextShard() error {
	if len(s.shards) == len(s.to.Dirs) {
		return fmt.Errorf("%w: it has too many shards", ErrBackup)
	}
	f, err := openFiller(s.to.Dirs[len(s.shards)], copyMemTable)
	if err == nil {
		s.shards = append(s.shards, f)
	}
	return err
}

// divide copies each key of a single node to its shards. Tombstones and their mailboxes stay behind.
func (s *splitter) divide(ctx context.Context) error {
	err := s.whole.flush()
	for err == nil && len(s.shards) < len(s.to.Dirs) {
		err = s.nextShard()
	}
	s.clock, s.mailboxes, s.bodies = newClock(time.Now(), 0, 0), make(map[broker.Mailbox]uint64), make(map[uint64]uint64)
	// What refers to something comes before it.
	for _, kind := range []byte{kindMeta, kindValue, kindRetained, kindLongRetained, kindSession, kindLongSession, kindMailbox, kindLog, kindBody} {
		if err == nil {
			err = s.whole.db.View(func(txn *bdb.Txn) error { return s.divideKind(ctx, txn, kind) })
		}
	}
	return err
}

func (s *splitter) divideKind(ctx context.Context, txn *bdb.Txn, kind byte) error {
	it := iterate(txn, []byte{kind})
	defer it.Close()
	for it.Rewind(); it.Valid(); it.Next() {
		value, err := it.Item().ValueCopy(nil)
		if err != nil {
			return err
		}
		f := frame{key: it.Item().KeyCopy(nil), value: value, until: it.Item().ExpiresAt()}
		homes, err := s.homes(f.key, value)
		if err != nil { // a node skips it, and a check reports it, as they did before
			homes = 1
		}
		for n, shard := range s.shards {
			if homes&(1<<n) == 0 {
				continue
			}
			if err := shard.add(ctx, f); err != nil {
				return err
			}
		}
	}
	return nil
}

// homes returns the set of shards that need a key.
func (s *splitter) homes(key, value []byte) (uint64, error) {
	const all = ^uint64(0)
	switch key[0] {
	case kindValue:
		app, name, err := splitName(key)
		return s.to.Value(app, name, value), err
	case kindRetained, kindLongRetained:
		_, m, err := (&Store{clock: s.clock}).retained(key, value)
		if err != nil {
			return 0, err
		}
		return 1 << s.to.Retained(m.TopicName), nil
	case kindSession, kindLongSession:
		k, r, err := s.clock.record(key, value)
		if err != nil {
			return 0, err
		}
		s.mailboxes[r.Mailbox] = 1 << s.to.Session(k)
		return s.mailboxes[r.Mailbox], nil
	case kindMailbox:
		mb, kind, _, err := splitMailbox(key)
		if kind == mailboxEntry {
			e, _ := decodeEntry(value) // a corrupt one stays with its mailbox
			s.bodies[e.body] |= s.mailboxes[mb]
		}
		return s.mailboxes[mb], err
	case kindLog:
		body, _, err := decodeReference(value)
		s.bodies[body] = all
		return all, err
	case kindBody:
		body, err := numberOf(key)
		return s.bodies[body], err
	}
	return all, nil
}
