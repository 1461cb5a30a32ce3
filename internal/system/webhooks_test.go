//go:build system

package system

import (
	"bufio"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// webhookBlock matches a fenced block of docs/webhooks.md with a comment before it, and the output that
// may follow it.
var webhookBlock = regexp.MustCompile("(?s)<!-- webhooks: (\\S+) -->\n```\\w+\n(.*?)```(?:\n\n```\n(.*?)```)?")

// TestWebhookManual does what docs/webhooks.md shows. In the middle it kills the node while the service is
// away: the message must come all the same.
func TestWebhookManual(t *testing.T) {
	text, err := os.ReadFile(filepath.Join(root, "docs/webhooks.md"))
	if err != nil {
		t.Fatal(err)
	}
	port, dir := freePort(t), t.TempDir()
	var run [][2]string // commands and their output
	for _, m := range webhookBlock.FindAllStringSubmatch(string(text), -1) {
		if m[1] == "run" {
			run = append(run, [2]string{m[2], m[3]})
			continue
		}
		if err := os.WriteFile(filepath.Join(dir, m[1]), []byte(strings.ReplaceAll(m[2], "8000", port)), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if len(run) != 4 {
		t.Fatalf("got %d commands, want 4", len(run))
	}
	shell := func(command string) string {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), "bash", "-e", "-c", command)
		cmd.Dir = dir
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("%s: %v\n%s", command, err, out)
		}
		return string(out)
	}
	shell(run[0][0])
	serve := func() *node {
		cmd := exec.Command(binary(t), "serve", "--config", "holdfast.yaml", "--listen", "mqtt://127.0.0.1:0", "--api", "127.0.0.1:0", "--data", "data")
		cmd.Dir = dir
		return startCommand(t, cmd)
	}
	n := serve()
	publish := strings.Replace(run[1][0], "mosquitto_pub", "mosquitto_pub -p "+n.port, 1)
	shell(publish) // nobody takes it yet
	if err := n.cmd.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	if err := <-n.exit; err == nil {
		t.Error("killed: got exit code 0")
	}
	n = serve()

	receiver := exec.CommandContext(t.Context(), "python3", "receiver.py")
	receiver.Dir = dir
	out, err := receiver.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := receiver.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = receiver.Process.Kill()
		_ = receiver.Wait()
	})
	lines := bufio.NewScanner(out)
	for range 2 {
		if !lines.Scan() || lines.Text() != "orders/phone-7 two pizzas" {
			t.Fatalf("got %q from the service, want the message", lines.Text())
		}
		shell(strings.Replace(run[1][0], "mosquitto_pub", "mosquitto_pub -p "+n.port, 1))
	}
	if got := shell(strings.ReplaceAll(run[2][0], "127.0.0.1:8088", n.api)); !strings.Contains(got, `"working":true`) {
		t.Errorf("got %s, want a webhook that works", got)
	}
	if got := shell(strings.ReplaceAll(run[3][0], "127.0.0.1:8088", n.api)); got != run[3][1] {
		t.Errorf("got %s, want %s", got, run[3][1])
	}
}
