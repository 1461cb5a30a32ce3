package mqttlink

import (
	"fmt"
	"hash/crc32"
	"slices"
	"strings"

	"github.com/holdfast-mqtt/holdfast/broker/mqtt/packet"
)

// A Link adds a User Property to each message that it carries:
//
//	holdfast-via: LINK DIRECTION PAYLOAD TOPIC
//
// LINK is the Link's random ID, and DIRECTION is "in" or "out". PAYLOAD and TOPIC are the CRC-32 of the
// payload and of the local Topic Name, in hexadecimal. With them an answer is not taken for the
// request, even if its sender has copied all properties.
const markKey = "holdfast-via"

// foreignMark is the mark of a message that another broker's bridge has published here in MQTT 3.
const foreignMark = "mqtt3"

// marks are the marks of a message, the oldest first.
type marks []string

func marksOf(properties []byte) (ms marks) {
	for key, value := range packet.UserProperties(properties) {
		if string(key) == markKey {
			ms = append(ms, string(value))
		}
	}
	return ms
}

func newMark(link string, d direction, payload []byte, localName string) string {
	return fmt.Sprintf("%s %v %08x %08x", link, d, crc32.ChecksumIEEE(payload), crc32.ChecksumIEEE([]byte(localName)))
}

// withMark returns a copy of properties with one more mark.
func withMark(properties []byte, mark string) []byte {
	p := packet.MessageProperties{User: []packet.UserProperty{{Key: markKey, Value: mark}}}
	return p.Append(slices.Clip(properties))
}

// crossed reports whether the message has made the crossing of mark before, under any Topic Name.
func (ms marks) crossed(mark string) bool {
	return ms.begin(mark[:strings.LastIndexByte(mark, ' ')])
}

func (ms marks) begin(prefix string) bool {
	return slices.ContainsFunc(ms, func(m string) bool { return strings.HasPrefix(m, prefix) })
}

// visited reports whether the message was at the Link's Broker before, under that Topic Name. The
// last mark may be that of the Link which is bringing it in.
func (ms marks) visited(link string, payload []byte, localName string) bool {
	return ms.begin(link) && (slices.Contains(ms, newMark(link, out, payload, localName)) ||
		slices.Contains(ms[:len(ms)-1], newMark(link, in, payload, localName)))
}
