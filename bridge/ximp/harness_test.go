package ximp

import (
	"context"
	"net"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-mqtt/holdfast/bridge/ximp/packet"
	"github.com/holdfast-mqtt/holdfast/broker"
	mqtt "github.com/holdfast-mqtt/holdfast/broker/mqtt/packet"
	"github.com/holdfast-mqtt/holdfast/broker/netloop"
	"github.com/holdfast-mqtt/holdfast/cluster/shard"
	"github.com/holdfast-mqtt/holdfast/internal/peers"
	"github.com/holdfast-mqtt/holdfast/internal/shardtest"
	"github.com/holdfast-mqtt/holdfast/internal/wiretest"
	"github.com/holdfast-mqtt/holdfast/storage/memory"
)

// patience limits every wait, so that a hang becomes a failure. No measurement depends on it.
const patience = 20 * time.Second

// setup is the configuration of a testServer.
type setup struct {
	loop     netloop.Config
	broker   broker.Config
	ximp     Config
	listener Listener
	web      bool      // connections are WebSockets
	cluster  bool      // three nodes, even if shardtest does not want them
	older    shard.Set // shards whose front has no Peers
}

// testServer is a complete server, or a cluster of them. If loop.Portable is set, it uses memnet and
// may run in a synctest bubble. Otherwise it uses loopback.
type testServer struct {
	t       testing.TB
	engine  *netloop.Engine // in a cluster, that of the node for the first connection
	broker  shardtest.Brokers
	store   broker.Store
	ximp    servers
	sc      *broker.Scratch
	handler func(*netloop.Conn) netloop.Handler // for listeners of engine
	dial    func() net.Conn                     // reaches the nodes in turn
	addr    string                              // address of the loopback listener of engine
	bubble  bool
	stopped bool
	ending  sync.WaitGroup // a shutdown that a test has started
}

// servers are the fronts of a testServer.
type servers []*Server

func (all servers) Stats() Stats { return shardtest.Sum(all, (*Server).Stats) }

// alice is the client of most tests.
const alice = "x:alice:mobile:d"

// pass lets d pass in a synctest bubble, where that takes no real time.
func pass(d time.Duration) { time.Sleep(d) }

// inBubble runs f with an in-memory server that has its own clock.
func inBubble(t *testing.T, cfg setup, f func(s *testServer)) {
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)))
		cfg.loop.Portable = true
		f(newServer(t, cfg))
	})
}

// newServer starts a server. The end of the test shuts it down.
func newServer(t testing.TB, cfg setup) *testServer {
	t.Helper()
	s := &testServer{t: t, bubble: cfg.loop.Portable}
	if cfg.broker.Store == nil {
		cfg.broker.Store = memory.New()
	}
	if cfg.loop.Loops == 0 {
		cfg.loop.Loops = 2
	}
	s.store = cfg.broker.Store
	newFront := func(b *broker.Broker, e *netloop.Engine, sh *peers.Shard) shardtest.Front {
		if sh != nil && cfg.older.Has(sh.Tenure.Shard) {
			sh = nil
		}
		cfg.ximp.Broker, cfg.ximp.Peers = b, sh.Front("", "")
		srv := NewServer(cfg.ximp, e)
		s.ximp = append(s.ximp, srv)
		return shardtest.Front{NewHandler: srv.HandlerOf(&cfg.listener), Stop: srv.Stop, Close: srv.Close}
	}
	var nodes []*shardtest.Node
	if cfg.cluster || shardtest.Wanted() {
		c := shardtest.Start(t, shardtest.Config{Loop: cfg.loop, Broker: cfg.broker, Client: alice, NewFront: newFront})
		s.broker, nodes = c.Brokers(), c.Nodes()
	} else {
		e, err := netloop.New(cfg.loop)
		if err != nil {
			t.Fatal(err)
		}
		s.broker.Broker = broker.New(cfg.broker)
		if err := s.broker.Restore(nil); err != nil {
			t.Fatal(err)
		}
		nodes = append(nodes, &shardtest.Node{Engine: e, NewHandler: newFront(s.broker.Broker, e, nil).NewHandler})
	}
	s.engine, s.handler, s.sc = nodes[0].Engine, nodes[0].NewHandler, s.broker.NewScratch(nil)
	t.Cleanup(s.shutdown)
	var lc netloop.ListenConfig
	if cfg.web {
		lc.Bare = []netloop.Protocol{{Name: "ximp", Match: Match, Text: true}, {Name: "ximp text", Match: MatchText, Text: true}}
	}
	s.dial, s.addr = shardtest.Listen(t, nodes, lc, cfg.loop.Portable)
	if plain := s.dial; cfg.web {
		s.dial = func() net.Conn { return upgrade(t, plain()) }
	}
	return s
}

// shutdown stops the server in the same way as the serve command.
func (s *testServer) shutdown() {
	if s.stopped {
		return
	}
	s.stopped = true
	if c := s.broker.Cluster; c != nil {
		c.Close()
	} else {
		ctx, cancel := context.WithTimeout(context.Background(), patience)
		defer cancel()
		s.ximp[0].Stop()
		if err := s.engine.Shutdown(ctx); err != nil {
			s.t.Errorf("shutdown: %v", err)
		}
		s.ximp[0].Close()
		s.broker.Close()
	}
	if st := s.broker.Stats(); st.Connected != 0 || st.Waiting != 0 {
		s.t.Errorf("after shutdown %d Sessions are connected and %d publishes wait, want none", st.Connected, st.Waiting)
	}
}

// told is the result of a publish, for which a test can wait.
type told chan broker.Result

func (c told) Defer() broker.Completion  { return c }
func (c told) Published(r broker.Result) { c <- r }

// publish publishes a message as the server, and waits until it is accepted.
func (s *testServer) publish(name, payload string, qos broker.QoS, props ...string) {
	s.t.Helper()
	s.publishMessage(s.withProps(&broker.Message{TopicName: name, Payload: []byte(payload), QoS: qos}, props...))
}

// withProps adds User Properties to m.
func (s *testServer) withProps(m *broker.Message, props ...string) *broker.Message {
	var p mqtt.MessageProperties
	for i := 0; i < len(props); i += 2 {
		p.User = append(p.User, mqtt.UserProperty{Key: props[i], Value: props[i+1]})
	}
	m.Properties = p.Append(nil)
	return m
}

// testApp is the App for clients with testAppID.
const (
	testAppID = 4242
	testApp   = "ximp-4242"
)

func (s *testServer) publishMessage(m *broker.Message) {
	s.t.Helper()
	done := make(told, 1)
	b, sc := s.broker.Broker, s.sc
	if s.broker.Cluster != nil {
		b = s.broker.Home(shardtest.Publisher)
		sc = b.NewScratch(nil)
	}
	r := b.Publish(sc, &broker.Publish{App: b.App(testApp), Message: m, Deferrer: done})
	if r == broker.Pending {
		r = <-done
	}
	if !r.OK() {
		s.t.Fatalf("publish to %s: got result %d, want it accepted", m.TopicName, r)
	}
	if s.broker.Cluster != nil && s.bubble && m.QoS == 0 { // nothing else says that it has arrived
		synctest.Wait()
	}
}

// client is the client's end of a Network Connection, with a reading goroutine.
type client struct {
	t  testing.TB
	nc net.Conn
	*wiretest.Reader
	header  packet.Header
	key     packet.Key // key in both directions
	loginAs packet.Key // key of LoginResp; empty means key
	user    string
	sn      uint64
	first   bool // the header was sent
	magic   bool // an answer had the magic
}

// connect opens a connection. The end of the test closes it.
func (s *testServer) connect(user string) *client {
	c := &client{
		t: s.t, nc: s.dial(), Reader: wiretest.NewReader(), user: user,
		header: packet.Header{Version: 1, ClientVersion: 102, App: testAppID},
	}
	go c.Run(c.nc)
	s.t.Cleanup(c.close)
	return c
}

func (c *client) close() {
	c.nc.Close()
	<-c.Done()
}

// write sends bytes. It ignores errors, because tests notice themselves if the server has closed
// the connection.
func (c *client) write(b []byte) {
	_ = c.nc.SetWriteDeadline(time.Now().Add(patience))
	_, _ = c.nc.Write(b)
}

// send sends a message. The first one has the header.
func (c *client) send(m *packet.Message) {
	if !c.first {
		c.first = true
		c.write(packet.AppendFirst(nil, c.header, m, c.key))
		return
	}
	c.write(packet.AppendPacket(nil, m, c.key))
}

// request sends a request and returns its number.
func (c *client) request(id packet.ID, r packet.Request) uint64 {
	c.sn++
	c.send(&packet.Message{ID: id, SN: c.sn, Request: &r})
	return c.sn
}

// frame waits for the next packet. ok is false at the end of the connection.
func (c *client) frame() (f packet.Frame, ok bool) {
	c.t.Helper()
	// In a bubble, three hours take no time. Elsewhere the timeout of the test ends a hang.
	ok, late := c.Await(3*time.Hour, func(in []byte) int {
		got, n, err := packet.ReadAnswer(in, 0)
		if err != nil {
			c.t.Errorf("the server has sent % x: %v", in[:min(len(in), 64)], err)
			return -1
		}
		if n > 0 {
			f = got
			f.Body = append([]byte(nil), f.Body...)
		}
		return n
	})
	if late {
		c.t.Fatal("nothing comes")
	}
	return f, ok
}

// next waits for the next message and skips heartbeats. It returns nil at the end of the
// connection.
func (c *client) next() *packet.Message {
	c.t.Helper()
	for {
		f, ok := c.frame()
		if !ok {
			return nil
		}
		if f.Heartbeat {
			continue
		}
		c.magic = c.magic || f.Magic
		m := c.open(f, c.key)
		if m == nil && c.loginAs != "" {
			m = c.open(f, c.loginAs)
		}
		if m == nil {
			c.t.Fatalf("got % x, want a message under the key", f.Body)
		}
		if r := m.Response; r != nil && r.Login != nil {
			c.key, c.loginAs = packet.Key(r.Login.SessionKey), ""
		}
		return m
	}
}

// open decrypts and decodes a packet. It returns nil if that fails.
func (c *client) open(f packet.Frame, key packet.Key) *packet.Message {
	body, err := f.Open(nil, key)
	m := new(packet.Message)
	if err != nil || packet.Decode(body, m) != nil {
		return nil
	}
	return m
}

// quiet fails the test if anything has arrived.
func (c *client) quiet() {
	c.t.Helper()
	synctest.Wait()
	if in := c.Waiting(); len(in) > 0 {
		c.t.Errorf("got % x, want nothing", in)
	}
}

// wantError expects an error with code as the answer to request sn. The connection must be closed
// if the code requires that.
func (c *client) wantError(sn uint64, code packet.Code) {
	c.t.Helper()
	m := c.next()
	if m == nil || m.ID != packet.IDError || m.SN != sn || m.Response == nil || m.Response.Error == nil || m.Response.Error.Code != code {
		c.t.Fatalf("got %s, want error %d of request %d", show(m), code, sn)
	}
	if code.Closes() {
		c.wantEnd()
	}
}

func (c *client) wantEnd() {
	c.t.Helper()
	if m := c.next(); m != nil {
		c.t.Fatalf("got %s, want the connection's end", show(m))
	}
}

// initLogin sends an InitLogin and waits for the answer.
func (c *client) initLogin(sig []byte) (serverRAM []byte) {
	c.t.Helper()
	c.sn++
	c.send(&packet.Message{ID: packet.IDInitLogin, SN: c.sn, Sender: []byte(c.user), Request: &packet.Request{
		InitLogin: &packet.InitLoginRequest{ClientRAM: []byte("client-ram"), Sig: sig},
	}})
	m := c.next()
	if m == nil || m.Response == nil || m.Response.InitLogin == nil || m.SN != c.sn {
		c.t.Fatalf("got %s, want the answer to InitLogin", show(m))
	}
	if got := string(m.Response.InitLogin.ClientRAM); got != "client-ram" {
		c.t.Errorf("client_ram: got %q, want it back", got)
	}
	return m.Response.InitLogin.ServerRAM
}

// login logs in as a device and expects success. change may modify the request.
func (c *client) login(device string, change ...func(*packet.LoginRequest)) *client {
	c.t.Helper()
	sn := c.sendLogin(c.initLogin(nil), device, change...)
	m := c.next()
	if m == nil || m.Response == nil || m.Response.Login == nil || m.SN != sn {
		c.t.Fatalf("got %s, want LoginResp", show(m))
	}
	return c
}

func (c *client) sendLogin(ram []byte, device string, change ...func(*packet.LoginRequest)) uint64 {
	r := &packet.LoginRequest{
		MobileType: []byte("android"), ServerRAM: ram, SecretRAM: packet.SecretRAM("password", ram, []byte("12345678")),
		DeviceID: []byte(device), Platform: []byte("mobile"), NotEncrypt: packet.Some(true),
	}
	for _, f := range change {
		f(r)
	}
	return c.request(packet.IDLogin, packet.Request{Login: r})
}

// pull requests a page and waits for the answer.
func (c *client) pull(box string, start int64, offset int32) (got []packet.Stored, last int64) {
	c.t.Helper()
	sn := c.request(packet.IDGetInfo, packet.Request{GetInfo: &packet.GetInfoRequest{
		InfoType: []byte(box), ID: start, Offset: packet.Some(offset),
	}})
	m := c.next()
	for m != nil && m.Notify != nil { // skips earlier doorbells
		m = c.next()
	}
	if m == nil || m.Response == nil || m.Response.GetInfo == nil || m.SN != sn {
		c.t.Fatalf("got %s, want the answer to GetInfo", show(m))
	}
	for _, i := range m.Response.GetInfo.Infos {
		s, err := i.Stored()
		if err != nil {
			c.t.Fatal(err)
		}
		got = append(got, s)
	}
	return got, m.Response.GetInfo.LastID.Value
}

// wantRing waits for the doorbell of an inbox and returns its id.
func (c *client) wantRing(box string) int64 {
	c.t.Helper()
	m := c.next()
	if m == nil || m.Notify == nil || m.Notify.NewMessage == nil || string(m.Notify.NewMessage.InfoType) != box {
		c.t.Fatalf("got %s, want a doorbell of %s", show(m), box)
	}
	return m.Notify.NewMessage.ID.Value
}

// bodies returns the payloads of messages.
func bodies(ms []packet.Stored) []string {
	var all []string
	for _, m := range ms {
		all = append(all, string(m.Body))
	}
	return all
}

// ids returns the ids of messages.
func ids(ms []packet.Stored) []int64 {
	var all []int64
	for _, m := range ms {
		all = append(all, m.ID.Value)
	}
	return all
}

// show formats m for error messages.
func show(m *packet.Message) string {
	switch {
	case m == nil:
		return "the connection's end"
	case m.Response != nil && m.Response.Error != nil:
		return "error " + m.Response.Error.Error()
	case m.Notify != nil && m.Notify.NewMessage != nil:
		return "doorbell of " + string(m.Notify.NewMessage.InfoType)
	}
	return m.ID.String()
}
