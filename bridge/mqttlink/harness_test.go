package mqttlink

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/broker/mqtt"
	"github.com/holdfast-mqtt/holdfast/broker/mqtt/packet"
	"github.com/holdfast-mqtt/holdfast/broker/netloop"
	"github.com/holdfast-mqtt/holdfast/broker/topic"
	"github.com/holdfast-mqtt/holdfast/internal/memnet"
	ram "github.com/holdfast-mqtt/holdfast/storage/memory"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// inBothVersions runs f in fake time, with each of Paho's clients.
func inBothVersions(t *testing.T, f func(t *testing.T, v packet.Version)) {
	for _, v := range []packet.Version{packet.V311, packet.V5} {
		t.Run(v.String(), func(t *testing.T) { synctest.Test(t, func(t *testing.T) { f(t, v) }) })
	}
}

// pass lets fake time pass.
func pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// list is safe for concurrent use. As a Writer it takes lines of the log.
type list struct {
	mu    sync.Mutex
	items []string
}

func (l *list) add(s string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.items = append(l.items, s)
}

func (l *list) Write(p []byte) (int, error) {
	l.add(string(p))
	return len(p), nil
}

// take empties the list.
func (l *list) take() (items []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	items, l.items = l.items, nil
	return items
}

func (l *list) want(t *testing.T, want ...string) {
	t.Helper()
	if got := l.take(); !slices.Equal(got, want) {
		t.Errorf("got %d %.40q, want %d %.40q", len(got), got[:min(len(got), 20)], len(want), want[:min(len(want), 20)])
	}
}

func (l *list) contains(t *testing.T, want string) {
	t.Helper()
	if got := strings.Join(l.take(), ""); !strings.Contains(got, want) {
		t.Errorf("got %.1000s, want %q in it", got, want)
	}
}

// road leads to a broker. Each write takes 10 ms, so that a circle lets fake time pass.
type road struct {
	ln    *memnet.Listener
	mu    sync.Mutex
	down  bool
	conns []*memnet.Conn
	dials int
}

type distant struct{ net.Conn }

func (c distant) Write(p []byte) (int, error) {
	time.Sleep(10 * time.Millisecond)
	return c.Conn.Write(p)
}

// Read takes time, too: a message that is fetched needs no write.
func (c distant) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if n > 0 {
		time.Sleep(10 * time.Millisecond)
	}
	return n, err
}

func (r *road) dial(ctx context.Context, _, address string) (net.Conn, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.dials++; r.down || address != "remote.test:1883" {
		return nil, &net.DNSError{Err: "no such host", Name: address}
	}
	c, err := r.ln.Dial(ctx)
	if err != nil {
		return nil, err
	}
	r.conns = append(r.conns, c)
	return distant{c}, nil
}

// cut breaks all connections, and says whether new ones fail.
func (r *road) cut(down bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, c := range r.conns {
		c.Reset()
	}
	r.down, r.conns = down, nil
}

// site is a broker with an MQTT listener and a subscriber to everything.
type site struct {
	road
	t      *testing.T
	broker *broker.Broker
	store  broker.ValueStore
	guard  Guard
	seen   list // "TOPIC PAYLOAD", and " retained"
	log    list
	last   *broker.Message
	close  func()
}

func newSite(t *testing.T, c broker.Config) *site {
	if c.Store == nil {
		c.Store = ram.New()
	}
	if c.Reserved == nil {
		c.Reserved = reserved(Config{Name: "up"})
	}
	s := &site{t: t, store: c.Store.(broker.ValueStore), road: road{ln: memnet.Listen("site")}}
	c.Hooks = append(c.Hooks, &s.guard)
	s.broker = broker.New(c)
	must(t, s.broker.Restore(nil))
	engine, err := netloop.New(netloop.Config{Loops: 1, Portable: true})
	must(t, err)
	front := mqtt.NewServer(mqtt.Config{Broker: s.broker, SysInterval: -1}, engine)
	_, err = engine.Listen(s.ln, front.NewHandler, nil)
	must(t, err)
	watcher := s.connect(&broker.Connect{ClientID: "watcher", CleanStart: true, Subscriptions: []broker.Subscribe{{TopicFilter: "#", Options: topic.NewOptions(0, false, true, 2)}}})
	sc := s.broker.NewScratch(nil)
	watcher.Session.Start(sc, watcher.Epoch)
	s.close = sync.OnceFunc(func() {
		pass(time.Second) // for those who sleep in distant
		front.Stop()
		must(t, engine.Shutdown(context.Background()))
		watcher.Session.Detach(sc, watcher.Epoch, broker.Leave{})
		s.broker.Close()
	})
	t.Cleanup(s.close)
	return s
}

func twoSites(t *testing.T) (a, b *site) {
	return newSite(t, broker.Config{}), newSite(t, broker.Config{})
}

func reserved(c Config) map[broker.SessionKey]broker.Reservation {
	return map[broker.SessionKey]broker.Reservation{c.Session(): c.Reservation()}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func (s *site) connect(c *broker.Connect) broker.Connected {
	c.App, c.Link = s.broker.App(broker.DefaultApp), s
	connected := make(chan broker.Connected, 1)
	s.broker.Connect(s.broker.NewScratch(nil), c, func(r broker.Connected) { connected <- r })
	return <-connected
}

func (s *site) Deliver(d *broker.Delivery) broker.Verdict {
	s.last = d.Message.Keep()
	line := s.last.TopicName + " " + string(s.last.Payload)
	if d.Retain {
		line += " retained"
	}
	s.seen.add(line)
	return broker.Sent
}
func (*site) Release(broker.PacketID, any) {}
func (*site) Yield(any)                    {}
func (*site) End(error)                    {}

// link starts a Link called "up". Without Routes everything goes out.
func (s *site) link(to *road, c Config) *Link {
	c.Name, c.dial, c.Guard, c.Log = "up", to.dial, cmp.Or(c.Guard, &s.guard), slog.New(slog.NewTextHandler(&s.log, nil))
	c.URLs = append(c.URLs, &url.URL{Scheme: "mqtt", Host: "remote.test"})
	if c.Routes == nil {
		c.Routes = everything(false, true)
	}
	l, err := Start(s.t.Context(), s.broker, s.store, c)
	must(s.t, err)
	s.t.Cleanup(l.Close)
	pass(time.Second)
	return l
}

func everything(in, out bool) []Route { return []Route{{Pattern: "#", In: in, Out: out, QoS: 1}} }

// publish publishes lines in the form of seen, with QoS 1.
func (s *site) publish(lines ...string) {
	for _, line := range lines {
		words := strings.Fields(line)
		s.send(&broker.Message{TopicName: words[0], Payload: []byte(words[1]), QoS: 1, Retain: len(words) > 2})
	}
}

func (s *site) send(m *broker.Message) {
	done := make(outcome, 1)
	r := s.broker.Send(&broker.Publish{App: s.broker.App(broker.DefaultApp), Message: m, Deferrer: done})
	if r == broker.Pending {
		r = <-done
	}
	if !r.OK() {
		s.t.Errorf("publish: got result %d", r)
	}
}

func numbered(name string, n int) (lines []string) {
	for i := range n {
		lines = append(lines, name+" "+strconv.Itoa(i))
	}
	return lines
}

// firsts returns the lines with a prefix, without repetitions.
func firsts(lines []string, prefix string) *list {
	had := make(map[string]bool)
	return &list{items: slices.DeleteFunc(lines, func(l string) bool {
		again := had[l]
		had[l] = true
		return again || !strings.HasPrefix(l, prefix)
	})}
}

func wantCount(t *testing.T, l *Link, d direction, f fate, want uint64) {
	t.Helper()
	if got := l.stats.messages[d][f].Load(); got != want {
		t.Errorf("%v %s: got %d, want %d", d, fateNames[f], got, want)
	}
}

// peer is the remote end of a connection, played by a test.
type peer struct {
	net.Conn
	*packet.Connect
	input []byte
}

// play returns a road to a broker that reads CONNECT, runs script, and then stays silent.
func play(t *testing.T, script func(p *peer)) *road {
	r := &road{ln: memnet.Listen("script")}
	t.Cleanup(func() { r.ln.Close() })
	go func() {
		for {
			c, err := r.ln.Accept()
			if err != nil {
				return
			}
			p := &peer{Conn: c}
			if p.Connect, err = packet.DecodeConnect(p.read()); err == nil {
				script(p)
			}
		}
	}()
	return r
}

// read returns the next packet, whose Type is 0 at the end.
func (p *peer) read() packet.Frame {
	for buffer := make([]byte, 4096); ; {
		if f, n, _ := packet.ReadFrame(p.input, 0); n > 0 {
			p.input = p.input[n:]
			return f
		}
		n, err := p.Read(buffer)
		if err != nil {
			return packet.Frame{}
		}
		p.input = append(p.input, buffer[:n]...)
	}
}

func (p *peer) say(b []byte) { _, _ = p.Write(b) }

func (p *peer) connAck(a packet.ConnAck) { p.say(packet.AppendConnAck(nil, p.Version, &a, 0)) }

func (p *peer) subAck(f packet.Frame, codes ...packet.ReasonCode) {
	if s, err := packet.DecodeSubscribe(f, p.Version); err == nil {
		p.say(packet.AppendSubAck(nil, p.Version, &packet.SubAck{PacketID: s.PacketID, Reasons: codes}, 0))
	}
}

func (p *peer) ack(t packet.Type, id packet.PacketID, code packet.ReasonCode) {
	p.say(packet.AppendAck(nil, t, p.Version, id, code))
}

// serve answers pings and subscriptions, and leaves messages to take.
func (p *peer) serve(take func(line string, id packet.PacketID)) {
	for f := p.read(); f.Type != 0; f = p.read() {
		var m packet.Publish
		switch {
		case f.Type == packet.TypePingReq:
			p.say(packet.AppendPingResp(nil))
		case f.Type == packet.TypeSubscribe:
			p.subAck(f, packet.GrantedQoS1)
		case f.Type == packet.TypePublish && m.Decode(f, p.Version) == nil:
			take(fmt.Sprintf("%s %s", m.Topic, m.Payload), m.PacketID)
		}
	}
}

// keep acknowledges all messages, and adds them to got.
func (p *peer) keep(got *list) {
	p.serve(func(line string, id packet.PacketID) {
		got.add(line)
		p.ack(packet.TypePubAck, id, 0)
	})
}
