package route

import (
	"context"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"os"
	"slices"
	"time"

	"github.com/holdfast-mqtt/holdfast/cluster/shard"
)

// savePause is the least time between two writes of the positions while subscriptions wait for them.
const savePause = 5 * time.Millisecond

// Disk keeps one small record across restarts. All its versions have the same length.
type Disk interface {
	// Load returns the record, or what is left of it.
	Load() []byte
	// Save replaces the record, and blocks until it is durable. A crash meanwhile may damage it.
	Save(record []byte) error
}

type noDisk struct{}

func (noDisk) Load() []byte      { return nil }
func (noDisk) Save([]byte) error { return nil }

// File is a Disk at a path. It is written in place, which also works when the disk is full.
type File string

// Load implements Disk.
func (f File) Load() []byte {
	record, _ := os.ReadFile(string(f)) // a node without a record is no witness, which is safe
	return record
}

// Save implements Disk.
func (f File) Save(record []byte) error {
	file, err := os.OpenFile(string(f), os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	_, err = file.Write(record)
	return errors.Join(err, file.Truncate(int64(len(record))), file.Sync(), file.Close())
}

// positions is what a node must remember of its table after a restart. The record has witness, the term and
// version of each shard (8 bytes each), and their CRC-32 (4), all big endian.
type positions struct {
	witness  shard.Set
	reported []position // by shard
}

func (p positions) encode() []byte {
	b := binary.BigEndian.AppendUint64(nil, uint64(p.witness))
	for _, at := range p.reported {
		b = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(b, at.term), at.version)
	}
	return binary.BigEndian.AppendUint32(b, crc32.ChecksumIEEE(b))
}

// decodePositions returns those of a new node if the record is missing or damaged.
func decodePositions(b []byte, shards int) positions {
	p, end := positions{reported: make([]position, shards)}, 8+16*shards
	if len(b) != end+4 || crc32.ChecksumIEEE(b[:end]) != binary.BigEndian.Uint32(b[end:]) {
		return p
	}
	p.witness = shard.Set(binary.BigEndian.Uint64(b)) & shard.All(shards)
	for n := range p.reported {
		p.reported[n] = position{binary.BigEndian.Uint64(b[8+16*n:]), binary.BigEndian.Uint64(b[16+16*n:])}
	}
	return p
}

// keepPositions saves the positions when they have changed, until ctx ends. Subscriptions wait for that only while
// a node is missing, so otherwise it is done once a tick.
func (r *Router) keepPositions(ctx context.Context) {
	failing := false
	for pause := time.Duration(0); sleep(ctx, pause); {
		select {
		case <-r.unsaved:
		case <-ctx.Done():
			return
		}
		r.mu.RLock()
		p, old, missing := r.table.positions(), r.table.saved, len(r.uplinks) < len(r.table.members)
		r.mu.RUnlock()
		if pause = 0; p.witness == old.witness && slices.Equal(p.reported, old.reported) {
			continue
		}
		err := r.cfg.Disk.Save(p.encode())
		if err == nil {
			r.reportSaved(p)
		} else if !failing {
			r.cfg.Log.Error("route_state_not_saved", "error", err)
		}
		if pause, failing = tick, err != nil; missing && !failing {
			pause = savePause
		}
	}
}

// reportSaved tells the leaders that p is on disk.
func (r *Router) reportSaved(p positions) {
	r.mu.Lock()
	defer r.mu.Unlock()
	var changed shard.Set
	for n, at := range p.reported {
		if at != r.table.saved.reported[n] {
			changed |= shard.Only(n)
		}
	}
	r.table.saved = p
	leads := r.leads()
	for u := range r.uplinks {
		r.table.report(&u.feed, changed, leads)
	}
}
