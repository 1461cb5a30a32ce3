package crash

import (
	"encoding/binary"
	"errors"
	"fmt"
	"strings"

	"github.com/holdfast-mqtt/holdfast/broker/mqtt/packet"
)

// topic is a Topic Name whose messages are all published with the same QoS, because MQTT guarantees
// the order only within one topic and QoS.
type topic struct {
	name string
	qos  packet.QoS
	// weight is how often the topic is chosen, compared with the others.
	weight int
	// inbox is the index of the client that gets the messages without a SUBSCRIBE, or -1.
	inbox int
	// retain makes its messages retained.
	retain bool
	// will says that its messages are Wills. They have no order.
	will bool
}

// arrivesAs returns the Topic Name under which a client gets the messages.
func (t *topic) arrivesAs(clientID string) string {
	if strings.HasPrefix(t.name, "group/") {
		return "inbox/" + clientID
	}
	return t.name
}

// key identifies a message by its publisher, the index of its topic, and its number there, from 0.
type key struct {
	publisher uint16
	topic     uint16
	number    uint32
}

const (
	headerBytes = 8
	// mostFiller is the size of the longest payload without its header. Stores write larger
	// messages to a separate file. With this limit all messages are in one log, whose order is that
	// of the messages.
	mostFiller = 600
)

var errPayload = errors.New("the payload is not what was published")

// fillerBytes returns the number of bytes after the header.
func (k key) fillerBytes() int { return int(k.number*31+uint32(k.publisher)*7) % (mostFiller + 1) }

// payload returns the message's payload: the key, and a filler that depends on it.
func (k key) payload() []byte {
	b := make([]byte, headerBytes, headerBytes+k.fillerBytes())
	binary.BigEndian.PutUint16(b, k.publisher)
	binary.BigEndian.PutUint16(b[2:], k.topic)
	binary.BigEndian.PutUint32(b[4:], k.number)
	for i := range k.fillerBytes() {
		b = append(b, byte(int(k.number)+i))
	}
	return b
}

// readPayload returns the key in a payload. It checks every byte.
func readPayload(b []byte) (key, error) {
	if len(b) < headerBytes {
		return key{}, errPayload
	}
	k := key{binary.BigEndian.Uint16(b), binary.BigEndian.Uint16(b[2:]), binary.BigEndian.Uint32(b[4:])}
	filler := b[headerBytes:]
	if len(filler) != k.fillerBytes() {
		return key{}, errPayload
	}
	for i, c := range filler {
		if c != byte(int(k.number)+i) {
			return key{}, errPayload
		}
	}
	return k, nil
}

// String returns the message's name in histories.
func (k key) String() string { return fmt.Sprintf("p%d/t%d/#%d", k.publisher, k.topic, k.number) }

// matches reports whether a Topic Filter matches a Topic Name. The filter may be that of a Shared
// Subscription.
func matches(filter, name string) bool {
	if rest, ok := strings.CutPrefix(filter, "$share/"); ok {
		_, filter, _ = strings.Cut(rest, "/")
	}
	f, n := strings.Split(filter, "/"), strings.Split(name, "/")
	for i, level := range f {
		switch {
		case level == "#":
			return true
		case i >= len(n) || level != "+" && level != n[i]:
			return false
		}
	}
	return len(f) == len(n)
}
