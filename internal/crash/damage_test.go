package crash

import (
	"bytes"
	"errors"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
)

// TestDamageFile checks that each harm changes what was written, and not the zeros behind it.
func TestDamageFile(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 1))
	const written = 10_000
	before := append(bytes.Repeat([]byte{7}, written), make([]byte, 20*written)...)
	for how := range harms {
		dir := t.TempDir()
		name := filepath.Join(dir, "1.wal")
		if err := os.WriteFile(filepath.Join(dir, "empty.wal"), nil, 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := damageFile(dir, how, rng); !errors.Is(err, errNoFile) {
			t.Errorf("got %v, want %v", err, errNoFile)
		}
		if err := os.WriteFile(name, before, 0o600); err != nil {
			t.Fatal(err)
		}
		what, err := damageFile(dir, how, rng)
		if err != nil {
			t.Fatal(err)
		}
		after, err := os.ReadFile(name)
		if errors.Is(err, fs.ErrNotExist) != (how == deleteFile) || bytes.HasPrefix(after, before[:written]) ||
			(len(after) == len(before)) != (how < harmsInPlace) {
			t.Errorf("%s: got %d bytes (%v) that do not show it", what, len(after), err)
		}
	}
}

func TestReadDamage(t *testing.T) {
	const damaged = `level=ERROR msg="replica is damaged, it is rebuilt from the others" `
	for _, tt := range []struct {
		line               string
		found, unexplained bool
	}{
		{"level=INFO msg=cluster_shard_leading shard=4", false, false},
		{damaged + "shard=3 file=x", true, false},
		{damaged + "shard=13 file=x", true, true},
		{damaged + "file=meta", true, true},
		{`level=ERROR msg="replicas differ, and no majority agrees" shard=3`, false, true},
	} {
		found, unexplained := readDamage(tt.line, func(dir string) bool { return dir == "shard-03" })
		if found != tt.found || unexplained != tt.unexplained {
			t.Errorf("%s: got found %v and unexplained %v, want %v and %v", tt.line, found, unexplained, tt.found, tt.unexplained)
		}
	}
}
