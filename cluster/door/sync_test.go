package door

import (
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker/netloop"
)

// versioned is a link of version 2.
type versioned struct{ net.Conn }

func (versioned) Version() int { return 2 }

type versionedListener struct{ net.Listener }

func (l versionedListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	return versioned{c}, err
}

// catchUp returns how many bytes the newest client's front has got when it has caught up.
func (n *testNode) catchUp() int64 {
	nc, got := n.newest.Load(), make(chan int64)
	nc.Loop().PostFunc(func() { nc.CatchUp(func() bool { return false }, func() { got <- n.echoed.Load() }) })
	return <-got
}

func TestCatchUpWaitsForTheDoor(t *testing.T) {
	door, home := newPair(t, netloop.Config{Loops: 2})
	c, err := net.Dial("tcp", door.listen())
	check(t, err)
	defer c.Close()
	say(t, c, "a\n")
	hear(t, c, "+")
	text := noise(1, 10_000)
	for i := range int64(50) {
		say(t, c, text)
		if got, want := home.catchUp(), (i+1)*int64(len(text)); got != want {
			t.Fatalf("the home has %d bytes, want %d", got, want)
		}
		_, err := io.CopyN(io.Discard, c, int64(len(text)))
		check(t, err)
	}
}

func TestCatchUpGivesUpOnASilentDoor(t *testing.T) {
	withPair(t, func(t *testing.T, door, home *testNode) {
		defer door.logIn().Close()
		synctest.Wait()
		door.net.dialed.Load().BlockReads(true)
		began := time.Now()
		if home.catchUp(); time.Since(began) != 2*time.Second {
			t.Errorf("gave up after %v, want 2s", time.Since(began))
		}
	})
}
