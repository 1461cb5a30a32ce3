package replica

import (
	"encoding/binary"
	"hash/crc32"

	"github.com/hashicorp/raft-wal/segment"
)

// A file of raft-wal is a header and frames. A frame is a kind, three zeros, a length (4 bytes, little
// endian) and that many bytes, padded to a multiple of 8. Each write is one batch of frames. It ends with
// a commit frame, which has a CRC-32C of the batch in place of a length. The last batch of a full file has
// an index frame. The library verifies only the last batch that it can reach in the newest file.
const (
	fileHeaderLen  = 32
	frameHeaderLen = 8
)

// batches describes consecutive whole batches.
type batches struct {
	end     int    // offset behind the last one
	entries uint64 // how many they have
	indexAt uint64 // offset of the index's content; 0 if there is none
}

// wholeBatches returns the whole batches at the start of a file.
func wholeBatches(file []byte) (all batches) {
	for all.indexAt == 0 {
		b, ok := readBatch(file, all.end)
		if !ok {
			break
		}
		all = batches{b.end, all.entries + b.entries, b.indexAt}
	}
	return all
}

// readBatch reads the batch at an offset, and reports whether it is whole.
func readBatch(file []byte, start int) (b batches, ok bool) {
	for at := uint64(max(start, fileHeaderLen)); at+frameHeaderLen <= uint64(len(file)); {
		kind, n := binary.LittleEndian.Uint32(file[at:]), binary.LittleEndian.Uint32(file[at+4:])
		switch kind {
		case uint32(segment.FrameEntry):
			b.entries++
		case uint32(segment.FrameIndex):
			b.indexAt = at + frameHeaderLen
		case uint32(segment.FrameCommit):
			b.end = int(at) + frameHeaderLen
			return b, n == crc32.Checksum(file[start:at], castagnoli)
		default:
			return b, false
		}
		at += frameHeaderLen + (uint64(n)+7)&^7
	}
	return b, false
}

// hasLaterBatch reports whether a whole batch follows a broken one, which begins at an offset with the entry
// next. A batch is written only when the one before is on the disk, so no crash leaves that.
func hasLaterBatch(file []byte, broken int, next uint64) bool {
	tries := 64 // payloads may look like frames
	for at := broken + 2*frameHeaderLen; at+frameHeaderLen < len(file) && tries > 0; at += frameHeaderLen {
		if binary.LittleEndian.Uint32(file[at:]) != uint32(segment.FrameEntry) {
			continue
		}
		index, _ := binary.Uvarint(file[at+frameHeaderLen:]) // an entry begins with it
		if index <= next || index > next+uint64(at-broken)/frameHeaderLen ||
			binary.LittleEndian.Uint32(file[at-frameHeaderLen:]) != uint32(segment.FrameCommit) {
			continue
		}
		if _, ok := readBatch(file, at); ok {
			return true
		}
		tries--
	}
	return false
}
