//go:build linux

package main

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// A single node's data goes into a cluster, and through both kinds of backup into further clusters.
func TestStoreInCluster(t *testing.T) {
	t.Setenv("HOLDFAST_CLUSTER_SHARDS", "3")
	root, single := t.TempDir(), fillData(t)
	in := func(name string) string { return filepath.Join(root, name) }
	want := func(code int, text string, args ...string) {
		t.Helper()
		if got, stdout, stderr := run(t, "", args...); got != code || !strings.Contains(stdout+stderr, text) {
			t.Fatalf("%q: got %d, %q, %q, want %d and %q", args, got, stdout, stderr, code, text)
		}
	}
	address := fmt.Sprintf("127.%d.%d.1:17946", 1+rand.IntN(250), rand.IntN(250))
	alone := []string{"--node", "n1", "--cluster", address, "--join", address}
	serve := []string{"serve", "--listen", "mqtt://127.0.0.1:0", "--api", "off", "--data"}

	want(exitFailure, "store restore --cluster", append(append(serve, single), alone...)...)
	want(exitOK, "has 3 shards", "store", "restore", single, "--cluster", "--data", in("first"))
	want(exitFailure, "not empty", "store", "restore", single, "--cluster", "--data", in("first"))
	want(exitFailure, "start it with --cluster", append(serve, in("first"))...)
	want(exitOK, " 0 damaged", "store", "check", "--data", in("first"))

	d := startDurable(t, in("first"), alone...)
	awaitShards(t, d.api)
	want(exitOK, "", "store", "backup", in("backup"), "--api", d.api)
	want(exitOK, " 0 damaged", "store", "check", "--api", d.api)
	want(exitOK, `"mailboxes": 1`, "store", "stats", "--format", "json", "--api", d.api)
	want(exitFailure, "add --api", "store", "stats", "--data", in("first"))
	d.stop()
	want(exitOK, `"mailboxes": 1`, "store", "stats", "--format", "json", "--data", in("first"))

	want(exitOK, "", "store", "restore", in("backup"), "--cluster", "--data", in("second"))
	want(exitOK, "", "store", "restore", in("second"), "--cluster", "--data", in("third"))
	d = startDurable(t, in("third"), alone...)
	awaitShards(t, d.api)
	want(exitOK, "one\ntwo\n", "sub", "-h", "127.0.0.1", "-p", d.port, "-i", "phone", "-c", "-q", "1", "-t", "door/bell", "-C", "2")
	want(exitOK, "open\n", "sub", "-h", "127.0.0.1", "-p", d.port, "-t", "door/sign", "-C", "1")

	want(exitFailure, "add --cluster", "store", "restore", in("backup"), "--data", in("none"))
	if err := os.Truncate(in("backup"), 100); err != nil {
		t.Fatal(err)
	}
	want(exitFailure, "nothing was restored", "store", "restore", in("backup"), "--cluster", "--data", in("none"))
	t.Setenv("HOLDFAST_CLUSTER_SHARDS", "4")
	want(exitFailure, "3 shards, not 4", "store", "restore", in("first"), "--cluster", "--data", in("none"))
	if exists(t, in("none")) {
		t.Error("after restores that failed: got a directory, want none")
	}
}
