package mqttlink

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"sync/atomic"

	"github.com/holdfast-mqtt/holdfast/broker/mqtt/packet"
)

// screen reads the packets of the remote broker and checks them. Paho trusts its server: it
// allocates any length that a packet claims, takes any acknowledgement for that of a message, and
// panics on a SUBACK with too many codes or on a CONNACK with an Authentication Method.
type screen struct {
	// Owned by the goroutine that calls next.
	r       *bufio.Reader
	version packet.Version
	maxSize int
	buffer  bytes.Buffer

	connAck atomic.Pointer[packet.ConnAck]
	request atomic.Pointer[request] // the one that has no answer yet
}

// request is a SUBSCRIBE or UNSUBSCRIBE with one Topic Filter.
type request struct {
	answeredBy packet.Type
	codes      chan []packet.ReasonCode // has room for the answer
}

// expect lets one answer of that type pass, and returns the channel that gets its codes.
func (s *screen) expect(answer packet.Type) <-chan []packet.ReasonCode {
	r := &request{answeredBy: answer, codes: make(chan []packet.ReasonCode, 1)}
	s.request.Store(r)
	return r.codes
}

// next returns the next packet, which is valid until the next call.
func (s *screen) next() ([]byte, error) {
	header, length, err := s.header()
	if err != nil {
		return nil, err
	}
	if len(header)+length > s.maxSize {
		return s.skip(header, length)
	}
	s.buffer.Reset()
	if _, err := io.CopyN(&s.buffer, s.r, int64(len(header)+length)); err != nil {
		return nil, err
	}
	f, _, err := packet.ReadFrame(s.buffer.Bytes(), 0)
	if err == nil {
		err = s.check(f)
	}
	if err == nil {
		return s.buffer.Bytes(), nil
	}
	if _, ok := errors.AsType[refusal](err); !ok {
		err = fmt.Errorf("%w: %w", errProtocol, err)
	}
	return nil, err
}

// header returns the next fixed header and its Remaining Length, and leaves it unread.
func (s *screen) header() (header []byte, length int, err error) {
	for n := 2; ; n++ {
		if header, err = s.r.Peek(n); err != nil {
			return nil, 0, err
		}
		if s.connAck.Load() == nil && packet.Type(header[0]>>4) != packet.TypeConnAck {
			return nil, 0, stranger(header)
		}
		if _, _, err := packet.ReadFrame(header, 0); err != nil {
			return nil, 0, fmt.Errorf("%w: %w", errProtocol, err)
		}
		if length, size := binary.Uvarint(header[1:]); size > 0 {
			return header, int(length), nil
		}
	}
}

// stranger says who has answered, from two bytes that begin no CONNACK.
func stranger(begin []byte) error {
	switch {
	case string(begin) == "HT", begin[0] == '<':
		return errHTTP
	case string(begin) == "\x15\x03":
		return errTLS
	}
	return fmt.Errorf("%w: its answer begins with %q and is no CONNACK", errProtocol, begin)
}

// skippedPrefix begins the Topic Name of a message that was too large. No real one has a wildcard.
const skippedPrefix = "#"

// skip discards a PUBLISH that is too large, and returns an empty one in its place, to be acknowledged
// in its turn. In MQTT 3 the remote broker knows of no bound, and would send it again for ever.
func (s *screen) skip(header []byte, length int) ([]byte, error) {
	tooLarge := fmt.Errorf("%w: a packet of %d bytes", errProtocol, length)
	if packet.Type(header[0]>>4) != packet.TypePublish {
		return nil, tooLarge
	}
	f := packet.Frame{Type: packet.TypePublish, Flags: header[0] & 0xF}
	_, _ = s.r.Discard(len(header)) // it is in the buffer
	s.buffer.Reset()
	if _, err := io.CopyN(&s.buffer, s.r, int64(min(length, 2+packet.MaxStringLength+2))); err != nil {
		return nil, err
	}
	f.Body = s.buffer.Bytes()
	var p packet.Publish
	if p.DecodeFromServer(f, packet.V311) != nil { // all versions begin with Topic Name and Packet Identifier
		return nil, tooLarge
	}
	if _, err := s.r.Discard(length - len(f.Body)); err != nil {
		return nil, err
	}
	return packet.AppendPublish(nil, s.version, &packet.PublishOut{QoS: p.QoS, PacketID: p.PacketID, Topic: skippedPrefix + shortened(string(p.Topic))}), nil
}

func (s *screen) check(f packet.Frame) error {
	switch f.Type {
	case packet.TypeConnAck:
		return s.checkConnAck(f)
	case packet.TypePublish:
		var p packet.Publish
		if err := p.DecodeFromServer(f, s.version); err != nil || p.Properties.TopicAlias == 0 {
			return err
		}
		return errors.New("a Topic Alias, though none is allowed")
	case packet.TypePubAck, packet.TypePubRel:
		_, err := packet.DecodeAck(f, s.version)
		return err
	case packet.TypeSubAck:
		return s.checkAnswer(f, packet.DecodeSubAck)
	case packet.TypeUnsubAck:
		return s.checkAnswer(f, packet.DecodeUnsubAck)
	case packet.TypePingResp:
		return packet.DecodePing(f)
	case packet.TypeDisconnect:
		d, err := packet.DecodeDisconnectFromServer(f, s.version)
		if err != nil {
			return err
		}
		return refusal{f.Type, d.Reason}
	}
	return fmt.Errorf("unexpected %v", f.Type)
}

func (s *screen) checkConnAck(f packet.Frame) error {
	if s.connAck.Load() != nil {
		return errors.New("a second CONNACK")
	}
	if s.version == packet.V5 && len(f.Body) == 2 { // the form of MQTT 3
		return refusal{f.Type, packet.UnsupportedProtocolVersion}
	}
	a, err := packet.DecodeConnAck(f, s.version)
	switch {
	case err != nil:
		return err
	case a.Reason.Failed():
		return refusal{f.Type, a.Reason}
	case a.AuthMethod != "":
		return errors.New("an Authentication Method that was not asked for")
	}
	s.connAck.Store(a)
	return nil
}

func (s *screen) checkAnswer(f packet.Frame, decode func(packet.Frame, packet.Version) (*packet.SubAck, error)) error {
	a, err := decode(f, s.version)
	if err != nil {
		return err
	}
	r := s.request.Swap(nil)
	if r == nil || r.answeredBy != f.Type || f.Type == packet.TypeSubAck && len(a.Reasons) != 1 {
		return fmt.Errorf("a %v that fits no request", f.Type)
	}
	r.codes <- a.Reasons
	return nil
}
