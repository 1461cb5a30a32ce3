//go:build system

package system

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// convertedBridge converts a mosquitto.conf with a bridge to address, and returns the new file.
func convertedBridge(t *testing.T, address, version string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "configuration")
	text := fmt.Appendf(nil, "connection cloud\naddress %s\nbridge_protocol_version %s\ntopic # both 1 here/ %[2]s/\n", address, version)
	err := os.WriteFile(file, text, 0o600)
	if err == nil {
		text, err = exec.Command(binary(t), "config", "from-mosquitto", file).Output()
	}
	if err == nil {
		err = os.WriteFile(file, text, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	return file
}

// A node that is killed while its remote broker is silent brings all messages to mosquitto later.
func TestBridgeToMosquitto(t *testing.T) {
	need(t, "mosquitto", "mosquitto_pub", "mosquitto_sub", "stdbuf")
	port := startMosquitto(t)
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	for _, version := range []string{"mqttv311", "mqttv50"} {
		t.Run(version, func(t *testing.T) {
			var lines strings.Builder
			var up, down []string
			for i := range 200 {
				fmt.Fprintln(&lines, i/2) // each twice: a repetition is no circle
				up, down = append(up, fmt.Sprint(version, "/a 1 0 ", i/2)), append(down, fmt.Sprint("here/a 1 0 ", i/2))
			}
			data := filepath.Join(t.TempDir(), "data")
			n := startNode(t, "--data", data, "--config", convertedBridge(t, silent.Addr().String(), version))
			commandsAt(n.port).publish(t, lines.String(), "-t", "here/a", "-l")
			n.kill(t)

			sub := commandsAt(port).subscribe(t, "-t", version+"/#", "-C", "200")
			n = startNode(t, "--data", data, "--config", convertedBridge(t, "127.0.0.1:"+port, version))
			expectMessages(t, sub, up...)

			sub = commandsAt(n.port).subscribe(t, "-t", "here/#", "-C", "200")
			commandsAt(port).publish(t, lines.String(), "-t", version+"/a", "-l")
			expectMessages(t, sub, down...)
		})
	}
}

// commandsAt returns mosquitto's clients for a port, with QoS 1.
func commandsAt(port string) *mosquittoCommands {
	return &mosquittoCommands{common: []string{"-h", "127.0.0.1", "-p", port, "-q", "1"}}
}
