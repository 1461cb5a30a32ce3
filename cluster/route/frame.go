package route

import (
	"encoding/binary"
	"errors"
	"unsafe"
)

// Kinds of frames; see the package comment.
const (
	framePing = 1 + iota
	framePong
	frameLease
	frameBegin
	frameChange
	frameReady
	frameGone
	frameHave
	frameParcel
	frameQuery
	frameAnswer
	frameConfirm
	frameWant
	frameCopy
	frameCopyRoute
	frameCopyEnd
	framePipelined
)

// quorumVersion is the first version of the links with quorums, and with the frames from frameConfirm on.
const quorumVersion = 2

const (
	lengthSize = 4
	maxFrame   = 257 << 20 // MQTT's largest packet, and its addresses
)

var errMalformed = errors.New("malformed frame")

// sink takes the frames for one connection. Each begin must be followed by end, without blocking in between.
type sink interface {
	// begin returns a slice to which the fields of a frame are appended.
	begin(kind byte) []byte
	end(b []byte)
	// waiting returns how many bytes are not written yet.
	waiting() int
	// version returns the version of the link.
	version() int
}

// put sends a frame that consists of numbers.
func put(to sink, kind byte, numbers ...uint64) { to.end(appendNumbers(to.begin(kind), numbers...)) }

func appendNumbers(b []byte, numbers ...uint64) []byte {
	for _, n := range numbers {
		b = binary.AppendUvarint(b, n)
	}
	return b
}

func appendText[T string | []byte](b []byte, texts ...T) []byte {
	for _, s := range texts {
		b = append(binary.AppendUvarint(b, uint64(len(s))), s...)
	}
	return b
}

func flagIf(set bool, flag uint64) uint64 {
	if set {
		return flag
	}
	return 0
}

// fields reads the fields of a frame. After the first fault it returns zero values.
type fields struct {
	b   []byte
	err error
}

func (f *fields) fail() { f.b, f.err = nil, errMalformed }

func (f *fields) number() uint64 {
	n, size := binary.Uvarint(f.b)
	if size <= 0 {
		f.fail()
		return 0
	}
	f.b = f.b[size:]
	return n
}

// below reads a number that must be less than limit.
func (f *fields) below(limit int) int {
	n := f.number()
	if n >= uint64(limit) {
		f.fail()
		return 0
	}
	return int(n)
}

// bytes returns a part of the frame, without a copy.
func (f *fields) bytes() []byte {
	n := f.number()
	if n > uint64(len(f.b)) {
		f.fail()
		return nil
	}
	b := f.b[:n:n]
	f.b = f.b[n:]
	return b
}

// borrowed returns a string that is valid as long as the frame.
func (f *fields) borrowed() string {
	b := f.bytes()
	return unsafe.String(unsafe.SliceData(b), len(b))
}

func (f *fields) text() string { return string(f.bytes()) }
