package conn

import (
	"context"
	"errors"
	"fmt"
	"math"

	"github.com/holdfast-mqtt/holdfast/broker/mqtt/packet"
	"github.com/holdfast-mqtt/holdfast/client/wire"
)

// MaxPacketID is the largest Packet Identifier for [Conn.Send] and [Conn.Release]. The connection
// uses the others for its own requests.
const MaxPacketID = 60_000

const ownIDs = math.MaxUint16 - MaxPacketID

var errNoID = errors.New("too many requests wait for the server's answer")

// Answer is the server's answer to a packet.
type Answer struct {
	Type     packet.Type
	PacketID packet.PacketID
	Refused  *wire.RefusedError // nil if the message was accepted

	subAck *packet.SubAck
}

// request is a packet that waits for its answer.
type request struct {
	want packet.Type
	to   chan<- Answer // has space
}

func (c *Conn) request(ctx context.Context, id packet.PacketID, data []byte, r request) error {
	if len(data) == 0 {
		return fmt.Errorf("%w: the packet, or a text in it, is too long", ErrInvalid)
	}
	c.mu.Lock()
	c.pending[id] = r
	c.pulse.ask()
	c.mu.Unlock()
	err := c.enqueue(ctx, output{data: data})
	if err != nil {
		c.settle(id, r.want)
	}
	return err
}

// settle removes and returns the request that waits for a packet.
func (c *Conn) settle(id packet.PacketID, t packet.Type) (r request, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if r = c.pending[id]; r.want != t {
		return r, false
	}
	delete(c.pending, id)
	c.pulse.answer(len(c.pending))
	return r, true
}

// answer ignores what nobody waits for, because a server may repeat answers on a new connection.
func (c *Conn) answer(a Answer) {
	if r, ok := c.settle(a.PacketID, a.Type); ok {
		r.to <- a
	}
}

func (c *Conn) newID() (packet.PacketID, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for range ownIDs {
		c.lastID = max(c.lastID+1, MaxPacketID+1)
		if _, used := c.pending[c.lastID]; !used {
			return c.lastID, nil
		}
	}
	return 0, errNoID
}

// Allows returns the refusal that p would get according to the server's CONNACK, or nil.
func (c *Conn) Allows(p *packet.PublishOut) error {
	var code packet.ReasonCode
	size := packet.PublishSize(c.version, p)
	switch a := c.ack; {
	case size == 0, a.MaximumPacketSize > 0 && uint32(size) > a.MaximumPacketSize:
		code = packet.PacketTooLarge
	case a.HasMaximumQoS && p.QoS > a.MaximumQoS:
		code = packet.QoSNotSupported
	case a.NoRetain && p.Retain:
		code = packet.RetainNotSupported
	case p.TopicAlias > a.TopicAliasMaximum:
		code = packet.TopicAliasInvalid
	default:
		return nil
	}
	return &wire.RefusedError{Packet: packet.TypePubAck, Code: code}
}

// Send sends p, which Allows must have accepted. With QoS 0 it blocks until p is written. Otherwise
// the PUBACK or PUBREC goes to answers, which must have space for it, and the caller must keep to
// ReceiveMaximum.
func (c *Conn) Send(ctx context.Context, p *packet.PublishOut, answers chan<- Answer) error {
	data := packet.AppendPublish(nil, c.version, p)
	switch p.QoS {
	case packet.AtLeastOnce:
		return c.request(ctx, p.PacketID, data, request{packet.TypePubAck, answers})
	case packet.ExactlyOnce:
		return c.request(ctx, p.PacketID, data, request{packet.TypePubRec, answers})
	}
	written := make(chan struct{})
	if err := c.enqueue(ctx, output{data: data, written: written}); err != nil {
		return err
	}
	_, err := await(ctx, c, written)
	return err
}

// Release sends PUBREL. The PUBCOMP goes to answers, which must have space for it.
func (c *Conn) Release(ctx context.Context, id packet.PacketID, answers chan<- Answer) error {
	data := packet.AppendAck(nil, packet.TypePubRel, c.version, id, packet.Success)
	return c.request(ctx, id, data, request{packet.TypePubComp, answers})
}

// Publish sends p with a Packet Identifier of its own choice, and blocks until the exchange is
// complete. It must not be mixed with Send. A refusal is a [*wire.RefusedError].
//
// If ctx ends first, the exchange is left unfinished. It counts for the Receive Maximum as long as the
// connection lasts, so the caller should close that.
func (c *Conn) Publish(ctx context.Context, p packet.PublishOut) (err error) {
	select {
	case c.window <- struct{}{}:
	case <-c.Done():
		return c.Err()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	defer func() {
		if err == nil || ctx.Err() == nil {
			<-c.window
		}
	}()
	if p.PacketID, err = c.newID(); err != nil {
		return err
	}
	if err := c.Allows(&p); err != nil {
		return err
	}
	answers := make(chan Answer, 1)
	if err := c.Send(ctx, &p, answers); err != nil || p.QoS == packet.AtMostOnce {
		return err
	}
	a, err := await(ctx, c, answers)
	switch {
	case a.Refused != nil:
		return a.Refused
	case a.Type != packet.TypePubRec:
		return err
	}
	if err := c.Release(ctx, p.PacketID, answers); err != nil {
		return err
	}
	_, err = await(ctx, c, answers)
	return err
}
