package mqtt

import (
	"fmt"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/broker/mqtt/packet"
	"github.com/holdfast-mqtt/holdfast/broker/netloop"
	"github.com/holdfast-mqtt/holdfast/internal/memnet"
	"github.com/holdfast-mqtt/holdfast/storage/memory"
	"github.com/holdfast-mqtt/holdfast/storage/storetest"
)

// slowRouter is a cluster of one shard, in which messages and announcements take time.
type slowRouter struct {
	broker       *broker.Broker
	sc           *broker.Scratch
	way, promise time.Duration // of a message; of an announcement
	last         chan struct{} // closed when the last message has arrived
}

func (*slowRouter) IsHome(string) bool             { return true }
func (*slowRouter) Subscribed(string, string, int) {}

func (r *slowRouter) Announce(c broker.Commit) {
	time.AfterFunc(r.promise, func() { c.Committed(nil) })
}

func (r *slowRouter) Retained(q broker.RetainedQuery, done func(broker.RetainedPage, error)) {
	time.AfterFunc(r.promise, func() { r.broker.ReadRetained(q, done) })
}

// Forward must be called from one loop only.
func (r *slowRouter) Forward(f *broker.Forward) {
	before, arrived := r.last, make(chan struct{})
	r.last = arrived
	time.AfterFunc(r.way, func() {
		if before != nil {
			<-before
		}
		defer close(arrived)
		m, app := *f.Message, r.broker.App(f.App)
		if f.Retain {
			r.broker.Accept(r.sc, &broker.Arrival{App: app, Message: &m, Retain: true})
		}
		f.Done(r.broker.Accept(r.sc, &broker.Arrival{App: app, Message: &m, Subscribers: true}), 0)
	})
}

func inShard(t *testing.T, way, promise time.Duration, test func(s *testServer)) {
	synctest.Test(t, func(t *testing.T) {
		r := &slowRouter{way: way, promise: promise}
		s := newServer(t, setup{loop: netloop.Config{Portable: true, Loops: 1}, broker: broker.Config{Router: r}})
		r.broker, r.sc = s.broker, s.broker.NewScratch(nil)
		test(s)
		<-time.After(time.Minute)
	})
}

// pipeline sends commands in one write.
func (c *client) pipeline(commands ...string) {
	c.t.Helper()
	var all []byte
	for _, command := range commands {
		b, err := encode(command, c.version)
		if err != nil {
			c.t.Fatal(err)
		}
		all = append(all, b...)
	}
	c.send(all)
}

// A shard answers as a single node does, whether messages or subscriptions are faster in the cluster.
func TestPacketsKeepTheirOrder(t *testing.T) {
	for _, tt := range []struct{ send, want string }{
		{"sub id=1 t,0|pub t x", "SUBACK 1 00|PUBLISH t x q=0"},
		{"pub t x|sub id=1 t,0", "SUBACK 1 00"},
		{"pub t x retain|sub id=1 t,0", "SUBACK 1 00|PUBLISH t x q=0 retain"},
		{"pub t x retain|sub id=1 t,0|pub t y retain", "SUBACK 1 00|PUBLISH t x q=0 retain|PUBLISH t y q=0"},
		{"pub t x retain|sub id=1 t,0|unsub id=2 t", "SUBACK 1 00|PUBLISH t x q=0 retain|UNSUBACK 2 00"},
		{"sub id=1 t,0|pub t x|unsub id=2 t|pub t y", "SUBACK 1 00|PUBLISH t x q=0|UNSUBACK 2 00"},
		{"sub id=1 t,0|sub id=2 u,0|pub u x|pub t y", "SUBACK 1 00|SUBACK 2 00|PUBLISH u x q=0|PUBLISH t y q=0"},
		{"pub t x q=1 id=1", "PUBACK 1 10"},
		{"pub t x q=2 id=1|pubrel 1|pub t y q=2 id=1|pubrel 1", "PUBREC 1 10|PUBCOMP 1|PUBREC 1 10|PUBCOMP 1"},
		{"sub id=1 t,0|pub u x q=2 id=1|pubrel 1", "SUBACK 1 00|PUBREC 1 10|PUBCOMP 1"},
	} {
		play := func(s *testServer) {
			c := dialAs(s, "v5 id=c")
			c.pipeline(strings.Split(tt.send+"|ping", "|")...)
			c.expect(strings.Split(tt.want+"|PINGRESP", "|")...)
			<-time.After(time.Second)
			c.do("ping", "PINGRESP")
		}
		t.Run(tt.send, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { play(newServer(t, setup{loop: netloop.Config{Portable: true}})) })
			inShard(t, 50*time.Millisecond, time.Millisecond, play)
			inShard(t, time.Millisecond, 50*time.Millisecond, play)
		})
	}
}

func TestPacketsOfOneTypeStayPipelined(t *testing.T) {
	const step = 100 * time.Millisecond
	inShard(t, step, step, func(s *testServer) {
		c, began := dialAs(s, "v5 id=c"), time.Now()
		var commands []string
		for i := range 20 {
			commands = append(commands, fmt.Sprintf("pub t x q=1 id=%d", i+1))
		}
		for i := range 50 {
			commands = append(commands, fmt.Sprintf("sub id=%d t%d,0", i+1, i))
		}
		c.pipeline(commands...)
		for range commands {
			c.line()
		}
		if got := time.Since(began); got != 2*step {
			t.Errorf("got all answers after %v, want %v", got, 2*step)
		}
	})
}

func TestDisconnectWaitsForSubAck(t *testing.T) {
	inShard(t, time.Millisecond, time.Millisecond, func(s *testServer) {
		c := dialAs(s, "v5 id=c")
		c.pipeline("sub id=1 t,0", "disconnect")
		c.expect("SUBACK 1 00", "EOF")
	})
}

func TestPingIsAnsweredWhileAShardIsDown(t *testing.T) {
	inShard(t, 10*time.Second, time.Millisecond, func(s *testServer) {
		c, began := dialAs(s, "v5 id=c"), time.Now()
		c.pipeline("pub t x q=1 id=1", "sub id=2 t,0", "ping")
		if c.expect("PINGRESP"); time.Since(began) > 2*maxPingWait {
			t.Errorf("got PINGRESP after %v, want it after %v", time.Since(began), maxPingWait)
		}
		c.expect("PUBACK 1 10", "SUBACK 2 00")
	})
}

// More is published than may wait at once, so most of it is parked when the next connection comes.
func TestTakeoverFollowsWhatWasSent(t *testing.T) {
	inShard(t, 10*time.Millisecond, time.Millisecond, func(s *testServer) {
		watcher := dialAs(s, "v4 id=watcher clean")
		watcher.do("sub id=1 #,0", "SUBACK 1 00")
		old := dialAs(s, "v4 id=c clean will=gone")
		var commands, want []string
		for i := range 5 * maxDeferred {
			commands, want = append(commands, fmt.Sprintf("pub t %d q=1 id=%d", i, i+1)), append(want, fmt.Sprintf("PUBLISH t %d q=0", i))
		}
		old.pipeline(append(commands, "disconnect")...)
		c := dialAs(s, "v4 id=c clean")
		c.pipeline("sub id=1 t,0", "pub t last")
		c.expect("SUBACK 1 00", "PUBLISH t last q=0")
		watcher.expect(append(want, "PUBLISH t last q=0")...)
	})
}

// The PUBREC is read after the takeover and before the connection is told of it.
func TestNoAnswersAfterTakeover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		st := storetest.NewFaulty(t, memory.New(), 1)
		defer st.Close()
		s := newServer(t, setup{loop: netloop.Config{Portable: true, Loops: 1}, broker: broker.Config{Store: st}})
		defer s.shutdown()
		var old *conn
		c := newClient(&testServer{t: t, dial: s.dialWith(func(c *conn) { old = c })}, packet.V311)
		_, b, _ := encodeConnect("v4 id=c")
		c.send(b)
		c.expect("CONNACK 00")
		c.do("sub id=1 t,2", "SUBACK 1 02")
		dialAs(s, "v4 id=p clean").do("pub t once q=2 id=1", "PUBREC 1")
		c.expect("PUBLISH t once q=2 id=1")

		next := make(chan broker.Connected, 1)
		old.nc.Loop().PostFunc(func() {
			old.session.Detach(old.ls.scratch, old.epoch, broker.Leave{}) // so that the takeover does not wait
			s.broker.Connect(old.ls.scratch, &broker.Connect{App: old.session.App(), ClientID: "c", Expiry: 60, Link: deadLink{}}, func(r broker.Connected) { next <- r })
		})
		r := <-next
		defer r.Session.Detach(s.broker.NewScratch(nil), r.Epoch, broker.Leave{})
		c.pipeline("pubrec 1", "ping")
		synctest.Wait()
		if f, ok, _ := c.next(); ok {
			t.Errorf("got %s, want no answer", render(f, c.version))
		}
	})
}

// dialWith returns a dial function that shows the server's side of each connection to f.
func (s *testServer) dialWith(f func(*conn)) func() net.Conn {
	return func() net.Conn {
		near, far := memnet.Pipe()
		err := s.engine.Adopt(far, func(nc *netloop.Conn) netloop.Handler {
			h := s.mqtt.NewHandler(nc)
			f(h.(*conn))
			return h
		})
		if err != nil {
			s.t.Fatal(err)
		}
		return near
	}
}

type deadLink struct{}

func (deadLink) Deliver(*broker.Delivery) broker.Verdict { return broker.Gone }
func (deadLink) Release(broker.PacketID, any)            {}
func (deadLink) Yield(any)                               {}
func (deadLink) End(error)                               {}

func TestWillDoesNotWaitForeverForASubAck(t *testing.T) {
	inShard(t, time.Millisecond, 50*time.Second, func(s *testServer) {
		c := dialAs(s, "v4 id=c clean will=gone")
		c.pipeline("sub id=1 t,0", "pub t x")
		c.nc.Close()
		<-time.After(maxGoneWait + time.Second)
		if got := s.broker.Stats().Connected; got != 0 {
			t.Errorf("got %d connected clients, want none", got)
		}
	})
}

// The first CONNACK waits for the disk while two more connections come, each with packets behind its CONNECT.
func TestTakeoverFollowsWhatWasSentBehindConnect(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		st := storetest.NewFaulty(t, memory.New(), 1)
		defer st.Close()
		s := newServer(t, setup{loop: netloop.Config{Portable: true}, broker: broker.Config{Store: st}})
		defer s.shutdown()
		watcher := dialAs(s, "v4 id=watcher clean")
		watcher.do("sub id=1 #,0", "SUBACK 1 00")
		dialAs(s, "v4 id=c clean") // so that no record has to be loaded
		st.Hold(true)
		for _, commands := range [][]string{{"pub t 1"}, {"pub t 2"}, {"pub t 3"}} {
			v, b, _ := encodeConnect("v4 id=c clean will=gone:x")
			c := newClient(s, v)
			c.send(b)
			c.pipeline(commands...)
			<-time.After(100 * time.Millisecond)
		}
		st.Hold(false)
		watcher.expect("PUBLISH t 1 q=0", "PUBLISH gone x q=0", "PUBLISH t 2 q=0", "PUBLISH gone x q=0", "PUBLISH t 3 q=0")
	})
}
