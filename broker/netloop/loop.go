package netloop

import (
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"time"
)

// Task is work posted to a loop. It needs no allocation if it is a pointer to, or to a field of, an
// object that exists anyway.
type Task interface {
	// Run is called on the loop. It must not block.
	Run(l *Loop)
}

type taskFunc func()

func (f taskFunc) Run(*Loop) { f() }

// Loop is one event loop.
type Loop struct {
	// Local belongs to the user of the engine. Its handlers can share state on this loop there
	// without a lock. It must be set before the first connection.
	Local any

	// static
	engine *Engine
	index  int
	poller poller // epoll; nil in a portable engine

	// owned by the loop
	now      time.Duration // since the engine's start, updated once per turn
	wheel    wheel
	buf      []byte               // read buffer, lent to OnData
	plain    []byte               // decrypted input, lent to OnData; allocated when first needed
	raw      []byte               // input that has been read but not yet decrypted
	dirty    []*Conn              // connections with output that this loop must write
	urgent   []*Conn              // those of them with so much output that it should be written at once
	foreign  int                  // connections of other loops in dirty
	served   int                  // how often this turn has handled connections that are open
	entered  int                  // how often this turn has handled connections that still have an entrance
	leaving  bool                 // Shutdown has begun
	tasks    []Task               // swap buffer of inbox
	flushes  []*Conn              // swap buffer of handed
	conns    map[*Conn]struct{}   // portable: the open connections
	carried  map[*Conn]struct{}   // the open connections with a Carrier
	catchUps map[*Conn][]*catchUp // nil while there are none
	turnMu   sync.Mutex           // portable: held during a turn, so that the fields above have one owner

	// guarded by mu
	mu      sync.Mutex
	inbox   []Task
	handed  []*Conn // connections that other loops have handed over to be written
	stopped bool

	sleeping  atomic.Bool   // about to wait or waiting: posts must wake the loop
	wakeC     chan struct{} // portable: wakes the goroutine
	waitUntil int64         // portable: tick at which the goroutine wakes by itself; guarded by turnMu

	stats loopStats
}

func newLoop(e *Engine, index int) (*Loop, error) {
	l := &Loop{engine: e, index: index}
	if e.cfg.Portable {
		l.wakeC = make(chan struct{}, 1)
		l.conns = make(map[*Conn]struct{})
		return l, nil
	}
	l.buf = make([]byte, e.cfg.ReadBuffer)
	p, err := newPoller(e.cfg.Park)
	if err != nil {
		return nil, err
	}
	l.poller = p
	return l, nil
}

// Index returns the loop's position in Engine.Loops.
func (l *Loop) Index() int { return l.index }

// Now returns the time since the engine's start at the beginning of this turn. Only the loop may
// call it.
func (l *Loop) Now() time.Duration { return l.now }

// Post makes t run on the loop, after everything posted before. It never blocks and is safe for
// concurrent use. The queue itself has no bound. Callers post at most one Task per connection or
// per operation in flight, and the numbers of those are bounded. After the loop has stopped, Post
// drops t and returns false.
func (l *Loop) Post(t Task) bool {
	l.mu.Lock()
	stopped := l.stopped
	if !stopped {
		l.inbox = append(l.inbox, t)
	}
	l.mu.Unlock()
	l.wake()
	return !stopped
}

// PostFunc is Post for a function.
func (l *Loop) PostFunc(f func()) bool { return l.Post(taskFunc(f)) }

// wake ends the loop's wait, if it is waiting.
func (l *Loop) wake() {
	if !l.sleeping.Load() {
		return
	}
	if l.poller != nil {
		l.poller.wake(l)
		return
	}
	if l.sleeping.CompareAndSwap(true, false) {
		select {
		case l.wakeC <- struct{}{}:
		default:
		}
	}
}

// posted reports whether other goroutines have left work for the loop.
func (l *Loop) posted() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.inbox) > 0 || len(l.handed) > 0 || l.stopped
}

// sync waits until the loop has run everything posted before.
func (l *Loop) sync() { l.call(func() {}) }

// call runs f on the loop and waits for it. If the loop has stopped, it returns false without
// running f. It must not be called on a loop.
func (l *Loop) call(f func()) bool {
	done := make(chan struct{})
	ok := l.PostFunc(func() {
		defer close(done)
		f()
	})
	if ok {
		<-done
	}
	return ok
}

// stop closes every connection with ErrShutdown and ends the loop.
func (l *Loop) stop() {
	l.PostFunc(func() {
		l.eachConn(func(c *Conn) { c.finish(ErrShutdown) })
		l.mu.Lock()
		l.stopped = true
		l.mu.Unlock()
	})
}

// leave begins the loop's part of a shutdown.
func (l *Loop) leave() {
	l.leaving = true
	l.eachConn(func(c *Conn) {
		switch {
		case c.ended:
		case c.dialing:
			c.finish(ErrShutdown)
		default:
			c.h.OnShutdown(c)
		}
	})
}

// drain runs the last turn, after which nothing can be posted. It runs the tasks posted at the same
// time as stop, and ends the connections that these have opened.
func (l *Loop) drain() {
	l.afterEvents()
	l.eachConn(func(c *Conn) { c.finish(ErrShutdown) })
	l.flushDirty()
}

// eachConn calls f for every connection of the loop, including lingering ones. f may close it.
func (l *Loop) eachConn(f func(*Conn)) {
	for c := range l.openConns() {
		f(c)
	}
	for c := range l.carried {
		f(c)
	}
}

// afterEvents is the second half of a turn: posted tasks, timers, output.
func (l *Loop) afterEvents() {
	l.runPosts()
	if at := l.wheel.next(); at >= 0 && at <= int64(l.now/wheelTick) {
		l.wheel.advance(int64(l.now/wheelTick), l.fire)
	}
	l.flushDirty()
}

func (l *Loop) runPosts() {
	l.mu.Lock()
	l.tasks, l.inbox = l.inbox, l.tasks[:0]
	l.flushes, l.handed = l.handed, l.flushes[:0]
	l.mu.Unlock()
	for i, t := range l.tasks {
		l.tasks[i] = nil
		t.Run(l)
	}
	for i, c := range l.flushes {
		l.flushes[i] = nil
		l.tally(c)
		c.flush(l)
	}
	l.tasks, l.flushes = shrink(l.tasks), shrink(l.flushes)
}

// shrink empties s. It drops the array if a burst has made it large.
func shrink[T any](s []T) []T {
	if cap(s) > 4096 {
		return nil
	}
	return s[:0]
}

// fire is called by the wheel when a connection's timer is due.
func (l *Loop) fire(t *timer) {
	c := connOfTimer(t)
	switch {
	case c.ended:
		c.onLinger()
	case c.dialing:
		c.finish(fmt.Errorf("connect: %w", os.ErrDeadlineExceeded))
	default:
		c.h.OnTimer(c)
	}
}

// timeout returns how long the loop may wait. 0 means not at all, and a negative value means for
// ever.
func (l *Loop) timeout() time.Duration {
	at := l.wheel.next()
	if at < 0 {
		return -1
	}
	return max(time.Duration(at)*wheelTick-l.engine.now(), 0)
}
