package cluster

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/holdfast-mqtt/holdfast/storage/badger"
)

// spoil overwrites the start of the first file that matches a pattern below a group's directory.
func (s *site) spoil(n *testNode, group int, pattern string) (path string) {
	files, _ := filepath.Glob(filepath.Join(n.dir.groupDir(group), pattern))
	f, err := os.OpenFile(files[0], os.O_WRONLY, 0)
	s.must(err)
	_, err = f.Write(make([]byte, 64))
	s.must(errors.Join(err, f.Close()))
	return files[0]
}

// rebuilt waits until the replicas of n have other IDs than in the table old, and the cluster is healthy.
func (s *site) rebuilt(n *testNode, old *state, groups ...int) {
	s.Helper()
	for _, g := range groups {
		s.await("true", func() any {
			id := n.states.load().Table.Groups[g].On(n.self.ID)
			return id != "" && id != old.Table.Groups[g].On(n.self.ID)
		})
	}
	s.healthy(n, 3)
}

func TestDamagedReplicasAreRebuilt(t *testing.T) {
	s := newSite(t)
	n1, n2, n3 := s.three()
	const meta = 2
	nothing := func(context.Context, int, *badger.Copy) error { return nil }
	var faults []error
	collect := func(err error) { faults = append(faults, err) }

	n3.end()
	files := []string{s.spoil(n3, 0, "log/wal-meta.db"), s.spoil(n3, 1, "data/MANIFEST"), s.spoil(n3, meta, "log/*.wal")}
	stopped, err := OpenStopped(n3.cfg.Store)
	s.must(err)
	s.must(errors.Join(stopped.Check(t.Context(), nothing, collect), stopped.Close()))
	if len(faults) != len(files) {
		t.Errorf("check of the stopped node: got %v, want faults in %v", faults, files)
	}

	n2.end() // so that nothing is rebuilt yet
	before := n1.states.load()
	n3 = s.start(n3.cfg)
	for _, file := range files {
		s.logs(n3, "file="+filepath.Dir(file))
		s.await(filepath.Dir(file), func() any { return n1.Status(t.Context()).Advice })
	}
	n2 = s.start(n2.cfg)
	s.rebuilt(n3, before, 0, 1, meta)

	before, faults = n1.states.load(), nil
	files = []string{s.spoil(n2, 0, "log/*.wal"), s.spoil(n2, meta, "log/*.wal")}
	s.must(n2.Check(t.Context(), nothing, collect))
	if len(faults) != len(files) {
		t.Errorf("check of the running node: got %v, want faults in %v", faults, files)
	}
	s.logs(n2, "file="+files[0])
	s.rebuilt(n2, before, 0, meta)
	s.shares(n2, n3, "the meta group works")
}
