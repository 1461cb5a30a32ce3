package cluster

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/holdfast-mqtt/holdfast/cluster/link"
	"github.com/holdfast-mqtt/holdfast/cluster/placement"
	"github.com/holdfast-mqtt/holdfast/cluster/replica"
)

// The node that joins is one of the next release, which speaks this version and a later one.
func TestJoinAndLeave(t *testing.T) {
	s := newSite(t)
	n1, n2, _ := s.three()
	s.await("add another node first", func() any { return n2.Remove(t.Context(), "n1", false) })
	s.await("true", func() any { return errors.Is(n2.Remove(t.Context(), "n9", false), placement.ErrNoMember) })

	next := s.config(4, 2)
	next.Versions = link.Versions{Oldest: link.Current.Newest, Newest: link.Current.Newest + 1}
	n4 := s.start(next)
	s.shares(n4, n1, "from a node without a copy of the meta group")
	s.shares(n1, n4, "and to it")

	s.await("<nil>", func() any { return n4.Remove(t.Context(), "n1", false) })
	s.fails(n1, "has been removed")
	s.healthy(n4, 3)
	if _, err := Open(n1.cfg); !errors.Is(err, errRemoved) {
		t.Errorf("restart: got %v, want %v", err, errRemoved)
	}
	s.await("<nil>", func() any { return n4.Delete(t.Context(), "key") })
	s.await("0", func() any { return len(n2.List("")) })
}

func TestLostDisks(t *testing.T) {
	s := newSite(t)
	n1, n2, n3 := s.three()
	n1.end()
	empty := s.start(s.config(1, 1, 2, 3))
	s.healthy(empty, 3)
	s.shares(n2, empty, "the founder has formed no second cluster")

	old := n1.cfg
	old.Listen, old.Advertise = s.address(9), ""
	s.fails(s.start(old), "replaced by another")

	n3.end()
	s.must(os.RemoveAll(replica.ShardDir(n3.cfg.Store.Dir, 1)))
	s.must(os.RemoveAll(filepath.Join(replica.ShardDir(n3.cfg.Store.Dir, 0), "log"))) // as if that were one for people
	n3 = s.start(n3.cfg)
	s.healthy(n3, 3)
	for g := range 2 {
		if now := n3.states.load(); now.Table.Groups[g].On(n3.self.ID) == now.First.Groups[g].On(n3.self.ID) {
			t.Errorf("shard %d: a copy that has forgotten its votes and entries has kept its ID", g)
		}
	}
}

// The original does not answer when its clone starts. Both would vote under one ID.
func TestCloneStartsFirst(t *testing.T) {
	s := newSite(t)
	original, cloned := s.config(1, 2), s.config(4, 2)
	cloned.Node = original.Node
	table := placement.NewTable([]placement.Member{{ID: "n1/a", Address: s.address(1)}, {ID: "n2/a", Address: s.address(2)}}, 2)
	for _, cfg := range []Config{original, cloned} {
		d, err := openDirectory(cfg)
		s.must(err)
		d.ID = "n1/a"
		s.must(errors.Join(d.saveState(&state{ID: "x", First: table, Table: table}), d.close()))
	}
	clone := s.start(cloned)
	s.await("true", func() any { return clone.meta() != nil })
	s.start(original)
	s.fails(clone, "is a copy")
}

func TestAllAddressesChange(t *testing.T) {
	s := newSite(t)
	n1, n2, n3 := s.three()
	nodes := []*testNode{n1, n2, n3}
	for _, n := range nodes {
		n.end()
	}
	for i, n := range nodes {
		cfg := s.config(11+i, 11)
		cfg.Node, cfg.Store = n.cfg.Node, n.cfg.Store
		nodes[i] = s.start(cfg)
	}
	s.healthy(nodes[2], 3)
	s.await(s.address(13), func() any { return nodes[0].states.load().Table.Members })
}

func TestWaitingSaysWhy(t *testing.T) {
	s := newSite(t)
	n1 := s.start(s.config(1, 1, 2))
	s.must(replaceFile(n1.dir.path(restoredFile), []byte(`{"k":"a2V5"}`)))
	advice := func() any { return n1.Status(t.Context()).Advice }
	s.await("no answer from "+s.address(2)+" (nothing listens", advice)
	for want, spoil := range map[string]func(*Config){
		"both named n1":       func(c *Config) { c.Node = "n1" },
		"check cluster.name":  func(c *Config) { c.Name = "other" },
		"all the same --join": func(c *Config) { c.Seeds = append(c.Seeds, s.address(3)) },
	} {
		cfg := s.config(2, 1, 2)
		spoil(&cfg)
		n2 := s.start(cfg)
		s.await(want, advice)
		n2.end()
	}
	n2 := s.start(s.config(2, 1, 2))
	s.healthy(n1, 2)
	s.logs(n1, "add a third")
	if got, _ := n2.Get("k"); string(got) != "key" {
		t.Errorf("got %q, want the value that a restore has left with the founder", got)
	}
}

func TestWrongDirectory(t *testing.T) {
	s := newSite(t)
	table := placement.NewTable([]placement.Member{{ID: "n1/a"}}, 2)
	file := func(name, text string) func(*Config) {
		return func(c *Config) {
			path := filepath.Join(c.Store.Dir, name)
			s.must(errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), 0o600)))
		}
	}
	restore := func(c *Config) {
		c.Store.Dir = t.TempDir()
		file("cluster/shard-00/data", "")(c)
	}
	for want, spoil := range map[string]func(*Config){
		"give --node n1":          func(c *Config) { c.Node = "n2" },
		"shards cannot change":    func(c *Config) { c.Shards = 3 },
		"store restore --cluster": file("MANIFEST", ""),
		"is damaged":              file("cluster/node.json", `{"format":1,`),
		"a later release":         file("cluster/node.json", `{"format":2}`),
		"node.json is gone":       func(c *Config) { s.must(os.Remove(filepath.Join(c.Store.Dir, "cluster", recordFile))) },
		"restored with 1 shards":  restore,
		"form the cluster alone":  func(c *Config) { restore(c); c.Shards = 1 },
	} {
		cfg := s.config(1, 1, 2, 3)
		d, err := openDirectory(cfg)
		s.must(err)
		if _, err := openDirectory(cfg); err == nil {
			t.Error("opened a directory twice")
		}
		d.ID = "n1/a"
		s.must(errors.Join(d.saveState(&state{ID: "x", First: table, Table: table}), d.prepare(0, "n1/a#1"), d.close()))
		spoil(&cfg)
		if _, err := Open(cfg); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

// The member that is asked speaks with both sides, and leads the meta group.
func TestNodeTwoReleasesAwayDoesNotJoin(t *testing.T) {
	s := newSite(t)
	start := func(i, oldest, newest int) *testNode {
		cfg := s.config(i, 1)
		cfg.Versions = link.Versions{Oldest: oldest, Newest: newest}
		return s.start(cfg)
	}
	n1, n2 := start(1, 1, 2), start(2, 2, 3)
	s.healthy(n1, 2)
	old := start(3, 1, 1)
	s.await("one release at a time", func() any {
		if old.Formed() {
			t.Fatal("a node has joined that has no version in common with a member")
		}
		return old.Status(t.Context()).Advice
	})
	s.logs(n2, "one release at a time")
	old.end()
	s.healthy(start(3, 1, 2), 3)
}
