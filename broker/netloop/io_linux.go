package netloop

import (
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// How bytes are read from sockets and written to them.

func (c *Conn) onReadable() {
	if c.held() || c.due() {
		return // held since this turn's events were fetched, or left-over input comes first
	}
	l := c.loop
	l.tally(c)
	// The tail of an incomplete packet is put in front of the new bytes. So a stream of packets
	// across reads needs no buffer of their joint size.
	tail := 0
	if len(c.in) <= len(l.buf)/2 && c.tailInFront() {
		tail = copy(l.buf, c.in)
	}
	n, errno := rawRead(c.fd, l.buf[tail:])
	switch {
	case n > 0:
		l.stats.bytesIn.Add(uint64(n))
		switch {
		case c.filtered:
			c.wire.received(l.buf[:tail+n], tail)
		case tail > 0:
			c.inputJoined(l.buf[:tail+n])
		default:
			c.input(l.buf[:n])
		}
		if !c.ended {
			c.throttleIfFlooded()
		}
	case errno == unix.EAGAIN || errno == unix.EINTR:
	case !c.lastInput(errno != 0): // epoll reports the end again
	case errno == 0:
		c.gone(ErrPeerGone)
	default:
		c.gone(errno)
	}
}

func rawRead(fd int32, b []byte) (int, syscall.Errno) {
	r, _, errno := unix.RawSyscall(unix.SYS_READ, uintptr(fd), uintptr(unsafe.Pointer(unsafe.SliceData(b))), uintptr(len(b)))
	if errno != 0 {
		return 0, errno
	}
	return int(r), 0
}

// unreadBytes returns how many bytes wait in the socket, or 0 if that is unknown.
func (c *Conn) unreadBytes() int {
	if c.fd < 0 {
		return 0
	}
	n, _ := unix.IoctlGetInt(int(c.fd), unix.SIOCINQ)
	return n
}

// onPollOut continues a write that found the socket full, or a dial.
func (c *Conn) onPollOut() {
	if c.dialing {
		c.onConnected()
		return
	}
	c.mu.Lock()
	c.state &^= outBlocked
	if c.state&(outWriting|outClosed) != 0 {
		c.mu.Unlock()
	} else {
		c.writeLocked(c.loop)
	}
	if c.fd >= 0 {
		c.updateInterest()
	}
}

// writeLocked writes until no output waits, the socket is full, or other connections must get their
// turn. It is called with c.mu held and unlocks it. It does not hold c.mu during the system call.
func (c *Conn) writeLocked(by *Loop) {
	for total := 0; ; {
		fd := c.fd
		out := c.readyLocked()
		if c.state&outRelease != 0 {
			c.freeLocked(fd)
			return
		}
		if out == nil {
			c.wroteAll()
			return
		}
		c.state |= outWriting
		pieces := out.pieces(by.poller.pieces[:0])
		c.mu.Unlock()

		n, want, errno := by.poller.writev(fd, pieces)
		by.stats.bytesOut.Add(uint64(n))

		c.mu.Lock()
		c.state &^= outWriting
		if c.state&outRelease != 0 {
			c.freeLocked(fd)
			return
		}
		out.wrote(n)
		total += n
		if n == want {
			if total < maxFlush || c.waitingLocked() == 0 {
				continue
			}
			c.writeLater()
			return
		}
		if errno != 0 && errno != unix.EAGAIN && errno != unix.EINTR {
			c.failed(errno)
			return
		}
		c.state |= outBlocked
		c.noteProgress()
		if by == c.loop {
			if c.fd >= 0 {
				c.updateInterest()
			}
		} else {
			c.loop.Post((*armTask)(c))
		}
		return
	}
}

// freeLocked closes the descriptor that release has left to the writer. It is called with c.mu held
// and unlocks it.
func (c *Conn) freeLocked(fd int32) {
	c.state &^= outRelease
	c.dropLocked()
	c.mu.Unlock()
	unix.Close(int(fd))
	c.count(-1)
}

// writeLater makes the connection's loop continue writing in its next turn. It is called with c.mu
// held and unlocks it.
func (c *Conn) writeLater() {
	dirty := c.state&outDirty != 0 // then somebody else will write
	c.state |= outDirty
	c.noteProgress()
	if !dirty {
		c.loop.handIn(c)
	}
}

// armTask makes the loop wait until the socket accepts more.
type armTask Conn

func (t *armTask) Run(*Loop) {
	c := (*Conn)(t)
	if c.fd >= 0 {
		c.updateInterest()
	}
}

func (p *epoll) writev(fd int32, pieces [][]byte) (n, want int, errno syscall.Errno) {
	for i, b := range pieces {
		p.iov[i].Base = unsafe.SliceData(b)
		p.iov[i].SetLen(len(b))
		want += len(b)
	}
	var r uintptr
	if len(pieces) == 1 {
		r, _, errno = unix.RawSyscall(unix.SYS_WRITE, uintptr(fd), uintptr(unsafe.Pointer(p.iov[0].Base)), uintptr(want))
	} else {
		r, _, errno = unix.RawSyscall(unix.SYS_WRITEV, uintptr(fd), uintptr(unsafe.Pointer(&p.iov[0])), uintptr(len(pieces)))
	}
	clear(pieces)
	clear(p.iov[:len(pieces)])
	if errno != 0 {
		return 0, want, errno
	}
	return int(r), want, 0
}
