package main

import (
	"context"
	"flag"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-mqtt/holdfast/internal/reference"
	"github.com/holdfast-mqtt/holdfast/internal/wiretest"
	"github.com/holdfast-mqtt/holdfast/node"
	"github.com/holdfast-mqtt/holdfast/node/config"
	"github.com/prometheus/client_golang/prometheus"
)

//go:generate go test -count=1 -run ^TestMetricsAreDocumented$ -update .

var update = flag.Bool("update", false, "write the table of metrics and new promises anew")

// The documented table of metrics matches what a broker shows after it has served clients.
func TestMetricsAreDocumented(t *testing.T) {
	registry := prometheus.NewPedanticRegistry()
	c := config.Default()
	c.TLS.Cert, c.TLS.Key = wiretest.Certificate(t, time.Now().Add(time.Hour))
	c.Data = filepath.Join(t.TempDir(), "data")
	secret := filepath.Join(t.TempDir(), "secret")
	if err := os.WriteFile(secret, []byte("whsec_"+strings.Repeat("A", 32)), 0o600); err != nil {
		t.Fatal(err)
	}
	c.Webhooks = config.Webhooks{"orders": {URL: "https://shop.example/", Topics: []string{"nobody/publishes/this"}, SecretFile: secret}}
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	c.Bridges = config.Bridges{"cloud": {URL: "mqtt://" + silent.Addr().String(), Topics: []string{"nobody/publishes/this"}}}
	c.API, c.Listen = "off", []string{"mqtt://127.0.0.1:0", "mqtts://127.0.0.1:0", "auto://127.0.0.1:0?protocols=miop,ximp"}
	n, err := node.New(node.Config{Settings: c, Metrics: registry})
	if err != nil {
		t.Fatal(err)
	}
	port := portOf(t, strings.TrimPrefix(n.Addresses()[0], "mqtt://"))
	mustPub(t, port, "-t", "a", "-m", "x", "-r", "-q", "2")
	if code, _, stderr := run(t, "", "sub", "-h", "127.0.0.1", "-p", port, "-t", "a", "-C", "1"); code != exitOK {
		t.Errorf("sub: got %d, %s", code, stderr)
	}
	all := withClusterMetrics(t, registry)
	want := metricsTable(t, all)
	checkMetrics(t, all)
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if err := n.Run(ended); err != nil {
		t.Errorf("Run: %v", err)
	}
	reference.Check(t, "metrics.md", "metrics", want, *update)
}

func metricsTable(t *testing.T, registry prometheus.Gatherer) string {
	t.Helper()
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	var b strings.Builder
	b.WriteString("| metric | type | labels | meaning |\n|---|---|---|---|\n")
	for _, f := range families {
		var labels []string
		for _, m := range f.GetMetric() {
			for _, l := range m.GetLabel() {
				if !slices.Contains(labels, "`"+l.GetName()+"`") {
					labels = append(labels, "`"+l.GetName()+"`")
				}
			}
		}
		fmt.Fprintf(&b, "| `%s` | %s | %s | %s |\n", f.GetName(), strings.ToLower(f.GetType().String()), strings.Join(labels, ", "), f.GetHelp())
	}
	return b.String()
}
