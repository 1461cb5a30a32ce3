package door

import (
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker/netloop"
	"github.com/holdfast-mqtt/holdfast/cluster/door/mux"
	"github.com/holdfast-mqtt/holdfast/cluster/shard"
	"github.com/holdfast-mqtt/holdfast/internal/memnet"
)

func withPair(t *testing.T, test func(t *testing.T, door, home *testNode)) {
	synctest.Test(t, func(t *testing.T) {
		door, home := newPair(t, inBubble)
		test(t, door, home)
	})
}

// noise returns n bytes in which nothing can be lost or swapped unnoticed.
func noise(seed, n int) string {
	b := make([]byte, n)
	_, _ = rand.NewChaCha8([32]byte{byte(seed)}).Read(b)
	return string(b)
}

func (n *testNode) listen() string {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	check(n.t, err)
	_, err = n.cfg.Engine.Listen(ln, n.enter, nil)
	check(n.t, err)
	return ln.Addr().String()
}

// Many clients send more than their windows and the links hold, without waiting for the login.
func TestManyStreams(t *testing.T) {
	door, _ := newPair(t, netloop.Config{Loops: 2})
	address := door.listen()
	var clients sync.WaitGroup
	for i := range 40 {
		c, err := net.Dial("tcp", address)
		check(t, err)
		defer c.Close()
		check(t, c.SetDeadline(time.Now().Add(2*time.Minute)))
		text := noise(i, i*20_000)
		clients.Go(func() { _, _ = io.WriteString(c, "a\n"+text) })
		clients.Go(func() { hear(t, c, "+"+text) })
	}
	clients.Wait()
	wantCount(t, "links", &door.stats.links, 2)
}

func TestSlowClientHoldsUpOnlyItself(t *testing.T) {
	withPair(t, func(t *testing.T, door, home *testNode) {
		slow, other, text := door.logIn(), door.logIn(), noise(0, 4<<20)
		go func() { _, _ = io.WriteString(slow, text) }()
		time.Sleep(time.Minute)
		const most = 2*512<<10 + 4*mux.Window // the output of a connection at each node, and what is under way
		if got := door.stats.sent.Load(); got > most {
			t.Errorf("got %d bytes from a client that does not read, want at most %d", got, most)
		}
		say(t, other, "hello")
		hear(t, other, "hello")
		hear(t, slow, text)
		wantCount(t, "clients", &home.clients, 2)
	})
}

func TestSlowLinkIsBounded(t *testing.T) {
	withPair(t, func(t *testing.T, door, _ *testNode) {
		var clients []*memnet.Conn
		for range 2 * perTurn {
			clients = append(clients, door.logIn())
		}
		door.net.dialed.Load().BlockWrites(true)
		for i, c := range clients {
			say(t, c, noise(i, 10_000))
		}
		synctest.Wait()
		door.onLanes(func(ln *lane, done func()) {
			if got := ln.links[door.leader.Load().Node].out.unsent.Load(); got > backlog+mux.Window {
				t.Errorf("got %d bytes waiting, want about %d", got, backlog)
			}
			done()
		})
		door.net.dialed.Load().BlockWrites(false)
		for i, c := range clients {
			hear(t, c, noise(i, 10_000))
		}
	})
}

func TestDeadLink(t *testing.T) {
	for _, cut := range []struct{ reads, writes bool }{{true, true}, {true, false}, {false, true}} {
		withPair(t, func(t *testing.T, door, home *testNode) {
			c := door.logIn()
			time.Sleep(10 * time.Minute)
			wantCount(t, "clients on an idle link", &home.clients, 1)
			door.net.dialed.Load().BlockReads(cut.reads)
			door.net.dialed.Load().BlockWrites(cut.writes)
			time.Sleep(2 * time.Second)
			unanswered := door.connect("b\n")
			hearEnd(t, c, "", 3*time.Second)
			hearEnd(t, unanswered, "-", 0)
			synctest.Wait()
			wantCount(t, "clients", &home.clients, 0)
			wantCount(t, "relays", &door.stats.relayed, 0)
			wantCount(t, "carriers", &home.stats.carried, 0)
			door.logIn()
		})
	}
}

func TestNewTerm(t *testing.T) {
	withPair(t, func(t *testing.T, door, home *testNode) {
		old := door.logIn()
		door.learn(2)
		hearEnd(t, old, "", 0)
		hearEnd(t, door.connect("a\n"), "-", 6*time.Second)
		early := door.connect("a\nearly")
		time.Sleep(time.Second)
		say(t, early, ", late")
		home.lead(2)
		hear(t, early, "+early, late")
	})
}

func TestNoLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t, "home", nil, inBubble)
		hearEnd(t, n.connect("a\n"), "-", 6*time.Second)
		patient, impatient := n.connect("a\n"), n.connect("a\n")
		impatient.Close()
		time.Sleep(time.Second)
		wantCount(t, "waiting", &n.stats.waiting, 1)
		n.lead(1)
		hear(t, patient, "+")
		wantCount(t, "waiting", &n.stats.waiting, 0)
	})
}

func TestNothingAfterTenure(t *testing.T) {
	withPair(t, func(t *testing.T, door, home *testNode) {
		var clients []*memnet.Conn
		var served []*netloop.Conn
		for _, at := range []*testNode{door, home} {
			clients = append(clients, at.logIn())
			served = append(served, home.newest.Load())
		}
		home.deposed.Store(true)
		for i, c := range clients {
			served[i].Write(nil, []byte("delivery"))
			synctest.Wait()
			say(t, c, "input")
			hearEnd(t, c, "", 0)
		}
		wantCount(t, "bytes processed", &home.echoed, 0)
	})
}

func TestEndDetachesAll(t *testing.T) {
	withPair(t, func(t *testing.T, door, home *testNode) {
		var clients []*memnet.Conn
		for range 2 * perTurn {
			clients = append(clients, door.logIn(), home.logIn())
		}
		home.home(0).End()
		wantCount(t, "clients", &home.clients, 0)
		for _, c := range clients {
			hearEnd(t, c, "", 0)
		}
	})
}

func TestHomeLearnsWhy(t *testing.T) {
	withPair(t, func(t *testing.T, door, home *testNode) {
		for read, want := range map[error]error{io.EOF: netloop.ErrPeerGone, syscall.ETIMEDOUT: syscall.ETIMEDOUT} {
			client, server := memnet.Pipe()
			check(t, door.cfg.Engine.Adopt(server, door.enter))
			say(t, client, "a\n")
			hear(t, client, "+")
			server.FailReads(read)
			synctest.Wait()
			if got := *home.reason.Load(); !errors.Is(got, want) {
				t.Errorf("got %v, want %v", got, want)
			}
			wantCount(t, "relays", &door.stats.relayed, 0)
		}
	})
}

func TestMovesAreBounded(t *testing.T) {
	withPair(t, func(t *testing.T, door, home *testNode) {
		hearEnd(t, door.connect("restless\n"), "-", 0)
		hearEnd(t, home.connect("restless\n"), "-", 0)
		hearEnd(t, door.connect(strings.Repeat("\n", maxHeard)+"a\n"), "", 0)
	})
}

func TestLyingDoor(t *testing.T) {
	open := func(shard uint8) string {
		m := mux.New(true)
		m.Send(m.Open(&mux.Greeting{Shard: shard, Term: 1}), []byte("liar\n"))
		return string(m.Out)
	}
	withPair(t, func(t *testing.T, door, home *testNode) {
		honest := door.logIn()
		for name, lie := range map[string]string{
			"shard":                    open(200),
			"length":                   open(0) + "\x02\x01\xff\xff\xff\xff\x0f",
			"credit":                   open(0) + "\x03\x01\x01\x7f",
			"same stream twice":        open(0) + open(0),
			"a stream of another link": "\x02\x01\x01x",
		} {
			c, err := home.net.own.Dial(t.Context())
			check(t, err)
			say(t, c, lie)
			synctest.Wait()
			wantCount(t, "links after "+name, &home.stats.links, 1)
			wantCount(t, "clients after "+name, &home.clients, 1)
			say(t, honest, name)
			hear(t, honest, name)
		}
	})
}

func TestLyingHome(t *testing.T) {
	for _, lie := range []string{"\x06\x01\x03\x01\x63\x00" /* moved to shard 99 */, "\x02\x02\x01x", "\x01\x02\x00"} {
		synctest.Test(t, func(t *testing.T) {
			ln := memnet.Listen("liar")
			door := newNode(t, "door", ln, inBubble)
			door.learn(1)
			client := door.connect("a\n")
			c, err := ln.Accept()
			check(t, err)
			say(t, c, mux.PingFrame)
			synctest.Wait()
			say(t, c, lie)
			hearEnd(t, client, "-", 0)
			synctest.Wait()
			wantCount(t, "links", &door.stats.links, 0)
		})
	}
}

// A client without a name gets a shard of its door, else one that is served.
func TestAnyShard(t *testing.T) {
	leaders := [shard.Max]shard.Leader{7: {Node: shard.Node{Name: "other"}}}
	d := &Door{cfg: Config{Shards: shard.Max, Leader: func(n int) shard.Leader { return leaders[n] }}}
	for _, want := range []int{7, 9} {
		for range 20 {
			if got := d.anyShard(); got != want {
				t.Fatalf("got shard %d, want %d", got, want)
			}
		}
		d.Host(shard.Tenure{Shard: 9, Holds: func() bool { return true }}, nil)
	}
}
