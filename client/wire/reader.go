// Package wire is the lowest layer of the client. It turns the bytes from a server into calls, and
// checks that the packets come in an order that MQTT allows. It does no I/O, reads no clock and
// allocates nothing for a message, so it also runs on the event loops of the load generator.
//
// It is shared by the programs of this module, and may change. Devices use package client.
package wire

import (
	"bytes"
	"encoding/binary"
	"fmt"

	"github.com/holdfast-mqtt/holdfast/broker/mqtt/packet"
)

// Handler gets the packets of one Network Connection. Bytes are only lent for the call. An error
// ends [Reader.Feed].
type Handler interface {
	// OnConnAck is called first, and once, if the server has accepted the connection.
	OnConnAck(a *packet.ConnAck) error
	// OnPublish gets a PUBLISH whose body has not been checked. It decodes as much as it needs.
	OnPublish(f packet.Frame) error
	// OnAck gets a PUBACK, PUBREC, PUBREL or PUBCOMP.
	OnAck(t packet.Type, a packet.Ack) error
	// OnSubAck gets a SUBACK or UNSUBACK.
	OnSubAck(t packet.Type, a *packet.SubAck) error
	// OnPingResp is called for a PINGRESP.
	OnPingResp() error
}

// Reader reads what a server sends on one Network Connection. It is not safe for concurrent use.
type Reader struct {
	limit    int32
	version  packet.Version
	accepted bool
}

// NewReader returns the Reader for a connection that begins with c.
func NewReader(c *packet.Connect) Reader {
	r := Reader{version: c.Version, limit: packet.MaxPacketSize}
	if c.MaximumPacketSize > 0 {
		r.limit = int32(min(c.MaximumPacketSize, packet.MaxPacketSize))
	}
	return r
}

// Feed passes the complete packets in data to h, and returns their length in bytes. The caller
// gives the rest again when more has arrived. After an error the connection must be closed. A
// refusing CONNACK and a DISCONNECT are a [*RefusedError], a malformed packet is a [*packet.Error].
func (r *Reader) Feed(data []byte, h Handler) (n int, err error) {
	if !r.accepted {
		if n, err = r.Greet(data, h); n == 0 || err != nil {
			return n, err
		}
	}
	for {
		f, size, err := packet.ReadFrame(data[n:], int(r.limit))
		if size == 0 {
			return n, err
		}
		n += size
		if f.Type == packet.TypePublish {
			err = h.OnPublish(f)
		} else {
			err = r.control(f, h)
		}
		if err != nil {
			return n, err
		}
	}
}

// Greet is like Feed, but stops after the CONNACK. It must not be called once that has been read.
func (r *Reader) Greet(data []byte, h Handler) (n int, err error) {
	http := []byte("HTTP/")
	switch {
	case bytes.HasPrefix(data, http):
		return 0, ErrHTTP
	case bytes.HasPrefix(http, data):
		return 0, nil
	case data[0] != byte(packet.TypeConnAck)<<4:
		return 0, fmt.Errorf("%w: %q in place of a CONNACK", ErrUnexpected, data[:min(len(data), 16)])
	}
	f, n, err := packet.ReadFrame(data, int(r.limit))
	if n == 0 {
		return 0, err
	}
	v := r.version
	if v == packet.V5 && len(f.Body) == 2 && f.Body[1] != 0 {
		v = packet.V311 // a server without MQTT 5 refuses in its own version
		if code := packet.ReasonCode(f.Body[1]); code.Failed() {
			return n, &RefusedError{Packet: f.Type, Code: code}
		}
	}
	a, err := packet.DecodeConnAck(f, v)
	if err != nil {
		return n, err
	}
	if a.Reason.Failed() {
		return n, &RefusedError{Packet: f.Type, Code: a.Reason, Reason: a.Explanation.ReasonString, ServerReference: a.ServerReference}
	}
	r.accepted = true
	return n, h.OnConnAck(a)
}

func (r *Reader) control(f packet.Frame, h Handler) error {
	switch f.Type {
	case packet.TypePubAck, packet.TypePubRec, packet.TypePubRel, packet.TypePubComp:
		a, err := packet.DecodeAck(f, r.version)
		if err != nil {
			return err
		}
		return h.OnAck(f.Type, a)
	case packet.TypeSubAck, packet.TypeUnsubAck:
		decode := packet.DecodeSubAck
		if f.Type == packet.TypeUnsubAck {
			decode = packet.DecodeUnsubAck
		}
		a, err := decode(f, r.version)
		if err != nil {
			return err
		}
		return h.OnSubAck(f.Type, a)
	case packet.TypePingResp:
		if err := packet.DecodePing(f); err != nil {
			return err
		}
		return h.OnPingResp()
	case packet.TypeDisconnect:
		d, err := packet.DecodeDisconnectFromServer(f, r.version)
		if err != nil {
			return err
		}
		return &RefusedError{Packet: f.Type, Code: d.Reason, Reason: d.Explanation.ReasonString, ServerReference: d.ServerReference}
	}
	return Unexpected(f.Type)
}

// Announced returns the Remaining Length of the incomplete packet that Feed has left over, or 0 if
// that has not arrived yet.
func Announced(rest []byte) int {
	if len(rest) < 2 {
		return 0
	}
	n, _ := binary.Uvarint(rest[1:min(len(rest), 5)])
	return int(n)
}
