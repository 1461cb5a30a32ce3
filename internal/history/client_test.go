package history

import (
	"fmt"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker/mqtt/packet"
)

// markerID is the Packet Identifier of the packets that end a round. The generator never gets so far.
const markerID = 60000

// delivery is a PUBLISH from the server.
type delivery struct {
	topic, payload string
	qos            packet.QoS
	retained       bool
}

// number returns the payload, or 0 if that is empty.
func (d delivery) number() int {
	n, _ := strconv.Atoi(d.payload)
	return n
}

// conn is a client's Network Connection. It acknowledges what it gets.
type conn struct {
	play    *play
	nc      *net.TCPConn
	client  string
	version packet.Version

	// guarded by play.mu
	givenUp    bool // nothing but CONNACK is recorded, and nothing is acknowledged
	accepted   bool
	ended      bool
	unanswered int
	marker     delivery // the last one
}

// write sends b. If it fails, the reader notices.
func (c *conn) write(b []byte) {
	_ = c.nc.SetWriteDeadline(time.Now().Add(patience))
	_, _ = c.nc.Write(b)
}

// read handles packets until the connection ends.
func (c *conn) read() {
	var in []byte
	buf := make([]byte, 4096)
	for {
		n, err := c.nc.Read(buf)
		in = append(in, buf[:n]...)
		c.play.change(func() {
			for {
				f, size, bad := packet.ReadFrame(in, 0)
				if bad == nil && size > 0 {
					bad = c.handle(f)
				}
				if bad != nil {
					c.record(bad.Error())
				}
				if in = in[size:]; size == 0 {
					break
				}
			}
			if c.ended = err != nil; c.ended && !c.givenUp {
				c.record("connection closed")
			}
		})
		if err != nil {
			return
		}
	}
}

func (c *conn) record(answer string) {
	c.play.answers[c.client] = append(c.play.answers[c.client], answer)
}

func (c *conn) handle(f packet.Frame) error {
	if f.Type == packet.TypeConnAck {
		a, err := packet.DecodeConnAck(f, c.version)
		if c.accepted = true; err == nil {
			c.record(fmt.Sprintf("CONNACK %#x present=%v", byte(a.Reason), a.SessionPresent))
		}
		return err
	}
	if c.givenUp {
		return nil
	}
	switch f.Type {
	case packet.TypePublish:
		return c.onPublish(f)
	case packet.TypeSubAck, packet.TypeUnsubAck:
		c.unanswered--
		if id := int(f.Body[0])<<8 | int(f.Body[1]); id != markerID {
			c.record(fmt.Sprintf("%v %d % x", f.Type, id, f.Body[2:]))
		}
		return nil
	case packet.TypePubAck, packet.TypePubRec, packet.TypePubRel, packet.TypePubComp:
		return c.onAck(f)
	}
	return fmt.Errorf("%v % x", f.Type, f.Body)
}

func (c *conn) ack(t packet.Type, id packet.PacketID) {
	c.write(packet.AppendAck(nil, t, c.version, id, packet.Success))
}

func (c *conn) onPublish(f packet.Frame) error {
	var p packet.Publish
	if err := p.DecodeFromServer(f, c.version); err != nil {
		return err
	}
	switch p.QoS {
	case 1:
		c.ack(packet.TypePubAck, p.PacketID)
	case 2:
		c.ack(packet.TypePubRec, p.PacketID)
	}
	if d := (delivery{string(p.Topic), string(p.Payload), p.QoS, p.Retain}); strings.HasPrefix(d.topic, markerPrefix) {
		c.marker = d
	} else {
		c.play.deliveries[c.client] = append(c.play.deliveries[c.client], d)
	}
	return nil
}

func (c *conn) onAck(f packet.Frame) error {
	a, err := packet.DecodeAck(f, c.version)
	switch {
	case err != nil:
		return err
	case f.Type == packet.TypePubRel:
		c.ack(packet.TypePubComp, a.PacketID)
		return nil
	case f.Type == packet.TypePubRec:
		c.ack(packet.TypePubRel, a.PacketID)
	default:
		c.unanswered--
	}
	if a.Reason == packet.NoMatchingSubscribers && c.play.round.racer != nil {
		a.Reason = packet.Success
	}
	if a.PacketID != markerID {
		c.record(fmt.Sprintf("%v %d %#x", f.Type, a.PacketID, byte(a.Reason)))
	}
	return nil
}
