package netloop

// Fenced is a Handler that may lose the right to serve its connection at any moment.
type Fenced interface {
	Handler
	// Holds reports whether output may still be written. Once false, it must stay false. Any goroutine
	// may call it, with the connection's lock held. It must not block.
	Holds() bool
}

// Fence makes h the connection's handler for good: neither Fence nor SetHandler may follow. h is asked
// before each write, and all output is dropped once it no longer holds.
func (c *Conn) Fence(h Fenced) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.h = h
	c.state |= outFenced
}

// fencedLocked reports whether output must be dropped.
func (c *Conn) fencedLocked() bool { return c.state&outFenced != 0 && !c.h.(Fenced).Holds() }
