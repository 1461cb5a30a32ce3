package crash

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker/mqtt/packet"
)

// patience limits each wait for the other side. It is long enough for a loaded machine, so only an
// error exceeds it.
const patience = 30 * time.Second

// conn is one Network Connection.
type conn struct {
	// static
	net     net.Conn
	version packet.Version
	frames  chan packet.Frame // closed when the connection has ended
	quit    chan struct{}     // closed by close
	wg      sync.WaitGroup

	err error // why frames was closed; set before it is closed
}

// dial opens a connection to a port of this machine.
func dial(ctx context.Context, address string, v packet.Version) (*conn, error) {
	nc, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	c := &conn{net: nc, version: v, frames: make(chan packet.Frame, 64), quit: make(chan struct{})}
	c.wg.Go(c.read)
	return c, nil
}

// read splits the received data into packets.
func (c *conn) read() {
	defer close(c.frames)
	var have []byte
	buf := make([]byte, 64<<10)
	for {
		n, err := c.net.Read(buf)
		have = append(have, buf[:n]...)
		for {
			f, size, err := packet.ReadFrame(have, packet.MaxPacketSize)
			if err != nil {
				c.err = err
				return
			}
			if size == 0 {
				break
			}
			select {
			case c.frames <- f:
			case <-c.quit:
				return
			}
			have = have[size:] // the frame owns these bytes now
		}
		if err != nil {
			c.err = err
			return
		}
		if len(have) == 0 {
			have = nil
		}
	}
}

// errBroken means that the connection has ended. That does not mean that the server sent anything
// wrong.
var errBroken = errors.New("connection ended")

// write sends packets. All its errors are errBroken.
func (c *conn) write(b []byte) error {
	_ = c.net.SetWriteDeadline(time.Now().Add(patience)) // an error shows in Write
	if _, err := c.net.Write(b); err != nil {
		return fmt.Errorf("%w: %w", errBroken, err)
	}
	return nil
}

// close closes the connection. With reset, data that the server has not read yet may be lost. close
// returns when the goroutines of c have ended.
func (c *conn) close(reset bool) {
	if tcp, ok := c.net.(*net.TCPConn); ok && reset {
		_ = tcp.SetLinger(0) // on error the connection ends normally
	}
	close(c.quit)
	_ = c.net.Close()
	c.wg.Wait()
}

// closed reports whether close has been called.
func (c *conn) closed() bool {
	select {
	case <-c.quit:
		return true
	default:
		return false
	}
}

var errSilent = errors.New("the server does not answer")

// next waits for a packet.
func (c *conn) next(ctx context.Context) (packet.Frame, error) {
	t := time.NewTimer(patience)
	defer t.Stop()
	select {
	case f, ok := <-c.frames:
		if !ok {
			return f, fmt.Errorf("%w: %w", errBroken, c.err)
		}
		return f, nil
	case <-t.C:
		return packet.Frame{}, errSilent
	case <-ctx.Done():
		return packet.Frame{}, ctx.Err()
	}
}
