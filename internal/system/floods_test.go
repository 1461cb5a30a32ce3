//go:build system

package system

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-mqtt/holdfast/bench"
	"github.com/holdfast-mqtt/holdfast/bench/floods"
)

// TestFloods makes every kind of flood against a node, while pairs of clients over TCP, TLS and
// WebSocket exchange messages as fast as they can. During each flood every pair must continue. None
// may be disconnected, and no acknowledged message may be lost. Afterwards the connections,
// goroutines and memory of the floods must be gone.
func TestFloods(t *testing.T) {
	dir := t.TempDir()
	newAuthority(t, dir).server("server", "server")
	n := startNode(t, "--data", "memory", "--listen", "mqtts://127.0.0.1:0", "--listen", "ws://127.0.0.1:0/mqtt",
		"--tls-cert", filepath.Join(dir, "server.pem"), "--tls-key", filepath.Join(dir, "server.key"))
	ports := n.ports()
	addrs := map[string]string{}
	for scheme, port := range map[string]string{"mqtt": n.port, "mqtts": ports["mqtts"][0], "ws": ports["ws"][0]} {
		addrs[scheme] = net.JoinHostPort("127.0.0.1", port)
	}
	idle := n.measure(t)

	o := bench.Defaults(bench.P2P)
	o.Pairs, o.CAFile, o.Drain = 12, filepath.Join(dir, "ca.pem"), deadline
	urls := []string{"mqtt://" + addrs["mqtt"], "mqtts://" + addrs["mqtts"], "ws://" + addrs["ws"] + "/mqtt"}
	e, err := bench.Establish(t.Context(), o, urls, nil)
	if err != nil {
		t.Fatal(err)
	}
	for _, k := range floods.Kinds() {
		// The handshakes of the last flood may have all places, so that this one could not even prepare.
		n.await(t, "no TLS handshake", func(m usage) bool { return m.handshakes == 0 })
		out, err := floodOnce(t, e, k, addrs[k.Scheme()])
		if err != nil {
			t.Fatalf("%s: the pairs have failed: %v", k, err)
		}
		t.Logf("%s: %d attempts, %d of them in vain", k, out.Attempts, out.Failed)
		if out.Attempts == 0 {
			t.Errorf("%s: got no attempt, want a flood", k)
		}
	}
	// The resources of the floods are freed while the pairs are still connected.
	n.await(t, "connections", func(m usage) bool { return m.connections == float64(2*o.Pairs) })
	m, err := e.Close()
	if err != nil {
		t.Fatal(err)
	}
	if m.Lost != 0 || m.Duplicates != 0 || m.OutOfOrder != 0 || m.Received == 0 {
		t.Errorf("got %d messages, %d lost, %d twice, %d in wrong order, want all and each once", m.Received, m.Lost, m.Duplicates, m.OutOfOrder)
	}
	n.await(t, "no connection, the goroutines of before and at most 64 MiB more memory", func(m usage) bool {
		return m.connections == 0 && m.goroutines <= idle.goroutines+8 && m.memory <= idle.memory+64<<20
	})
}

// floodOnce continues a flood until it has made an attempt, and there has been a period in which every
// pair got messages.
func floodOnce(t *testing.T, e *bench.Established, k floods.Kind, addr string) (floods.Outcome, error) {
	t.Helper()
	f, err := floods.New(k, addr)
	if err != nil {
		t.Fatalf("%s: %v", k, err)
	}
	defer f.Close()
	ctx, enough := context.WithCancel(t.Context())
	defer enough()
	ended := make(chan floods.Outcome, 1)
	go func() { ended <- f.Run(ctx, 100_000, deadline) }() // several thousand per second
	err = e.Pause("", time.Second)
	for since := time.Now(); err == nil; {
		var p bench.Phase
		if p, err = e.Measure("", 300*time.Millisecond); p.Silent == 0 && f.Attempts() > 0 {
			break
		}
		if time.Since(since) > deadline/2 {
			t.Errorf("%s: got %d attempts and nothing for %d pairs, want messages for all", k, f.Attempts(), p.Silent)
			break
		}
	}
	enough()
	return <-ended, err
}

// usage holds figures from a node's metrics.
type usage struct{ connections, handshakes, goroutines, memory float64 }

func (n *node) measure(t *testing.T) (u usage) {
	t.Helper()
	r, err := http.Get("http://" + n.api + "/metrics")
	if err != nil {
		t.Fatal(err)
	}
	defer r.Body.Close()
	text, err := io.ReadAll(r.Body)
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(text)) {
		for name, to := range map[string]*float64{
			"holdfast_connections": &u.connections, "go_goroutines": &u.goroutines, "process_resident_memory_bytes": &u.memory,
			"holdfast_tls_handshakes_under_way": &u.handshakes,
		} {
			if value, ok := strings.CutPrefix(line, name+" "); ok {
				if _, err := fmt.Sscan(value, to); err != nil {
					t.Fatalf("metric %s is %q: %v", name, value, err)
				}
			}
		}
	}
	if u.goroutines == 0 || u.memory == 0 {
		t.Fatalf("got no goroutines and memory in %s", text)
	}
	return u
}

// await waits until ok returns true for the node's metrics.
func (n *node) await(t *testing.T, what string, ok func(usage) bool) {
	t.Helper()
	tick := time.NewTicker(100 * time.Millisecond)
	defer tick.Stop()
	for end := time.Now().Add(deadline); ; <-tick.C {
		u := n.measure(t)
		if ok(u) {
			return
		}
		if time.Now().After(end) {
			t.Fatalf("got %+v, want %s", u, what)
		}
	}
}
