package conn

import (
	"context"
	"os"
	"slices"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker/mqtt/packet"
)

const (
	maxOutput = 64       // packets that wait to be written; whoever has another one blocks
	writeSize = 32 << 10 // bytes in one write
)

// output is a packet that waits to be written.
type output struct {
	data    []byte        // owned by the writing goroutine
	written chan struct{} // if not nil, closed when the socket has taken the packet
	last    bool          // nothing may follow
}

func (c *Conn) enqueue(ctx context.Context, o output) error {
	if err := c.Err(); err != nil {
		return err
	}
	c.pulse.send(len(o.data))
	select {
	case c.out <- o:
		return nil
	case <-c.Done():
		return c.Err()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

func (c *Conn) acknowledge(t packet.Type, id packet.PacketID) error {
	return c.enqueue(c.life, output{data: packet.AppendAck(nil, t, c.version, id, packet.Success)})
}

// write writes packets until the connection ends. Those that wait together are written together.
func (c *Conn) write() error {
	for {
		var o output
		select {
		case o = <-c.out:
		case <-c.Done():
			return nil
		}
		batch := o.data
		for len(c.out) > 0 && len(batch) < writeSize && o.written == nil && !o.last {
			o = <-c.out
			batch = append(batch, o.data...)
		}
		if err := c.writeAll(batch); err != nil {
			return err
		}
		if o.written != nil {
			close(o.written)
		}
		if o.last {
			if half, ok := c.nc.(interface{ CloseWrite() error }); ok {
				_ = half.CloseWrite() // Close follows in any case
			}
			<-c.Done()
			return nil
		}
	}
}

func (c *Conn) writeAll(b []byte) error {
	for part := range slices.Chunk(b, writeSize) {
		// Even a small write waits until the system has sent a good part of its buffer.
		_ = c.nc.SetWriteDeadline(time.Now().Add(c.timeFor(2 * writeSize)))
		_, err := c.nc.Write(part)
		if err == nil {
			continue
		}
		if !os.IsTimeout(err) { // the reader may yet find a DISCONNECT that says why
			select {
			case <-c.Done():
			case <-time.After(closeWait):
			}
		}
		return broken("write", err)
	}
	return nil
}

// await returns the next value of ch. It prefers that to the end of the connection.
func await[T any](ctx context.Context, c *Conn, ch <-chan T) (v T, err error) {
	select {
	case v = <-ch:
		return v, nil
	case <-ctx.Done():
		return v, context.Cause(ctx)
	case <-c.Done():
	}
	c.wg.Wait() // a goroutine may be just about to report its success
	select {
	case v = <-ch:
		return v, nil
	default:
		return v, c.Err()
	}
}
