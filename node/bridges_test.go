package node

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/internal/wiretest"
	"github.com/holdfast-mqtt/holdfast/node/config"
)

// bridged is a hook that passes on the Topic Names below edge/.
type bridged chan string

func (bridged) ID() string { return "bridged" }

func (b bridged) OnPublish(p *broker.Publication) broker.Interception {
	if strings.HasPrefix(p.TopicName, "edge/") {
		b <- strings.Clone(p.TopicName)
	}
	return broker.Pass
}

func TestBridgesOverAllTransports(t *testing.T) {
	cert, key := wiretest.Certificate(t, time.Now().Add(time.Hour))
	there, here := config.Default(), config.Default()
	there.Data, there.API, there.TLS = config.InMemory, "off", config.TLS{Cert: cert, Key: key, CA: cert}
	here.Data, here.API = config.InMemory, "off"
	arrived := make(bridged, 100)
	cloud := embed(t, Config{Settings: there, Hooks: []broker.Hook{arrived}},
		"mqtt://127.0.0.1:0", "mqtts://127.0.0.1:0?client-cert=required", "ws://127.0.0.1:0", "wss://127.0.0.1:0")
	missing := make(map[string]bool)
	for _, address := range cloud.Addresses() {
		for _, version := range []string{"3.1", "3.1.1", "5"} {
			scheme, _, _ := strings.Cut(address, ":")
			name := scheme + strings.ReplaceAll(version, ".", "")
			b := config.Bridge{Version: version, Topics: []string{`"" out 1 a edge/` + name}}
			if b.URL, _, _ = strings.Cut(address, "?"); scheme == "mqtts" || scheme == "wss" {
				b.CA, b.Cert, b.Key = cert, cert, key
			}
			here.Bridges[name], missing["edge/"+name] = b, true
		}
	}
	edge := embed(t, Config{Settings: here}, "mqtt://127.0.0.1:0")
	if _, err := edge.Publish(t.Context(), "", &broker.Message{TopicName: "a", Payload: make([]byte, 100_000), QoS: 1}); err != nil {
		t.Fatal(err)
	}
	for len(missing) > 0 {
		select {
		case name := <-arrived:
			delete(missing, name)
		case <-time.After(limit):
			t.Fatalf("got nothing at %v", missing)
		}
	}
}

// A shard's next leader opens the Store in the same way, and its settings may be older.
func TestBridgeKeepsItsMessagesWhileTheSettingsLackIt(t *testing.T) {
	const each = 5
	arrived := make(bridged, 100)
	cloud := embed(t, Config{Hooks: []broker.Hook{arrived}}, "mqtt://127.0.0.1:0")
	to := func(url string) config.Bridges { return config.Bridges{"up": {URL: url, Topics: []string{"edge/#"}}} }
	dir := t.TempDir()
	start := func(bridges config.Bridges) running {
		s := config.Default()
		s.Data, s.API, s.Bridges, s.Broker.MaxQueuedMessages = dir, "off", bridges, 2
		return embed(t, Config{Settings: s}, "mqtt://127.0.0.1:0")
	}
	for run, bridges := range []config.Bridges{to(strings.Replace(cloud.Addresses()[0], "mqtt", "ws", 1)), nil} { // cloud has no WebSocket
		edge := start(bridges)
		for i := range each {
			_, err := edge.Publish(t.Context(), "", &broker.Message{TopicName: "edge/" + strconv.Itoa(run*each+i), QoS: 1})
			orFatal(t, err)
		}
		orFatal(t, edge.end())
	}
	_, err := start(to(cloud.Addresses()[0])).Publish(t.Context(), "", &broker.Message{TopicName: "edge/last", QoS: 1})
	orFatal(t, err)
	for i := range 2 * each {
		select {
		case got := <-arrived:
			if got != "edge/"+strconv.Itoa(i) {
				t.Fatalf("got %s, want message %d", got, i)
			}
		case <-time.After(limit):
			t.Fatalf("got nothing, want message %d", i)
		}
	}
}

func TestFilesOfBridges(t *testing.T) {
	file := filepath.Join(t.TempDir(), "password")
	if err := os.WriteFile(file, []byte("\ufeffopen sesame\r\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if c, err := readCredentials(&config.Bridge{PasswordFile: file}); err != nil || c.Password != "open sesame" {
		t.Errorf("got %q, %v, want the line", string(c.Password), err)
	}
	for key, b := range map[string]config.Bridge{"password_file": {PasswordFile: file + "x"}, "ca": {CA: file}, "cert": {Cert: file, Key: file}} {
		if err := CheckFiles(&config.Config{Bridges: config.Bridges{"a": b}}); err == nil || !strings.Contains(err.Error(), "bridges.a."+key) {
			t.Errorf("got %v, want a fault of %s", err, key)
		}
	}
}
