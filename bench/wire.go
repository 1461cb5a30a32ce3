package bench

import (
	"encoding/binary"

	"github.com/holdfast-mqtt/holdfast/broker/mqtt/packet"
)

// Offsets within the payload; see the package comment.
const (
	stampAt     = 0
	publisherAt = 8
	sequenceAt  = 12
)

// template is a PUBLISH without the parts that change from message to message.
type template struct {
	head   []byte // the packet up to and including the mark, or all of it
	rest   []byte // the part after head, which is the same in every message
	idAt   int    // offset of the Packet Identifier; 0 at QoS 0
	markAt int    // offset of the payload
}

// copyLimit is a payload size in bytes. Larger payloads are written directly from the template and
// not copied into the output.
const copyLimit = 2048

func newTemplate(v packet.Version, q packet.QoS, topic string, publisher uint32, size int) template {
	payload := make([]byte, size)
	for i := MinPayload; i < size; i++ {
		payload[i] = 'a' + byte(i%26)
	}
	binary.BigEndian.PutUint32(payload[publisherAt:], publisher)
	out := &packet.PublishOut{QoS: q, PacketID: 1, Topic: topic, Payload: payload}
	b := packet.AppendPublish(nil, v, out)
	t := template{head: b, markAt: len(b) - size}
	if q > packet.AtMostOnce {
		t.idAt = t.markAt - 2
		if v == packet.V5 {
			t.idAt-- // an empty property block comes between the two
		}
	}
	if size > copyLimit {
		cut := t.markAt + MinPayload
		t.head, t.rest = b[:cut:cut], b[cut:]
	}
	return t
}

// append appends the head of a message to dst.
func (t *template) append(dst []byte, id packet.PacketID, stamp int64, sequence uint32) []byte {
	n := len(dst)
	dst = append(dst, t.head...)
	if t.idAt > 0 {
		binary.BigEndian.PutUint16(dst[n+t.idAt:], uint16(id))
	}
	mark := dst[n+t.markAt:]
	binary.BigEndian.PutUint64(mark[stampAt:], uint64(stamp))
	binary.BigEndian.PutUint32(mark[sequenceAt:], sequence)
	return dst
}

// mark is the information about a message at the start of its payload.
type mark struct {
	stamp     int64
	publisher uint32
	sequence  uint32
}

// readMark reads the mark from a payload. The caller must have checked the length.
func readMark(payload []byte) mark {
	_ = payload[MinPayload-1]
	return mark{
		stamp:     int64(binary.BigEndian.Uint64(payload[stampAt:])),
		publisher: binary.BigEndian.Uint32(payload[publisherAt:]),
		sequence:  binary.BigEndian.Uint32(payload[sequenceAt:]),
	}
}
