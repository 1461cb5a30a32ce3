package cluster

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/holdfast-mqtt/holdfast/cluster/placement"
	"github.com/holdfast-mqtt/holdfast/cluster/replica"
	"github.com/holdfast-mqtt/holdfast/cluster/shard"
)

const (
	recordFile   = "node.json"
	recordFormat = 1

	// A copy without markFile counts as lost. It lies beside Raft's log and votes, which a copy must never
	// forget: somebody may delete a directory named "log" to get space.
	markFile = "log/COPY"
)

var (
	errRemoved = errors.New("this node has been removed from its cluster, or replaced by another of its name: to let it join again, start it with an empty data directory")
	errLost    = errors.New("the files of the copy are gone; the cluster makes a new one")
)

// lost returns errLost for the directory of a group.
func lost(dir string) error { return fmt.Errorf("%s: %w", filepath.Join(dir, markFile), errLost) }

// record is the content of DATA/cluster/node.json.
type record struct {
	Format int                      `json:"format"`
	ID     placement.NodeID         `json:"id"`
	Copies map[int]placement.CopyID `json:"copies"` // by group: those that have a directory
	State  *state                   `json:"state"`  // nil until the node has entered a cluster
}

// directory is DATA/cluster. It belongs to join, and then to keepCopies.
type directory struct {
	record   // as it is on disk
	data     string
	shards   int
	restored bool // it has shards from a backup, and no cluster yet
	handle   *os.File
}

func openDirectory(cfg Config) (*directory, error) {
	d := &directory{data: cfg.Store.Dir, shards: cfg.Shards}
	if exists(filepath.Join(d.data, "MANIFEST")) {
		return nil, errors.New("it has the data of a single node: choose another --data, and take the data along with 'holdfast store restore --cluster'")
	}
	err := os.MkdirAll(d.path(""), 0o700)
	if err != nil {
		return nil, err
	}
	if d.handle, err = os.Open(d.path("")); err != nil {
		return nil, err
	}
	if err = lock(d.handle); err == nil {
		err = d.read(cfg)
	}
	if err != nil {
		return nil, errors.Join(err, d.close())
	}
	return d, nil
}

func (d *directory) close() error            { return d.handle.Close() }
func (d *directory) path(name string) string { return filepath.Join(d.data, "cluster", name) }

func (d *directory) groupDir(group int) string {
	if group == d.shards {
		return d.path("meta")
	}
	return replica.ShardDir(d.data, group)
}

func (d *directory) read(cfg Config) error {
	text, err := os.ReadFile(d.path(recordFile))
	if errors.Is(err, fs.ErrNotExist) {
		return d.begin(cfg)
	} else if err != nil {
		return err
	}
	err = json.Unmarshal(text, &d.record)
	switch {
	case d.Format > recordFormat:
		return errors.New("a later release of holdfast has written it: use that release")
	case err != nil || d.Copies == nil:
		return fmt.Errorf("%s is damaged: start the node with an empty directory, and it gets its data from the others", recordFile)
	case d.State == nil:
		return d.begin(cfg)
	case d.ID.Name() != cfg.Node:
		return fmt.Errorf("it belongs to the node %s: give --node %[1]s, or another --data", d.ID.Name())
	}
	if err := d.State.check(cfg.Shards); err != nil {
		return fmt.Errorf("%w: cluster.shards cannot change once the cluster is formed", err)
	}
	if !d.State.Table.Has(d.ID) {
		return errRemoved
	}
	return nil
}

// begin prepares the directory of a node that has never been in a cluster.
func (d *directory) begin(cfg Config) error {
	found := 0
	for n := range shard.Max {
		dir := replica.ShardDir(d.data, n)
		if exists(filepath.Join(dir, markFile)) {
			return fmt.Errorf("it has shards of a cluster, but %s is gone: start the node with an empty directory, and it gets its data from the others", recordFile)
		}
		if exists(dir) {
			found++
		}
	}
	d.restored = found > 0
	switch {
	case d.restored && found != cfg.Shards:
		return fmt.Errorf("it was restored with %d shards, and cluster.shards is %d", found, cfg.Shards)
	case d.restored && (len(cfg.Seeds) != 1 || cfg.Expect > 0):
		return fmt.Errorf("it was restored from a backup, so this node must form the cluster alone: start it with --join %s and without --cluster-expect, and then the others", cfg.Advertise)
	case d.ID.Name() == cfg.Node:
		return nil
	}
	id := placement.NodeID(cfg.Node + "/" + strings.ToLower(rand.Text()[:10]))
	return errors.Join(d.save(record{Format: recordFormat, ID: id, Copies: map[int]placement.CopyID{}}), syncDir(d.data))
}

func (d *directory) save(r record) error {
	text, err := json.Marshal(r)
	if err == nil {
		err = replaceFile(d.path(recordFile), text)
	}
	if err == nil {
		d.record = r
	}
	return err
}

func (d *directory) saveState(s *state) error {
	if s == d.State {
		return nil
	}
	r := d.record
	r.State = s
	return d.save(r)
}

// prepare makes a group's directory that of the copy id, or deletes it if id is empty. The files of another copy
// are deleted. It returns errLost if the copy has been here and is gone.
func (d *directory) prepare(group int, id placement.CopyID) error {
	dir, before := d.groupDir(group), d.Copies[group]
	if before == id {
		if _, err := os.Stat(filepath.Join(dir, markFile)); id != "" && errors.Is(err, fs.ErrNotExist) {
			return lost(dir)
		}
		return nil
	}
	if before != "" {
		if err := os.RemoveAll(dir); err != nil {
			return err
		}
	}
	if id != "" {
		mark := filepath.Join(dir, markFile)
		if err := errors.Join(os.MkdirAll(filepath.Dir(mark), 0o700), replaceFile(mark, []byte(id+"\n")), syncDir(dir)); err != nil {
			return err
		}
	}
	d.Copies[group] = id
	err := d.save(d.record)
	if err != nil {
		d.Copies[group] = before
	}
	return err
}

// replaceFile writes a file so that a crash leaves the old content or the new.
func replaceFile(path string, content []byte) error {
	f, err := os.OpenFile(path+".new", os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(content)
	if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
		return err
	}
	if err := os.Rename(f.Name(), path); err != nil {
		return err
	}
	return syncDir(filepath.Dir(path))
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
