package door

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/holdfast-mqtt/holdfast/broker/netloop"
	"github.com/holdfast-mqtt/holdfast/cluster/shard"
	"github.com/holdfast-mqtt/holdfast/internal/memnet"
	"github.com/holdfast-mqtt/holdfast/internal/seat"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// echo is a front. A client names itself in a line, gets "+" or "-", and then gets back all that it sends.
// The client "restless" belongs nowhere.
type echo struct {
	node *testNode
	in   bool
}

func (e *echo) OnData(nc *netloop.Conn, data []byte) int {
	if e.in {
		b, ok := nc.Begin(len(data))
		if !ok {
			nc.PauseRead()
			return 0
		}
		e.node.echoed.Add(int64(len(data)))
		nc.End(nc.Loop(), append(b, data...))
		return len(data)
	}
	name, _, whole := bytes.Cut(data, []byte("\n"))
	switch s := seat.Of(nc); {
	case !whole:
		return 0
	case len(name) == 0:
		nc.Again()
	case s.Owns(string(name)) && string(name) != "restless":
		s.Stay()
		e.in = true
		e.node.newest.Store(nc)
		e.node.clients.Add(1)
		nc.Write(nc.Loop(), []byte("+"))
		nc.Again()
	case !s.Move(string(name)):
		nc.Write(nc.Loop(), []byte("-"))
		nc.Close(seat.ErrNoHome)
	}
	return len(name) + 1
}

func (e *echo) OnOpen(*netloop.Conn)        {}
func (e *echo) OnTimer(*netloop.Conn)       {}
func (e *echo) OnWritable(nc *netloop.Conn) { nc.ResumeRead() }
func (e *echo) OnShutdown(nc *netloop.Conn) { nc.Close(netloop.ErrShutdown) }

func (e *echo) OnClose(_ *netloop.Conn, err error) {
	if e.in {
		e.node.reason.Store(&err)
		e.node.clients.Add(-1)
	}
}

// testNet leads every link to one listener.
type testNet struct {
	own, other *memnet.Listener
	dialed     atomic.Pointer[memnet.Conn]
}

func (n *testNet) Listen(string) net.Listener { return versionedListener{n.own} }

func (n *testNet) Dial(ctx context.Context, _, _ string) (net.Conn, error) {
	c, err := n.other.Dial(ctx)
	if err != nil {
		return nil, err
	}
	n.dialed.Store(c)
	return c, nil
}

// testNode is a node of a cluster with one shard.
type testNode struct {
	*Door
	t      *testing.T
	net    testNet
	enter  NewHandler
	leader atomic.Pointer[shard.Leader]

	deposed         atomic.Bool
	clients, echoed atomic.Int64
	newest          atomic.Pointer[netloop.Conn]
	reason          atomic.Pointer[error] // why the last client has gone
}

func newNode(t *testing.T, name string, other *memnet.Listener, loops netloop.Config) *testNode {
	engine, err := netloop.New(loops)
	check(t, err)
	n := &testNode{t: t, net: testNet{own: memnet.Listen(name), other: other}}
	n.leader.Store(new(shard.Leader))
	cfg := Config{
		Engine: engine, Network: &n.net, Logger: slog.New(slog.DiscardHandler), Self: name, Shards: 1, MaxPacket: 1 << 20,
		Leader: func(int) shard.Leader { return *n.leader.Load() }, Direct: func(Entrance) string { return "" },
	}
	if !loops.Portable { // the clock is real, and the machine may be busy
		cfg.Patience, cfg.Silence = time.Hour, time.Hour
	}
	n.Door = Open(cfg)
	n.enter = n.Enter(Entrance{Protocol: "echo"}, n.front)
	t.Cleanup(func() {
		_ = engine.Shutdown(t.Context()) // which has ended
		n.Close()
	})
	return n
}

// inBubble is an engine that works with the clock of synctest.
var inBubble = netloop.Config{Loops: 1, Portable: true}

// newPair returns a node that passes connections on, and the one that serves Term 1.
func newPair(t *testing.T, loops netloop.Config) (door, home *testNode) {
	home = newNode(t, "home", nil, loops)
	door = newNode(t, "door", home.net.own, loops)
	home.lead(1)
	door.learn(1)
	return door, home
}

func (n *testNode) front(*netloop.Conn) netloop.Handler { return &echo{node: n} }

func (n *testNode) lead(term uint64) *Home {
	return n.Host(shard.Tenure{Term: term, Holds: func() bool { return !n.deposed.Load() }}, func(Entrance) (NewHandler, error) { return n.front, nil })
}

// learn tells n that the node "home" serves a Term.
func (n *testNode) learn(term uint64) {
	n.leader.Store(&shard.Leader{Node: shard.Node{Name: "home"}, Term: term})
	n.Changed()
}

func (n *testNode) connect(first string) *memnet.Conn {
	client, server := memnet.Pipe()
	check(n.t, n.cfg.Engine.Adopt(server, n.enter))
	check(n.t, client.SetDeadline(time.Now().Add(time.Hour)))
	say(n.t, client, first)
	return client
}

func (n *testNode) logIn() *memnet.Conn {
	n.t.Helper()
	c := n.connect("a\n")
	hear(n.t, c, "+")
	return c
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func say(t *testing.T, w io.Writer, text string) {
	t.Helper()
	_, err := io.WriteString(w, text)
	check(t, err)
}

func hear(t *testing.T, r io.Reader, want string) {
	t.Helper()
	got := make([]byte, len(want))
	if n, err := io.ReadFull(r, got); err != nil || string(got) != want {
		t.Errorf("got %d bytes %.20q, %v, want %d bytes %.20q", n, got[:n], err, len(want), want)
	}
}

// hearEnd checks that the connection ends after last, and within that much fake time.
func hearEnd(t *testing.T, r io.Reader, last string, within time.Duration) {
	t.Helper()
	began := time.Now()
	if got, err := io.ReadAll(r); err != nil || string(got) != last || time.Since(began) > within {
		t.Errorf("got %.20q, %v after %v, want %q and the end within %v", got, err, time.Since(began), last, within)
	}
}

func wantCount(t *testing.T, what string, n *atomic.Int64, want int64) {
	t.Helper()
	if got := n.Load(); got != want {
		t.Errorf("got %d %s, want %d", got, what, want)
	}
}
