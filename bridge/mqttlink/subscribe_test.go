package mqttlink

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/broker/mqtt/packet"
)

// The remote broker has lost the Session, and the connection that begins a new one fails before it has
// subscribed. The next CONNACK says Session Present.
func TestNewRemoteSessionIsSubscribedAfterACut(t *testing.T) {
	for name, second := range map[string]func(*peer){
		"CONNACK is lost":   func(*peer) {},
		"SUBSCRIBE is lost": func(p *peer) { p.connAck(packet.ConnAck{}) },
	} {
		t.Run(name, func(t *testing.T) {
			inBothVersions(t, func(t *testing.T, v packet.Version) {
				var got list
				connections := 0
				remote := play(t, func(p *peer) {
					if connections++; connections == 2 {
						second(p)
						return
					}
					p.connAck(packet.ConnAck{SessionPresent: connections > 2})
					f := p.read()
					if f.Type == packet.TypePingReq { // Paho begins with one
						p.say(packet.AppendPingResp(nil))
						f = p.read()
					}
					if f.Type == packet.TypeSubscribe {
						got.add("subscribed")
						p.subAck(f, packet.GrantedQoS1)
					}
					p.keep(&got)
				})
				newSite(t, broker.Config{}).link(remote, Config{Version: v, Routes: everything(true, true)})
				got.want(t, "subscribed")
				remote.cut(false)
				pass(5 * time.Minute)
				got.want(t, "subscribed")
			})
		})
	}
}

// In MQTT 3 the messages would lose their properties, and the Link its marks.
func TestCutBeforeConnAckKeepsTheVersion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var got list
		connections := 0
		remote := play(t, func(p *peer) {
			defer p.Close()
			if connections++; connections != 2 {
				got.add(p.Version.String())
				p.connAck(packet.ConnAck{})
				p.keep(&got)
			}
		})
		newSite(t, broker.Config{}).link(remote, Config{})
		remote.cut(false)
		pass(time.Minute)
		got.want(t, packet.V5.String(), packet.V5.String())
	})
}
