package conn

import (
	"bytes"
	"fmt"
	"slices"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker/mqtt/packet"
	"github.com/holdfast-mqtt/holdfast/client/wire"
)

// Sizes of the input buffer in bytes.
const (
	minInput  = 1 << 10
	keptInput = 64 << 10 // a larger one is freed when it is empty
)

// pauseTimeouts is how many time-outs may pass without a byte in the middle of a large packet.
const pauseTimeouts = 3

// read handles packets until the connection ends. A packet that has begun must be complete within a
// time that depends on its size.
func (c *Conn) read() error {
	var began time.Time // when the incomplete packet began
	for fresh := true; ; {
		n, err := c.reader.Feed(c.in, (*handler)(c))
		if err != nil {
			return err
		}
		c.consume(n)
		now := time.Now()
		if fresh || n > 0 {
			began = now
		}
		var deadline time.Time
		if fresh = len(c.in) == 0; fresh {
			c.pulse.idle()
		} else {
			deadline = earlier(began.Add(c.timeFor(wire.Announced(c.in))), now.Add(pauseTimeouts*c.timeout))
		}
		_ = c.nc.SetReadDeadline(deadline) // Read reports a broken connection
		if err := c.fill(); err != nil {
			return broken("wait for the rest of a packet", err)
		}
		c.pulse.hear()
	}
}

// fill reads once. The buffer grows with what has arrived, not with what was announced.
func (c *Conn) fill() error {
	c.in = slices.Grow(c.in, minInput)
	n, err := c.nc.Read(c.in[len(c.in):cap(c.in)])
	c.in = c.in[:len(c.in)+n]
	if len(c.in) == cap(c.in) && cap(c.in) < keptInput/4 {
		c.in = slices.Grow(c.in, cap(c.in))
	}
	if n > 0 {
		return nil // the next read returns the error again
	}
	return err
}

func (c *Conn) consume(n int) {
	switch {
	case n == len(c.in) && cap(c.in) > keptInput:
		c.in = nil
	case n > 0:
		c.in = c.in[:copy(c.in, c.in[n:])]
	}
}

// handler is a Conn as a wire.Handler.
type handler Conn

func (h *handler) OnConnAck(a *packet.ConnAck) error {
	h.ack = a
	return nil
}

func (h *handler) OnPublish(f packet.Frame) error {
	f.Body = bytes.Clone(f.Body)
	d := &delivery{from: (*Conn)(h), size: len(f.Body)}
	if err := d.DecodeFromServer(f, h.version); err != nil {
		return err
	}
	if d.Properties.TopicAlias != 0 {
		return fmt.Errorf("%w: PUBLISH with a Topic Alias, which CONNECT did not allow", wire.ErrUnexpected)
	}
	return h.inbox.put(d)
}

func (h *handler) OnAck(t packet.Type, a packet.Ack) error {
	c := (*Conn)(h)
	if t == packet.TypePubRel {
		c.inbox.release(a.PacketID)
		return c.acknowledge(packet.TypePubComp, a.PacketID)
	}
	answer := Answer{Type: t, PacketID: a.PacketID}
	// A PUBCOMP can only say that the server has completed the exchange before.
	if a.Reason.Failed() && t != packet.TypePubComp {
		answer.Refused = &wire.RefusedError{Packet: t, Code: a.Reason, Reason: string(packet.ReasonString(a.Properties))}
	}
	c.answer(answer)
	return nil
}

func (h *handler) OnSubAck(t packet.Type, a *packet.SubAck) error {
	(*Conn)(h).answer(Answer{Type: t, PacketID: a.PacketID, subAck: a})
	return nil
}

func (h *handler) OnPingResp() error { return nil }
