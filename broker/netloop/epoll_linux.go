package netloop

import (
	"errors"
	"fmt"
	"iter"
	"maps"
	"runtime"
	"sync/atomic"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

const haveEpoll = true

// maxEvents is how many ready connections one turn handles.
const maxEvents = 256

// busyEvents is how many ready connections in a turn make it likely that more are ready already.
// Then the next wait begins with a look that does not sleep.
const busyEvents = 8

// yieldEvery is how often a loop passes through the Go scheduler. If a goroutine does not do so for
// 10 ms, the runtime's monitor takes its processor away in every system call, and wakes 50,000
// times a second for that. That costs more than serving a message.
const yieldEvery = 8 * time.Millisecond

// maxWait is the longest sleep of a loop.
const maxWait = time.Hour

// poller is a loop's use of epoll: level-triggered, with one eventfd for wake-ups and a table from
// descriptor to connection.
type poller = *epoll

type epoll struct {
	fd      int
	waker   int
	gen     int32
	byFD    []*Conn
	doors   map[int32]*door // by number
	events  [maxEvents]unix.EpollEvent
	iov     [maxSegments]unix.Iovec
	pieces  [maxSegments][]byte
	busy    bool          // the last turn had much to do: look again before sleeping
	yielded time.Duration // when the loop last passed through the scheduler

	parking *parking // nil without Config.Park

	wakers atomic.Int32            // goroutines in wake
	parked atomic.Pointer[parking] // of the loop that runs this one's turns; set before that sleeps

	leading
}

func newPoller(park bool) (poller, error) {
	fd, err := unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	if err != nil {
		return nil, fmt.Errorf("create epoll: %w", err)
	}
	waker, err := unix.Eventfd(0, unix.EFD_NONBLOCK|unix.EFD_CLOEXEC)
	if err != nil {
		unix.Close(fd)
		return nil, fmt.Errorf("create eventfd: %w", err)
	}
	p := &epoll{fd: fd, waker: waker, doors: make(map[int32]*door), leading: leading{released: make(chan struct{}, 1)}}
	ev := unix.EpollEvent{Events: unix.EPOLLIN, Fd: int32(waker), Pad: -1}
	if err := unix.EpollCtl(fd, unix.EPOLL_CTL_ADD, waker, &ev); err != nil {
		p.close()
		return nil, fmt.Errorf("watch eventfd: %w", err)
	}
	if park {
		if p.parking, err = newParking(p); err != nil {
			p.close()
			return nil, err
		}
	}
	return p, nil
}

// close frees the descriptors. The loop no longer sleeps, so nobody starts to wake it. close waits
// for goroutines that have already started. Otherwise their eight bytes could go to whoever gets
// the descriptor's number next.
func (p *epoll) close() {
	for p.wakers.Load() != 0 {
		runtime.Gosched()
	}
	if p.parking != nil {
		p.parking.close()
	}
	unix.Close(p.fd)
	unix.Close(p.waker)
}

// wake ends the wait of loop l, unless somebody else does.
func (p *epoll) wake(l *Loop) {
	p.wakers.Add(1)
	switch {
	case !l.sleeping.CompareAndSwap(true, false):
	case p.parking != nil:
		p.parked.Load().interrupt()
	default:
		one := [8]byte{1}
		_, _ = unix.Write(p.waker, one[:]) // fails only if the counter is full: then the loop is awake
	}
	p.wakers.Add(-1)
}

func (l *Loop) release() {
	if l.poller != nil {
		l.poller.close()
	}
}

// wait calls epoll_wait and returns the number of events. d < 0 waits forever. A call that cannot
// block does not inform the Go scheduler.
func (p *epoll) wait(d time.Duration) int {
	var n uintptr
	var errno syscall.Errno
	ev := uintptr(unsafe.Pointer(&p.events[0]))
	if d == 0 {
		n, _, errno = unix.RawSyscall6(unix.SYS_EPOLL_PWAIT, uintptr(p.fd), ev, maxEvents, 0, 0, 0)
	} else {
		ms := int64(-1)
		if d > 0 {
			// The kernel takes 32 bits.
			ms = int64((min(d, maxWait) + time.Millisecond - 1) / time.Millisecond)
		}
		n, _, errno = unix.Syscall6(unix.SYS_EPOLL_PWAIT, uintptr(p.fd), ev, maxEvents, uintptr(ms), 0, 0)
	}
	if errno != 0 {
		return 0 // EINTR; no other error is possible with a valid epoll descriptor
	}
	return int(n)
}

func (l *Loop) handle(ev *unix.EpollEvent) {
	if ev.Pad == ledPad {
		l.engine.loops[ev.Fd].poller.ready = true
		return
	}
	if ev.Pad == doorPad {
		if d := l.poller.doors[ev.Fd]; d != nil {
			d.accept()
		}
		return
	}
	if ev.Fd == int32(l.poller.waker) {
		var b [8]byte
		_, _ = unix.Read(l.poller.waker, b[:]) // only resets the counter
		return
	}
	c := l.poller.lookup(ev.Fd, ev.Pad)
	if c == nil {
		return
	}
	if ev.Events&unix.EPOLLOUT != 0 {
		c.onPollOut()
	}
	if ev.Events&(unix.EPOLLIN|unix.EPOLLHUP|unix.EPOLLERR) == 0 {
		return
	}
	switch {
	case ev.Events&unix.EPOLLIN != 0:
		c.onReadable()
	default: // the peer has gone completely and we were not reading
		c.hungUp()
	}
}

// hungUp is called when the peer has gone completely and the connection is not being read. An
// orderly end looks like this only on Unix sockets. If reading was only paused, what the peer sent
// before is processed first.
func (c *Conn) hungUp() {
	err := c.socketError()
	if orderly := c.held() && errors.Is(err, ErrPeerGone); orderly && c.unwatch() || c.outlastsReset(err) {
		return
	}
	c.finish(err)
}

// outlastsReset reports whether the connection stays open after an error of its socket. A peer that closes
// without reading its answers causes a reset, and what it has sent before still counts. Reading finds the end
// when the handler is done with that.
func (c *Conn) outlastsReset(err error) bool {
	switch {
	case c.nc != nil, c.ended, c.throttle, !errors.Is(err, unix.ECONNRESET) && !errors.Is(err, unix.EPIPE):
		return false
	case !c.paused && (c.due() || c.unreadBytes() > 0):
		return true
	}
	return !c.relays() && (!c.paused || len(c.in) == 0) && c.keptOpen() && c.unwatch()
}

// unwatch takes the socket of a connection that is held out of epoll, which would report its end again and
// again. It is watched again when reading resumes.
func (c *Conn) unwatch() bool {
	if c.interest != unwatched && c.control(unix.EPOLL_CTL_DEL, 0) != nil {
		return false
	}
	c.interest = unwatched
	return true
}

func (p *epoll) lookup(fd, gen int32) *Conn {
	if int(fd) >= len(p.byFD) {
		return nil
	}
	c := p.byFD[fd]
	if c == nil || c.gen != gen {
		return nil
	}
	return c
}

// attach adds c to its loop.
func (c *Conn) attach(interest uint32) error {
	p := c.loop.poller
	for len(p.byFD) <= int(c.fd) {
		p.byFD = append(p.byFD, make([]*Conn, max(64, len(p.byFD)/2))...)
	}
	p.gen++
	if p.gen < 0 {
		p.gen = 0
	}
	c.gen = p.gen
	c.interest = interest
	if err := c.control(unix.EPOLL_CTL_ADD, interest); err != nil {
		return err
	}
	p.byFD[c.fd] = c
	return nil
}

// updateInterest tells the poller which events the connection waits for.
func (c *Conn) updateInterest() {
	if c.nc != nil {
		c.updatePortable()
		return
	}
	if c.fd < 0 {
		return
	}
	var want uint32
	if !c.eof && !c.held() {
		want = unix.EPOLLIN
	}
	c.mu.Lock()
	if c.state&outBlocked != 0 {
		want |= unix.EPOLLOUT
	}
	c.mu.Unlock()
	op := unix.EPOLL_CTL_MOD
	switch {
	case want == c.interest, want == 0 && c.interest == unwatched:
		return
	case c.interest == unwatched:
		op = unix.EPOLL_CTL_ADD
	}
	c.interest = want
	if err := c.control(op, want); err != nil {
		c.mu.Lock()
		c.writeErr = &err
		c.mu.Unlock()
		c.loop.Post((*writeErrorTask)(c))
	}
}

// unwatched is the interest of a connection that the poller does not watch: see unwatch.
const unwatched = ^uint32(0)

func (c *Conn) control(op int, interest uint32) error {
	ev := unix.EpollEvent{Events: interest, Fd: c.fd, Pad: c.gen}
	if err := unix.EpollCtl(c.loop.poller.fd, op, int(c.fd), &ev); err != nil {
		return fmt.Errorf("watch socket: %w", err)
	}
	return nil
}

func (c *Conn) socketError() error {
	v, err := unix.GetsockoptInt(int(c.fd), unix.SOL_SOCKET, unix.SO_ERROR)
	if err == nil && v != 0 {
		return syscall.Errno(v)
	}
	return ErrPeerGone
}

// release closes the descriptor, or leaves that to the loop that is writing to it.
func (c *Conn) release() {
	if c.nc != nil {
		c.releasePortable()
		return
	}
	if c.fd < 0 {
		return
	}
	l, fd := c.loop, c.fd
	l.wheel.disarm(&c.timer)
	c.left()
	if int(fd) < len(l.poller.byFD) && l.poller.byFD[fd] == c { // false if connect failed at once
		l.poller.byFD[fd] = nil
	}
	c.mu.Lock()
	c.fd = -1
	c.state |= outClosed
	if c.state&outWriting != 0 {
		c.state |= outRelease
		c.mu.Unlock()
		return
	}
	c.dropLocked()
	c.mu.Unlock()
	unix.Close(int(fd))
	c.count(-1)
}

// halfClose ends our side of the stream.
func (c *Conn) halfClose() {
	if c.nc != nil {
		c.halfClosePortable()
		return
	}
	if err := unix.Shutdown(int(c.fd), unix.SHUT_WR); err != nil {
		c.release()
	}
}

// openFD creates a connection for a non-blocking socket, which it then owns, and starts it on a
// loop. from is the number of its listener, or 0. on is the loop that calls openFD, or nil. It
// returns false after Shutdown.
func (e *Engine) openFD(fd int, from uint16, newHandler func(*Conn) Handler, on *Loop) bool {
	c := &Conn{loop: e.nextLoop(), fd: int32(fd), timer: timer{slot: -1}, from: from}
	c.count(1)
	c.h = newHandler(c)
	if c.loop == on {
		(*openTask)(c).Run(on)
		return true
	}
	if !c.loop.Post((*openTask)(c)) {
		unix.Close(fd)
		c.count(-1)
		return false
	}
	return true
}

// isOpen reports whether the connection still has its socket.
func (c *Conn) isOpen() bool { return c.fd >= 0 || c.nc != nil && !c.nc.closed }

// openConns yields the loop's connections.
func (l *Loop) openConns() iter.Seq[*Conn] {
	if l.poller == nil {
		return maps.Keys(l.conns)
	}
	return func(yield func(*Conn) bool) {
		for _, c := range l.poller.byFD {
			if c != nil && !yield(c) {
				return
			}
		}
	}
}

// connsByFD returns the loop's connections, with nil in the gaps. It is nil without epoll. Only the
// loop may call it, and the slice is valid until the next attach.
func (l *Loop) connsByFD() []*Conn { return l.poller.byFD }

// openTask starts a connection on its loop.
type openTask Conn

func (t *openTask) Run(l *Loop) {
	c := (*Conn)(t)
	l.tally(c)
	if err := c.attach(unix.EPOLLIN); err != nil {
		c.finish(err)
		return
	}
	c.opened()
}
