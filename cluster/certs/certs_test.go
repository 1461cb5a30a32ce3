package certs

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-mqtt/holdfast/cluster/link"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// issue opens the CA in dir anew, and returns a node's directory.
func issue(t *testing.T, dir, node string) *Dir {
	t.Helper()
	a, err := OpenAuthority(dir)
	must(t, err)
	must(t, a.Issue(node, time.Hour))
	d, err := Open(filepath.Join(dir, node), node)
	must(t, err)
	return d
}

type lines chan string

func (l lines) Write(b []byte) (int, error) {
	l <- string(b)
	return len(b), nil
}

func TestRefusalsAreInBothLogs(t *testing.T) {
	dir := t.TempDir()
	a, b, foreign := issue(t, dir, "a"), issue(t, dir, "b"), issue(t, t.TempDir(), "b")
	intruder := &link.Credentials{Certificate: foreign.Credentials().Certificate, CAs: a.Credentials().CAs}
	for _, tt := range []struct {
		want  string
		spoil func(*link.Config)
	}{
		{"", func(*link.Config) {}},
		{"certificate", func(c *link.Config) { c.Credentials = foreign.Credentials }},
		{"certificate", func(c *link.Config) { c.Credentials = func() *link.Credentials { return intruder } }},
		{"certificate", func(c *link.Config) {
			c.Credentials = func() *link.Credentials { return &link.Credentials{CAs: intruder.CAs} }
		}},
		{"c has the certificate of", func(c *link.Config) { c.Node = "c" }},
		{"set cluster.certs on all", func(c *link.Config) { c.Credentials = nil }},
		{"different gossip keys", func(c *link.Config) { c.Key = foreign.GossipKey }},
		{"cluster name", func(c *link.Config) { c.Cluster = "other" }},
		{"cluster.shards", func(c *link.Config) { c.Shards = 3 }},
		{"one release at a time", func(c *link.Config) { c.Versions = link.Versions{Oldest: 98, Newest: 99} }},
	} {
		var networks []*link.Network
		logs := []lines{make(lines, 9), make(lines, 9)}
		for i, d := range []*Dir{a, b} {
			cfg := link.Config{Node: d.node, Listen: "127.0.0.1:0", Key: d.GossipKey, Credentials: d.Credentials, Log: slog.New(slog.NewTextHandler(logs[i], nil))}
			if d == b {
				tt.spoil(&cfg)
			}
			n, err := link.Open(cfg)
			must(t, err)
			defer n.Close()
			n.Listen("s")
			networks = append(networks, n)
		}
		_, err := networks[1].Dial(t.Context(), networks[0].Address(), "s")
		if tt.want == "" {
			must(t, err)
			continue
		}
		if _, ok := errors.AsType[*link.Refusal](err); !ok {
			t.Fatalf("got %v, want a refusal with %q", err, tt.want)
		}
		for _, log := range logs {
			if got := <-log; !strings.Contains(got, tt.want) {
				t.Errorf("got %s, want %q in it", got, tt.want)
			}
		}
	}
}

func TestFiles(t *testing.T) {
	dir := t.TempDir()
	d := issue(t, dir, "a")
	for _, name := range []string{caFile, certFile, keyFile, gossipFile} { // as an editor on Windows saves them
		text, err := os.ReadFile(filepath.Join(d.path, name))
		must(t, err)
		must(t, writeFiles(d.path, map[string][]byte{name: []byte("\ufeff" + strings.ReplaceAll(string(text), "\n", "\r\n"))}))
	}
	_, err := Open(d.path, "a")
	must(t, err)

	renewed := issue(t, dir, "a").Credentials().Certificate.Leaf
	must(t, d.read())
	a, err := OpenAuthority(dir)
	must(t, err)
	must(t, a.Issue("a", -time.Hour))
	expired := d.read()
	if !d.Credentials().Certificate.Leaf.Equal(renewed) {
		t.Error("the last valid certificate is not in force")
	}
	b := issue(t, dir, "b")
	must(t, writeFiles(b.path, map[string][]byte{gossipFile: []byte("c2hvcnQ=")}))
	_, short := Open(b.path, "b")
	_, misnamed := Open(b.path, "c")
	_, above := Open(dir, "b")
	_, noCA := OpenAuthority(b.path)
	for want, err := range map[string]error{
		"expired": expired, "32 bytes": short, "c has the certificate": misnamed, "directory named b": above,
		"first certificates": noCA, "not a valid": a.Issue("../x", time.Hour),
	} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
