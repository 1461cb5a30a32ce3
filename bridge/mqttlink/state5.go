package mqttlink

import (
	"context"
	"io"
	"sync"

	"github.com/eclipse/paho.golang/packets"
	"github.com/eclipse/paho.golang/paho/log"
	"github.com/eclipse/paho.golang/paho/session"

	"github.com/holdfast-mqtt/holdfast/broker/mqtt/packet"
)

// state5 is the session.SessionManager of a paho5. With Paho's own, a caller either waits for each
// PUBACK or never learns of it, and delayed acknowledgements leave only on a timer.
type state5 struct {
	conn   io.Writer // never fails: see wire
	arrive func(*packets.Publish)
	latest *answer // for the latest PUBLISH of QoS 1; owned by the goroutine that publishes

	mu      sync.Mutex
	lastID  uint16
	waiting map[uint16]func(*packets.ControlPacket) // by Packet Identifier; the sender's window bounds it
}

func (s *state5) AddToSession(_ context.Context, p session.Packet, response chan<- packets.ControlPacket) error {
	answered := func(r *packets.ControlPacket) { response <- *r }
	if p.Type() == packets.PUBLISH {
		s.latest, answered = newAnswer()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for s.lastID++; s.lastID == 0 || s.waiting[s.lastID] != nil; {
		s.lastID++
	}
	p.SetIdentifier(s.lastID)
	s.waiting[s.lastID] = answered
	return nil
}

// newAnswer returns an answer, and the function that completes it.
func newAnswer() (*answer, func(*packets.ControlPacket)) {
	done := make(chan struct{})
	var err error
	return &answer{done: done, err: func() error { return err }}, func(r *packets.ControlPacket) {
		if ack, ok := r.Content.(*packets.Puback); !ok {
			err = errProtocol
		} else if code := packet.ReasonCode(ack.ReasonCode); code.Failed() {
			err = refusal{packet.TypePubAck, code}
		}
		close(done)
	}
}

func (s *state5) PacketReceived(r *packets.ControlPacket, _ chan<- *packets.Publish) error {
	switch p := r.Content.(type) {
	case *packets.Publish:
		s.arrive(p)
	case *packets.Pubrel:
		_, _ = (&packets.Pubcomp{PacketID: p.PacketID}).WriteTo(s.conn)
	default:
		s.mu.Lock()
		answered := s.waiting[r.PacketID()]
		delete(s.waiting, r.PacketID())
		s.mu.Unlock()
		if answered != nil {
			answered(r)
		}
	}
	return nil
}

func (s *state5) acknowledge(p *packets.Publish) {
	switch p.QoS {
	case 1:
		_, _ = (&packets.Puback{PacketID: p.PacketID}).WriteTo(s.conn)
	case 2: // of a subscription that an earlier owner of the remote Session has made
		_, _ = (&packets.Pubrec{PacketID: p.PacketID}).WriteTo(s.conn)
	}
}

func (*state5) ConAckReceived(io.Writer, *packets.Connect, *packets.Connack) error { return nil }
func (*state5) ConnectionLost(*packets.Disconnect) error                           { return nil }
func (*state5) Ack(*packets.Publish) error                                         { return nil }
func (*state5) Close() error                                                       { return nil }
func (*state5) SetErrorLogger(log.Logger)                                          {}
func (*state5) SetDebugLogger(log.Logger)                                          {}
