package bench

import (
	"bytes"
	"testing"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker/mqtt/packet"
	"github.com/holdfast-mqtt/holdfast/client/wire"
)

// TestTemplate checks the output of publishers with the codec, and lets subscribers read it.
func TestTemplate(t *testing.T) {
	for _, v := range []packet.Version{packet.V311, packet.V5} {
		for _, q := range []packet.QoS{0, 1} {
			for _, size := range []int{MinPayload, 256, copyLimit, copyLimit + 1, 100_000} {
				tmpl := newTemplate(v, q, "a/b", 7, size)
				b := append(tmpl.append([]byte("before"), 513, 1<<40, 99), tmpl.rest...)[len("before"):]
				if (tmpl.rest != nil) != (size > copyLimit) {
					t.Errorf("size %d: got a rest of %d bytes", size, len(tmpl.rest))
				}
				f, n, err := packet.ReadFrame(b, packet.MaxPacketSize)
				if err != nil || n != len(b) {
					t.Fatalf("%s, QoS %d, size %d: got frame of %d of %d bytes, %v", v, q, size, n, len(b), err)
				}
				var p packet.Publish
				if err := p.Decode(f, v); err != nil {
					t.Fatalf("%s, QoS %d, size %d: %v", v, q, size, err)
				}
				wantID := packet.PacketID(513 * uint16(q))
				if string(p.Topic) != "a/b" || p.PacketID != wantID || len(p.Payload) != size || p.QoS != q {
					t.Errorf("got topic %q, id %d, %d bytes, QoS %d, want a/b, %d, %d, %d", p.Topic, p.PacketID, len(p.Payload), p.QoS, wantID, size, q)
				}
				d, ok := wire.CutPublish(f, v)
				if !ok || string(d.TopicName) != "a/b" || d.PacketID != wantID || !bytes.Equal(d.Payload, p.Payload) {
					t.Errorf("wire.CutPublish: got %q, %d, %d bytes, %t, want what the codec says", d.TopicName, d.PacketID, len(d.Payload), ok)
				}
				if got, want := readMark(d.Payload), (mark{1 << 40, 7, 99}); got != want {
					t.Errorf("got mark %+v, want %+v", got, want)
				}
			}
		}
	}
}

// TestHotPathDoesNotAllocate checks that handling a message allocates nothing, so that the
// generator does not disturb its own measurement.
func TestHotPathDoesNotAllocate(t *testing.T) {
	tmpl := newTemplate(packet.V311, 1, "bench/12345678/1", 1, 256)
	buf := make([]byte, 0, 4096)
	m := newMeter(nil, time.Now())
	m.recording = true
	var tr tracker
	seq := uint32(0)
	got := testing.AllocsPerRun(1000, func() {
		buf = tmpl.append(buf[:0], 1, m.clock(), seq)
		f, _, err := packet.ReadFrame(buf, packet.MaxPacketSize)
		if err != nil {
			t.Fatal(err)
		}
		d, ok := wire.CutPublish(f, packet.V311)
		if !ok || string(d.TopicName) != "bench/12345678/1" {
			t.Fatal("not cut")
		}
		mk := readMark(d.Payload)
		m.now = 0
		if m.count(&tr, mk.sequence) {
			m.arrived(mk.stamp)
		}
		seq++
	})
	if got != 0 {
		t.Errorf("got %v allocations a message, want 0", got)
	}
}

func BenchmarkMessage(b *testing.B) {
	tmpl := newTemplate(packet.V311, 1, "bench/12345678/1", 1, 256)
	buf := make([]byte, 0, 4096)
	m := newMeter(nil, time.Now())
	var tr tracker
	b.ReportAllocs()
	for seq := uint32(0); b.Loop(); seq++ {
		buf = tmpl.append(buf[:0], 1, 0, seq)
		f, _, _ := packet.ReadFrame(buf, packet.MaxPacketSize)
		d, _ := wire.CutPublish(f, packet.V311)
		m.count(&tr, readMark(d.Payload).sequence)
	}
}
