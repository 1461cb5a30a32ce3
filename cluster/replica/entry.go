package replica

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"time"

	"github.com/hashicorp/raft"
)

// The commands in the log of a shard.
const (
	commandBegin = iota + 1 // a Tenure begins; the entry's index is its Term
	commandBatch            // writes of the Store
	commandEnd              // the Tenure has ended, so the next one need not wait for its lease
)

// A command is one entry, or several if it has more than partBytes. It takes effect with the last one.
const (
	partBytes = 256 << 10
	maxParts  = 8 << 10
)

// header describes an entry. The entry's Extensions are a CRC-32C (4 bytes, big endian) of all that
// follows and of its Data, and then these fields as uvarints.
type header struct {
	command     uint64
	term        uint64 // the command counts only if Raft has appended it in this term
	part, parts uint64 // part < parts

	// If horizon is not 0, the command is an empty batch at which replicas are compared. They leave out what expires
	// by then, in seconds since 1970. 0 is not written, and releases without comparisons ignore the field.
	horizon uint64
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func checksum(e *raft.Log) uint32 {
	return crc32.Update(crc32.Checksum(e.Extensions[crc32.Size:], castagnoli), castagnoli, e.Data)
}

// entriesOf returns the entries of a command. They point into data.
func entriesOf(h header, data []byte) []raft.Log {
	entries := make([]raft.Log, max((len(data)+partBytes-1)/partBytes, 1))
	for i := range entries {
		c := codec{b: make([]byte, crc32.Size, 16)}
		h.part, h.parts = uint64(i), uint64(len(entries))
		c.header(&h)
		entries[i] = raft.Log{Extensions: c.b, Data: data[i*partBytes : min((i+1)*partBytes, len(data))]}
		binary.BigEndian.PutUint32(c.b, checksum(&entries[i]))
	}
	return entries
}

func (c *codec) header(h *header) {
	c.numbers(&h.command, &h.term, &h.part, &h.parts)
	if h.horizon != 0 || c.reading && len(c.b) > 0 {
		c.numbers(&h.horizon)
	}
}

// headerOf verifies an entry and returns its header.
func headerOf(e *raft.Log) (h header, err error) {
	if len(e.Extensions) < crc32.Size || binary.BigEndian.Uint32(e.Extensions) != checksum(e) {
		return h, fmt.Errorf("entry %d has a wrong checksum", e.Index)
	}
	c := codec{b: e.Extensions[crc32.Size:], reading: true}
	c.header(&h)
	if c.bad || h.command < commandBegin || h.command > commandEnd || h.part >= h.parts || h.parts > maxParts || len(e.Data) > partBytes {
		return h, fmt.Errorf("entry %d has an unknown format", e.Index)
	}
	return h, nil
}

// raft-wal does not verify what it reads, and its format has no place for a checksum. So a stored entry of any
// kind has one in place of the time at which it was appended, which nothing uses: as seconds after stampBase.
const stampBase = 1 << 36

// stamp returns the AppendedAt with which an entry is stored.
func stamp(e *raft.Log) time.Time {
	sum := crc32.Update(uint32(e.Term)^uint32(e.Term>>32)^uint32(e.Type)<<24, castagnoli, e.Extensions)
	return time.Unix(stampBase+int64(crc32.Update(sum, castagnoli, e.Data)), 0).UTC()
}

// verifyStored verifies an entry that was read for an index. Earlier releases have stored real times.
func verifyStored(e *raft.Log, index uint64) error {
	if e.Index != index || e.AppendedAt.Unix() >= stampBase && !e.AppendedAt.Equal(stamp(e)) {
		return fmt.Errorf("entry %d has a wrong checksum", index)
	}
	return nil
}
