//go:build system

package system

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// pushBlock matches a fenced block of docs/push.md with a comment before it, and the output that may
// follow it.
var pushBlock = regexp.MustCompile("(?s)<!-- push: (\\w+) -->\n```\\w+\n(.*?)```(?:\n\n```\n(.*?)```)?")

// varying is what differs from run to run in the output: message IDs, numbers of messages and times.
var varying = regexp.MustCompile(`\b[0-9]{13,16}\b|01[0-9A-HJKMNP-TV-Z]{24}|20\d\d-\d\d-\d\d[T ][0-9:.]+Z?`)

// TestPushManual runs everything that docs/push.md shows, in order, and compares the output.
func TestPushManual(t *testing.T) {
	text, err := os.ReadFile(filepath.Join(root, "docs/push.md"))
	if err != nil {
		t.Fatal(err)
	}
	var n *node
	ran := make(map[string]int)
	for _, m := range pushBlock.FindAllStringSubmatch(string(text), -1) {
		kind, code, want := m[1], m[2], m[3]
		ran[kind]++
		if kind == "broker" {
			n = startCommand(t, shell(t, "", strings.TrimSpace(code), "HOLDFAST_LISTEN=mqtt://127.0.0.1:0", "HOLDFAST_API=127.0.0.1:0",
				"HOLDFAST_DATA="+filepath.Join(t.TempDir(), "data")))
			continue
		}
		code = strings.ReplaceAll(code, "127.0.0.1:8088", n.api)
		var cmd *exec.Cmd
		switch kind {
		case "run":
			code = regexp.MustCompile(`(mosquitto_(?:pub|sub|rr)) `).ReplaceAllString(code, "$1 -p "+n.port+" ")
			code = regexp.MustCompile(`bin/holdfast (apikey \w+|\w+)`).ReplaceAllString(code, "bin/holdfast $1 --api http://"+n.api)
			cmd = exec.CommandContext(t.Context(), "bash", "-e", "-c", code)
		case "python":
			cmd, want = exec.CommandContext(t.Context(), "python3", "-c", code), "01JEQ7Z3T9K3V9S0W3C6M4X2AB\n"
		case "go":
			file := filepath.Join(t.TempDir(), "main.go")
			if err := os.WriteFile(file, []byte(code), 0o600); err != nil {
				t.Fatal(err)
			}
			cmd, want = exec.CommandContext(t.Context(), "go", "run", file), "01JEQ7Z3T9K3V9S0W3C6M4X2AB stored\n"
		}
		cmd.Dir = root
		out, err := cmd.CombinedOutput()
		got := strings.ReplaceAll(string(out), "}{", "}\n{") // answers have no line feed of their own when curl prints several
		if err != nil || varying.ReplaceAllString(got, "*") != varying.ReplaceAllString(want, "*") {
			t.Errorf("%s\ngot %v and\n%s\nwant\n%s", code, err, got, want)
		}
	}
	if ran["broker"] != 1 || ran["run"] < 8 || ran["python"] != 1 || ran["go"] != 1 {
		t.Errorf("got blocks %v, want a broker, eight that run, one of Python and one of Go", ran)
	}
}
