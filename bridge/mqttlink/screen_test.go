package mqttlink

import (
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/broker/mqtt/packet"
)

func says(text string) func(*peer) { return func(p *peer) { p.say([]byte(text)) } }

// subscribed accepts the connection and answers its SUBSCRIBE with codes, before it runs script.
func subscribed(script func(*peer), codes ...packet.ReasonCode) func(*peer) {
	return func(p *peer) {
		p.connAck(packet.ConnAck{})
		f := p.read()
		for ; f.Type == packet.TypePingReq; f = p.read() {
			p.say(packet.AppendPingResp(nil))
		}
		p.subAck(f, codes...)
		script(p)
	}
}

func answers(t packet.Type, offset packet.PacketID) func(*peer) {
	return subscribed(func(p *peer) { p.serve(func(_ string, id packet.PacketID) { p.ack(t, id+offset, 0) }) }, 1)
}

var badBrokers = []struct {
	name   string
	script func(*peer)
	want   string
	only5  bool
}{
	{"captive portal", says("HTTP/1.1 302 Found\r\n\r\n"), errHTTP.Error(), false},
	{"TLS", says("\x15\x03\x01\x00\x02\x02\x46"), errTLS.Error(), false},
	{"SSH", says("SSH-2.0\r\n"), "is no CONNACK", false},
	{"silent", says(""), errSilent.Error(), false},
	{"half a CONNACK", says("\x20\x03\x00"), errSilent.Error(), false},
	{"huge CONNACK", says("\x20\xff\xff\xff\x7f"), "268435455 bytes", false},
	{"endless length", says("\x20\xff\xff\xff\xff\xff"), errProtocol.Error(), false},
	{"hangs up", func(p *peer) { p.Close() }, errHungUp.Error(), false},
	{"wrong password", func(p *peer) { p.connAck(packet.ConnAck{Reason: packet.NotAuthorized}) }, "check user, password", false},
	{"unavailable", func(p *peer) { p.connAck(packet.ConnAck{Reason: packet.ServerUnavailable}) }, "0x88", false},
	{"no SUBACK", func(p *peer) { p.connAck(packet.ConnAck{}) }, errSilent.Error(), false},
	{"too many codes", subscribed(says(""), 1, 1), "fits no request", false},
	{"refuses the filter", subscribed(says(""), 0x80), "bridge_subscription_refused", false},
	{"half a message", subscribed(says("\x32\xff\xff\xff\x7f\x00\x01a"), 1), "does not", false},
	{"wildcard", subscribed(says("\x30\x04\x00\x01#\x00"), 1), errProtocol.Error(), false},
	{"acknowledges others", answers(packet.TypePubAck, 999), errStalled.Error(), false},
	{"acknowledges wrongly", answers(packet.TypePubComp, 0), "unexpected PUBCOMP", false},
	{"authenticates", func(p *peer) { p.connAck(packet.ConnAck{AuthMethod: "x"}) }, "Authentication Method", true},
	{"only QoS 0", func(p *peer) { p.connAck(packet.ConnAck{HasMaximumQoS: true}) }, errOnlyQoS0.Error(), true},
	{"taken over", subscribed(says("\xe0\x01\x8e"), 1), "its own client_id", true},
}

// The fault is named, the Link does not hurry, and the messages arrive when the broker behaves.
func TestBadBrokers(t *testing.T) {
	for _, c := range badBrokers {
		t.Run(c.name, func(t *testing.T) {
			inBothVersions(t, func(t *testing.T, v packet.Version) {
				if c.only5 {
					v = 0
				}
				var mended atomic.Bool
				var got list
				r := play(t, func(p *peer) {
					if mended.Load() {
						subscribed(func(p *peer) { p.keep(&got) }, 1)(p)
					} else {
						c.script(p)
					}
				})
				edge := newSite(t, broker.Config{})
				l := edge.link(r, Config{Version: v, Routes: everything(true, true)})
				edge.publish("a 1", "a 2")
				pass(3 * time.Minute)
				edge.log.contains(t, c.want)
				if n := l.stats.failures.Load(); n > 45 {
					t.Errorf("got %d attempts in 3 minutes, want about 16", n)
				}
				mended.Store(true)
				pass(5 * time.Minute)
				got.want(t, "a 1", "a 2")
			})
		})
	}
}

func TestCloseDoesNotWaitForABrokerThatStopsReading(t *testing.T) {
	inBothVersions(t, func(t *testing.T, v packet.Version) {
		edge := newSite(t, broker.Config{})
		l := edge.link(play(t, func(p *peer) { p.connAck(packet.ConnAck{}) }), Config{Version: v})
		for range 100 {
			edge.send(&broker.Message{TopicName: "a", Payload: make([]byte, 10_000)})
		}
		pass(time.Second)
		before := time.Now()
		if l.Close(); time.Since(before) > 0 {
			t.Errorf("Close took %v of fake time, want none", time.Since(before))
		}
	})
}

// It knows neither MQTT 5 nor bridges, and so sends back what it gets.
func TestOldBroker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		edge := newSite(t, broker.Config{})
		l := edge.link(play(t, func(p *peer) {
			switch {
			case p.Version == packet.V5:
				p.say([]byte("\x20\x02\x00\x01"))
			case p.Bridge:
				p.Close()
			default:
				p.connAck(packet.ConnAck{})
				p.serve(func(_ string, id packet.PacketID) {
					p.ack(packet.TypePubAck, id, 0)
					p.say([]byte("\x30\x05\x00\x01aon"))
				})
			}
		}), Config{Routes: everything(true, true)})
		edge.publish("a on", "a on")
		pass(time.Minute)
		edge.seen.want(t, "a on", "a on")
		wantCount(t, l, in, looped, 2)
	})
}

func TestUnwantedMessagesAreAcknowledgedAndCounted(t *testing.T) {
	inBothVersions(t, func(t *testing.T, v packet.Version) {
		var acks list
		edge := newSite(t, broker.Config{})
		l := edge.link(play(t, subscribed(func(p *peer) {
			for _, m := range []packet.PublishOut{
				{PacketID: 1, QoS: 1, Topic: "other"},
				{PacketID: 2, QoS: 1, Topic: "r/$SYS/broker/version"},
				{PacketID: 3, QoS: 1, Topic: "r/\x01"},
				{PacketID: 4, QoS: 1, Topic: "r/large", Payload: make([]byte, 100_000)},
				{PacketID: 5, QoS: 2, Topic: "r/a", Payload: []byte("good")},
			} {
				p.say(packet.AppendPublish(nil, v, &m))
			}
			for f := p.read(); f.Type != 0; f = p.read() {
				if f.Type == packet.TypePubRec {
					p.ack(packet.TypePubRel, 5, 0)
				}
				if f.Type != packet.TypePingReq {
					acks.add(f.Type.String() + string('0'+f.Body[1]))
				}
			}
		}, 1)), Config{Version: v, MaxIncomingSize: 1024, Routes: []Route{{Pattern: "#", In: true, QoS: 1, RemotePrefix: "r/"}}})
		edge.seen.want(t, "a good")
		acks.want(t, strings.Fields("PUBACK1 PUBACK2 PUBACK3 PUBACK4 PUBREC5 PUBCOMP5")...)
		wantCount(t, l, in, unrouted, 1)
		wantCount(t, l, in, refused, 2)
		wantCount(t, l, in, oversized, 1)
	})
}

// Whatever the remote broker sends, neither the Link nor Paho panics or hangs.
func FuzzRemoteBroker(f *testing.F) {
	f.Add(false, "\x20\x02\x00\x00", "\x90\x03\x00\x01\x01\x32\x06\x00\x01a\x00\x01x\x40\x02\x00\x02")
	f.Add(true, "\x20\x06\x00\x00\x03\x13\x00\x00", "\x90\x04\x00\x01\x00\x01\x32\x0d\x00\x01a\x00\x01\x07\x26\x00\x01k\x00\x01v\x62\x02\x00\x01")
	f.Fuzz(func(t *testing.T, v5 bool, first, rest string) {
		synctest.Test(t, func(t *testing.T) {
			c := Config{Version: packet.V311, MaxIncomingSize: 40, Routes: everything(true, true)}
			if v5 {
				c.Version = packet.V5
			}
			newSite(t, broker.Config{}).link(play(t, func(p *peer) {
				p.say([]byte(first))
				p.read()
				p.say([]byte(rest))
			}), c)
		})
	})
}
