package netloop

import "sync"

const (
	chunkSize = 4 << 10
	// maxSegments bounds one writev.
	maxSegments = 64
)

// output holds the bytes that wait to be written: complete segments, then the chunk that is being
// filled.
//
//	0 <= head <= len(segs); off <= len of the first unwritten piece
type output struct {
	segs  []segment
	head  int    // segments before head are written
	off   int    // how many bytes of segs[head], or of tail if there is none, are written
	tail  []byte // the part of chunk that is being filled; its length is what is used
	chunk *chunk // holds tail; nil if tail has its own array
	n     int    // bytes waiting
}

// segment is a piece of output. Its bytes are in a chunk, which several segments in a row may
// share, or in a payload that is lent until it is written.
type segment struct {
	b     []byte
	chunk *chunk // set on the last segment in the chunk; returns to the pool with it
}

type chunk [chunkSize]byte

var (
	outputPool = sync.Pool{New: func() any { return new(output) }}
	chunkPool  = sync.Pool{New: func() any { return new(chunk) }}
)

// grow makes space for n bytes in tail.
func (o *output) grow(n int) {
	if cap(o.tail)-len(o.tail) >= n {
		return
	}
	o.seal()
	if n <= chunkSize {
		o.chunk = chunkPool.Get().(*chunk)
		o.tail = o.chunk[:0]
	} else {
		o.tail = make([]byte, 0, n)
	}
}

// seal turns tail into a segment, which also returns the chunk to the pool. The segment may be
// empty, if addRef has already cut off everything that was used of the chunk.
func (o *output) seal() {
	if len(o.tail) > 0 || o.chunk != nil {
		o.push(segment{o.tail, o.chunk})
	}
	o.tail, o.chunk = nil, nil
}

// addRef adds ref after the content of tail. The unused rest of the chunk stays tail, so a short
// header before each ref does not cost a chunk.
func (o *output) addRef(ref []byte) {
	if len(ref) == 0 {
		return
	}
	if len(o.tail) > 0 {
		// off counts within the first unwritten piece, which may be tail. It stays first.
		o.push(segment{b: o.tail})
		o.tail = o.tail[len(o.tail):]
	}
	o.push(segment{b: ref})
	o.n += len(ref)
}

// addCopy appends a copy of b.
func (o *output) addCopy(b []byte) {
	for len(b) > 0 {
		o.grow(1)
		k := min(len(b), cap(o.tail)-len(o.tail))
		o.tail = append(o.tail, b[:k]...)
		o.n += k
		b = b[k:]
	}
}

// push appends a segment. It reuses the places of written ones. So the list is never much longer
// than what waits, even if the peer is always behind.
func (o *output) push(s segment) {
	if len(o.segs) == cap(o.segs) && 2*o.head >= len(o.segs) && o.head > 0 {
		left := copy(o.segs, o.segs[o.head:])
		clear(o.segs[left:])
		o.segs, o.head = o.segs[:left], 0
	}
	o.segs = append(o.segs, s)
}

// pieces appends the waiting byte slices to dst, until it has maxSegments.
func (o *output) pieces(dst [][]byte) [][]byte {
	off := o.off
	for i := o.head; i < len(o.segs) && len(dst) < maxSegments; i++ {
		if b := o.segs[i].b[off:]; len(b) > 0 {
			dst = append(dst, b)
		}
		off = 0
	}
	if len(dst) < maxSegments && len(o.tail) > off {
		dst = append(dst, o.tail[off:])
	}
	return dst
}

// first returns the first of the pieces. There must be one.
func (o *output) first() []byte {
	off := o.off
	for _, s := range o.segs[o.head:] {
		if len(s.b) > off {
			return s.b[off:]
		}
		off = 0
	}
	return o.tail[off:]
}

// wrote records that the first n waiting bytes have been written.
func (o *output) wrote(n int) {
	o.n -= n
	n += o.off
	o.off = 0
	for o.head < len(o.segs) {
		s := &o.segs[o.head]
		if n < len(s.b) {
			o.off = n
			return
		}
		n -= len(s.b)
		if s.chunk != nil {
			chunkPool.Put(s.chunk)
		}
		*s = segment{}
		o.head++
	}
	o.segs, o.head = o.segs[:0], 0
	o.off = n
}

// reset returns everything to the pools.
func (o *output) reset() {
	for _, s := range o.segs[o.head:] {
		if s.chunk != nil {
			chunkPool.Put(s.chunk)
		}
	}
	if o.chunk != nil {
		chunkPool.Put(o.chunk)
	}
	clear(o.segs)
	if cap(o.segs) > maxSegments {
		o.segs = nil
	}
	*o = output{segs: o.segs[:0]}
	outputPool.Put(o)
}
