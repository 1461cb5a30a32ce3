package netloop

import (
	"errors"
	"sync"
	"time"
	"unsafe"
)

// spareSize is how many bytes a kept tail of input may waste, in addition to its own size.
const spareSize = 512

// lingerTime is how long a closed connection may still take to deliver its last bytes and to see
// the peer's end. Until then it counts for limits of connections.
const lingerTime = 2 * time.Second

// Conn is one Network Connection. Unless a method says otherwise, only the connection's own loop
// may call it.
type Conn struct {
	timer timer // first: see connOfTimer

	// static
	loop *Loop
	h    Handler
	nc   *streamConn // portable engines and connections with a Carrier only
	wire *wire       // nil for a plain socket; its fields have their own owners

	// owned by the loop
	in       []byte // tail of an incomplete packet
	fd       int32  // -1 in portable engines
	gen      int32  // distinguishes events of a reused descriptor
	interest uint32 // what the poller was last told
	ended    bool   // OnClose has been called
	paused   bool   // by the handler
	throttle bool   // not read from because the peer does not read
	again    bool   // in must be passed to the handler again; an inputTask is posted
	resumed  bool   // ResumeRead or Again has been called since OnData began
	dialing  bool   // connect has not finished
	eof      bool   // the peer has ended its stream; closed once output is written
	filtered bool   // wire decodes and encodes; set before there is output, and not changed afterwards

	// guarded by mu
	mu       sync.Mutex
	state    outState
	from     uint16  // number of the listener, 0 for none; static. Here it fills padding
	out      *output // nil while nothing waits
	writeErr *error  // why writing has failed; a pointer to keep Conn small
}

// outState are the flags of a connection's output.
type outState uint16

const (
	outDirty    outState = 1 << iota // on the dirty list of some loop
	outWriting                       // somebody is in the system call
	outBlocked                       // the socket is full; its loop waits for readiness
	outRefused                       // Begin has refused output; OnWritable must follow
	outFinish                        // half-close once everything is written
	outFinished                      // everything is written; a halfCloseTask is posted
	outClosed                        // no more output; the descriptor may be closed
	outRelease                       // whoever is writing must close the descriptor
	outLagging                       // more than lagging bytes have been waiting since Laggards last looked
	outFenced                        // the handler is Fenced, and no longer changes
	outRelays                        // Relay has been called
)

func connOfTimer(t *timer) *Conn { return (*Conn)(unsafe.Pointer(t)) }

// opened calls OnOpen. If a shutdown has begun meanwhile, it calls OnShutdown, too.
func (c *Conn) opened() {
	c.h.OnOpen(c)
	if c.loop.leaving && !c.ended {
		c.h.OnShutdown(c)
	}
}

// Loop returns the connection's loop. Any goroutine may call it.
func (c *Conn) Loop() *Loop { return c.loop }

// Handler returns the connection's handler.
func (c *Conn) Handler() Handler { return c.h }

// SetHandler replaces the handler, for a front that has found out which protocol the peer uses.
func (c *Conn) SetHandler(h Handler) { c.h = h }

// Now returns the current time since the engine's start. Loop.Now is the time at which the turn
// began.
func (c *Conn) Now() time.Duration { return c.loop.engine.now() }

// SetTimer schedules one call of OnTimer, d from now. A second call replaces the first. d <= 0
// stops the timer.
func (c *Conn) SetTimer(d time.Duration) {
	if c.ended {
		return
	}
	c.setTimer(d)
}

func (c *Conn) setTimer(d time.Duration) {
	if d <= 0 {
		c.loop.wheel.disarm(&c.timer)
		return
	}
	c.loop.wheel.arm(&c.timer, ticksUp(c.loop.engine.now()+d))
}

// PauseRead stops reading, so that TCP holds the peer back. OnData is not called until ResumeRead.
func (c *Conn) PauseRead() {
	if !c.paused {
		c.paused = true
		c.updateInterest()
	}
}

// ResumeRead ends PauseRead. Left-over input is passed to OnData again: not within this call, but
// in the loop's next turn at the latest.
func (c *Conn) ResumeRead() {
	if c.paused {
		c.paused = false
		c.resumed = true
		c.resumeInput()
	}
}

// Again passes left-over input to OnData once more, in the loop's next turn at the latest. It is
// for a handler that has left input for a reason of its own. Called within OnData, it gives other
// connections their turn first. Nothing is read until then, so the left-over input does not grow.
func (c *Conn) Again() {
	c.resumed = true
	c.resumeInput()
}

// Unread puts b, which the connection then owns, back in front of the left-over input. It may be
// called only while reading is paused, and not within OnData.
func (c *Conn) Unread(b []byte) { c.in = append(b, c.in...) }

// Paused reports whether the handler has paused reading with PauseRead.
func (c *Conn) Paused() bool { return c.paused }

// held reports whether the connection must not be read from. A connection that has ended is never
// held: what the peer still sends is read and dropped.
func (c *Conn) held() bool { return (c.paused || c.throttle) && !c.ended }

// due reports whether left-over input must be handled before anything more is read.
func (c *Conn) due() bool { return c.again && !c.ended }

func (c *Conn) resumeInput() {
	if c.held() || c.ended {
		return
	}
	c.updateInterest()
	c.postInput()
}

// postInput schedules left-over input for the loop's next turn.
func (c *Conn) postInput() {
	if !c.again && (len(c.in) > 0 || c.filtered && c.wire.err != nil || c.carriage() != nil) {
		c.again = true
		c.loop.Post((*inputTask)(c))
	}
}

// inputTask passes left-over input to the handler again.
type inputTask Conn

func (t *inputTask) Run(*Loop) {
	c := (*Conn)(t)
	c.inputAgain()
	switch {
	case c.carriage() != nil:
		c.concludeCarried()
	case c.filtered:
		c.wire.conclude()
	}
}

// inputAgain does the work of an inputTask, unless that has been done already.
func (c *Conn) inputAgain() {
	if !c.again {
		return
	}
	c.again = false
	if c.nc != nil {
		c.updatePortable()
	}
	if !c.ended {
		c.throttleIfFlooded() // by the output of the turn before
	}
	if c.held() || c.ended {
		return // resuming posts another inputTask
	}
	if len(c.in) > 0 {
		in := c.in
		c.in = nil
		c.deliver(in, true, nil)
	}
}

// lastInput is called when the peer's stream has ended. It passes on the remaining input, and
// reports whether the connection may be closed now. It may not while the handler holds the
// connection with input left over, nor during a TLS handshake, since what the peer has sent may
// complete it. broken means that the socket has failed.
func (c *Conn) lastInput(broken bool) bool {
	if c.filtered && c.wire.hs != nil && !c.ended {
		c.wire.hs.last()
		return false
	}
	c.inputAgain()
	return !c.again && !c.held() && (broken && c.relays() || !c.keptOpen())
}

// keptOpen pauses the connection if its handler wants to delay the end of the peer's stream.
func (c *Conn) keptOpen() bool {
	k, ok := c.h.(EndKeeper)
	if c.ended || !ok || !k.OnPeerEnd(c) {
		return false
	}
	c.PauseRead()
	return true
}

// input processes bytes that have just been read.
func (c *Conn) input(data []byte) {
	if c.ended {
		return // lingering: what the peer still sends does not matter
	}
	c.again = false
	if len(c.in) > 0 {
		c.in = append(c.in, data...)
		in := c.in
		c.in = nil
		c.deliver(in, true, nil)
		return
	}
	c.deliver(data, false, nil)
}

// inputJoined is input for data that begins with a copy of c.in.
func (c *Conn) inputJoined(data []byte) {
	if c.ended {
		return
	}
	c.again = false
	spare := c.in
	c.in = nil
	c.deliver(data, false, spare)
}

// deliver calls OnData and keeps what is left. owned means that data belongs to the connection and
// may be kept without a copy. Otherwise spare, which may be nil, is memory for the rest.
func (c *Conn) deliver(data []byte, owned bool, spare []byte) {
	c.resumed = false
	n := c.h.OnData(c, data)
	if c.ended || n >= len(data) {
		return
	}
	rest := data[n:]
	switch {
	case !owned && len(rest) <= cap(spare) && cap(spare) <= 2*len(rest)+spareSize:
		c.in = append(spare[:0], rest...)
	case !owned:
		c.in = append(make([]byte, 0, len(rest)), rest...)
	case n > 0 && cap(data) > 2*len(rest):
		c.in = append(make([]byte, 0, len(rest)), rest...)
	default:
		c.in = rest
	}
	if c.resumed && !c.held() { // called within OnData, which may have stopped half-way
		c.postInput()
	}
}

// Close ends the connection once its output has been written. It waits a little for the peer's end,
// so that no output is lost, and then frees the connection. OnClose(err) is called before Close
// returns. No other method of the handler is called after that.
func (c *Conn) Close(err error) { c.end(err, true) }

// Abort is Close, but drops the output and frees the connection at once.
func (c *Conn) Abort(err error) { c.finish(err) }

// finish closes the connection at once and drops its output.
func (c *Conn) finish(err error) { c.end(err, false) }

func (c *Conn) end(err error, grace bool) {
	if c.ended {
		if !grace {
			c.release()
		}
		return
	}
	c.ended = true
	c.in = nil
	c.loop.wheel.disarm(&c.timer)
	if c.from != 0 {
		c.loop.engine.lost.note(err)
	}
	c.h.OnClose(c, err)
	for _, w := range c.loop.catchUps[c] {
		c.loop.Post(w)
	}
	if !grace {
		c.release()
		return
	}
	c.setTimer(lingerTime)
	c.mu.Lock()
	c.state |= outFinish
	c.state &^= outRefused
	if c.filtered {
		c.wire.closingLocked(err)
	}
	dirty := c.state&outDirty != 0
	c.state |= outDirty
	c.mu.Unlock()
	c.updateInterest()
	if !dirty {
		c.loop.markDirty(c)
	}
}

// onLinger stops waiting for the peer's end.
func (c *Conn) onLinger() { c.release() }

// CloseFrom is Close for goroutines other than the connection's loop. It returns at once.
func (c *Conn) CloseFrom(err error) {
	c.loop.PostFunc(func() { c.Close(err) })
}

// gone ends the connection because the peer has ended its side. The peer may still read, so waiting
// output is written first.
func (c *Conn) gone(err error) {
	c.mu.Lock()
	waiting := c.waitingLocked() > 0
	if c.writeErr != nil {
		err = *c.writeErr // the earlier error says more
	}
	c.mu.Unlock()
	if waiting && errors.Is(err, ErrPeerGone) {
		c.eof = true
		c.Close(err)
		c.updateInterest()
		return
	}
	c.finish(err)
}

// halfCloseTask tells the peer that nothing more will be sent.
type halfCloseTask Conn

func (t *halfCloseTask) Run(*Loop) {
	c := (*Conn)(t)
	switch {
	case !c.isOpen():
	case c.eof:
		c.release()
	default:
		c.halfClose()
	}
}
