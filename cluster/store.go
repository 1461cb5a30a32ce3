package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/holdfast-mqtt/holdfast/cluster/replica"
	"github.com/holdfast-mqtt/holdfast/storage/badger"
)

// restoredFile has the shared values of a backup. They are the first values of the cluster that its node forms.
const restoredFile = "restored.json"

// Backup writes the whole cluster to w; see replica.Host.Backup.
func (c *Cluster) Backup(ctx context.Context, w io.Writer) error {
	if !c.Formed() {
		return errors.New("the cluster is not formed yet")
	}
	return c.host.Backup(ctx, w, c.Shards(), c.Nodes(), c.values())
}

// EachCopy calls f for this node's copies of shards, until it fails.
func (c *Cluster) EachCopy(ctx context.Context, f replica.CopyFunc) error {
	return c.host.EachCopy(ctx, f)
}

// Check verifies this node's replicas, calls f for those of shards, and compares them with those of other nodes.
// It calls fault for each one that is damaged or differs.
func (c *Cluster) Check(ctx context.Context, f replica.CopyFunc, fault func(error)) error {
	return checkGroups(c.cfg.Shards, fault, func(g int) ([]error, error) {
		lc := c.copies[g].Load()
		if lc == nil {
			return nil, nil
		}
		switch group := lc.group.(type) {
		case *replica.Group:
			return group.Check(ctx, f)
		case *metaGroup:
			return nil, group.Verify()
		}
		return nil, lc.err
	})
}

// checkGroups calls check for each shard and for the meta group, until it fails for another reason than damage.
func checkGroups(shards int, fault func(error), check func(g int) (faults []error, err error)) error {
	for g := range shards + 1 {
		faults, err := check(g)
		if errors.Is(err, replica.ErrDamaged) || errors.Is(err, errLost) {
			faults, err = append(faults, err), nil
		}
		name := fmt.Sprint("shard ", g)
		if g == shards {
			name = "meta group"
		}
		for _, f := range faults {
			fault(fmt.Errorf("%s: %w", name, f))
		}
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	return nil
}

// StoreStats returns the sum over this node's copies of shards.
func (c *Cluster) StoreStats() badger.Stats { return c.host.Stats() }

// HasDirectory reports whether a data directory is that of a cluster's node.
func HasDirectory(data string) bool {
	d := directory{data: data}
	return exists(d.path(recordFile)) || exists(replica.ShardDir(data, 0))
}

// Stopped is the data directory of a node that does not run.
type Stopped struct {
	replica.Stopped
	dir    directory
	values map[string][]byte
}

// OpenStopped locks the data directory o.Dir until Close. It returns badger.ErrInUse if its node runs.
func OpenStopped(o badger.Options) (s *Stopped, err error) {
	s = &Stopped{Stopped: replica.Stopped{Store: o}, dir: directory{data: o.Dir}}
	d := &s.dir
	if d.handle, err = os.Open(d.path("")); err != nil {
		return nil, err
	}
	if lock(d.handle) != nil {
		return nil, errors.Join(badger.ErrInUse, d.close())
	}
	if err = d.readJSON(recordFile, &d.record); d.Format > recordFormat {
		err = badger.ErrLayout
	}
	if d.State != nil && d.State.Table != nil {
		s.Shards, s.values = len(d.State.Table.Groups)-1, d.State.Values
	} else if err == nil {
		for exists(replica.ShardDir(o.Dir, s.Shards)) {
			s.Shards++
		}
		s.values, err = d.restoredValues()
	}
	if err == nil && s.Shards < 1 {
		err = fmt.Errorf("the node of %s has not entered its cluster yet, so it has no data", o.Dir)
	}
	if err != nil {
		return nil, errors.Join(err, d.close())
	}
	return s, nil
}

// Backup writes all that the node has to w; see replica.Stopped.Backup.
func (s *Stopped) Backup(ctx context.Context, w io.Writer) error {
	return s.Stopped.Backup(ctx, w, s.values)
}

// Check is like Cluster.Check, without the comparison.
func (s *Stopped) Check(ctx context.Context, f replica.CopyFunc, fault func(error)) error {
	s.dir.shards = s.Shards
	return checkGroups(s.Shards, fault, func(g int) ([]error, error) {
		dir := s.dir.groupDir(g)
		switch {
		case s.dir.Copies[g] != "" && !exists(filepath.Join(dir, markFile)):
			return nil, lost(dir)
		case g < s.Shards:
			return s.Stopped.Check(ctx, g, f)
		case exists(dir):
			return nil, replica.CheckRaft(dir)
		}
		return nil, nil
	})
}

// Close unlocks the directory.
func (s *Stopped) Close() error { return s.dir.close() }

// Restore makes the data directory of a new cluster's first node from a backup. data must be empty or not
// exist, and is left so after an error. The functions of homes may add to shared, the cluster's first values.
func Restore(ctx context.Context, data string, shards int, r io.Reader, homes badger.Sharding, shared map[string][]byte) (err error) {
	if err := os.Mkdir(data, 0o700); err == nil {
		defer os.Remove(data) // fails unless it has stayed empty
	} else if !errors.Is(err, fs.ErrExist) {
		return err
	}
	if files, err := os.ReadDir(data); err != nil {
		return err
	} else if len(files) > 0 {
		return badger.ErrNotEmpty
	}
	whole, partial := directory{data: data}, directory{}
	if partial.data, err = os.MkdirTemp(data, "restoring-"); err != nil {
		return err
	}
	defer os.RemoveAll(partial.data)
	homes.Shared = func(key string, value []byte) { shared[key] = value }
	if err := replica.Restore(ctx, partial.data, shards, r, homes); err != nil {
		return err
	}
	text, err := json.Marshal(shared)
	if err == nil {
		err = replaceFile(partial.path(restoredFile), text)
	}
	if err == nil {
		err = os.Rename(partial.path(""), whole.path(""))
	}
	return errors.Join(err, syncDir(data))
}

// restoredValues returns the shared values that Restore has left, if any.
func (d *directory) restoredValues() (values map[string][]byte, err error) {
	err = d.readJSON(restoredFile, &values)
	return values, err
}

// readJSON leaves v as it is if the file does not exist.
func (d *directory) readJSON(name string, v any) error {
	text, err := os.ReadFile(d.path(name))
	if err == nil {
		err = json.Unmarshal(text, v)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("read %s: %w", d.path(name), err)
	}
	return nil
}
