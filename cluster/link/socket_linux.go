package link

import (
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// limitSilence ends a connection whose output is not acknowledged. Otherwise TCP would try for a quarter of
// an hour, with pauses that last long after the network is back.
func limitSilence(_, _ string, c syscall.RawConn) error { return setSilence(c, cutTimeout) }

// setSilence sets that limit; 0 means none.
func setSilence(c syscall.RawConn, d time.Duration) error {
	return c.Control(func(fd uintptr) {
		// Some sandboxes lack the option. The services have time-outs of their own.
		_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(d.Milliseconds()))
	})
}
