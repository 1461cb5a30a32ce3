package mqttlink

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"
)

// wire is the Network Connection as Paho's clients see it. They get only packets that the screen has
// passed, and never a failure: that ends ctx instead, and from then on reads block and writes are
// discarded until Close. Paho's calls can block for long if it loses its connection during them.
type wire struct {
	net.Conn // the socket
	ctx      context.Context
	fail     context.CancelCauseFunc // ends ctx

	screen *screen
	unread []byte // the rest of the packet that Paho is reading
	output chan []byte
	turn   chan struct{} // holds a value while somebody writes a packet
	closed chan struct{}
	close  sync.Once
}

func (w *wire) Read(p []byte) (int, error) {
	if len(w.unread) == 0 {
		var err error
		if w.unread, err = w.screen.next(); err != nil {
			w.fail(err)
			<-w.closed
			return 0, net.ErrClosed
		}
	}
	n := copy(p, w.unread)
	w.unread = w.unread[n:]
	return n, nil
}

func (w *wire) Write(p []byte) (int, error) {
	put(w.ctx, w.output, bytes.Clone(p))
	return len(p), nil
}

// Lock and Unlock are called by the client for MQTT 5, which writes a packet in several parts.
func (w *wire) Lock()   { w.turn <- struct{}{} }
func (w *wire) Unlock() { <-w.turn }

// flush writes the output to stream until ctx ends, as many packets at once as there are.
func (w *wire) flush(stream io.Writer) {
	buffer := bufio.NewWriterSize(stream, chunk)
	for {
		p, err := await(w.ctx, w.output)
		if err == nil {
			_, err = buffer.Write(p)
		}
		if err == nil && len(w.output) == 0 {
			err = buffer.Flush()
		}
		if errors.Is(err, errHungUp) { // a DISCONNECT that says why may be unread
			_ = sleep(w.ctx, time.Second)
		}
		if err != nil {
			w.fail(err)
			return
		}
	}
}

func (w *wire) Close() error {
	w.close.Do(func() { close(w.closed) })
	return nil
}

// SetDeadline and SetWriteDeadline do nothing: the deadlines are those of patient.
func (*wire) SetDeadline(time.Time) error      { return nil }
func (*wire) SetWriteDeadline(time.Time) error { return nil }

// chunk is how many bytes are read or written at once.
const chunk = 16 << 10

// patient reads and writes as long as there is progress, however slow, and names the errors.
type patient struct {
	socket   net.Conn
	stream   io.ReadWriter
	patience time.Duration
}

func (c patient) Read(p []byte) (int, error) {
	_ = c.socket.SetReadDeadline(time.Now().Add(c.patience)) // if it fails, so does Read
	n, err := c.stream.Read(p)
	return n, named(err, errSilent)
}

func (c patient) Write(p []byte) (written int, err error) {
	for part := range slices.Chunk(p, chunk) {
		_ = c.socket.SetWriteDeadline(time.Now().Add(c.patience)) // if it fails, so does Write
		n, err := c.stream.Write(part)
		if written += n; err != nil {
			return written, named(err, errNotReading)
		}
	}
	_ = c.socket.SetWriteDeadline(time.Time{}) // TLS and WebSocket also write while they read
	return written, nil
}

func named(err, timeout error) error {
	switch {
	case errors.Is(err, os.ErrDeadlineExceeded):
		return timeout
	case errors.Is(err, io.EOF), errors.Is(err, syscall.ECONNRESET), errors.Is(err, syscall.EPIPE):
		return errHungUp
	}
	return err
}
