package wire

import (
	"slices"
	"testing"

	"github.com/holdfast-mqtt/holdfast/broker/mqtt/packet"
)

type seen []packet.Type

func (s *seen) add(t packet.Type) error                        { *s = append(*s, t); return nil }
func (s *seen) OnConnAck(*packet.ConnAck) error                { return s.add(packet.TypeConnAck) }
func (s *seen) OnPublish(f packet.Frame) error                 { return s.add(f.Type) }
func (s *seen) OnAck(t packet.Type, _ packet.Ack) error        { return s.add(t) }
func (s *seen) OnSubAck(t packet.Type, _ *packet.SubAck) error { return s.add(t) }
func (s *seen) OnPingResp() error                              { return s.add(packet.TypePingResp) }

const (
	greeting = "\x20\x02\x00\x00\x90\x03\x00\x01\x01"
	traffic  = "\x30\x04\x00\x01ax\x40\x02\x00\x01\xd0\x00"
)

func TestCutAnywhere(t *testing.T) {
	want := seen{packet.TypeConnAck, packet.TypeSubAck, packet.TypePublish, packet.TypePubAck, packet.TypePingResp}
	for size := range len(greeting + traffic) {
		r := NewReader(&packet.Connect{Version: packet.V311})
		var got seen
		var rest []byte
		for piece := range slices.Chunk([]byte(greeting+traffic), size+1) {
			rest = append(rest, piece...)
			n, err := r.Feed(rest, &got)
			if err != nil {
				t.Fatal(err)
			}
			rest = rest[n:]
		}
		if !slices.Equal(got, want) {
			t.Errorf("pieces of %d bytes: got %v, want %v", size+1, got, want)
		}
	}
}

func TestMessagesDoNotAllocate(t *testing.T) {
	r := NewReader(&packet.Connect{Version: packet.V311})
	s, data := new(seen), []byte(traffic)
	_, _ = r.Feed([]byte(greeting), s)
	if got := testing.AllocsPerRun(100, func() { *s = (*s)[:0]; _, _ = r.Feed(data, s) }); got != 0 || len(*s) != 3 {
		t.Errorf("got %v allocations for %v, want none for three packets", got, *s)
	}
}
