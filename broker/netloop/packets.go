package netloop

// Some fronts have peers that take each WebSocket message for a packet. For them each packet
// becomes its own frame as soon as it is sent. For others, frames are made as late as possible,
// from all output of a turn.

// PacketFrames makes everything written between Begin and End exactly one binary message of the
// WebSocket from now on. It does nothing without a WebSocket. It may be called only in OnOpen,
// before there is output.
func (c *Conn) PacketFrames() {
	if !c.IsWebSocket() {
		return
	}
	c.mu.Lock()
	c.wire.packets = true
	c.mu.Unlock()
}

// packets reports whether each packet becomes its own frame. c.mu must be held.
func (c *Conn) packets() bool { return c.filtered && c.wire.packets }

// IsWebSocket reports whether the peer uses a WebSocket. It is safe for concurrent use from OnOpen
// on.
func (c *Conn) IsWebSocket() bool { return c.wire != nil && c.wire.ws != nil }

// IsTLS reports whether the peer uses TLS. It is safe for concurrent use from OnOpen on.
func (c *Conn) IsTLS() bool {
	if k := c.carriage(); k != nil {
		return k.TLS
	}
	return c.wire != nil && c.wire.tls != nil
}

// WriteText sends a copy of b as one text message after PacketFrames, and is Write otherwise. b
// must be UTF-8. by is as in End.
func (c *Conn) WriteText(by *Loop, b []byte) {
	if dst, ok := c.BeginControl(len(b)); ok {
		c.endText(by, dst, b)
	}
}

// OfferText is WriteText for a message that may be refused. It returns false, and sends nothing, if
// Begin does.
func (c *Conn) OfferText(by *Loop, b []byte) bool {
	dst, ok := c.Begin(len(b))
	if ok {
		c.endText(by, dst, b)
	}
	return ok
}

// endText is End for a text message. It is called with c.mu held and unlocks it.
func (c *Conn) endText(by *Loop, dst, b []byte) {
	if c.packets() {
		c.endMessage(by, dst, opText, b)
		return
	}
	c.End(by, append(dst, b...))
}

// endMessage adds a frame of its own after dst, after PacketFrames. It is called with c.mu held and
// unlocks it.
func (c *Conn) endMessage(by *Loop, dst []byte, op byte, payload []byte) {
	before, at := c.out.n, len(dst)
	dst = c.wire.ws.frame(append(dst, payload...), at, 0, op)
	c.out.n += len(dst) - at
	c.out.tail = dst
	c.unlockDirty(by, before)
}

// frame inserts the header of a frame before b[at:]. The payload is b[at:], followed by ref bytes
// that are elsewhere. Without payload there is no data frame.
func (ws *webSocket) frame(b []byte, at, ref int, op byte) []byte {
	n := len(b) - at
	if n+ref == 0 && op&opClose == 0 {
		return b
	}
	var space [maxFrameHeader]byte
	header := ws.frameHeader(space[:0], op, n+ref)
	b = append(b, header...) // makes space
	copy(b[at+len(header):], b[at:at+n])
	copy(b[at:], header)
	return b
}

// CloseWith returns an error for Close that closes a WebSocket with a status code of RFC 6455,
// 7.4.1, such as 1012 for a server that restarts. In all other respects it is err. Otherwise the
// code is 1001 for ErrShutdown, and 1000 for other errors.
func CloseWith(code uint16, err error) error { return &wsClose{code, err} }
