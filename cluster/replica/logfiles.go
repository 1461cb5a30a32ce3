package replica

import (
	"errors"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft-wal/fs"
	"github.com/hashicorp/raft-wal/types"
)

// logFiles gives raft-wal files that are quick to sync. Its own are only reserved, so each sync also has
// to write the inode, and on most file systems a record of their journal.
type logFiles struct{ fs.FS }

// Create implements types.VFS.
func (l *logFiles) Create(dir, name string, size uint64) (types.WritableFile, error) {
	f, err := os.OpenFile(filepath.Join(dir, name), os.O_CREATE|os.O_EXCL|os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}
	if err := errors.Join(f.Truncate(int64(size)), syncPath(dir)); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return &logFile{File: f, size: int64(size)}, nil
}

// logFile writes zeros ahead of its entries, so that most syncs need no new blocks.
type logFile struct {
	*os.File
	size, filled int64 // bytes
}

var zeros [256 << 10]byte

// WriteAt implements io.WriterAt. raft-wal only appends.
func (f *logFile) WriteAt(b []byte, at int64) (int, error) {
	if end := at + int64(len(b)); end > f.filled && end < f.size && len(b) < len(zeros)/4 {
		f.filled = min(end+int64(len(zeros)), f.size)
		if _, err := f.File.WriteAt(zeros[:f.filled-end], end); err != nil {
			return 0, err
		}
	}
	return f.File.WriteAt(b, at)
}
