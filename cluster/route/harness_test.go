package route

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/broker/topic"
	"github.com/holdfast-mqtt/holdfast/cluster/shard"
	"github.com/holdfast-mqtt/holdfast/storage/memory"
)

const testShards = 4

// world is some nodes with real Brokers, in fake time. Shard n begins at node n mod their number.
type world struct {
	t       *testing.T
	nodes   []shard.Node
	routers []*Router // nil while a node is down
	records []*record
	homes   [testShards]*testHome
	stores  [testShards]*disk
	terms   uint64

	mu        sync.Mutex
	listeners map[string]*pipeListener
	deaf      map[string]bool // "FROM>TO SERVICE": what is written there gets lost
	old       map[string]bool // nodes whose links have version 1
}

// record is a Disk in RAM.
type record struct {
	content atomic.Pointer[[]byte]
	failing atomic.Bool
}

func (r *record) Load() []byte { return *cmp.Or(r.content.Load(), new([]byte)) }

func (r *record) Save(b []byte) error {
	if r.failing.Load() {
		return errors.New("input/output error")
	}
	r.content.Store(&b)
	return nil
}

// disk is a Store that can be too full for messages.
type disk struct {
	*memory.Store
	full    atomic.Bool
	failing atomic.Bool // Append finds it full, without warning
}

func (d *disk) Refuses() error {
	if d.full.Load() {
		return broker.ErrStoreFull
	}
	return nil
}

func (d *disk) Append(mb broker.Mailbox, e *broker.Entry, c broker.Commit) {
	if d.full.Load() || d.failing.Load() {
		go c.Committed(broker.ErrStoreFull)
		return
	}
	d.Store.Append(mb, e, c)
}

func (d *disk) SetRetained(app, name string, m *broker.Message, c broker.Commit) {
	if err := d.Refuses(); err != nil {
		go c.Committed(err)
		return
	}
	d.Store.SetRetained(app, name, m, c)
}

type testHome struct {
	broker *broker.Broker
	port   *Port
	lost   atomic.Bool
}

func inWorld(t *testing.T, test func(w *world)) { inWorldOf(t, 3, test) }

func inWorldOf(t *testing.T, nodes int, test func(w *world)) {
	// The race detector crashes when two threads fire the timers of a bubble at once: https://go.dev/issue/78156.
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	synctest.Test(t, func(t *testing.T) {
		w := &world{t: t, listeners: make(map[string]*pipeListener), deaf: make(map[string]bool), old: make(map[string]bool)}
		for i := range nodes {
			w.nodes = append(w.nodes, shard.Node{Name: fmt.Sprint(i), Address: fmt.Sprint(i)})
			w.routers, w.records = append(w.routers, nil), append(w.records, new(record))
		}
		for i := range nodes {
			w.start(i)
			defer w.stop(i)
		}
		for n := range testShards {
			w.stores[n] = &disk{Store: memory.New()}
			w.lead(n, n%nodes)
			defer w.depose(n)
		}
		pass(time.Second)
		test(w)
	})
}

// start starts a node, with what it has on disk.
func (w *world) start(node int) {
	name := w.nodes[node].Name
	w.routers[node] = New(Config{
		Self: name, Shards: testShards, Network: pipes{w, name}, Disk: w.records[node],
		Nodes: func() []shard.Node { return w.nodes }, Log: slog.New(slog.DiscardHandler),
	})
	w.routers[node].Start()
}

// stop stops nodes, and the shards that they lead.
func (w *world) stop(nodes ...int) {
	for _, node := range nodes {
		r := w.routers[node]
		for n, h := range w.homes {
			if h != nil && h.port.router == r {
				w.depose(n)
			}
		}
		if w.routers[node] = nil; r != nil {
			r.Close()
		}
	}
}

// pass lets fake time pass.
func pass(d time.Duration) {
	<-time.After(d)
	synctest.Wait()
}

func (w *world) lead(n, node int) {
	w.terms++
	h := new(testHome)
	h.port = w.routers[node].Open(shard.Tenure{Shard: n, Term: w.terms, Holds: func() bool { return !h.lost.Load() }})
	h.broker = broker.New(broker.Config{Store: w.stores[n], Router: h.port})
	if err := h.broker.Restore(nil); err != nil {
		w.t.Fatal(err)
	}
	h.port.Serve(h.broker)
	w.homes[n] = h
}

func (w *world) depose(n int) {
	if h := w.homes[n]; !h.lost.Swap(true) {
		h.port.Close(w.t.Context())
		h.broker.Close()
		synctest.Wait()
	}
}

func (w *world) lose(way string, on bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.deaf[way] = on
}

// pipes is the shard.Network of one node.
type pipes struct {
	*world
	self string
}

type pipeListener struct {
	net.Listener
	conns  chan net.Conn
	closed chan struct{}
}

func (l *pipeListener) Close() error { close(l.closed); return nil }

func (l *pipeListener) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (p pipes) Listen(service string) net.Listener {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.listeners[p.self+service] = &pipeListener{conns: make(chan net.Conn), closed: make(chan struct{})}
	return p.listeners[p.self+service]
}

func (p pipes) Dial(ctx context.Context, address, service string) (net.Conn, error) {
	p.mu.Lock()
	l, cut := p.listeners[address+service], p.deaf[p.self+">"+address+" "+service] || p.deaf[address+">"+p.self+" "+service]
	p.mu.Unlock()
	if l == nil || cut {
		return nil, errors.New("refused")
	}
	near, far := net.Pipe()
	select {
	case l.conns <- &pipe{Conn: far, world: p.world, peer: p.self, way: address + ">" + p.self + " " + service}:
		return &pipe{Conn: near, world: p.world, peer: address, way: p.self + ">" + address + " " + service}, nil
	case <-l.closed:
		return nil, errors.New("refused")
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// pipe loses all that is written from the first loss on, as TCP leaves no gaps.
type pipe struct {
	net.Conn
	world     *world
	peer, way string
	broken    bool
}

func (p *pipe) Peer() string { return p.peer }

func (p *pipe) Version() int {
	p.world.mu.Lock()
	defer p.world.mu.Unlock()
	if p.world.old[p.peer] {
		return 1
	}
	return quorumVersion
}

func (p *pipe) Write(b []byte) (int, error) {
	p.world.mu.Lock()
	p.broken = p.broken || p.world.deaf[p.way]
	p.world.mu.Unlock()
	if p.broken {
		return len(b), nil
	}
	return p.Conn.Write(b)
}

// nameIn returns a name that begins with prefix, and belongs to shard n as a client and as a topic.
func nameIn(n int, prefix string) string {
	for i := 0; ; i++ {
		if name := fmt.Sprint(prefix, i); shard.Of(name, testShards) == n {
			return name
		}
	}
}

// client has a persistent Session, and acknowledges nothing.
type client struct {
	broker.Connected
	t      *testing.T
	broker *broker.Broker
	sc     *broker.Scratch

	mu  sync.Mutex
	got []string
	ids []broker.PacketID
}

func (w *world) connect(n int, prefix string) *client {
	b := w.homes[n].broker
	c := &client{t: w.t, broker: b, sc: b.NewScratch(nil)}
	b.Connect(c.sc, &broker.Connect{App: b.App("a"), ClientID: nameIn(n, prefix), Expiry: 3600, Link: c}, func(r broker.Connected) { c.Connected = r })
	if synctest.Wait(); c.Err != nil {
		w.t.Fatal(c.Err)
	}
	c.Session.Start(c.sc, c.Epoch)
	return c
}

func (c *client) Deliver(d *broker.Delivery) broker.Verdict {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.got, c.ids = append(c.got, string(d.Message.Payload)), append(c.ids, d.PacketID)
	return broker.Sent
}

func (c *client) Release(broker.PacketID, any) {}
func (c *client) Yield(any)                    {}
func (c *client) End(error)                    {}

// outcome is a Commit, a Deferrer and a Completion.
type outcome chan broker.Result

func (o outcome) Committed(err error)       { o <- resultOf(err) }
func (o outcome) Defer() broker.Completion  { return o }
func (o outcome) Published(r broker.Result) { o <- r }

// is checks the result once all is quiet. Pending means that there must be none.
func (o outcome) is(t *testing.T, want broker.Result) {
	t.Helper()
	got := broker.Pending
	if synctest.Wait(); len(o) > 0 {
		got = <-o
	}
	if got != want {
		t.Fatalf("got result %d, want %d", got, want)
	}
}

func (c *client) ask(filter string, noLocal bool) outcome {
	o := make(outcome, 1)
	if _, _, err := c.Session.Subscribe(c.sc, c.Epoch, []broker.Subscribe{{TopicFilter: filter, Options: topic.NewOptions(2, noLocal, false, 0)}}, o); err != nil {
		c.t.Fatal(err)
	}
	c.Session.Retained(c.sc, c.Epoch)
	return o
}

func (c *client) subscribe(filter string) *client {
	c.t.Helper()
	c.ask(filter, false).is(c.t, broker.Accepted)
	return c
}

func (c *client) send(p broker.Publish) outcome {
	o := make(outcome, 1)
	p.App, p.Session, p.Epoch, p.Deferrer = c.Session.App(), c.Session, c.Epoch, o
	if r := c.broker.Publish(c.sc, &p); r != broker.Pending {
		o <- r
	}
	return o
}

func text(name, payload string, qos broker.QoS, retain bool) *broker.Message {
	return &broker.Message{TopicName: name, Payload: []byte(payload), QoS: qos, Retain: retain}
}

func (c *client) publish(name, payload string) outcome {
	return c.send(broker.Publish{Message: text(name, payload, 1, false)})
}

func (c *client) leave(expiry uint32) { c.Session.Detach(c.sc, c.Epoch, broker.Leave{Expiry: &expiry}) }

func (c *client) received() []string {
	synctest.Wait()
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.got)
}

func (c *client) has(want ...string) {
	c.t.Helper()
	if got := c.received(); !slices.Equal(got, want) {
		c.t.Fatalf("%s got %.20q, want %q", c.Session.ClientID(), got, want)
	}
}
