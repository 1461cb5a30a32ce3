package badger

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	bdb "github.com/dgraph-io/badger/v4"
)

// Restore creates a data directory from a backup. dir must be empty or not exist. If Restore fails,
// it leaves the directory as it found it. Session Expiry Intervals and message lifetimes continue
// from the time they were stored; the time in between counts.
func Restore(ctx context.Context, dir string, r io.Reader) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	there, err := isEmpty(dir)
	if err != nil {
		return fmt.Errorf("restore into %s: %w", dir, err)
	}
	err = restore(ctx, dir, r)
	if err == nil {
		return nil
	}
	return errors.Join(fmt.Errorf("restore into %s: %w", dir, err), clearDir(dir, there))
}

// isEmpty reports whether dir exists. It returns ErrNotEmpty if dir has any files.
func isEmpty(dir string) (there bool, err error) {
	entries, err := os.ReadDir(dir)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return false, nil
	case err == nil && len(entries) > 0:
		return true, ErrNotEmpty
	}
	return true, err
}

// clearDir removes what a failed Restore has written. If keep is true, the directory itself stays.
func clearDir(dir string, keep bool) error {
	if !keep {
		return os.RemoveAll(dir)
	}
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		err = errors.Join(err, os.RemoveAll(filepath.Join(dir, e.Name())))
	}
	return err
}

// restoreBytes is the disk space that must stay free during a restore, because Badger writes some
// files in advance.
const restoreBytes = memTables * memTableSize

func restore(ctx context.Context, dir string, r io.Reader) error {
	f, err := openFiller(dir, memTableSize)
	if err != nil {
		return err
	}
	return f.close(readBackup(r, func(fr frame) error {
		if bytes.Equal(fr.key, shardsKey) {
			return ErrClusterBackup
		}
		return f.add(ctx, fr)
	}))
}

// filler writes keys into a new data directory.
type filler struct {
	opts    Options
	lock    *os.File
	db      *bdb.DB
	batch   *bdb.WriteBatch
	layout  uint64
	written int64 // bytes since the free space was checked
}

func openFiller(dir string, memTable int64) (*filler, error) {
	o, err := Options{Dir: dir, Sync: SyncNever, hooks: hooks{memTable: memTable}}.withDefaults()
	if err != nil {
		return nil, err
	}
	f := &filler{opts: o}
	if f.lock, err = prepareDir(&scrubber{dir: dir, log: o.Logger}); err != nil {
		return nil, err
	}
	if err = f.checkSpace(); err == nil {
		f.db, err = openBadger(o, baseTableSize)
	}
	if err != nil {
		f.lock.Close()
		return nil, err
	}
	f.batch = f.db.NewWriteBatch()
	return f, nil
}

func (f *filler) checkSpace() error {
	f.written = 0
	if free, err := f.opts.hooks.free(f.opts.Dir); err != nil || free < restoreBytes {
		return errors.Join(err, fmt.Errorf("%w: %d MiB are free", ErrNoSpace, free>>20))
	}
	return nil
}

// add writes a key. It keeps the frame's bytes.
func (f *filler) add(ctx context.Context, fr frame) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	if f.written += int64(len(fr.key) + len(fr.value)); f.written >= f.opts.hooks.memTable/8 {
		if err := f.checkSpace(); err != nil {
			return err
		}
	}
	if bytes.Equal(fr.key, metaKey(metaLayout, "")) {
		f.layout, _ = decodeNumber(fr.value)
		return nil // see flush
	}
	return f.batch.SetEntry(&bdb.Entry{Key: fr.key, Value: fr.value, ExpiresAt: fr.until})
}

// flush waits until the database has all keys, and checks that this version can read them.
func (f *filler) flush() error {
	if f.layout != layoutVersion {
		return fmt.Errorf("%w: the backup has version %d, this program knows %d", ErrLayout, f.layout, layoutVersion)
	}
	// The version comes last, so that a directory that loses its newest tables can't be opened.
	err := errors.Join(f.batch.Set(metaKey(metaLayout, ""), appendNumber(nil, layoutVersion)), f.batch.Flush())
	f.batch = f.db.NewWriteBatch()
	return err
}

// close closes the directory. If err is nil, it makes all keys safe first. It returns err or its own error.
func (f *filler) close(err error) error {
	defer f.lock.Close()
	if err == nil {
		err = f.flush()
	}
	if f.batch.Cancel(); err == nil {
		err = f.db.Sync()
	}
	return errors.Join(err, f.db.Close())
}
