package main

import (
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/pflag"
)

// Completion and manual are made from the commands' help texts, so all commands must have one.
func TestPagesAreComplete(t *testing.T) {
	all := pages()
	names := commandNames(all)
	for _, c := range commands() {
		if !slices.Contains(names, c.name) {
			t.Errorf("got no page of %s", c.name)
		}
	}
	for _, p := range all {
		if p.flags == nil && len(p.subs(all)) == 0 {
			t.Errorf("%s: got subcommands %q, want some", p.name, p.subs(all))
		}
	}
}

func TestBashCompletion(t *testing.T) {
	code, script, stderr := run(t, "", "completion", "bash")
	if code != exitOK {
		t.Fatalf("got %d, %q", code, stderr)
	}
	for _, tt := range []struct{ line, want string }{
		{"pus", "push"},
		{"store ba", "backup"},
		{"store backup --ap", "--api"},
		{"pub -t a --will-t", "--will-topic"},
		{"sub --remove", "--remove-retained"},
		{"serve --storage-s", "--storage-sync"},
		{"config check ", ""}, // a file, which the shell completes
		{"bench p2", "p2p"},
		{"pub --ps", ""}, // an unsupported flag
	} {
		words := strings.Split(tt.line, " ")
		cmd := exec.CommandContext(t.Context(), "bash", "-c", script+`
COMP_WORDS=(holdfast "$@"); COMP_CWORD=$#; _holdfast; echo "${COMPREPLY[*]}"`, "bash")
		cmd.Args = append(cmd.Args, words...)
		out, err := cmd.CombinedOutput()
		if got := strings.TrimSpace(string(out)); err != nil || got != tt.want {
			t.Errorf("%q: got %q, %v, want %q", tt.line, got, err, tt.want)
		}
	}
}

// The other shells may not be installed, so this only checks that their scripts name every flag.
func TestCompletionNamesEveryFlag(t *testing.T) {
	for shell, before := range map[string]string{"bash": "--", "zsh": "--", "fish": "-l "} {
		code, script, stderr := run(t, "", "completion", shell)
		if code != exitOK {
			t.Fatalf("%s: got %d, %q", shell, code, stderr)
		}
		for _, p := range pages() {
			if p.flags == nil {
				continue
			}
			p.flags.VisitAll(func(f *pflag.Flag) {
				if !f.Hidden && !strings.Contains(script, before+f.Name) {
					t.Errorf("%s: got nothing about --%s of %s", shell, f.Name, p.name)
				}
			})
		}
	}
	if code, _, stderr := run(t, "", "completion", "tcsh"); code != exitUsage || !strings.Contains(stderr, "name a shell") {
		t.Errorf("got %d, %q, want %d", code, stderr, exitUsage)
	}
}
