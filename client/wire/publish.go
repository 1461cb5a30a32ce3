package wire

import (
	"encoding/binary"

	"github.com/holdfast-mqtt/holdfast/broker/mqtt/packet"
)

// Delivery is the content of a PUBLISH from the server. Its bytes are those of the Frame.
type Delivery struct {
	TopicName []byte
	PacketID  packet.PacketID // 0 at QoS 0
	Payload   []byte
}

// CutPublish splits a PUBLISH. It does not check the Topic Name, because the caller compares it
// with the expected one, and it skips MQTT 5 properties. That is all a load generator needs, and takes a
// fraction of the time of packet.Publish.
func CutPublish(f packet.Frame, v packet.Version) (d Delivery, ok bool) {
	b := f.Body
	if len(b) < 2 {
		return d, false
	}
	n := 2 + int(binary.BigEndian.Uint16(b))
	if f.Flags&0x06 != 0 {
		if len(b) < n+2 {
			return d, false
		}
		d.PacketID = packet.PacketID(binary.BigEndian.Uint16(b[n:]))
		d.TopicName, b = b[2:n], b[n+2:]
		ok = d.PacketID != 0
	} else {
		if len(b) < n {
			return d, false
		}
		d.TopicName, b = b[2:n], b[n:]
		ok = true
	}
	if v == packet.V5 {
		size, k := binary.Uvarint(b)
		if k <= 0 || k > 4 || size > uint64(len(b)-k) {
			return d, false
		}
		b = b[k+int(size):]
	}
	d.Payload = b
	return d, ok
}
