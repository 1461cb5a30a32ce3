package route

import (
	"encoding/binary"
	"errors"
	"net"
	"slices"
	"sync"
	"time"
)

const (
	// silence is how long a peer may send nothing before its connection counts as lost.
	silence = 4 * time.Second
	// deafness is how long it may read nothing. One message to a million Sessions keeps it busy for seconds.
	deafness = time.Minute
	// bufferSize is how many bytes are read or written at a time, and kept for that.
	bufferSize = 256 << 10
	// maxUnwritten is the number of waiting bytes at which a connection is closed. The bounds of the outboxes
	// are usually reached long before.
	maxUnwritten = 512 << 20
)

var errUnread = errors.New("the peer reads too slowly")

// wire is a connection that carries frames. It is a sink for any goroutine.
type wire struct {
	conn   net.Conn
	speaks int // the version of the link
	wake   chan struct{}
	ended  chan struct{}

	mu      sync.Mutex // innermost
	out     []byte
	writing int   // bytes that the writer has taken
	err     error // why it has ended
}

func newWire(c net.Conn) *wire {
	w := &wire{conn: c, speaks: quorumVersion, wake: make(chan struct{}, 1), ended: make(chan struct{})}
	if c, ok := c.(interface{ Version() int }); ok { // else it leads to this node itself
		w.speaks = c.Version()
	}
	return w
}

func (w *wire) version() int { return w.speaks }

func (w *wire) begin(kind byte) []byte {
	w.mu.Lock()
	return append(w.out, 0, 0, 0, 0, kind)
}

func (w *wire) end(b []byte) {
	at := len(w.out)
	binary.BigEndian.PutUint32(b[at:], uint32(len(b)-at-lengthSize))
	if at > maxUnwritten {
		w.failLocked(errUnread)
	}
	if w.err == nil {
		w.out = b
	}
	w.mu.Unlock()
	if at == 0 {
		select {
		case w.wake <- struct{}{}:
		default:
		}
	}
}

func (w *wire) waiting() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.out) + w.writing
}

// fail makes run end. It does not block, and returns the first reason that it was given.
func (w *wire) fail(err error) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.failLocked(err)
	return w.err
}

func (w *wire) failLocked(err error) {
	if w.err == nil {
		w.err, w.out = err, nil
		close(w.ended)
	}
}

// run serves the connection until it fails, and closes it. take gets each frame, which is valid during the
// call. pause, unless nil, is called when all frames that have arrived are taken.
func (w *wire) run(take func(kind byte, f *fields) error, pause func()) error {
	var both sync.WaitGroup
	both.Go(func() { _ = w.fail(w.write()) })
	both.Go(func() { _ = w.fail(w.read(take, pause)) })
	<-w.ended
	_ = w.conn.Close()
	both.Wait()
	return w.fail(net.ErrClosed)
}

func (w *wire) write() error {
	var b []byte
	for {
		select {
		case <-w.wake:
		case <-w.ended:
			return net.ErrClosed
		}
		w.mu.Lock()
		b, w.out, w.writing = w.out, b[:0], len(w.out)
		w.mu.Unlock()
		for piece := range slices.Chunk(b, bufferSize) {
			_ = w.conn.SetWriteDeadline(time.Now().Add(deafness))
			if _, err := w.conn.Write(piece); err != nil {
				return err
			}
		}
		w.mu.Lock()
		w.writing = 0
		w.mu.Unlock()
		if cap(b) > 4*bufferSize {
			b = nil
		}
	}
}

// read cuts the input into frames. Its memory grows with what has arrived, not with what a length claims.
func (w *wire) read(take func(kind byte, f *fields) error, pause func()) error {
	buf := make([]byte, 0, bufferSize)
	var f fields
	for {
		buf = slices.Grow(buf, bufferSize/4)
		_ = w.conn.SetReadDeadline(time.Now().Add(silence))
		n, err := w.conn.Read(buf[len(buf):cap(buf)])
		if err != nil {
			return err
		}
		buf = buf[:len(buf)+n]
		rest := buf
		for len(rest) >= lengthSize {
			size := binary.BigEndian.Uint32(rest)
			if size == 0 || size > maxFrame {
				return errMalformed
			}
			if len(rest) < lengthSize+int(size) {
				break
			}
			f = fields{b: rest[lengthSize+1 : lengthSize+size]}
			if err := take(rest[lengthSize], &f); err != nil {
				return err
			}
			rest = rest[lengthSize+size:]
		}
		if len(rest) < len(buf) {
			if cap(buf) > 8*bufferSize {
				buf = make([]byte, 0, bufferSize)
			}
			buf = append(buf[:0], rest...)
		}
		if pause != nil {
			pause()
		}
	}
}
