package push

import (
	"encoding/binary"
	"iter"
	"math"
	"slices"
	"strings"

	"github.com/holdfast-mqtt/holdfast/broker"
)

// The two values of a sheet are rows, one after the other. A delay is in ms since the time in the IDs.
//
//	stored         row, delay, mailbox, number of the entry, size, body, QoS, end in ms since 1970,
//	               length of the Client Identifier (an unsigned varint each), Client Identifier
//	acknowledged   row (1 byte), delay until it was sent, and until it was acknowledged (2 bytes each, big endian)

const (
	usualStoredRow = 24 // bytes, without the Client Identifier
	ackRow         = 5  // bytes
	maxRowDelay    = math.MaxUint16
)

//nolint:gosec // none of the numbers is negative
func appendStoredRow(b []byte, row int, device string, f *fact, made int64) []byte {
	for _, n := range [...]uint64{uint64(row), uint64(f.At - made), f.Mailbox, f.Seq, uint64(f.Size), f.Body, uint64(f.QoS), uint64(f.Expires), uint64(len(device))} {
		b = binary.AppendUvarint(b, n)
	}
	return append(b, device...)
}

//nolint:gosec // the delays are between 0 and maxRowDelay
func appendAckRow(b []byte, row int, sent, acknowledged int64) []byte {
	return binary.BigEndian.AppendUint16(binary.BigEndian.AppendUint16(append(b, byte(row)), uint16(sent)), uint16(acknowledged))
}

// storedRow is a row that was read.
type storedRow struct {
	row    int
	device []byte
	fact
}

// storedRows iterates over the rows in b, up to the first that is damaged.
//
//nolint:gosec // the numbers go back to the types that they had
func storedRows(b []byte, made int64) iter.Seq[storedRow] {
	return func(yield func(storedRow) bool) {
		for len(b) > 0 {
			var n [9]uint64
			for i := range n {
				var width int
				if n[i], width = binary.Uvarint(b); width <= 0 {
					return
				}
				b = b[width:]
			}
			f := fact{At: made + int64(n[1]), Mailbox: n[2], Seq: n[3], Size: int(n[4]), Body: n[5], QoS: byte(n[6]), Expires: int64(n[7])}
			if n[8] > uint64(len(b)) || !yield(storedRow{int(n[0]), b[:n[8]], f}) {
				return
			}
			b = b[n[8]:]
		}
	}
}

// readRow returns what the values of a sheet say about one row. h is nil if there is no such row.
func readRow(stored, acks []byte, row int, made int64) (device string, h *history) {
	for r := range storedRows(stored, made) {
		if r.row == row {
			device, h = string(r.device), new(history)
			h.learn(stepStored, &r.fact)
		}
	}
	for r := range slices.Chunk(acks, ackRow) {
		if h != nil && len(r) == ackRow && int(r[0]) == row {
			sent, at := binary.BigEndian.Uint16(r[1:]), binary.BigEndian.Uint16(r[3:])
			h.learn(stepEnded, &fact{End: Acknowledged, Sent: made + int64(sent), At: made + int64(at)})
		}
	}
	return device, h
}

// factsIn returns how many facts a value below r/ holds: one, unless it belongs to a sheet.
func factsIn(v broker.Value) (n int) {
	switch {
	case strings.Count(v.Key, "/") > 1:
		return 1
	case step(v.Key[len(v.Key)-1]) == stepEnded:
		return len(v.Value) / ackRow
	}
	for range storedRows(v.Value, 0) {
		n++
	}
	return n
}
