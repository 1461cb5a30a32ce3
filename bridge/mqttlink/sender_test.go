package mqttlink

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/broker/mqtt/packet"
)

// The remote broker refuses the second of three messages, twice.
func TestRefusedMessage(t *testing.T) {
	for name, c := range map[string]struct {
		refusal
		cfg     Config
		want    []string
		dropped uint64
	}{
		"full":             {refusal{packet.TypePubAck, packet.QuotaExceeded}, Config{}, []string{"a 0", "a 2", "a 1", "a 2"}, 0},
		"full, one by one": {refusal{packet.TypePubAck, packet.QuotaExceeded}, Config{MaxInflight: 1}, numbered("a", 3), 0},
		"forbidden":        {refusal{packet.TypePubAck, packet.NotAuthorized}, Config{}, []string{"a 0", "a 2"}, 1},
		"forbidden, kept":  {refusal{packet.TypePubAck, packet.NotAuthorized}, Config{MaxInflight: 1, KeepRefused: true}, numbered("a", 3), 0},
		"closes":           {refusal{packet.TypeDisconnect, packet.TopicNameInvalid}, Config{}, []string{"a 0", "a 2"}, 1},
		"shuts down":       {refusal{packet.TypeDisconnect, packet.ServerShuttingDown}, Config{}, numbered("a", 3), 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var got list
				refusals := 0
				edge := newSite(t, broker.Config{})
				l := edge.link(play(t, func(p *peer) {
					p.connAck(packet.ConnAck{})
					p.serve(func(line string, id packet.PacketID) {
						if line != "a 1" || refusals == 2 {
							got.add(line)
							p.ack(packet.TypePubAck, id, 0)
						} else if refusals++; c.in == packet.TypePubAck {
							p.ack(c.in, id, c.code)
						} else {
							p.say([]byte{0xe0, 1, byte(c.code)})
							p.Close()
							p.input = nil
						}
					})
				}), c.cfg)
				edge.publish(numbered("a", 3)...)
				pass(time.Minute)
				got.want(t, c.want...)
				wantCount(t, l, out, refused, c.dropped)
			})
		})
	}
}

func TestBoundsOfTheRemoteBroker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var got list
		edge := newSite(t, broker.Config{})
		l := edge.link(play(t, func(p *peer) {
			p.connAck(packet.ConnAck{ReceiveMaximum: 2, MaximumPacketSize: 200, NoRetain: true})
			p.serve(func(line string, id packet.PacketID) {
				if got.add(line); line == "a 0" {
					p.ack(packet.TypePubAck, id, 0)
				}
			})
		}), Config{})
		edge.publish("a "+strings.Repeat("x", 200), "a 0 retained", "a 1", "a 2", "a 3")
		pass(time.Second)
		got.want(t, numbered("a", 3)...)
		wantCount(t, l, out, oversized, 1)
	})
}
