//go:build system

package system

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// deviceProgram matches a program in docs/clients.md: its file, its command and its text.
var deviceProgram = regexp.MustCompile("(?s)this as `([\\w.]+)` and run `([^`]+)`.*?```\\w+\n(.*?)```")

// Each program in docs/clients.md gets a push that was sent before it started, and comes back after
// its connection was taken away.
func TestDevicePrograms(t *testing.T) {
	page, err := os.ReadFile(filepath.Join(root, "docs/clients.md"))
	if err != nil {
		t.Fatal(err)
	}
	push := strings.Replace(linesOf(block.FindStringSubmatch(string(page))[2])[0].command, "holdfast", binary(t), 1)
	found := deviceProgram.FindAllStringSubmatch(string(page), -1)
	if len(found) != 3 {
		t.Fatalf("got %d programs, want Go, Python and JavaScript", len(found))
	}
	_, env := buildJS(t)
	for _, m := range found {
		t.Run(m[1], func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			n, file := startNode(t), filepath.Join(dir, m[1])
			text := strings.NewReplacer("1883", n.port, "door-7.state", filepath.Join(dir, "state")).Replace(m[3])
			if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
			tell(t, n, line{command: push})
			command := strings.NewReplacer(m[1], file, "python3", debianPython).Replace(m[2])
			device := startClientCmd(t, "open at 8", shell(t, "", command, append([]string{"GOTMPDIR=" + dir}, env...)...))
			must(t, binary(t), "kick", "--api", "http://"+n.api, "door-7")
			tell(t, n, line{command: strings.Replace(push, "at 8", "at 9", 1)})
			device.waitForLine(t, "open at 9")
		})
	}
}
