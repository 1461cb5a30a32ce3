package node

import (
	"bytes"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/gorilla/websocket"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/broker/mqtt/packet"
	"github.com/holdfast-mqtt/holdfast/broker/netloop"
	"github.com/holdfast-mqtt/holdfast/broker/refusal"
	"github.com/holdfast-mqtt/holdfast/cluster/link"
	"github.com/holdfast-mqtt/holdfast/cluster/shard"
	"github.com/holdfast-mqtt/holdfast/internal/wiretest"
	"github.com/holdfast-mqtt/holdfast/node/config"
	"github.com/holdfast-mqtt/holdfast/storage/memory"
)

const doorShards = 4

// doorNode is a node with a door, but without Raft and routes. A message reaches only its own shard.
type doorNode struct {
	*doorway
	self  shard.Node
	addr  []string
	homes []*home
	ends  []func()
}

func orFatal(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// startDoor starts a node that passes all connections on to leader, or serves all shards if that is nil.
func startDoor(t *testing.T, leader *doorNode, cfg Config, urls ...string) *doorNode {
	t.Helper()
	cfg = cfg.withDefaults()
	settings := *cfg.Settings
	settings.Data, settings.Listen, cfg.Settings = config.InMemory, urls, &settings
	wanted, err := settings.Listeners()
	orFatal(t, err)
	n := &Node{cfg: cfg, refusals: refusal.New(refusal.Config{Logger: cfg.Log})}
	n.listeners, err = listenAll(t.Context(), wanted)
	orFatal(t, err)
	n.engine, err = netloop.New(netloop.Config{Loops: 2})
	orFatal(t, err)
	orFatal(t, n.prepare())
	d := &doorNode{self: shard.Node{Name: "door"}}
	if leader == nil {
		leader, d.self.Name = d, "home"
	}
	network, err := link.Open(link.Config{Node: d.self.Name, Listen: "127.0.0.1:0"})
	orFatal(t, err)
	d.self.Address = network.Address()
	d.doorway, err = n.openDoor(network, d.self, doorShards, func(int) shard.Leader { return shard.Leader{Node: leader.self, Term: 1} })
	orFatal(t, err)
	t.Cleanup(func() {
		d.Drain(context.Background())
		_ = n.engine.Shutdown(t.Context()) // which has ended
		d.close()
		network.Close()
		n.logins.Stop()
		n.guard.shut()
	})
	for _, ln := range n.listeners {
		d.addr = append(d.addr, ln.Addr().String())
	}
	for i := 0; i < doorShards && leader == d; i++ {
		d.lead(t, n, i)
	}
	return d
}

func (d *doorNode) lead(t *testing.T, n *Node, i int) {
	settings := n.brokers
	settings.Store = memory.New()
	h, err := n.openHome(settings, 0, func() {})
	orFatal(t, err)
	end, err := d.host(shard.Tenure{Shard: i, Term: 1, Holds: func() bool { return true }}, h)
	orFatal(t, err)
	d.homes, d.ends = append(d.homes, h), append(d.ends, end)
	t.Cleanup(func() {
		h.stopLogins()
		end()
		h.close()
		settings.Store.Close()
	})
}

// bothWays runs a test with clients that arrive at their home's node, and with clients that are passed on.
func bothWays(t *testing.T, cfg Config, urls []string, test func(t *testing.T, at, leader *doorNode)) {
	t.Run("local", func(t *testing.T) {
		leader := startDoor(t, nil, cfg, urls...)
		test(t, leader, leader)
	})
	t.Run("passed on", func(t *testing.T) {
		leader := startDoor(t, nil, cfg, urls...)
		test(t, startDoor(t, leader, cfg, urls...), leader)
	})
}

// wantAtHome checks that a client is connected in its shard, and in no other.
func (d *doorNode) wantAtHome(t *testing.T, clientID string) {
	t.Helper()
	for i, h := range d.homes {
		if got, want := h.broker.App(broker.DefaultApp).Connected(clientID), i == shard.Of(clientID, doorShards); got != want {
			t.Errorf("%s in shard %d: got connected %v, want %v", clientID, i, got, want)
		}
	}
}

// nameBeside returns a name with that prefix whose shard is by shards after that of clientID.
func nameBeside(prefix, clientID string, by int) string {
	for i := 0; ; i++ {
		if id := fmt.Sprint(prefix, i); shard.Of(id, doorShards) == (shard.Of(clientID, doorShards)+by)%doorShards {
			return id
		}
	}
}

// knock connects and sends first.
func knock(t *testing.T, network, address string, first []byte) net.Conn {
	t.Helper()
	nc, err := net.Dial(network, address)
	orFatal(t, err)
	t.Cleanup(func() { nc.Close() })
	orFatal(t, nc.SetDeadline(time.Now().Add(limit)))
	_, err = nc.Write(first)
	orFatal(t, err)
	return nc
}

func helloV5(c packet.Connect) []byte {
	c.Version, c.CleanStart = packet.V5, true
	return packet.AppendConnect(nil, &c)
}

// shortPacket reads an MQTT packet of less than 130 bytes.
func shortPacket(t *testing.T, r io.Reader) packet.Frame {
	t.Helper()
	b := make([]byte, 2, 260)
	_, err := io.ReadFull(r, b)
	orFatal(t, err)
	b = b[:2+int(b[1])]
	_, err = io.ReadFull(r, b[2:])
	orFatal(t, err)
	f, _, err := packet.ReadFrame(b, len(b))
	orFatal(t, err)
	return f
}

func wantConnAck(t *testing.T, r io.Reader, want packet.ReasonCode) *packet.ConnAck {
	t.Helper()
	a, err := packet.DecodeConnAck(shortPacket(t, r), packet.V5)
	if err != nil || a.Reason != want {
		t.Fatalf("got %+v, %v, want CONNACK with %v", a, err, want)
	}
	return a
}

// mail puts a message into an inbox.
func (d *doorNode) mail(t *testing.T, clientID string, payload []byte) {
	t.Helper()
	out := &packet.PublishOut{QoS: 1, PacketID: 1, Topic: "inbox/" + clientID, Payload: payload}
	nc := knock(t, "tcp", d.addr[0], packet.AppendPublish(helloV5(packet.Connect{ClientID: nameBeside("post", clientID, 0)}), packet.V5, out))
	wantConnAck(t, nc, packet.Success)
	if f := shortPacket(t, nc); f.Type != packet.TypePubAck {
		t.Fatalf("got %v, want PUBACK", f)
	}
}

// renamer lets everybody in, under the Client Identifier that it returns.
type renamer func(*broker.ConnectRequest) string

func (f renamer) OnConnectAuthenticate(_ context.Context, r *broker.ConnectRequest) (broker.Decision, *broker.Identity, error) {
	return broker.Allow, &broker.Identity{ClientID: f(r)}, nil
}

var plainMQTT = []string{"mqtt://127.0.0.1:0"}

// A client that sends everything at once and ends its stream gets the same bytes as from a single node.
func TestDoorAnswersLikeSingleNode(t *testing.T) {
	const connect3 = "\x10\x0d\x00\x04MQTT\x04\x02\x00\x00\x00\x01a"
	large := packet.AppendPublish(nil, packet.V311, &packet.PublishOut{Topic: "t", Payload: bytes.Repeat([]byte("abc"), 150_000)})
	single := startNode(t, plainMQTT...)[0]
	talk := func(t *testing.T, address, in string) []byte {
		nc := knock(t, "tcp", address, []byte(in))
		orFatal(t, nc.(*net.TCPConn).CloseWrite())
		out, err := io.ReadAll(nc)
		orFatal(t, err)
		return out
	}
	bothWays(t, Config{}, plainMQTT, func(t *testing.T, at, _ *doorNode) {
		for name, in := range map[string]string{
			"ping":           connect3 + "\xc0\x00",
			"MQTT 5":         string(helloV5(packet.Connect{ClientID: "b"})) + "\xc0\x00\xf0\x00",
			"large echo":     connect3 + "\x82\x06\x00\x01\x00\x01t\x00" + string(large),
			"two CONNECTs":   connect3 + connect3,
			"version 9":      strings.Replace(connect3, "T\x04", "T\x09", 1),
			"reserved flag":  "\x10\x0e\x00\x04MQTT\x05\x03\x00\x00\x00\x00\x01a",
			"no identifier":  "\x10\x0c\x00\x04MQTT\x04\x00\x00\x00\x00\x00",
			"half a CONNECT": connect3[:9],
			"HTTP":           "GET / HTTP/1.1\r\n\r\n",
			"unknown method": string(helloV5(packet.Connect{ClientID: "c", HasAuthMethod: true, AuthMethod: "none"})),
		} {
			if got, want := talk(t, at.addr[0], in), talk(t, single, in); !bytes.Equal(got, want) {
				t.Errorf("%s: got %d bytes %.40q, want %d bytes %.40q", name, len(got), got, len(want), want)
			}
		}
	})
}

// The home's authenticator sees the listener, address and certificate of the client at the door, although
// the home has no such listeners. The name that it makes of them decides the shard.
func TestDoorTransports(t *testing.T) {
	cert, key := wiretest.Certificate(t, time.Now().Add(time.Hour))
	own, err := tls.LoadX509KeyPair(cert, key)
	orFatal(t, err)
	secure := &tls.Config{InsecureSkipVerify: true, Certificates: []tls.Certificate{own}}
	cfg := Config{Settings: config.Default(), Authenticator: renamer(func(r *broker.ConnectRequest) string {
		name, _, _ := strings.Cut(r.Listener, ":")
		if r.Certificate != nil {
			name += " " + r.Certificate.Subject.CommonName
		}
		return name + " " + r.Remote.Addr().String()
	})}
	cfg.Settings.TLS = config.TLS{Cert: cert, Key: key, CA: cert}
	leader := startDoor(t, nil, cfg, plainMQTT...)
	at := startDoor(t, leader, cfg, "mqtt://127.0.0.1:0?proxy=127.0.0.1/32", "unix://"+filepath.Join(t.TempDir(), "s"),
		"mqtts://127.0.0.1:0?client-cert=required", "wss://127.0.0.1:0/mqtt?client-cert=required")
	hello := helloV5(packet.Connect{})
	overTLS := tls.Client(knock(t, "tcp", at.addr[2], nil), secure)
	_, err = overTLS.Write(hello)
	orFatal(t, err)
	ws, resp, err := (&websocket.Dialer{TLSClientConfig: secure, Subprotocols: []string{"mqtt"}}).Dial("wss://"+at.addr[3]+"/mqtt", nil)
	orFatal(t, err)
	resp.Body.Close()
	defer ws.Close()
	orFatal(t, ws.WriteMessage(websocket.BinaryMessage, hello))
	for want, r := range map[string]io.Reader{
		"mqtt 192.0.2.7":       knock(t, "tcp", at.addr[0], append([]byte("PROXY TCP4 192.0.2.7 192.0.2.1 7 1883\r\n"), hello...)),
		"unix invalid IP":      knock(t, "unix", at.addr[1], hello),
		"mqtts pump 127.0.0.1": overTLS,
		"wss pump 127.0.0.1":   websocket.JoinMessages(ws, ""),
	} {
		if got := wantConnAck(t, r, packet.Success).AssignedClientID; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
		leader.wantAtHome(t, want)
	}
}

// riddle is an enhanced authentication that asks until it hears a name, which becomes the Client Identifier.
type riddle struct{}

func (riddle) Method() string                               { return "riddle" }
func (riddle) Begin(*broker.ConnectRequest) broker.Exchange { return riddle{} }

func (riddle) Step(_ context.Context, data []byte) ([]byte, broker.Decision, *broker.Identity, error) {
	if len(data) == 0 {
		return []byte("who?"), broker.Ignore, nil, nil
	}
	return nil, broker.Allow, &broker.Identity{ClientID: string(data)}, nil
}

func TestDoorIdentifiers(t *testing.T) {
	cfg := Config{Enhanced: []broker.EnhancedAuthenticator{riddle{}}, Authenticator: renamer(func(r *broker.ConnectRequest) string { return r.User })}
	other := nameBeside("other", "a", 1)
	bothWays(t, cfg, plainMQTT, func(t *testing.T, at, leader *doorNode) {
		for _, c := range []packet.Connect{
			{}, {}, {}, {},
			{ClientID: "a", HasUsername: true, Username: other},
			{ClientID: "a", HasAuthMethod: true, AuthMethod: "riddle", AuthData: []byte(other)},
		} {
			nc := knock(t, "tcp", at.addr[0], append(helloV5(c), 0xc0, 0))
			leader.wantAtHome(t, wantConnAck(t, nc, packet.Success).AssignedClientID)
			if f := shortPacket(t, nc); f.Type != packet.TypePingResp {
				t.Errorf("%+v: got %v, want PINGRESP", c, f)
			}
		}
		for name, want := range map[string]packet.ReasonCode{"a": packet.Success, other: packet.ServerUnavailable} {
			nc := knock(t, "tcp", at.addr[0], helloV5(packet.Connect{ClientID: "a", HasAuthMethod: true, AuthMethod: "riddle"}))
			shortPacket(t, nc)
			_, err := nc.Write(packet.AppendAuth(nil, &packet.Auth{Reason: packet.ContinueAuthentication, Method: "riddle", Data: []byte(name)}, 0))
			orFatal(t, err)
			wantConnAck(t, nc, want)
		}
	})
}

func TestDoorRedirects(t *testing.T) {
	leader := startDoor(t, nil, Config{}, "ws://127.0.0.1:0", plainMQTT[0])
	at := startDoor(t, leader, Config{}, plainMQTT[0], "auto://127.0.0.1:0")
	hello := helloV5(packet.Connect{ClientID: "a", UserProperties: []packet.UserProperty{{Key: "redirect", Value: "true"}}})
	if got := wantConnAck(t, knock(t, "tcp", at.addr[0], hello), packet.UseAnotherServer).ServerReference; got != leader.addr[1] {
		t.Errorf("got %q, want %q", got, leader.addr[1])
	}
	wantConnAck(t, knock(t, "tcp", leader.addr[1], hello), packet.Success)
	wantConnAck(t, knock(t, "tcp", at.addr[1], hello), packet.Success) // the home has no such listener
}

func TestDoorSaysGoodbye(t *testing.T) {
	leader := startDoor(t, nil, Config{}, plainMQTT...)
	at := startDoor(t, leader, Config{}, plainMQTT...)
	for i, tt := range []struct {
		at  *doorNode
		end func()
	}{
		{leader, leader.ends[shard.Of("a", doorShards)]},
		{at, leader.ends[(shard.Of("a", doorShards)+1)%doorShards]},
		{at, func() { at.Drain(t.Context()) }},
	} {
		nc := knock(t, "tcp", tt.at.addr[0], helloV5(packet.Connect{ClientID: nameBeside("c", "a", i)}))
		wantConnAck(t, nc, packet.Success)
		tt.end()
		if got, err := io.ReadAll(nc); err != nil || len(got) < 3 || got[0] != 0xe0 || got[2] != byte(packet.ServerShuttingDown) {
			t.Errorf("%d: got % x, %v, want DISCONNECT with 0x8B", i, got, err)
		}
	}
	wantConnAck(t, knock(t, "tcp", at.addr[0], helloV5(packet.Connect{})), packet.ServerUnavailable)
}
