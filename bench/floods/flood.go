package floods

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"runtime"
	"sync"
	"sync/atomic"
	"time"
)

// ErrNotLoopback means that a flood was refused because its target is not on this machine.
var ErrNotLoopback = errors.New("floods: the address is not on the loopback interface")

const (
	// sources is the number of addresses from which a flood comes.
	sources = 16
	// patience is the maximum time for each step of an attempt.
	patience = 2 * time.Second
	// preparing is the same before the flood runs. The broker may still be busy with an earlier one.
	preparing = 30 * time.Second
	// longest is the maximum duration of a flood.
	longest = 5 * time.Minute
)

// Flood is a prepared flood. Create one with New and end it with Close.
type Flood struct {
	// static
	spec     *spec
	addr     string
	greeting []byte // a ClientHello in a TLS record

	// lines are the connections of floods that write byte by byte.
	lines []*line

	done, failed atomic.Int64
	next         atomic.Uint32 // source address

	// guarded by mu
	mu    sync.Mutex
	ctx   context.Context // nil before Run, ends with Run; its end closes the connections
	held  []net.Conn      // a ring: when it is full, the oldest connection is closed
	heldN int             // number of connections held so far
}

// Outcome is the result of a flood.
type Outcome struct {
	Attempts int64 // number of attempts made, in the unit of the flood's kind
	Failed   int64 // how many of these were refused, closed early or timed out
	Took     time.Duration
}

// New prepares a flood of addr, which must be HOST:PORT with a numeric loopback address. It opens
// the connections that the flood needs before it starts.
func New(k Kind, addr string) (*Flood, error) {
	s := k.spec()
	if s == nil {
		return nil, fmt.Errorf("unknown kind of flood %q", k)
	}
	if a, err := netip.ParseAddrPort(addr); err != nil || !a.Addr().IsLoopback() {
		return nil, fmt.Errorf("%w: %s", ErrNotLoopback, addr)
	}
	f := &Flood{spec: s, addr: addr}
	var err error
	if f.greeting, err = recordHello(); err != nil {
		return nil, err
	}
	if s.prepare != nil {
		if err := s.prepare(f); err != nil {
			f.Close()
			return nil, fmt.Errorf("prepare flood %s: %w", k, err)
		}
	}
	return f, nil
}

// Run makes the given number of attempts, evenly spread over d. It blocks until they are made, d
// has passed, or ctx ends. If the broker is too slow, some attempts are left out. Run may be called
// only once.
func (f *Flood) Run(ctx context.Context, attempts int64, d time.Duration) Outcome {
	d = min(d, longest)
	ctx, cancel := context.WithTimeout(ctx, d)
	defer cancel()
	f.mu.Lock()
	f.ctx = ctx
	f.mu.Unlock()
	began := time.Now()
	interval := float64(d) / float64(max(attempts, 1))
	var next atomic.Int64
	var wg sync.WaitGroup
	for range f.spec.workers {
		wg.Go(func() {
			for {
				n := next.Add(1) - 1
				if n >= attempts || !sleepUntil(ctx, began.Add(time.Duration(float64(n)*interval))) {
					return
				}
				f.try(n)
			}
		})
	}
	wg.Wait()
	return Outcome{Attempts: f.done.Load(), Failed: f.failed.Load(), Took: time.Since(began)}
}

// Attempts returns how many attempts have been made so far. It may be called during Run.
func (f *Flood) Attempts() int64 { return f.done.Load() }

func (f *Flood) try(n int64) {
	err := f.spec.attempt(f, n)
	if f.over() {
		return // the end may have caused the failure
	}
	f.done.Add(1)
	if err != nil {
		f.failed.Add(1)
	}
}

// over reports whether the flood's time has passed.
func (f *Flood) over() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.ctx == nil {
		return false
	}
	until, bounded := f.ctx.Deadline()
	return f.ctx.Err() != nil || bounded && !time.Now().Before(until) // a connection's deadline may come before the context ends
}

// Close closes all connections. Run must have returned.
func (f *Flood) Close() {
	for _, l := range f.lines {
		l.close()
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, c := range f.held {
		reset(c)
	}
	f.held = nil
}

// sleepUntil sleeps until t. It returns false if ctx has ended or will end before t.
func sleepUntil(ctx context.Context, t time.Time) bool {
	d := time.Until(t)
	if d <= 0 {
		return ctx.Err() == nil
	}
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-ctx.Done():
		return false
	}
}

// dial connects from the next source address. Reads and writes have a deadline.
func (f *Flood) dial() (net.Conn, error) {
	d := net.Dialer{Timeout: patience}
	if a := netip.MustParseAddrPort(f.addr).Addr(); a.Is4() && runtime.GOOS == "linux" { // on Linux all of 127.0.0.0/8 is local
		d.LocalAddr = &net.TCPAddr{IP: net.IPv4(127, 0, 1, byte(1+f.next.Add(1)%sources))}
	}
	c, err := d.Dial("tcp", f.addr)
	if err != nil {
		return nil, err
	}
	end := time.Now().Add(patience)
	f.mu.Lock()
	if f.ctx == nil {
		end = time.Now().Add(preparing)
	} else if until, ok := f.ctx.Deadline(); ok && until.Before(end) {
		end = until
	}
	f.mu.Unlock()
	return c, c.SetDeadline(end)
}

// reset closes c with an RST, which frees its port at once instead of after a minute.
func reset(c net.Conn) {
	if t, ok := c.(*net.TCPConn); ok {
		_ = t.SetLinger(0) // on error the port stays in use for a while
	}
	c.Close()
}

// hold keeps c open until the flood ends or there are too many connections.
func (f *Flood) hold(c net.Conn) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.held) < f.spec.held {
		f.held = append(f.held, c)
		return
	}
	at := f.heldN % len(f.held)
	f.heldN++
	reset(f.held[at])
	f.held[at] = c
}
