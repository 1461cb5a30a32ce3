package netloop

import (
	"errors"
	"fmt"
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// parking lets a loop wait for its epoll descriptor as a goroutine waits for a socket: see Config.Park. The
// read deadline is the loop's time-out, and moving it into the past wakes the loop without a system call.
type parking struct {
	// static
	file *os.File // a duplicate of the descriptor
	raw  syscall.RawConn
	look func(uintptr) bool // sets events, and reports whether there are any

	events int // owned by the loop
}

func newParking(p *epoll) (*parking, error) {
	fd, err := unix.FcntlInt(uintptr(p.fd), unix.F_DUPFD_CLOEXEC, 0)
	if err != nil {
		return nil, fmt.Errorf("duplicate epoll: %w", err)
	}
	_ = unix.SetNonblock(fd, true) // otherwise the deadline below fails
	k := &parking{file: os.NewFile(uintptr(fd), "epoll")}
	if k.raw, err = k.file.SyscallConn(); err == nil {
		err = k.file.SetReadDeadline(time.Time{})
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("watch epoll: %w", err), k.file.Close())
	}
	k.look = func(uintptr) bool {
		k.events = p.wait(0)
		return k.events > 0
	}
	return k, nil
}

func (k *parking) close() { _ = k.file.Close() }

// interrupt ends the sleep that was prepared last. Any goroutine may call it.
func (k *parking) interrupt() {
	_ = k.file.SetReadDeadline(time.Unix(1, 0)) // fails only when the loop has ended
}

// beforeSleep prepares a sleep of d; d < 0 means for ever. It undoes interrupt, so it must be called before
// the loop says that it sleeps.
func (p *epoll) beforeSleep(d time.Duration) {
	k := p.parking
	if k == nil {
		return
	}
	if d < 0 || d > maxWait {
		d = maxWait
	}
	_ = k.file.SetReadDeadline(time.Now().Add(d)) // it has worked in newParking
	p.parked.Store(k)
	for _, o := range p.led {
		o.poller.parked.Store(k)
	}
}

// sleep waits for d, as given to beforeSleep, or until there are events or the loop is woken. It returns the
// number of events.
func (p *epoll) sleep(d time.Duration) int {
	k := p.parking
	if k == nil {
		return p.wait(d)
	}
	if k.raw.Read(k.look) != nil { // the deadline may have passed before the first look, and posts must not starve sockets
		k.look(0)
	}
	return k.events
}
