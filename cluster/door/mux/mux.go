// Package mux is the protocol that carries many connections of clients inside one link between two
// nodes. It is a pure state machine: it has no socket, clock or lock.
//
// One end of a link is the door, where the clients are. The other is the home. Both send frames:
//
//	kind (1 byte) | stream (uvarint) | length (uvarint, at most Window) | payload
//
//	kind      from  payload
//	0 Ping    both  none; the stream is 0
//	1 Open    door  a Greeting. Streams are numbered 1, 2, 3 and so on; no number is used twice
//	2 Data    both  bytes of the connection
//	3 Credit  both  uvarint: how many more bytes of Data the sender of this frame takes
//	4 End     door  none: the client sends no more, but may still read
//	5 Leave   door  none: the door's node stops, and the home should say goodbye
//	6 Close   both  a Farewell; it is the sender's last frame for the stream, and is not answered
//	129 Sync  both  none; from version 2. The home asks, and the door answers behind all that the client has sent
//
// Each direction of a stream begins with Window bytes of credit, and never has more. Frames for a
// closed stream are ignored, since they may have crossed the Close. So are unknown kinds from 128 on, and bytes
// behind the last field of a payload: later versions may add these. All else that breaks the rules is an
// error that ends the link.
package mux

import (
	"encoding/binary"
	"errors"
	"fmt"
	"iter"
	"maps"
)

const (
	// Window is how many bytes of a stream may be under way in each direction.
	Window = 128 << 10
	// MaxStreams is how many streams of a link may be open.
	MaxStreams = 1 << 20
	// PingFrame may be sent between any two frames.
	PingFrame = "\x00\x00\x00"
)

// Kind is the kind of a frame.
type Kind uint8

// Kinds of frames.
const (
	Ping Kind = iota
	Open
	Data
	Credit
	End
	Leave
	Close

	optional Kind = 128
	Sync     Kind = 129
)

// ErrProtocol is wrapped by all errors of this package. The link is of no use afterwards.
var ErrProtocol = errors.New("the other node breaks the protocol of doors")

func violation(format string, a ...any) error {
	return fmt.Errorf("%w: %s", ErrProtocol, fmt.Sprintf(format, a...))
}

// Stream is one connection within a link.
type Stream struct {
	// Owner belongs to the user of the Mux.
	Owner any

	id     uint64
	credit int32 // what this end may send: 0 <= credit <= Window
	taken  int32 // what it has received and not given credit for: 0 <= taken <= Window
	ended  bool  // End was sent or received
	closed bool
}

// Closed reports whether either end has closed the stream. Nothing is sent for it from then on.
func (s *Stream) Closed() bool { return s.closed }

// Owes reports whether enough has been received for Grant to send credit.
func (s *Stream) Owes() bool { return s.taken >= Window/4 && !s.closed }

// Mux is one end of a link. It is not safe for concurrent use.
type Mux struct {
	// Out holds the frames that wait to be sent. The user takes them away.
	Out []byte

	door    bool
	last    uint64 // number of the newest stream
	streams map[uint64]*Stream
}

// New returns the door's end of a link, or the home's.
func New(door bool) *Mux { return &Mux{door: door, streams: make(map[uint64]*Stream)} }

// Streams returns the open streams. They may be closed meanwhile.
func (m *Mux) Streams() iter.Seq[*Stream] { return maps.Values(m.streams) }

func (m *Mux) add() *Stream {
	m.last++
	s := &Stream{id: m.last, credit: Window}
	m.streams[s.id] = s
	return s
}

func (m *Mux) remove(s *Stream) {
	s.closed = true
	delete(m.streams, s.id)
}

func (m *Mux) put(k Kind, s *Stream, payload []byte) {
	if s.closed {
		return
	}
	m.Out = binary.AppendUvarint(append(m.Out, byte(k)), s.id)
	m.Out = append(binary.AppendUvarint(m.Out, uint64(len(payload))), payload...)
}

// Open begins a stream at the door. It returns nil if there are too many, or if g is too large.
func (m *Mux) Open(g *Greeting) *Stream {
	payload := g.append(make([]byte, 0, 256))
	if len(m.streams) >= MaxStreams || len(payload) > Window {
		return nil
	}
	s := m.add()
	m.put(Open, s, payload)
	return s
}

// Send sends as many bytes of b as there is credit for, and returns their number.
func (m *Mux) Send(s *Stream, b []byte) int {
	n := min(len(b), int(s.credit))
	if n > 0 {
		s.credit -= int32(n)
		m.put(Data, s, b[:n])
	}
	return n
}

// Grant says that all Data so far has been dealt with.
func (m *Mux) Grant(s *Stream) {
	if s.Owes() {
		var b [binary.MaxVarintLen32]byte
		m.put(Credit, s, binary.AppendUvarint(b[:0], uint64(s.taken)))
		s.taken = 0
	}
}

// End tells the home that the client sends no more. Send must not follow. A second call does nothing.
func (m *Mux) End(s *Stream) {
	if !s.ended {
		s.ended = true
		m.put(End, s, nil)
	}
}

// Leave asks the home to say goodbye to the client.
func (m *Mux) Leave(s *Stream) { m.put(Leave, s, nil) }

// Sync asks the door for all that the client has sent, or tells the home that it has been sent.
func (m *Mux) Sync(s *Stream) { m.put(Sync, s, nil) }

// Close ends a stream, unless it is closed already.
func (m *Mux) Close(s *Stream, f Farewell) {
	m.put(Close, s, f.append(make([]byte, 0, 64)))
	m.remove(s)
}
