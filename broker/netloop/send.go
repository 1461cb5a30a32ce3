package netloop

// How output gets from a handler to the socket. Begin and End put it into the connection's output.
// At the end of a turn the loop writes all connections that got some, each with one system call.

const (
	// urgentAt is the number of waiting bytes from which output should not wait for the end of the
	// turn.
	urgentAt = 64 << 10
	// maxFlush is how many bytes one turn writes to one connection. Otherwise a peer that reads as
	// fast as others send could keep a loop to itself.
	maxFlush = 1 << 20
	// handOverAt is how many connections of other loops one turn may have output for. Beyond that,
	// they are handed over to their own loops. Below it, writing is cheaper than waking another
	// thread.
	handOverAt = 24
)

// Begin locks the connection's output and returns a slice. The caller appends at most n bytes to it
// and passes it to End. Begin returns false, with nothing locked, if the connection is closed or
// has more than HighWater bytes waiting. In the second case OnWritable follows. It is safe for
// concurrent use. The caller must not block before End.
func (c *Conn) Begin(n int) ([]byte, bool) {
	c.mu.Lock()
	if c.state&(outClosed|outFinish) != 0 {
		c.mu.Unlock()
		return nil, false
	}
	if c.waitingLocked() > c.loop.engine.cfg.HighWater {
		c.state |= outRefused
		c.mu.Unlock()
		return nil, false
	}
	return c.tail(n), true
}

// BeginControl is Begin for packets that must not be refused. It returns false only if the
// connection is closed.
func (c *Conn) BeginControl(n int) ([]byte, bool) {
	c.mu.Lock()
	if c.state&(outClosed|outFinish) != 0 {
		c.mu.Unlock()
		return nil, false
	}
	return c.tail(n), true
}

// tail returns a slice to which n bytes can be appended. c.mu must be held.
func (c *Conn) tail(n int) []byte {
	if c.out == nil {
		c.out = outputPool.Get().(*output)
	}
	if c.packets() {
		n += maxFrameHeader
	}
	c.out.grow(n)
	return c.out.tail
}

// End takes back the slice from Begin, with what the caller has appended, and unlocks. by is the
// loop on which the caller runs, which writes the bytes at the end of its turn. If the caller is on
// no loop, by is nil and the connection's own loop writes.
func (c *Conn) End(by *Loop, b []byte) { c.EndRef(by, b, nil) }

// EndRef is End, and also writes ref after b, without copying it. ref must not change afterwards.
func (c *Conn) EndRef(by *Loop, b, ref []byte) {
	before := c.out.n
	if c.packets() {
		b = c.wire.ws.frame(b, len(c.out.tail), len(ref), opBinary)
	}
	c.out.n += len(b) - len(c.out.tail)
	c.out.tail = b
	c.out.addRef(ref)
	c.unlockDirty(by, before)
}

// Write sends a copy of b as a control packet. by is as in End.
func (c *Conn) Write(by *Loop, b []byte) {
	if dst, ok := c.BeginControl(len(b)); ok {
		c.End(by, append(dst, b...))
	}
}

// Waiting returns the number of bytes of output that are not written yet, encrypted or not. It is
// safe for concurrent use.
func (c *Conn) Waiting() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.waitingLocked()
}

// unlockDirty unlocks c.mu and makes sure that somebody writes. before is the number of bytes that
// waited before the caller added some.
func (c *Conn) unlockDirty(by *Loop, before int) {
	old := c.state
	urgent := before < urgentAt && c.out.n >= urgentAt && old&(outBlocked|outWriting) == 0
	c.state |= outDirty
	c.mu.Unlock()
	if old&outDirty == 0 {
		if by == nil {
			c.loop.handIn(c)
		} else {
			by.markDirty(c)
		}
	}
	if by != nil && urgent {
		by.urgent = append(by.urgent, c)
	}
}

// markDirty records that c has output for this loop to write.
func (l *Loop) markDirty(c *Conn) {
	l.dirty = append(l.dirty, c)
	if c.loop != l {
		l.foreign++
	}
}

// handIn gives c to its loop to be written.
func (l *Loop) handIn(c *Conn) {
	l.mu.Lock()
	if !l.stopped {
		l.handed = append(l.handed, c)
	}
	l.mu.Unlock()
	l.wake()
}

// flushDirty writes the output of this turn.
func (l *Loop) flushDirty() {
	clear(l.urgent)
	l.urgent = shrink(l.urgent)
	if l.foreign > handOverAt {
		l.handOver()
	}
	for i := 0; i < len(l.dirty); i++ { // flushing may append
		c := l.dirty[i]
		l.dirty[i] = nil
		c.flush(l)
	}
	l.dirty = shrink(l.dirty)
	l.foreign = 0
}

// FlushUrgent writes to connections for which this turn has collected much output. Handlers call it
// between packets, with no lock held.
func (l *Loop) FlushUrgent() {
	if len(l.urgent) == 0 {
		return
	}
	for i := 0; i < len(l.urgent); i++ {
		c := l.urgent[i]
		l.urgent[i] = nil
		c.flush(l)
	}
	l.urgent = l.urgent[:0]
}

// handOver gives the connections of other loops in dirty to those loops, with one wake-up for each
// loop.
func (l *Loop) handOver() {
	byLoop := make([][]*Conn, len(l.engine.loops))
	own := l.dirty[:0]
	for _, c := range l.dirty {
		if c.loop == l {
			own = append(own, c)
		} else {
			byLoop[c.loop.index] = append(byLoop[c.loop.index], c)
		}
	}
	clear(l.dirty[len(own):])
	l.dirty = own
	for i, cs := range byLoop {
		if len(cs) == 0 {
			continue
		}
		o := l.engine.loops[i]
		o.mu.Lock()
		o.handed = append(o.handed, cs...)
		o.mu.Unlock()
		o.wake()
	}
}

// flush writes the waiting output on loop by, which need not be the connection's own. It holds no
// lock while writing.
func (c *Conn) flush(by *Loop) {
	c.mu.Lock()
	c.state &^= outDirty
	if c.state&(outWriting|outClosed|outBlocked) != 0 {
		// Whoever is writing continues until nothing waits.
		c.mu.Unlock()
		return
	}
	switch {
	case c.nc == nil:
		c.writeLocked(by)
	case c.nc.carriage != nil:
		c.carryLocked(by)
	default:
		c.startWriter()
	}
}

// wroteAll is called with c.mu held when no output waits any more, and unlocks it. It informs the
// connection's loop if that has something to do now.
func (c *Conn) wroteAll() {
	c.dropLocked()
	c.noteProgress()
}

// noteProgress is called with c.mu held after a write, and unlocks it. It posts what the handler
// has been waiting for.
func (c *Conn) noteProgress() {
	var due outState
	n := c.waitingLocked()
	if n <= lagging {
		c.state &^= outLagging
	}
	if c.state&outRefused != 0 && n <= c.loop.engine.cfg.LowWater {
		c.state &^= outRefused
		due |= outRefused
	}
	if c.state&(outFinish|outFinished) == outFinish && !c.pendingLocked() {
		c.state |= outFinished
		due |= outFinish
	}
	c.mu.Unlock()
	if due&outRefused != 0 {
		c.loop.Post((*writableTask)(c))
	}
	if due&outFinish != 0 {
		c.loop.Post((*halfCloseTask)(c))
	}
}

// writableTask tells the handler that it may send messages again.
type writableTask Conn

func (t *writableTask) Run(*Loop) {
	c := (*Conn)(t)
	if c.ended {
		return
	}
	if c.throttle {
		c.throttle = false
		c.resumeInput()
	}
	c.h.OnWritable(c)
}

// failed is called with c.mu held when writing has failed, and unlocks it.
func (c *Conn) failed(err error) {
	c.writeErr = &err
	c.state |= outClosed
	c.state &^= outRefused | outBlocked
	c.dropLocked()
	c.mu.Unlock()
	c.loop.Post((*writeErrorTask)(c))
}

// writeErrorTask ends a connection after writing to it has failed.
type writeErrorTask Conn

func (t *writeErrorTask) Run(*Loop) {
	c := (*Conn)(t)
	c.mu.Lock()
	err := *c.writeErr
	c.mu.Unlock()
	if !c.outlastsReset(err) {
		c.finish(err)
	}
}

// throttleIfFlooded stops reading from a peer that causes answers but does not read them.
func (c *Conn) throttleIfFlooded() {
	c.mu.Lock()
	flooded := c.waitingLocked() > 2*c.loop.engine.cfg.HighWater &&
		c.state&(outBlocked|outWriting) != 0
	if flooded {
		c.state |= outRefused // so that progress is reported
	}
	c.mu.Unlock()
	if flooded && !c.throttle {
		c.throttle = true
		c.updateInterest()
	}
}
