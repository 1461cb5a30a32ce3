package replica

import (
	"bufio"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/holdfast-mqtt/holdfast/cluster/shard"
)

// Sizes in bytes.
const (
	frameHead = 4
	maxFrame  = 32 << 20
	maxAnswer = 64 << 10
	piece     = 256 << 10 // so much must pass within a conn's limit, and is allocated before it has arrived
)

// conn carries frames: a length (4 bytes, big endian) and that many bytes. A stream is a series of
// frames that ends with an empty one. One goroutine uses a conn at a time.
type conn struct {
	socket net.Conn
	in     *bufio.Reader
	out    []byte        // memory for the next frame
	limit  time.Duration // for each piece
	detach func() bool
}

// newConn returns a conn that is closed when ctx ends.
func newConn(ctx context.Context, socket net.Conn, limit time.Duration) *conn {
	return &conn{socket: socket, in: bufio.NewReader(socket), limit: limit, detach: context.AfterFunc(ctx, func() { socket.Close() })}
}

func (c *conn) close() {
	c.detach()
	c.socket.Close()
}

// frame returns an empty frame. The caller appends to it and passes it to send.
func (c *conn) frame() []byte { return append(c.out[:0], make([]byte, frameHead)...) }

func (c *conn) send(frame []byte) error {
	binary.BigEndian.PutUint32(frame, uint32(len(frame)-frameHead))
	if cap(frame) <= piece {
		c.out = frame
	}
	for p := range slices.Chunk(frame, piece) {
		_ = c.socket.SetWriteDeadline(time.Now().Add(c.limit)) // Write reports a closed socket
		if _, err := c.socket.Write(p); err != nil {
			return err
		}
	}
	return nil
}

// idle waits for the next frame without a limit.
func (c *conn) idle() error {
	_ = c.socket.SetReadDeadline(time.Time{}) // Peek reports a closed socket
	_, err := c.in.Peek(1)
	return err
}

// receive reads a frame of at most that many bytes. The caller owns it.
func (c *conn) receive(most int) ([]byte, error) {
	var head [frameHead]byte
	if err := c.fill(head[:]); err != nil {
		return nil, err
	}
	size := binary.BigEndian.Uint32(head[:])
	if size > uint32(most) {
		return nil, fmt.Errorf("%w: a frame of %d bytes", errMalformed, size)
	}
	var b []byte
	for at := 0; at < int(size); at = len(b) {
		b = append(b, make([]byte, min(int(size)-at, piece))...)
		if err := c.fill(b[at:]); err != nil {
			return nil, err
		}
	}
	return b, nil
}

func (c *conn) fill(b []byte) error {
	if c.in.Buffered() < len(b) {
		_ = c.socket.SetReadDeadline(time.Now().Add(c.limit)) // Read reports a closed socket
	}
	_, err := io.ReadFull(c.in, b)
	if err == io.EOF {
		return io.ErrUnexpectedEOF
	}
	return err
}

// streamPiece is the size of a stream's frames.
const streamPiece = 64 << 10

// streamWriter writes a stream.
type streamWriter struct {
	c    *conn
	pace func(bytes int) bool // if not nil, waits before each frame; false ends the stream
}

// stream begins a stream. Its reader may pause for c.limit, which is longer than links allow by themselves.
func (c *conn) stream(pace func(bytes int) bool) streamWriter {
	if link, ok := c.socket.(interface{ AllowPauses() }); ok {
		link.AllowPauses()
	}
	return streamWriter{c, pace}
}

// Write implements io.Writer.
func (w streamWriter) Write(b []byte) (n int, err error) {
	for p := range slices.Chunk(b, streamPiece) {
		if w.pace != nil && !w.pace(len(p)) {
			return n, errClosed
		}
		if err := w.c.send(append(w.c.frame(), p...)); err != nil {
			return n, err
		}
		n += len(p)
	}
	return n, nil
}

func (w streamWriter) end() error { return w.c.send(w.c.frame()) }

// streamReader reads a stream.
type streamReader struct {
	c    *conn
	rest []byte
	err  error
}

// Read implements io.Reader.
func (r *streamReader) Read(b []byte) (int, error) {
	if len(r.rest) == 0 && r.err == nil {
		if r.rest, r.err = r.c.receive(piece); r.err == nil && len(r.rest) == 0 {
			r.err = io.EOF
		}
	}
	n := copy(b, r.rest)
	r.rest = r.rest[n:]
	return n, r.err
}

// accept calls serve for each connection, on a goroutine of its own, for at most perPeer connections of
// a node at a time. When ctx ends, it closes l and the connections, and waits for these calls.
func accept(ctx context.Context, l net.Listener, perPeer int, limit time.Duration, serve func(*conn)) {
	var running sync.WaitGroup
	defer running.Wait()
	running.Go(func() {
		<-ctx.Done()
		l.Close()
	})
	places := make(map[string]chan struct{})
	for {
		socket, err := l.Accept()
		if err != nil {
			return
		}
		peer := shard.PeerOf(socket)
		if places[peer] == nil {
			places[peer] = make(chan struct{}, perPeer)
		}
		taken := places[peer]
		select {
		case taken <- struct{}{}:
			running.Go(func() {
				c := newConn(ctx, socket, limit)
				serve(c)
				c.close()
				<-taken
			})
		default:
			socket.Close()
		}
	}
}
