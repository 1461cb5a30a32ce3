// Package disk writes the client's files so that they survive a loss of power.
package disk

import (
	"errors"
	"os"
	"path/filepath"
)

// ErrLocked means that another client uses the directory.
var ErrLocked = errors.New("another client uses the directory")

// Unfinished ends the name of a file while Write is at work on it.
const Unfinished = ".tmp"

// Write replaces the file at path, wholly or not at all. It blocks until the disk has the data.
func Write(path string, data []byte) error {
	f, err := os.OpenFile(path+Unfinished, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(data)
	if err = errors.Join(err, f.Sync(), f.Close()); err == nil {
		err = os.Rename(f.Name(), path)
	}
	if err != nil {
		_ = os.Remove(f.Name())
		return err
	}
	return syncDir(filepath.Dir(path))
}

// MakeDir makes the directory at path and its parents, and blocks until the disk has them.
func MakeDir(path string) error {
	parent := filepath.Dir(path)
	if _, err := os.Stat(path); !errors.Is(err, os.ErrNotExist) || parent == path {
		return os.MkdirAll(path, 0o700) // it fails unless path is a directory
	}
	if err := MakeDir(parent); err != nil {
		return err
	}
	if err := os.MkdirAll(path, 0o700); err != nil {
		return err
	}
	return syncDir(parent)
}
