package cluster

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/holdfast-mqtt/holdfast/cluster/overview"
	"github.com/holdfast-mqtt/holdfast/cluster/shard"
	"github.com/holdfast-mqtt/holdfast/storage/badger"
)

// site is a cluster in this process, on loopback addresses of its own.
type site struct {
	*testing.T
	prefix string
}

func newSite(t *testing.T) *site {
	t.Parallel()
	return &site{T: t, prefix: fmt.Sprintf("127.%d.%d.", 1+rand.IntN(250), rand.IntN(250))}
}

func (s *site) address(i int) string { return fmt.Sprintf("%s%d:17946", s.prefix, i) }

// config returns the Config of node i, with an empty disk.
func (s *site) config(i int, seeds ...int) Config {
	cfg := Config{
		Node: fmt.Sprint("n", i), Name: "test", Listen: s.address(i), Shards: 2, RebuildAfter: time.Hour, Timeout: 500 * time.Millisecond,
		Store: badger.Options{Dir: s.TempDir()},
	}
	for _, seed := range seeds {
		cfg.Seeds = append(cfg.Seeds, s.address(seed))
	}
	return cfg
}

type testNode struct {
	*Cluster
	end     func()
	logFile string
}

func (n *testNode) logged() string {
	text, _ := os.ReadFile(n.logFile)
	return string(text)
}

func (s *site) start(cfg Config) *testNode {
	s.Helper()
	n := &testNode{logFile: filepath.Join(s.TempDir(), "log")}
	file, err := os.Create(n.logFile)
	s.must(err)
	cfg.Log = slog.New(slog.NewTextHandler(file, nil))
	n.Cluster, err = Open(cfg)
	s.must(err)
	n.Start(func(ctx context.Context, t shard.Tenure) error {
		t.Loaded()
		<-ctx.Done()
		return nil
	})
	n.end = sync.OnceFunc(func() {
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		if err := n.Close(ctx); err != nil {
			s.Errorf("close %s: %v", cfg.Node, err)
		}
	})
	s.Cleanup(func() {
		n.end()
		_ = file.Close()
		if s.Failed() {
			s.Logf("%s:\n%s", n.self.ID, n.logged())
		}
	})
	return n
}

// three starts a new cluster, all nodes at once.
func (s *site) three() (n1, n2, n3 *testNode) {
	s.Helper()
	n1, n2, n3 = s.start(s.config(1, 1, 2, 3)), s.start(s.config(2, 1, 2, 3)), s.start(s.config(3, 1, 2, 3))
	s.healthy(n1, 3)
	return n1, n2, n3
}

func (s *site) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

// await polls until what get returns contains want.
func (s *site) await(want string, get func() any) {
	s.Helper()
	for tick, end := time.Tick(50*time.Millisecond), time.Now().Add(90*time.Second); ; {
		got := fmt.Sprintf("%+v", get())
		if strings.Contains(got, want) {
			return
		}
		if (<-tick).After(end) {
			s.Fatalf("got %s, want %q in it", got, want)
		}
	}
}

func (s *site) healthy(n *testNode, nodes int) {
	s.Helper()
	s.await(fmt.Sprint([]any{overview.Healthy, nodes}), func() any {
		c := n.Status(s.Context())
		if c.Health == overview.Moving { // spreading the leaders takes long, and package placement tests it
			c.Health = overview.Healthy
		}
		return []any{[]any{c.Health, len(c.Nodes)}, c}
	})
}

func (s *site) logs(n *testNode, want string) {
	s.Helper()
	s.await(want, func() any { return n.logged() })
}

func (s *site) fails(n *testNode, want string) {
	s.Helper()
	s.await(want, func() any {
		select {
		case err := <-n.Failed():
			return err
		default:
			return nil
		}
	})
	n.end()
}

// shares checks that a value that one node writes reaches another.
func (s *site) shares(from, to *testNode, value string) {
	s.Helper()
	s.await("<nil>", func() any { return from.Put(s.Context(), "key", []byte(value)) })
	if got, _ := from.Get("key"); string(got) != value {
		s.Errorf("got %q after Put, want %q", got, value)
	}
	s.await(value, func() any { return string(to.List("k")["key"]) })
}
