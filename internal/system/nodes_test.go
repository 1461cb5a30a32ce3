//go:build system

package system

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// An operator makes certificates, starts three nodes, and replaces one with a new disk and one with a new node.
// A message that was acknowledged at the start outlives the third, too.
func TestLifeOfACluster(t *testing.T) {
	t.Setenv("HOLDFAST_CLUSTER_SHARDS", "1") // no leaders are spread while the clients run
	dir, network := t.TempDir(), 1+rand.IntN(250)
	must(t, binary(t), "cluster", "certs", "--dir", dir, "n1", "n2", "n3", "n4")
	address := func(i int) string { return fmt.Sprintf("127.251.%d.%d:17946", network, i) }
	start := func(i int) *node {
		name := fmt.Sprint("n", i)
		return startNode(t, "--node", name, "--cluster", address(i), "--join", address(1)+","+address(2)+","+address(3),
			"--cluster-certs", filepath.Join(dir, name))
	}
	expect := func(n *node, wantCode int, want, args string) {
		t.Helper()
		args = os.Expand(args, func(name string) string { return map[string]string{"API": n.api, "PORT": n.port}[name] })
		if code, got := n.run(t, "holdfast", strings.Fields(args)...); code != wantCode || !strings.Contains(got, want) {
			t.Fatalf("%s: got %d, %s\nwant %d and %q", args, code, got, wantCode, want)
		}
	}
	const healthy = "nodes --api $API --wait 1m --shards"

	n1 := start(1)
	expect(n1, 1, "has not joined", "nodes --api $API --wait 1ms")
	expect(n1, 1, "", "health --api $API")
	n2, n3 := start(2), start(3)
	expect(n3, 0, "is healthy", healthy)
	expect(n3, 0, "", "health --api $API")
	expect(n2, 0, "", "sub -h 127.0.0.1 -p $PORT -i device -c -q 1 -t t -E")
	expect(n3, 0, "", "pub -h 127.0.0.1 -p $PORT -q 1 -t t -m kept")

	n1.kill(t)
	expect(n3, 0, "n1 does not answer", "nodes --api $API")
	expect(start(1), 0, "is healthy", healthy)

	expect(n3, 1, "add another node first", "nodes --api $API remove n2")
	n4 := start(4)
	expect(n4, 0, `"health":"healthy"`, healthy+" --format json")
	expect(n4, 0, "n4 ", "nodes --api $API remove n2 --wait 1m")
	select {
	case err := <-n2.exit:
		if err == nil {
			t.Error("n2 has ended with code 0 after its removal, want 1")
		}
	case <-time.After(deadline):
		t.Fatal("n2 runs on after its removal")
	}
	expect(n4, 0, "is healthy", healthy)
	if _, err := n3.stop(t); err != nil {
		t.Error(err)
	}
	expect(n4, 0, "kept", "sub -h 127.0.0.1 -p $PORT -i device -c -q 1 -t t -C 1 -W 60")
}
