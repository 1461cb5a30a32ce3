package mux

import "encoding/binary"

// Event is a frame that was received. One that needs no attention has the Kind Ping, and no Stream.
type Event struct {
	Kind     Kind
	Stream   *Stream
	Data     []byte    // of Data; it is a part of the input
	Greeting *Greeting // of Open
	Farewell Farewell  // of Close
}

// Receive processes the first frame in b and returns its size, or 0 if it is incomplete.
func (m *Mux) Receive(b []byte) (e Event, n int, err error) {
	if len(b) == 0 {
		return e, 0, nil
	}
	n = 1
	var header [2]uint64
	for i := range header {
		v, size := binary.Uvarint(b[n:])
		switch {
		case size < 0:
			return e, 0, violation("a number has more than 64 bits")
		case size == 0:
			return e, 0, nil
		}
		header[i], n = v, n+size
	}
	id, length := header[0], header[1]
	if length > Window {
		return e, 0, violation("a frame of %d bytes", length)
	}
	end := n + int(length)
	if end > len(b) {
		return e, 0, nil
	}
	e, err = m.frame(Kind(b[0]), id, b[n:end:end])
	return e, end, err
}

func (m *Mux) frame(k Kind, id uint64, payload []byte) (Event, error) {
	switch {
	case k == Ping, k >= optional && k != Sync:
		return Event{}, nil
	case k > Close && k < optional, m.door && (k == Open || k == End || k == Leave):
		return Event{}, violation("a frame of kind %d", k)
	case k == Open:
		return m.accept(id, payload)
	case id == 0 || id > m.last:
		return Event{}, violation("stream %d was never opened", id)
	}
	s := m.streams[id]
	if s == nil {
		return Event{}, nil
	}
	e, r := Event{Kind: k, Stream: s}, fields{rest: payload}
	switch k {
	case Data:
		if len(payload) > Window-int(s.taken) || s.ended && !m.door {
			return Event{}, violation("stream %d has no credit for %d bytes", id, len(payload))
		}
		s.taken += int32(len(payload))
		e.Data = payload
	case Credit:
		s.credit += int32(r.number(uint64(Window - s.credit)))
	case End:
		if s.ended {
			return Event{}, violation("stream %d ends twice", id)
		}
		s.ended = true
	case Close:
		if e.Farewell = r.farewell(); r.err == nil {
			m.remove(s)
		}
	}
	return e, r.err
}

func (m *Mux) accept(id uint64, payload []byte) (Event, error) {
	r := fields{rest: payload}
	g := r.greeting()
	switch {
	case id != m.last+1:
		return Event{}, violation("stream %d is opened after stream %d", id, m.last)
	case len(m.streams) >= MaxStreams:
		return Event{}, violation("more than %d streams", MaxStreams)
	case r.err != nil:
		return Event{}, r.err
	}
	return Event{Kind: Open, Stream: m.add(), Greeting: g}, nil
}
