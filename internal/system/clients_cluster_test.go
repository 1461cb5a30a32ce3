//go:build system

package system

import (
	"encoding/json"
	"fmt"
	"os/exec"
	"strings"
	"testing"

	"github.com/holdfast-mqtt/holdfast/bench/nodes"
)

// Each program connects to any of three nodes, and must see what it sees with one.
func TestClientLibrariesInCluster(t *testing.T) {
	t.Setenv("HOLDFAST_CLUSTER_SHARDS", "3")
	t.Setenv("HOLDFAST_CLUSTER_TIMEOUT", "5s") // the programs do not reconnect, and compilers keep the machine busy
	join := clusterAddresses(3)
	var all []*node
	for i, address := range join {
		all = append(all, startNode(t, "--node", fmt.Sprint("n", i), "--cluster", address, "--join", strings.Join(join, ",")))
	}
	awaitHealth(t, all)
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
