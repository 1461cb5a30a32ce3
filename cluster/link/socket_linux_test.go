package link

import (
	"net"
	"testing"

	"golang.org/x/sys/unix"
)

// Linux applies the time-out also to a peer that answers, but does not read.
func TestAllowPauses(t *testing.T) {
	n := open(t, Config{Node: "a"})
	_, accepted := connect(t, n, n)
	c := accepted.(*conn)
	raw, err := c.socket.(*net.TCPConn).SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	c.AllowPauses()
	got := -1
	_ = raw.Control(func(fd uintptr) { got, _ = unix.GetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT) })
	if got != 0 {
		t.Errorf("got a time-out of %d ms, want none", got)
	}
}
