package door

import (
	"runtime"
	"testing"

	"github.com/holdfast-mqtt/holdfast/broker/netloop"
	"github.com/holdfast-mqtt/holdfast/cluster/door/mux"
	"github.com/holdfast-mqtt/holdfast/internal/memnet"
	"github.com/holdfast-mqtt/holdfast/internal/wiretest"
)

// idleCost returns the live heap of the process for each idle connection at door.
func idleCost(t *testing.T, door *testNode) int64 {
	before := runtime.NumGoroutine()
	per, all := wiretest.HeapPerConnection(t, door.listen(), 2000, func(fd wiretest.Descriptor, _ int) {
		say(t, fd, "a\n")
		hear(t, fd, "+")
	})
	wantCount(t, "relays", &door.stats.relayed, int64(all))
	if more := runtime.NumGoroutine() - before; more > 10 {
		t.Errorf("got %d more goroutines, want only those of one link", more)
	}
	t.Logf("%d bytes of live heap per connection", per)
	return per
}

// The figure includes the mux.Stream of a home that keeps nothing else.
func TestHeapAtDoor(t *testing.T) {
	ln := memnet.Listen("home")
	defer ln.Close()
	go greetAll(ln)
	door := newNode(t, "door", ln, netloop.Config{Loops: 1})
	door.learn(1)
	if got := idleCost(t, door); got > 800 {
		t.Errorf("got %d bytes, want at most 800", got)
	}
}

func TestHeapAtDoorAndHome(t *testing.T) {
	door, _ := newPair(t, netloop.Config{Loops: 1})
	if got := idleCost(t, door); got > 1200 {
		t.Errorf("got %d bytes, want at most 1200", got)
	}
}

// greetAll answers "+" to each stream of one link.
func greetAll(ln *memnet.Listener) {
	c, err := ln.Accept()
	if err != nil {
		return
	}
	defer c.Close()
	m, buf := mux.New(false), make([]byte, 4096)
	m.Out = []byte(mux.PingFrame)
	for rest := buf[:0]; err == nil; {
		e, n, _ := m.Receive(rest)
		if rest = rest[n:]; e.Kind == mux.Data {
			m.Send(e.Stream, []byte("+"))
		}
		if n == 0 {
			_, _ = c.Write(m.Out) // Read fails, too
			kept := copy(buf, rest)
			n, err = c.Read(buf[kept:])
			m.Out, rest = m.Out[:0], buf[:kept+n]
		}
	}
}
