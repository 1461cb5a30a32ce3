package miop

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-mqtt/holdfast/bridge/miop/packet"
	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/broker/login"
	"github.com/holdfast-mqtt/holdfast/broker/netloop"
	"github.com/holdfast-mqtt/holdfast/internal/peers"
	"github.com/holdfast-mqtt/holdfast/internal/shardtest"
	"github.com/holdfast-mqtt/holdfast/internal/wiretest"
	"github.com/holdfast-mqtt/holdfast/storage/memory"
)

// limit limits every wait on real sockets, so that a hang becomes a failure. No measurement depends
// on it.
const limit = 20 * time.Second

// setup is the configuration of a testServer.
type setup struct {
	loop   netloop.Config
	broker broker.Config
	miop   Config
	from   *login.Listener

	cluster bool // three nodes, even if shardtest does not want them
	older   bool // the shards take no inner connections
}

// testServer is a complete server, or a cluster of them. If loop.Portable is set, it uses memnet and
// may run in a synctest bubble. Otherwise it uses the platform's engine and loopback.
type testServer struct {
	t       testing.TB
	engine  *netloop.Engine // in a cluster, that of the node for the first connection
	broker  shardtest.Brokers
	miop    servers
	dial    func() net.Conn // reaches the nodes in turn
	addr    string          // address of the loopback listener of engine
	stopped bool
	scratch *broker.Scratch
}

// servers are the fronts of a testServer.
type servers []*Server

func (all servers) Stats() Stats { return shardtest.Sum(all, (*Server).Stats) }

// newServer starts a server. The end of the test shuts it down.
func newServer(t testing.TB, cfg setup) *testServer {
	t.Helper()
	s := &testServer{t: t}
	if cfg.broker.Store == nil {
		cfg.broker.Store = memory.New()
	}
	if cfg.loop.Loops == 0 {
		cfg.loop.Loops = 2
	}
	newFront := func(b *broker.Broker, e *netloop.Engine, sh *peers.Shard) shardtest.Front {
		cfg.miop.Broker, cfg.miop.Peers = b, sh.Front("", "")
		srv := NewServer(cfg.miop, e)
		s.miop = append(s.miop, srv)
		f := shardtest.Front{NewHandler: srv.HandlerOf(cfg.from), Stop: srv.Stop, Close: func() {}}
		if !cfg.older {
			f.Inner = srv.InnerHandlerOf(cfg.from)
		}
		return f
	}
	var nodes []*shardtest.Node
	if cfg.cluster || shardtest.Wanted() {
		c := shardtest.Start(t, shardtest.Config{Loop: cfg.loop, Broker: cfg.broker, Client: "m:alice", NewFront: newFront})
		s.broker, nodes = c.Brokers(), c.Nodes()
	} else {
		e, err := netloop.New(cfg.loop)
		if err != nil {
			t.Fatal(err)
		}
		s.broker.Broker = broker.New(cfg.broker)
		if err := s.broker.Restore(func(int) {}); err != nil {
			t.Fatal(err)
		}
		nodes = append(nodes, &shardtest.Node{Engine: e, NewHandler: newFront(s.broker.Broker, e, nil).NewHandler})
	}
	s.engine, s.scratch = nodes[0].Engine, s.broker.NewScratch(nil)
	t.Cleanup(s.shutdown)
	s.dial, s.addr = shardtest.Listen(t, nodes, netloop.ListenConfig{}, cfg.loop.Portable)
	return s
}

// shutdown stops the server in the same way as the serve command, and checks what must hold
// afterwards.
func (s *testServer) shutdown() {
	if s.stopped {
		return
	}
	s.stopped = true
	if c := s.broker.Cluster; c != nil {
		c.Close()
	} else {
		ctx, cancel := context.WithTimeout(context.Background(), limit)
		defer cancel()
		s.miop[0].Stop()
		if err := s.engine.Shutdown(ctx); err != nil {
			s.t.Errorf("shutdown: %v", err)
		}
		s.broker.Close()
	}
	if st := s.broker.Stats(); st.Connected != 0 || st.Waiting != 0 {
		s.t.Errorf("after shutdown %d Sessions are connected and %d publishes wait, want none", st.Connected, st.Waiting)
	}
}

// connected reports whether a Session has a connection.
func (s *testServer) connected(app, clientID string) bool {
	return s.broker.Home(clientID).App(app).Connected(clientID)
}

// publish publishes a message in an App and waits until it is accepted.
func (s *testServer) publish(app, name, payload string, qos broker.QoS) {
	s.t.Helper()
	w := waiting{make(chan broker.Result, 1)}
	b, sc := s.broker.Broker, s.scratch
	if s.broker.Cluster != nil {
		b = s.broker.Home(shardtest.Publisher)
		sc = b.NewScratch(nil)
	}
	r := b.Publish(sc, &broker.Publish{
		App: b.App(app), Message: &broker.Message{TopicName: name, Payload: []byte(payload), QoS: qos}, Deferrer: w,
	})
	if r == broker.Pending {
		r = <-w.result
	}
	if !r.OK() {
		s.t.Errorf("publish %q to %s: got result %d, want it accepted", payload, name, r)
	}
}

// waiting is a Completion for whose result a test can wait.
type waiting struct{ result chan broker.Result }

func (w waiting) Defer() broker.Completion  { return w }
func (w waiting) Published(r broker.Result) { w.result <- r }

// client is the client's end of a Network Connection, with a reading goroutine.
type client struct {
	t  testing.TB
	nc net.Conn
	*wiretest.Reader
}

// newClient connects to s. The end of the test closes the connection.
func newClient(s *testServer) *client {
	c := &client{t: s.t, nc: s.dial(), Reader: wiretest.NewReader()}
	go c.Run(c.nc)
	s.t.Cleanup(c.close)
	return c
}

// bound connects to s and binds u with version 5.
func bound(s *testServer, props ...string) *client {
	s.t.Helper()
	c := newClient(s)
	c.do(5, packet.Bind, props)
	if got := c.line(); !strings.HasPrefix(got, "BindAck ") || !strings.HasSuffix(got, " r:0") {
		s.t.Fatalf("bind %v: got %s, want it accepted", props, got)
	}
	return c
}

func (c *client) close() {
	c.nc.Close()
	<-c.Done()
}

// send writes b. It ignores errors, because tests notice themselves if the server has closed the
// connection.
func (c *client) send(b []byte) {
	_ = c.nc.SetWriteDeadline(time.Now().Add(limit))
	_, _ = c.nc.Write(b)
}

// frame encodes a frame.
func frame(v packet.Version, op packet.Opcode, props []string, data ...[]byte) []byte {
	f := packet.Frame{Version: v, Opcode: op, Props: packet.Props(strings.Join(props, "\n")), Data: bytes.Join(data, nil)}
	return packet.AppendFrame(nil, &f)
}

// do sends a frame and expects these lines as the answer.
func (c *client) do(v packet.Version, op packet.Opcode, props []string, want ...string) {
	c.t.Helper()
	c.send(frame(v, op, props))
	c.expect(want...)
}

func (c *client) ack(n int) { c.send(frame(5, packet.MsgAck, []string{fmt.Sprint("ack:", n)})) }

// cut returns a function that copies the next frame from the received data.
func (c *client) cut(f *packet.Frame) func(in []byte) int {
	return func(in []byte) int {
		got, n, err := packet.ReadFrame(in)
		if err != nil {
			c.t.Errorf("the server has sent % x: %v", in[:min(len(in), 64)], err)
			return -1
		}
		if n > 0 {
			*f = got
			f.Props, f.Data = append(packet.Props(nil), f.Props...), append([]byte(nil), f.Data...)
		}
		return n
	}
}

// next returns the next frame. ok is false if none has arrived. ended then reports whether no more
// can arrive.
func (c *client) next() (f packet.Frame, ok, ended bool) {
	ok, ended = c.Take(c.cut(&f))
	return f, ok, ended
}

// wait waits for the next frame, or for the end of the connection.
func (c *client) wait() (f packet.Frame, ok bool) {
	c.t.Helper()
	ok, late := c.Await(limit, c.cut(&f))
	if late {
		c.t.Errorf("nothing came for %v", limit)
	}
	return f, ok
}

// line waits for the next frame and returns it as text. "EOF" means the end of the connection.
func (c *client) line() string {
	c.t.Helper()
	if f, ok := c.wait(); ok {
		return render(&f)
	}
	return "EOF"
}

// expect waits for these lines.
func (c *client) expect(want ...string) {
	c.t.Helper()
	for _, w := range want {
		if got := c.line(); got != w {
			c.t.Fatalf("got  %s\nwant %s", got, w)
		}
	}
}

// quiet waits for the answer to a Ping. By then everything that the server had sent has arrived.
func (c *client) quiet() {
	c.t.Helper()
	c.do(5, packet.Ping, nil, "Pong")
}

// id waits for a Msg with the text want, and returns its message id.
func (c *client) id(want string) uint64 {
	c.t.Helper()
	f, ok := c.wait()
	if got := render(&f); !ok || got != want {
		c.t.Fatalf("got  %s\nwant %s", got, want)
	}
	e, _, err := packet.NextEntry(f.Data, packet.Long)
	if err != nil {
		c.t.Fatal(err)
	}
	return e.ID
}

// render returns a frame as one line of text, without the message ids of entries.
func render(f *packet.Frame) string {
	var b strings.Builder
	b.WriteString(f.Kind().String())
	if len(f.Props) > 0 {
		b.WriteString(" " + strings.ReplaceAll(string(f.Props), "\n", " "))
	}
	for rest := f.Data; len(rest) > 0; {
		var e packet.Entry
		var err error
		if e, rest, err = packet.NextEntry(rest, packet.Long); err != nil {
			return err.Error()
		}
		fmt.Fprintf(&b, " [%d %s]", e.AppID, e.Body)
	}
	return b.String()
}

// uploads returns the data of an UploadData.
func uploads(bodies ...string) []byte {
	var data []byte
	for _, body := range bodies {
		data = packet.AppendUpload(data, []byte(body))
	}
	return data
}

// inBubble runs f in a synctest bubble with an in-memory server.
func inBubble(t *testing.T, cfg setup, f func(t *testing.T, s *testServer)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		cfg.loop.Portable = true
		f(t, newServer(t, cfg))
	})
}

// eachEngine runs f with memnet in a synctest bubble, and with real sockets.
func eachEngine(t *testing.T, f func(t *testing.T, loop netloop.Config)) {
	t.Run("portable", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) { f(t, netloop.Config{Portable: true}) })
	})
	t.Run("native", func(t *testing.T) { f(t, netloop.Config{}) })
}
