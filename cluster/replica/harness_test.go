package replica

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/cluster/shard"
	"github.com/holdfast-mqtt/holdfast/storage/badger"
)

// testCluster has nodes in one process, connected by pipes. In a synctest bubble its time-outs take no
// real time, and do not depend on how busy the machine is.
type testCluster struct {
	t       *testing.T
	nodes   []*testNode
	timeout time.Duration
	segment int64

	mu        sync.Mutex
	listeners map[string]*pipeListener // by node and service
	tenures   map[int][]served         // by shard, in order
}

// served is a Tenure with its node.
type served struct {
	shard.Tenure
	node *testNode
	ctx  context.Context
}

type testNode struct {
	c             *testCluster
	name, id, dir string
	host          *Host
	groups        []*Group

	cut    atomic.Bool // nothing arrives, in either direction
	deaf   atomic.Bool // it gets no answers
	skew   atomic.Int64
	disk   atomic.Pointer[func() error]
	health atomic.Pointer[badger.CopyHealth]
}

func newCluster(t *testing.T, timeout time.Duration) *testCluster {
	return &testCluster{t: t, timeout: timeout, segment: testSegment, listeners: make(map[string]*pipeListener), tenures: make(map[int][]served)}
}

func (c *testCluster) form(nodes, shards int) *testCluster {
	var ids []string
	for range nodes {
		ids = append(ids, c.add(shards).start().id)
	}
	for _, n := range c.nodes {
		for _, g := range n.groups {
			must(c.t, g.Bootstrap(ids))
		}
	}
	return c
}

func (c *testCluster) add(shards int) *testNode {
	name := fmt.Sprint("n", len(c.nodes)+1)
	n := &testNode{c: c, name: name, id: name + "/1", dir: c.t.TempDir(), groups: make([]*Group, shards)}
	c.nodes = append(c.nodes, n)
	c.t.Cleanup(n.kill)
	return n
}

const (
	testSegment = 32 << 10
	testRate    = 1 << 20
)

func (n *testNode) start() *testNode {
	must(n.c.t, n.open())
	return n
}

func (n *testNode) open() (err error) {
	n.host = NewHost(Config{
		Network: n, Timeout: n.c.timeout, CopyRate: testRate, segment: n.c.segment,
		Logger:  slog.New(slog.NewTextHandler(n.c.t.Output(), nil)).With("node", n.name),
		Address: func(id string) string { return strings.Split(id, "/")[0] },
		wall:    func() time.Time { return time.Now().Add(time.Duration(n.skew.Load())) },
		disk: func() error {
			if f := n.disk.Load(); f != nil {
				return (*f)()
			}
			return nil
		},
		health: func(h *badger.CopyHealth) {
			if told := n.health.Load(); told != nil {
				*h = *told
			}
		},
	})
	for i := range n.groups {
		if n.groups[i], err = n.host.Open(i, n.id, ShardDir(n.dir, i), n.serve); err != nil {
			return err
		}
	}
	return nil
}

// kill stops the node without a hand-over or a checkpoint.
func (n *testNode) kill() {
	for _, g := range n.groups {
		if g != nil {
			g.member.Load().fail(errClosed)
			must(n.c.t, g.Close(context.Background()))
		}
	}
	if n.host != nil {
		n.host.Close()
	}
}

// serve checks in every test that no two Tenures hold at a time.
func (n *testNode) serve(ctx context.Context, t shard.Tenure) error {
	c := n.c
	c.mu.Lock()
	for _, old := range c.tenures[t.Shard] {
		if old.Holds() || old.Term >= t.Term {
			c.t.Errorf("Tenure %d begins on %s: got Tenure %d on %s, holding %v", t.Term, n.name, old.Term, old.node.name, old.Holds())
		}
	}
	c.tenures[t.Shard] = append(c.tenures[t.Shard], served{t, n, ctx})
	c.mu.Unlock()
	<-ctx.Done()
	return nil
}

// leaderOf waits for a Tenure of a shard with a Term above after.
func (c *testCluster) leaderOf(shard int, after uint64) (s served) {
	c.t.Helper()
	eventually(c.t, "a leader", func() bool {
		c.mu.Lock()
		defer c.mu.Unlock()
		if all := c.tenures[shard]; len(all) > 0 {
			s = all[len(all)-1]
		}
		return s.Term > after && s.ctx.Err() == nil
	})
	return s
}

func (c *testCluster) leader() served         { return c.leaderOf(0, 0) }
func (c *testCluster) next(old served) served { return c.leaderOf(0, old.Term) }

// moveTo makes n the leader of shard 0.
func (c *testCluster) moveTo(n *testNode) (s served) {
	c.t.Helper()
	eventually(c.t, "a hand-over to "+n.name, func() bool {
		if s = c.leader(); s.node != n {
			_ = s.node.groups[0].HandOver(c.t.Context(), n.id)
		}
		return s.node == n
	})
	return s
}

func (c *testCluster) others(n *testNode) (all []*testNode) {
	for _, o := range c.nodes {
		if o != n {
			all = append(all, o)
		}
	}
	return all
}

func eventually(t *testing.T, what string, ok func() bool) {
	t.Helper()
	for began := time.Now(); !ok(); pause(context.Background(), 10*time.Millisecond) {
		if time.Since(began) > time.Minute {
			t.Fatalf("got nothing, want %s", what)
		}
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

type result chan error

func (r result) Committed(err error) { r <- err }

func set(st broker.ValueStore, key, value string) error {
	r := make(result, 1)
	st.SetValue("app", key, []byte(value), time.Time{}, r)
	return <-r
}

func get(st broker.ValueStore, key string) (value string, err error) {
	r := make(result, 1)
	st.LoadValue("app", key, func(b []byte, err error) { value = string(b); r <- err })
	err = <-r
	return value, err
}

func wantValue(t *testing.T, s served, key, want string) {
	t.Helper()
	if got, err := get(s.Store, key); got != want || err != nil {
		t.Errorf("%s on %s: got %.20q, %v, want %.20q", key, s.node.name, got, err, want)
	}
}

// pipe is one end of a connection.
type pipe struct {
	net.Conn
	own, peer *testNode
	accepted  bool
}

func (p pipe) Peer() string { return p.peer.name }

func (p pipe) Write(b []byte) (int, error) {
	if p.own.cut.Load() || p.peer.cut.Load() || p.accepted && p.peer.deaf.Load() {
		return len(b), nil
	}
	return p.Conn.Write(b)
}

type pipeListener struct {
	node   *testNode
	conns  chan net.Conn
	closed chan struct{}
}

func (l *pipeListener) Addr() net.Addr { return nil }
func (l *pipeListener) Close() error   { close(l.closed); return nil }

func (l *pipeListener) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (n *testNode) Listen(service string) net.Listener {
	n.c.mu.Lock()
	defer n.c.mu.Unlock()
	l := &pipeListener{n, make(chan net.Conn), make(chan struct{})}
	n.c.listeners[n.name+" "+service] = l
	return l
}

func (n *testNode) Dial(_ context.Context, address, service string) (net.Conn, error) {
	n.c.mu.Lock()
	l := n.c.listeners[address+" "+service]
	n.c.mu.Unlock()
	if l == nil || n.cut.Load() || l.node.cut.Load() {
		return nil, net.ErrClosed
	}
	a, b := net.Pipe()
	select {
	case l.conns <- pipe{b, l.node, n, true}:
		return pipe{a, n, l.node, false}, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}
