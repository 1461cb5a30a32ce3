package replica

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/holdfast-mqtt/holdfast/storage/badger"
)

// errRestored keeps restored data from being mixed with that of another group.
var errRestored = errors.New("this copy was restored from a backup, so its node must form a new cluster alone")

// Restore makes the shards of a new cluster from a backup, in an empty data directory. It sets homes.Dirs
// and homes.Scratch. After an error the caller must remove the directory.
//
// Each shard gets a checkpoint without members, and no log. So other copies can only begin with a snapshot.
func Restore(ctx context.Context, data string, shards int, r io.Reader, homes badger.Sharding) error {
	homes.Dirs, homes.Scratch = make([]string, shards), filepath.Join(data, "single")
	for n := range shards {
		homes.Dirs[n] = filepath.Join(ShardDir(data, n), dataDir)
		if err := os.MkdirAll(homes.Dirs[n], 0o700); err != nil {
			return err
		}
	}
	if err := badger.RestoreShards(ctx, r, homes); err != nil {
		return err
	}
	for _, dir := range homes.Dirs {
		first := checkpoint{Index: 1, Term: 1}
		if err := errors.Join(first.write(dir), syncPath(filepath.Dir(dir))); err != nil {
			return err
		}
	}
	return nil
}

// restored reports whether the Copy comes from Restore and has no group yet.
func (m *member) restored() bool {
	c := m.checkpoints.last.Load()
	return c.Index > 0 && len(c.Members) == 0
}

// found makes this node the only member of a restored shard.
func (m *member) found(voters []string) error {
	if !slices.Equal(voters, []string{string(m.id)}) {
		return errRestored
	}
	if m.Err() != nil { // it is being opened again
		return nil
	}
	c := *m.checkpoints.last.Load()
	c.Members, c.MembersIndex = configurationOf(voters).Servers, c.Index
	if err := c.write(m.checkpoints.dir); err != nil {
		return err
	}
	m.fail(errReplaced)
	return nil
}
