package client

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http/httptest"
	"os"
	"path/filepath"
	"reflect"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-mqtt/holdfast/client/reach"
	"github.com/holdfast-mqtt/holdfast/node"
	"github.com/holdfast-mqtt/holdfast/node/config"
)

// startNode runs a real node. It returns its addresses, and a TLS configuration that trusts it.
func startNode(t *testing.T, listen ...string) ([]string, *tls.Config) {
	t.Helper()
	web := httptest.NewTLSServer(nil)
	web.Close()
	roots := x509.NewCertPool()
	roots.AddCert(web.Certificate())
	settings := config.Default()
	settings.Listen, settings.API, settings.Data = listen, "off", "memory"
	n, err := node.New(node.Config{Settings: settings, TLS: &tls.Config{Certificates: web.TLS.Certificates}})
	wantErr(t, err, nil)
	ctx, stop := context.WithCancel(context.Background())
	ended := make(chan error)
	go func() { ended <- n.Run(ctx) }()
	t.Cleanup(func() { stop(); wantErr(t, <-ended, nil) })
	return n.Addresses(), &tls.Config{RootCAs: roots}
}

func dial(t *testing.T, cfg Config) *Client {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	c, err := Dial(ctx, cfg)
	wantErr(t, err, nil)
	t.Cleanup(func() { _ = c.Close() })
	return c
}

func nextMessage(t *testing.T, c *Client) (got Message) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	wantErr(t, c.Receive(ctx, func(m Message) error { got = m; cancel(); return nil }), context.Canceled)
	return got
}

func TestTransports(t *testing.T) {
	addresses, trust := startNode(t, "mqtt://127.0.0.1:0", "mqtts://127.0.0.1:0", "ws://127.0.0.1:0/mqtt", "wss://127.0.0.1:0/mqtt")
	for _, address := range addresses {
		for _, version := range []string{"5", "3.1.1"} {
			c := dial(t, Config{Addresses: []string{address}, TLS: trust, Version: version})
			wantErr(t, c.Subscribe(t.Context(), "a/+", 2), nil)
			for qos := range byte(3) {
				m := Message{TopicName: "a/b", Payload: []byte(strings.Repeat("x", 100_000)), QoS: qos}
				if version == "5" {
					m.ContentType, m.ResponseTopic, m.CorrelationData, m.UserProperties = "text/plain", "r", []byte{1}, []UserProperty{{Key: "k", Value: "v"}}
				}
				wantErr(t, c.Publish(t.Context(), m), nil)
				equal(t, address+" "+version+": unchanged", reflect.DeepEqual(nextMessage(t, c), m), true)
			}
			wantErr(t, c.Unsubscribe(t.Context(), "a/+"), nil)
			wantErr(t, c.Flush(t.Context()), nil)
		}
	}
}

// The dispatcher's host is used only if it has a certificate for the configured name.
func TestRealDispatcher(t *testing.T) {
	brokers, trust := startNode(t, "mqtts://127.0.0.1:0")
	profile := filepath.Join(t.TempDir(), "native.yaml")
	wantErr(t, os.WriteFile(profile, fmt.Appendf(nil, `dispatch: {addresses: {%q: 1}}`, strings.TrimPrefix(brokers[0], "mqtts://")), 0o600), nil)
	dispatchers, _ := startNode(t, "dispatchs://127.0.0.1:0?profile="+profile)
	url, _, _ := strings.Cut(strings.Replace(dispatchers[0], "dispatch", "http", 1), "?")
	cfg := Config{Addresses: []string{"mqtts://example.com"}, Dispatcher: url + "/get", TLS: trust, ClientID: "door"}
	cfg.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		if !strings.HasPrefix(address, "127.0.0.1:") {
			return nil, io.ErrClosedPipe
		}
		return new(net.Dialer).DialContext(ctx, network, address)
	}
	equal(t, "address", dial(t, cfg).Status().Address, brokers[0])
	ctx, cancel := context.WithCancel(t.Context())
	cfg.Addresses, cfg.OnError = []string{"mqtts://other.example"}, func(error) { cancel() }
	_, err := Dial(ctx, cfg)
	if _, ok := errors.AsType[x509.HostnameError](err); !ok {
		t.Errorf("got %v, want the certificate refused", err)
	}
}

func TestWill(t *testing.T) {
	addresses, _ := startNode(t, "mqtt://127.0.0.1:0")
	watcher := dial(t, Config{Addresses: addresses})
	wantErr(t, watcher.Subscribe(t.Context(), "gone", 1), nil)
	dial(t, Config{Addresses: addresses, Will: &Message{TopicName: "gone", Payload: []byte("door"), QoS: 1}}).SetNetwork("")
	equal(t, "Will", string(nextMessage(t, watcher).Payload), "door")
}

// brittle is a connection that breaks in the middle of a write after so many bytes.
type brittle struct {
	net.Conn
	left int
}

func (b *brittle) Write(p []byte) (int, error) {
	n, err := b.Conn.Write(p[:min(len(p), b.left)])
	if b.left -= n; b.left == 0 {
		return n, errors.Join(io.ErrClosedPipe, b.Close())
	}
	return n, err
}

func TestExactlyOnceThroughCuts(t *testing.T) {
	addresses, _ := startNode(t, "mqtt://127.0.0.1:0")
	var connections atomic.Int64
	cfg := Config{Addresses: addresses, ClientID: "receiver", Backoff: reach.Backoff{Max: 5 * time.Millisecond}}
	cfg.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		connections.Add(1)
		c, err := new(net.Dialer).DialContext(ctx, network, address)
		return &brittle{c, 1500 + rand.IntN(1500)}, err
	}
	receiver := dial(t, cfg)
	wantErr(t, receiver.Subscribe(t.Context(), "n", 2), nil)
	cfg.ClientID = "sender"
	sender := dial(t, cfg)
	const messages = 1000
	for i := range messages {
		wantErr(t, sender.Publish(t.Context(), Message{TopicName: "n", Payload: []byte(strconv.Itoa(i)), QoS: 2}), nil)
	}
	for i := range messages {
		equal(t, "message", string(nextMessage(t, receiver).Payload), strconv.Itoa(i))
	}
	wantErr(t, sender.Flush(t.Context()), nil)
	equal(t, "cut often", connections.Load() > 6, true)
}
