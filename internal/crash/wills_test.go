package crash

import (
	"io"
	"math/rand/v2"
	"net"
	"slices"
	"testing"

	"github.com/holdfast-mqtt/holdfast/broker/mqtt/packet"
)

// TestWillClient makes two connections, and checks what follows for the Will of the first.
func TestWillClient(t *testing.T) {
	connAck := func(reason packet.ReasonCode, present bool) []byte {
		return packet.AppendConnAck(nil, packet.V5, &packet.ConnAck{Reason: reason, SessionPresent: present}, 0)
	}
	gone, present, refusal := connAck(packet.Success, false), connAck(packet.Success, true), connAck(packet.ServerUnavailable, false)
	subAck := func(reason packet.ReasonCode) []byte {
		return packet.AppendSubAck(slices.Clone(gone), packet.V5, &packet.SubAck{PacketID: 1, Reasons: []packet.ReasonCode{reason}}, 0)
	}
	for _, tt := range []struct {
		name            string
		how             leave
		first, second   []byte // from the server
		owed, forbidden bool
	}{
		{"refused", leaveClose, refusal, gone, false, false},
		{"closed", leaveClose, gone, gone, true, false},
		{"full disk", leaveClose, gone, gone, false, false},
		{"taken over", leaveTakeover, gone, present, true, false},
		{"DISCONNECT is taken", leaveDisconnect, subAck(1), gone, false, true},
		{"DISCONNECT may be lost", leaveDisconnect, subAck(1), present, false, false},
		{"no proof", leaveDisconnect, subAck(1), refusal, false, false},
		{"the Session may not be kept", leaveDisconnect, subAck(packet.UnspecifiedError), gone, true, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			l := play(t, "cluster")
			w := &willClient{topic: 3, version: packet.V5, leaves: []leave{tt.how}, ledger: l, disks: new(disks), rng: rand.New(rand.NewPCG(1, 1))}
			defer w.dropOld()
			if tt.name == "full disk" {
				w.disks.fill()
			}
			for _, b := range [][]byte{tt.first, tt.second} {
				near, far := net.Pipe()
				c := &conn{net: near, version: packet.V5, frames: make(chan packet.Frame, 2), quit: make(chan struct{})}
				c.wg.Go(func() { _, _ = io.Copy(io.Discard, far) })
				for len(b) > 0 {
					f, n, err := packet.ReadFrame(b, packet.MaxPacketSize)
					if err != nil {
						t.Fatal(err)
					}
					c.frames <- f
					b = b[n:]
				}
				w.use(t.Context(), c, 1)
				w.leaves = []leave{leaveClose}
			}
			s := l.streams[key{0, 3, 0}]
			if owed, forbidden := s.acked.has(0), s.cancelled.has(0); owed != tt.owed || forbidden != tt.forbidden {
				t.Errorf("got owed %v and forbidden %v, want %v and %v", owed, forbidden, tt.owed, tt.forbidden)
			}
		})
	}
}
