package node

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/node/config"
)

// A running node takes a new webhook, as soon as its secret can be read.
func TestWebhooksReload(t *testing.T) {
	posted := make(chan struct{}, 1)
	product := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { posted <- struct{}{} }))
	defer product.Close()
	c := config.Default()
	n, _ := startNodeAt(t, c, prometheus.NewPedanticRegistry(), "mqtt://127.0.0.1:0")
	next, secret := *c, filepath.Join(t.TempDir(), "secret")
	next.Webhooks = config.Webhooks{"up": {URL: product.URL, Plain: true, Topics: []string{"up"}, SecretFile: secret}}
	if _, _, err := n.Reload(&next); err == nil || !strings.Contains(err.Error(), "webhooks.up.secret_file") {
		t.Errorf("got %v, want the missing file named", err)
	}
	if err := os.WriteFile(secret, []byte("whsec_"+strings.Repeat("A", 32)), 0o600); err != nil {
		t.Fatal(err)
	}
	if changed, restart, err := n.Reload(&next); err != nil || !slices.Equal(changed, []string{"webhooks"}) || len(restart) > 0 {
		t.Fatalf("got %v, %v, %v, want the webhooks changed", changed, restart, err)
	}
	n.broker.Send(&broker.Publish{App: n.broker.App(broker.DefaultApp), Message: &broker.Message{TopicName: "up", QoS: 1}})
	select {
	case <-posted:
	case <-time.After(limit):
		t.Error("got no request, want the message posted")
	}
}
