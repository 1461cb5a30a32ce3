package node

import (
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/gorilla/websocket"

	miop "github.com/holdfast-mqtt/holdfast/bridge/miop/packet"
	"github.com/holdfast-mqtt/holdfast/bridge/ximp/client"
	"github.com/holdfast-mqtt/holdfast/bridge/ximp/packet"
	"github.com/holdfast-mqtt/holdfast/broker"
)

const keyedXIMP = `ximp: {keys: {"7-102": test-key}}`

var doorHeader = packet.Header{Version: 1, ClientVersion: 102, App: 7}

func TestDoorXIMP(t *testing.T) {
	urls := []string{"auto://127.0.0.1:0?protocols=mqtt,ximp&app=default", "ximp://127.0.0.1:0?app=default&profile=" + writeText(t, "p.yaml", keyedXIMP)}
	body := strings.Repeat("larger than a window ", 8000)
	bothWays(t, Config{}, urls, func(t *testing.T, at, _ *doorNode) {
		for _, o := range []client.Options{
			{URL: "ximp://" + at.addr[0], Header: packet.Header{ClientVersion: 102, App: 7}},
			{URL: "ximp://" + at.addr[1], Header: doorHeader, DefaultKey: "test-key", Encrypt: true},
			{URL: "ws://" + at.addr[1] + "/", Header: doorHeader, DefaultKey: "test-key"},
			{URL: "ws://" + at.addr[0] + "/", Header: packet.TextHeader, Text: true},
		} {
			at.mail(t, "x:alice:mobile:d", []byte(body))
			if got, err := logIn(t, o); err != nil || len(got) != 1 || got[0] != body {
				t.Errorf("%+v: got %.30q, %v, want the message", o, got, err)
			}
		}
	})
}

func TestDoorListenersDiffer(t *testing.T) {
	url := func(file string) string { return "ximp://127.0.0.1:0?profile=" + writeText(t, file, keyedXIMP) }
	at := startDoor(t, startDoor(t, nil, Config{}, url("p.yaml")), Config{}, "ximp://127.0.0.1:0", url("p.yaml"), url("other.yaml"))
	for i, tt := range []struct {
		key  packet.Key
		want string
	}{{"", "<nil>"}, {"test-key", "<nil>"}, {"test-key", "try again later"}} {
		if _, err := logIn(t, client.Options{URL: "ximp://" + at.addr[i], Header: doorHeader, DefaultKey: tt.key}); !strings.Contains(fmt.Sprint(err), tt.want) {
			t.Errorf("listener %d: got %v, want %s", i, err, tt.want)
		}
	}
}

func TestDoorXIMPRenamed(t *testing.T) {
	cfg := Config{Authenticator: renamer(func(r *broker.ConnectRequest) string { return nameBeside("other", r.ClientID, 1) })}
	at := startDoor(t, nil, cfg, "ximp://127.0.0.1:0")
	if _, err := logIn(t, client.Options{URL: "ximp://" + at.addr[0], Header: doorHeader}); !strings.Contains(fmt.Sprint(err), "another shard") {
		t.Errorf("got %v, want a refusal", err)
	}
}

// miopPage returns a function that sends frames in a WebSocket, and reads a message that must be one frame.
func miopPage(t *testing.T, address string) func(...miop.Frame) miop.Frame {
	ws, resp, err := websocket.DefaultDialer.Dial("ws://"+address+"/", nil)
	orFatal(t, err)
	resp.Body.Close()
	t.Cleanup(func() { ws.Close() })
	orFatal(t, ws.SetReadDeadline(time.Now().Add(limit)))
	return func(frames ...miop.Frame) miop.Frame {
		t.Helper()
		for _, f := range frames {
			orFatal(t, ws.WriteMessage(websocket.BinaryMessage, miop.AppendFrame(nil, &f)))
		}
		_, b, err := ws.ReadMessage()
		orFatal(t, err)
		f, n, err := miop.ReadFrame(b)
		if err != nil || n != len(b) {
			t.Fatalf("got %.40q, want one frame", b)
		}
		return f
	}
}

func TestDoorMIOP(t *testing.T) {
	stranger := strings.TrimPrefix(nameBeside("m:bob", "m:alice", 1), "m:")
	bothWays(t, Config{}, []string{"auto://127.0.0.1:0?protocols=mqtt,miop"}, func(t *testing.T, at, _ *doorNode) {
		ask := miopPage(t, at.addr[0])
		for _, tt := range []struct {
			op, wantOp       miop.Opcode
			props, wantProps string
		}{
			{miop.Ping, miop.Pong, "", ""},
			{miop.Handshake, miop.Handshake, "a:b", "a:b"},
			{miop.Bind, miop.BindAck, "u:alice@1", "id:1\nr:0"}, // the home does not repeat the answers above
			{miop.Bind, miop.BindAck, "u:alice@2", "id:2\nr:0"},
			{miop.Bind, miop.BindAck, "u:" + stranger + "@3", fmt.Sprint("id:3\nr:", miop.AnswerNotAllowed)},
			{miop.Ping, miop.Pong, "", ""},
		} {
			if f := ask(miop.Frame{Version: 5, Opcode: tt.op, Props: miop.Props(tt.props)}); f.Kind() != tt.wantOp || string(f.Props) != tt.wantProps {
				t.Fatalf("%+v: got %v %q", tt, f.Kind(), f.Props)
			}
		}
	})
}

// An encrypted bind is read by any shard, and then goes to its own.
func TestDoorMIOPSecret(t *testing.T) {
	key, err := rsa.GenerateKey(rand.Reader, 1024)
	orFatal(t, err)
	file := writeText(t, "key", string(pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(key)})))
	profile := writeText(t, "p.yaml", "miop: {other: {legacy: true}, secret_key_file: "+file+"}")
	bothWays(t, Config{}, []string{"auto://127.0.0.1:0?protocols=mqtt,miop&app=default&profile=" + profile}, func(t *testing.T, at, leader *doorNode) {
		for i := range doorShards {
			id, ask := nameBeside("m:u", "", i), miopPage(t, at.addr[0])
			at.mail(t, id, []byte("hi"))
			props, err := miop.SealBind(&key.PublicKey, &miop.BindRequest{User: []byte(id[2:]), AppID: 1, TS: time.Now().UnixMilli()}, "12345678")
			orFatal(t, err)
			f := ask(miop.Frame{Version: 4, Opcode: miop.Bind, Props: props})
			if len(f.Data) == 0 {
				f = ask()
			}
			if !strings.HasSuffix(string(f.Data), "hi") {
				t.Errorf("got %+v, want the message", f)
			}
			leader.wantAtHome(t, id)
		}
	})
}
