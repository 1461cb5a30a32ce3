package disk

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func wantErr(t *testing.T, got, want error) {
	t.Helper()
	if !errors.Is(got, want) {
		t.Fatalf("got error %v, want %v", got, want)
	}
}

func wantFile(t *testing.T, path, want string) {
	t.Helper()
	if got, err := os.ReadFile(path); string(got) != want {
		t.Errorf("got %q, %v, want %q", got, err, want)
	}
}

func wantFinished(t *testing.T, path string) {
	t.Helper()
	_, err := os.Lstat(path + Unfinished)
	wantErr(t, err, os.ErrNotExist)
}

func TestWriteAfterCrash(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file")
	wantErr(t, Write(path, []byte("old")), nil)
	wantErr(t, os.WriteFile(path+Unfinished, []byte("half of a longer text"), 0o600), nil)
	wantErr(t, Write(path, []byte("new")), nil)
	wantFile(t, path, "new")
	wantFinished(t, path)
}

func TestWriteToBadPaths(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "dir")
	wantErr(t, Write(filepath.Join(dir, "file"), nil), os.ErrNotExist)
	wantErr(t, MakeDir(dir), nil)
	if Write(dir, nil) == nil {
		t.Error("got a directory replaced, want an error")
	}
	wantFinished(t, dir)
}

func TestMakeDir(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "a", "b")
	file := filepath.Join(dir, "file")
	wantErr(t, MakeDir(dir), nil)
	wantErr(t, Write(file, []byte("kept")), nil)
	wantErr(t, MakeDir(dir), nil)
	for _, path := range []string{file, filepath.Join(file, "below")} {
		if MakeDir(path) == nil {
			t.Errorf("%s: got no error, want one for the file in the way", path)
		}
	}
	wantFile(t, file, "kept")
}
