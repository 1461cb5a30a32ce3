//go:build system

package system

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"testing"

	"github.com/holdfast-mqtt/holdfast/bench/nodes"
)

// Each program connects to any of three nodes, and must see what it sees with one.
func TestClientLibrariesInCluster(t *testing.T) {
	t.Setenv("HOLDFAST_CLUSTER_SHARDS", "3")
	t.Setenv("HOLDFAST_CLUSTER_TIMEOUT", "5s") // the programs do not reconnect, and compilers keep the machine busy
	network := 1 + rand.IntN(250)
	address := func(i int) string { return fmt.Sprintf("127.252.%d.%d:17946", network, i) }
	var all []*node
	for i := 1; i <= 3; i++ {
		all = append(all, startNode(t, "--node", fmt.Sprint("n", i), "--cluster", address(i), "--join", address(1)+","+address(2)+","+address(3)))
	}
	for _, n := range all {
		must(t, binary(t), "nodes", "--api", n.api, "--wait", "1m")
	}
	testLibraries(t, all...)
}

func TestBenchCluster(t *testing.T) {
	cmd := exec.Command(binary(t), "bench", "cluster", "--duration", "0", "--kills", "1", "--format", "json")
	cmd.Stderr = t.Output()
	out, err := cmd.Output()
	var r nodes.Report
	if err != nil || json.Unmarshal(out, &r) != nil || len(r.Recoveries) < 5 || len(r.Others) != 1 {
		t.Errorf("got %v and %s, want a recovery for each shard that the killed node led", err, out)
	}
}
