package main

import (
	"encoding/json"
	"regexp"
	"strings"
	"testing"

	"github.com/holdfast-mqtt/holdfast/bench"
)

// benchArgs returns the command line for a very short run against port.
func benchArgs(port, mode string, more ...string) []string {
	args := []string{"bench", mode, "--url", "mqtt://127.0.0.1:" + port}
	switch mode {
	case "conn":
		args = append(args, "--clients", "20", "--settle", "10ms")
	case "fanout":
		args = append(args, "--subscribers", "5")
	case "fanin":
		args = append(args, "--publishers", "5", "--messages", "500")
	case "sleepers":
		args = append(args, "--sessions", "20", "--in-flight", "6", "--settle", "10ms")
	default:
		args = append(args, "--pairs", "3")
	}
	if mode != "conn" && mode != "fanin" && mode != "sleepers" {
		args = append(args, "--duration", "100ms", "--warmup", "10ms")
	}
	return append(args, more...)
}

func TestBench(t *testing.T) {
	port := startBroker(t)
	for _, mode := range bench.Modes() {
		if mode == bench.Push { // see TestBenchPush
			continue
		}
		code, stdout, stderr := run(t, "", benchArgs(port, string(mode))...)
		if code != exitOK || stderr != "" || !strings.Contains(stdout, "connections") {
			t.Errorf("bench %s: got %d, %q, %q, want 0 and a result", mode, code, stdout, stderr)
		}
		code, stdout, stderr = run(t, "", benchArgs(port, string(mode), "--format", "json", "-V", "5")...)
		var r bench.Result
		if err := json.Unmarshal([]byte(stdout), &r); err != nil || code != exitOK || r.Mode != mode || r.MQTT != "5.0" {
			t.Errorf("bench %s: got %d, %q, %q, want a result in JSON", mode, code, stdout, stderr)
		}
	}
}

// TestBenchPush measures the HTTP API of a node, with and without batches.
func TestBenchPush(t *testing.T) {
	s := startServe(t, "--listen", "mqtt://127.0.0.1:0", "--api", "127.0.0.1:0", "--log-format", "text")
	urls := regexp.MustCompile(`url=(\w+://\S+)`).FindAllStringSubmatch(s.errs.String(), -1)
	if len(urls) != 2 {
		t.Fatalf("got the URLs %q, want those of the API and of the listener", urls)
	}
	for _, batch := range []string{"1", "20"} {
		code, stdout, stderr := run(t, "", "bench", "push", "--api", urls[0][1], "--url", urls[1][1], "--batch", batch,
			"--devices", "30", "--callers", "4", "--warmup", "10ms", "--duration", "200ms", "--format", "json")
		var r bench.Result
		if err := json.Unmarshal([]byte(stdout), &r); err != nil || code != exitOK || r.Messages.Received == 0 || r.Messages.Lost > 0 || r.Messages.Duplicates > 0 {
			t.Errorf("batch of %s: got %d, %q, %q, want deliveries without loss", batch, code, stdout, stderr)
		}
	}
	for callers, rate := range map[string]string{"0": "0", "1": "200"} {
		code, stdout, stderr := run(t, "", "bench", "push", "--api", urls[0][1], "--url", urls[1][1], "--broadcast", "20", "--rate", rate,
			"--devices", "3", "--callers", callers, "--batch", "1", "--warmup", "0s", "--duration", "50ms", "--drain", "1m")
		if code != exitOK || !strings.Contains(stdout, "20 devices in") || !strings.Contains(stdout, ", 0 duplicates") || strings.Contains(stdout, "meanwhile") != (callers == "1") {
			t.Errorf("broadcast with %s callers: got %d, %q, %q, want it to reach 20 devices once", callers, code, stdout, stderr)
		}
	}
	code, _, stderr := run(t, "", "bench", "push", "--api", urls[0][1]+"/nowhere", "--url", urls[1][1], "--devices", "1")
	if code != exitFailure || !strings.Contains(stderr, "404") {
		t.Errorf("a wrong API: got %d, %q, want 1 and its answer", code, stderr)
	}
	s.cancel()
	s.wait()
}

func TestBenchUsage(t *testing.T) {
	for _, tt := range []struct {
		args           string
		code           int
		stdout, stderr string // parts of the output
	}{
		{"", exitUsage, "", "Usage: holdfast bench MODE"},
		{"x", exitUsage, "", `"x" is neither conn`},
		{"p2p --help", exitOK, "Usage: holdfast bench p2p [flags]", ""},
		{"sparse --help", exitOK, "--rate", ""},
		{"peers --help", exitOK, "Usage: holdfast bench peers [flags]", ""},
		{"p2p --messages 3", exitUsage, "", "unknown flag: --messages"},
		{"sleepers --burst", exitUsage, "", "unknown flag: --burst"},
		{"durable --hold-acks 2m", exitUsage, "", "hold-acks must be"},
		{"p2p --hold-acks 1s", exitUsage, "", "unknown flag: --hold-acks"},
		{"p2p --qos 2", exitUsage, "", "QoS must be 0 or 1"},
		{"p2p -V 3", exitUsage, "", "protocol version must be 4 or 5"},
		{"p2p --format xml", exitUsage, "", `"xml" is neither text nor json`},
		{"p2p --url mqtt://127.0.0.1:1", exitFailure, "", "connection refused"},
		{"peers --format xml", exitUsage, "", `"xml" is neither`},
		{"peers --only x", exitFailure, "", `unknown scenario "x"`},
		{"floods --help", exitOK, "Usage: holdfast bench floods [flags]", ""},
		{"floods --format xml", exitUsage, "", `"xml" is neither`},
		{"floods --only x", exitUsage, "", `unknown kind of flood "x"`},
		{"floods --duration 1ms", exitUsage, "", "duration must be"},
	} {
		code, stdout, stderr := run(t, "", strings.Fields("bench "+tt.args)...)
		if code != tt.code || !strings.Contains(stdout, tt.stdout) || !strings.Contains(stderr, tt.stderr) {
			t.Errorf("bench %s: got %d, %q, %q, want %d, %q, %q", tt.args, code, stdout, stderr, tt.code, tt.stdout, tt.stderr)
		}
	}
	for _, mode := range append(bench.Modes(), "peers", "floods") {
		_, stdout, _ := run(t, "", "bench", string(mode), "--help")
		for _, want := range []string{"Usage:", "Examples:", "Exit codes:"} {
			if !strings.Contains(stdout, want) {
				t.Errorf("bench %s --help: got no %q", mode, want)
			}
		}
	}
}
