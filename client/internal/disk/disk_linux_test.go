package disk

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

func TestFullDiskKeepsTheOldFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file")
	wantErr(t, Write(path, []byte("old")), nil)
	wantErr(t, os.Symlink("/dev/full", path+Unfinished), nil)
	wantErr(t, Write(path, []byte("new")), syscall.ENOSPC)
	wantFile(t, path, "old")
	wantFinished(t, path)
}

func TestLock(t *testing.T) {
	dir := t.TempDir()
	_, err := Lock(filepath.Join(dir, "missing"))
	wantErr(t, err, os.ErrNotExist)
	for range 2 {
		unlock, err := Lock(dir)
		wantErr(t, err, nil)
		_, err = Lock(dir)
		wantErr(t, err, ErrLocked)
		unlock()
	}
}
