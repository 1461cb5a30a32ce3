package wire

import (
	"testing"

	"github.com/holdfast-mqtt/holdfast/broker/mqtt/packet"
)

// TestCutPublishProperties checks that the properties of MQTT 5 are skipped.
func TestCutPublishProperties(t *testing.T) {
	b := packet.AppendPublish(nil, packet.V5, &packet.PublishOut{
		QoS: 1, PacketID: 3, Topic: "t", Payload: []byte("payload"), SubscriptionIDs: make200(),
	})
	f, _, err := packet.ReadFrame(b, packet.MaxPacketSize)
	if err != nil {
		t.Fatal(err)
	}
	if d, ok := CutPublish(f, packet.V5); !ok || string(d.Payload) != "payload" {
		t.Errorf("got %q, %t, want payload", d.Payload, ok)
	}
}

// make200 returns enough identifiers for a property length of two bytes.
func make200() []uint32 {
	ids := make([]uint32, 200)
	for i := range ids {
		ids[i] = uint32(i + 1)
	}
	return ids
}

func TestCutPublishTruncated(t *testing.T) {
	for _, v := range []packet.Version{packet.V311, packet.V5} {
		body := packet.AppendPublish(nil, v, &packet.PublishOut{QoS: 1, PacketID: 3, Topic: "topic"})[2:]
		for n := range body {
			if _, ok := CutPublish(packet.Frame{Type: packet.TypePublish, Flags: 2, Body: body[:n]}, v); ok {
				t.Errorf("%s, %d of %d bytes: got ok, want not", v, n, len(body))
			}
		}
	}
	if _, ok := CutPublish(packet.Frame{Flags: 2, Body: []byte{0, 1, 't', 0, 0}}, packet.V311); ok {
		t.Error("Packet Identifier 0: got ok, want not")
	}
	if _, ok := CutPublish(packet.Frame{Body: []byte{0, 1, 't', 9, 0}}, packet.V5); ok {
		t.Error("properties beyond the packet: got ok, want not")
	}
}
