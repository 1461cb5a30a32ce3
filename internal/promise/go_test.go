package promise

import (
	"bytes"
	"flag"
	"go/importer"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

//go:generate go test -count=1 -run "^Test(Go|Routes)$" -update .

var update = flag.Bool("update", false, "write new promises to api/next")

// embedded are the packages that other programs import, as patterns of directories.
var embedded = []string{
	"bridge", "bridge/*", "broker", "broker/login", "broker/metric", "broker/mqtt", "broker/netloop", "broker/refusal", "broker/topic", "center", "client", "client/reach", "hooks/*", "node", "node/config", "storage/*",
}

// TestGo compares what the packages export, as the compiler has written it down for those who import them.
func TestGo(t *testing.T) {
	var offered []string
	aliases := make(map[string]string)
	for _, pkg := range compiled(t) {
		for _, line := range exported(pkg) {
			offered = append(offered, line)
			if name, now, ok := strings.Cut(strings.TrimPrefix(line, "type "), " = "); ok {
				aliases[name] = now
			}
		}
	}
	slices.Sort(offered)
	offered = slices.Compact(offered) // an alias lists its type, which its own package may have listed, too
	if len(offered) < 500 {
		t.Fatalf("got %d lines, want those of all packages", len(offered))
	}
	check(t, "go.txt", offered, *update, func(line string) string { return resolve(line, aliases) })
}

// ourName is a name with the path of its package.
var ourName = regexp.MustCompile(`[a-z][a-z/]*\.[A-Z]\w*`)

// privateArray is an array whose elements have an unexported type, and the path of that type.
var privateArray = regexp.MustCompile(`\[\d+\]([a-z][a-z/]*\.[a-z]\w*)`)

// resolve puts the types that aliases stand for into a line. So a type may get another name, or move to another package, while its old name
// is an alias.
//
// It also leaves out the length of an array whose elements have an unexported type. Nobody outside can declare such an array, so it may grow.
func resolve(line string, aliases map[string]string) string {
	line = privateArray.ReplaceAllString(line, "[]$1")
	return ourName.ReplaceAllStringFunc(line, func(name string) string {
		for range len(aliases) { // an alias of an alias
			now, ok := aliases[name]
			if !ok {
				break
			}
			name = now
		}
		return name
	})
}

// compiled returns the embedded packages as the go command has compiled them for Linux, which takes it no time after `go vet` or a build.
func compiled(t *testing.T) []*types.Package {
	t.Helper()
	root := Root(t)
	args := []string{"list", "-export", "-trimpath", "-f", "{{.ImportPath}}\t{{.Export}}"}
	for _, pattern := range embedded {
		// The go command notes which directories a test reads, and runs it again when a file of them changes.
		files, err := filepath.Glob(filepath.Join(root, pattern, "*.go"))
		if err != nil {
			t.Fatal(err)
		}
		for _, file := range files {
			if dir := filepath.Dir(file); !slices.Contains(args, dir) {
				args = append(args, dir)
			}
		}
	}
	cmd := exec.CommandContext(t.Context(), "go", args...)
	cmd.Dir, cmd.Env = root, append(os.Environ(), "GOOS=linux", "CGO_ENABLED=0") // as make builds, so that it is compiled already
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("go %s: %v\n%s", strings.Join(args, " "), err, &stderr)
	}
	files := make(map[string]string)
	var paths []string
	for line := range strings.Lines(string(out)) {
		path, file, _ := strings.Cut(strings.TrimSpace(line), "\t")
		paths, files[path] = append(paths, path), file
	}
	imports := importer.ForCompiler(token.NewFileSet(), "gc", func(path string) (io.ReadCloser, error) { return os.Open(files[path]) })
	var all []*types.Package
	for _, path := range paths {
		pkg, err := imports.Import(path)
		if err != nil {
			t.Fatalf("%s: %v", path, err)
		}
		all = append(all, pkg)
	}
	return all
}
