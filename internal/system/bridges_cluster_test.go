//go:build system

package system

import (
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

// The node that runs a bridge is killed while messages wait. Another one delivers them, and fetches new ones.
func TestAnotherNodeTakesTheBridgeOver(t *testing.T) {
	need(t, "mosquitto", "mosquitto_pub", "mosquitto_sub", "stdbuf")
	remote := startMosquitto(t)
	var lineUp atomic.Bool
	file := convertedBridge(t, bridgeLine(t, remote, &lineUp), "mqttv50")
	join := clusterAddresses(3)
	t.Setenv("HOLDFAST_CLUSTER_SHARDS", "3")
	var nodes []*node
	for i, address := range join {
		nodes = append(nodes, startNode(t, "--config", file, "--node", fmt.Sprint("n", i), "--cluster", address, "--join", strings.Join(join, ",")))
	}
	awaitHealth(t, nodes)
	bridgeRunner(t, nodes)
	var lines strings.Builder
	for i := range 100 {
		fmt.Fprintln(&lines, i)
	}
	commandsAt(nodes[0].port).publish(t, lines.String(), "-t", "here/a", "-l")
	sub := commandsAt(remote).subscribe(t, "-t", "mqttv50/a")

	runner := bridgeRunner(t, nodes)
	nodes[runner].kill(t)
	nodes = slices.Delete(nodes, runner, runner+1)
	lineUp.Store(true)
	for i := range 100 {
		sub.waitForLine(t, fmt.Sprintln("message mqttv50/a 1 0", i))
	}
	other := nodes[1-bridgeRunner(t, nodes)]
	sub = commandsAt(other.port).subscribe(t, "-t", "here/b", "-C", "1")
	commandsAt(remote).publish(t, "", "-t", "mqttv50/b", "-m", "back")
	expectMessages(t, sub, "here/b 1 0 back")
}

// bridgeRunner waits until each node reaches all three shards and exactly one runs the bridge, and returns that one.
func bridgeRunner(t *testing.T, nodes []*node) int {
	t.Helper()
	for end, tick := time.Now().Add(deadline), time.Tick(100*time.Millisecond); (<-tick).Before(end); {
		var runners []int
		reached := 0
		for i, n := range nodes {
			for line := range strings.Lines(n.answer(t, "/metrics")) {
				if strings.HasPrefix(line, "holdfast_bridge_connected") {
					runners = append(runners, i)
				}
				if strings.HasPrefix(line, "holdfast_route_reachable") && strings.HasSuffix(line, " 1\n") {
					reached++
				}
			}
		}
		if len(runners) == 1 && reached == 3*len(nodes) {
			return runners[0]
		}
	}
	t.Fatalf("got no working cluster with one bridge: %s", nodes[0].text())
	return 0
}

// bridgeLine returns an address whose connections lead to a port while up is true.
func bridgeLine(t *testing.T, port string, up *atomic.Bool) string {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ln.Close() })
	relay := func(to, from net.Conn) {
		_, _ = io.Copy(to, from)
		to.Close()
	}
	go func() {
		for near, err := ln.Accept(); err == nil; near, err = ln.Accept() {
			if !up.Load() {
				near.Close()
			} else if far, err := net.Dial("tcp", "127.0.0.1:"+port); err == nil {
				go relay(near, far)
				go relay(far, near)
			}
		}
	}()
	return ln.Addr().String()
}
