package main

import (
	"regexp"
	"testing"
)

// The trace follows a client that was not known when it began, and no other.
func TestClientTrace(t *testing.T) {
	d := startDurable(t, t.TempDir())
	get(t, d.api+"/v1/clients/a%2Fphone/trace")
	if code, _, stderr := run(t, "", "sub", "-h", "127.0.0.1", "-p", d.port, "-i", "a/phone", "-q", "1", "-t", "t", "-E"); code != exitOK {
		t.Fatalf("sub: got %d, %s", code, stderr)
	}
	mustPub(t, d.port, "-i", "other", "-q", "1", "-t", "up", "-m", "x")
	if code, _, stderr := run(t, "", "clients", "--api", d.api, "--trace", "--limit", "3", "a/phone"); code != exitOK { // until it has left
		t.Fatalf("got %d, %s", code, stderr)
	}
	mustPub(t, d.port, "-i", "a/phone", "-q", "1", "-t", "up", "-m", "\x1b[2J")
	code, stdout, stderr := run(t, "", "clients", "--api", d.api, "--trace", "--limit", "6", "a/phone")
	want := `^\S+  connected +a new Session.*from 127.0.0.1.*
\S+  subscribed +t  qos=1
\S+  disconnected .*its Session has ended
\S+  connected .*
\S+  published +up  qos=1  bytes=4  payload=\\x1b\[2J
\S+  unmatched +up .*
$`
	if code != exitOK || !regexp.MustCompile(want).MatchString(stdout) {
		t.Errorf("got %d, %s and\n%s\nwant\n%s", code, stderr, stdout, want)
	}
	for _, args := range [][]string{{"--trace"}, {"--trace", "--state", "away", "a"}} {
		if code, _, _ := run(t, "", append([]string{"clients"}, args...)...); code != exitUsage {
			t.Errorf("%q: got %d, want %d", args, code, exitUsage)
		}
	}
}
