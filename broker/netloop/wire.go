package netloop

import (
	"crypto/tls"
	"errors"
	"net"
)

// sealAhead is how many bytes of output are encoded at a time. No more are encoded before the
// socket has accepted these. The rest stays as handlers wrote it, so a payload lent to a thousand
// slow peers is not copied for each.
const sealAhead = 64 << 10

// wire is the additional state of a connection that is not just a socket: the filters between
// socket and handler, and what its listener knows of it.
//
//	socket → TLS → WebSocket frames → c.in → handler → c.out → frames → TLS → enc → socket
//
// Input is decoded on the loop as it is read. Output is encoded by whoever writes it, just before
// the system call, so the output of one turn becomes one frame and one record. While the connection
// is idle, the filters hold no bytes, except the beginning of a frame header and what crypto/tls
// keeps of an incomplete record.
type wire struct {
	// static once Conn.filtered is set; ws is static once the listener's handler is in place
	conn *Conn
	tls  *tls.Conn  // nil without TLS
	ws   *webSocket // nil without WebSocket

	// owned by the loop
	remote  net.Addr   // the address from a PROXY header; nil for the socket's peer
	release func()     // returned by ListenConfig.Admit; nil once called
	hs      *handshake // nil once it has ended
	err     error      // the end of the input; handled once all input has been processed

	// guarded by conn.mu
	enc       *output // encoded output that waits for the socket; nil if there is none
	sealing   int     // bytes of conn.out that are being encrypted
	lead      []byte  // sent before the first frame: the answer to an upgrade
	pong      []byte  // payload of the Pong to send; nil means none
	packets   bool    // conn.out already consists of frames, one for each packet
	closeCode uint16  // for the Close frame; 0 until there is a reason to close
	bye       bool    // Close frame and close_notify are encoded; nothing may follow
	broken    bool    // TLS has failed; output can only be dropped
}

// received processes the bytes buf[tail:], which have just been read from the socket. buf[:tail] is
// a copy of c.in. It overwrites buf.
func (w *wire) received(buf []byte, tail int) {
	c := w.conn
	if c.ended || w.err != nil {
		return
	}
	if w.hs != nil {
		w.hs.feed(buf[tail:])
		return
	}
	if w.tls != nil {
		buf, tail, w.err = w.decrypt(buf[tail:])
	}
	if w.ws != nil {
		n, err := w.ws.take(w, buf[tail:])
		buf = buf[:tail+n]
		if err != nil {
			w.err = err
		}
	}
	c.plaintext(buf, tail)
	w.conclude()
}

// conclude ends the connection if its input has ended. If the handler has yet to process some
// input, an inputTask follows, which calls conclude again.
func (w *wire) conclude() {
	c := w.conn
	if w.err == nil || c.ended || c.held() || c.due() {
		return
	}
	gone := errors.Is(w.err, ErrPeerGone)
	if gone && c.keptOpen() {
		return
	}
	if _, entering := c.h.(*entrance); !gone && !entering {
		c.loop.engine.violations.Add(1)
	}
	c.Close(w.err)
}

// plaintext processes the decoded bytes buf[tail:]. buf[:tail] is a copy of c.in.
func (c *Conn) plaintext(buf []byte, tail int) {
	switch {
	case c.ended || len(buf) == tail:
	case c.held():
		c.in = append(c.in, buf[tail:]...)
	case tail > 0:
		c.inputJoined(buf)
	default:
		c.input(buf)
	}
}

// tailInFront reports whether new input may be read behind a copy of c.in. It may not if it must be
// decrypted, which needs its own buffer.
func (c *Conn) tailInFront() bool { return !c.filtered || c.wire.tls == nil }

// waitingLocked returns the number of bytes that wait to be encoded or written.
func (c *Conn) waitingLocked() int {
	n := 0
	if c.out != nil {
		n = c.out.n
	}
	if c.filtered {
		n += c.wire.encodedLocked()
	}
	return n
}

// encodedLocked returns the number of encoded bytes that are not written. It leaves out those being
// encrypted, which still count as not encoded.
func (w *wire) encodedLocked() int {
	n := 0
	if w.enc != nil {
		n = w.enc.n
	}
	return max(n-w.sealing, 0)
}

// pendingLocked reports whether there is something to write or to encode.
func (c *Conn) pendingLocked() bool {
	return c.waitingLocked() > 0 || c.filtered && c.wire.due()
}

// due reports whether the filters themselves have something to send.
func (w *wire) due() bool { return w.lead != nil || w.pong != nil || w.leaving() }

// leaving reports whether the connection must send its end, once the waiting output is written.
func (w *wire) leaving() bool { return w.conn.state&outFinish != 0 && !w.bye }

// dropLocked drops all output.
func (c *Conn) dropLocked() {
	if c.out != nil {
		c.out.reset()
		c.out = nil
	}
	if c.filtered && c.wire.enc != nil {
		c.wire.enc.reset()
		c.wire.enc = nil
	}
}

// readyLocked returns output that can be written to the socket as it is, or nil if there is none.
// It is called with c.mu held while nobody else is writing. It may release c.mu for a while, with
// outWriting set, so the connection may be closed afterwards.
func (c *Conn) readyLocked() *output {
	if c.fencedLocked() {
		return nil
	}
	if !c.filtered {
		if c.out == nil || c.out.n == 0 {
			return nil
		}
		return c.out
	}
	w := c.wire
	for c.state&outClosed == 0 {
		if w.enc != nil && w.enc.n > 0 {
			return w.enc
		}
		if !w.seal() {
			return nil
		}
	}
	return nil
}

// seal encodes the next part of the output. It returns false if there is nothing to encode. It is
// called with c.mu held, and releases it while it encrypts.
func (w *wire) seal() bool {
	c := w.conn
	if w.broken && c.out != nil {
		c.out.wrote(c.out.n)
	}
	var space [maxSegments][]byte
	pieces, n := space[:0], 0
	if c.out != nil {
		pieces, n = atMost(c.out.pieces(pieces), sealAhead)
	}
	bye := n == 0 && w.leaving()
	if n == 0 && !bye && !w.due() {
		return false
	}
	w.bye = w.bye || bye
	var header [maxFrontSize]byte
	front := w.front(header[:0], n, bye)
	if n > 0 && w.ws != nil && w.ws.client {
		masked := maskPool.Get().(*[]byte)
		defer maskPool.Put(masked)
		pieces = append(pieces[:0], w.maskInto(masked, front, pieces, n))
		front = nil
	}
	if w.tls == nil {
		w.put(front)
		for _, b := range pieces {
			w.put(b)
		}
	} else {
		was := c.state & outWriting
		c.state |= outWriting
		w.sealing = n
		c.mu.Unlock()
		ok := w.encrypt(front, pieces)
		if bye {
			// An error means that TLS has failed, and then the alert says so.
			_ = w.tls.CloseWrite()
		}
		c.mu.Lock()
		c.state = c.state&^outWriting | was
		w.sealing = 0
		w.broken = w.broken || !ok
	}
	if n > 0 {
		c.out.wrote(n)
	}
	return true
}

// atMost cuts pieces to limit bytes together, and returns their size.
func atMost(pieces [][]byte, limit int) ([][]byte, int) {
	n := 0
	for i, b := range pieces {
		if n+len(b) >= limit {
			pieces[i] = b[:limit-n]
			return pieces[:i+1], limit
		}
		n += len(b)
	}
	return pieces, n
}

// maxFrontSize is the size that front usually needs: for a Pong with a short payload and a frame
// header.
const maxFrontSize = 64

// front appends to dst whatever must be sent before the next n bytes of output. With bye it also
// appends the Close frame.
func (w *wire) front(dst []byte, n int, bye bool) []byte {
	dst = append(dst, w.lead...)
	w.lead = nil
	if w.ws == nil {
		return dst
	}
	if w.pong != nil {
		dst = w.ws.controlFrame(dst, opPong, w.pong)
		w.pong = nil
	}
	if n > 0 && !w.packets {
		dst = w.ws.frameHeader(dst, opBinary, n)
	}
	if bye {
		dst = w.ws.closeFrame(dst, w.closeCode)
	}
	return dst
}

// maskInto joins a client's frame in buf, from the header in front and n bytes of payload in
// pieces, and masks the payload.
func (w *wire) maskInto(buf *[]byte, front []byte, pieces [][]byte, n int) []byte {
	b := append((*buf)[:0], front...)
	for _, p := range pieces {
		b = append(b, p...)
	}
	w.ws.maskLast(b, n)
	*buf = b
	return b
}

// flush makes the loop write the filters' own output at the end of the turn.
func (w *wire) flush() {
	c := w.conn
	c.mu.Lock()
	mark := c.state&outDirty == 0
	c.state |= outDirty
	c.mu.Unlock()
	if mark {
		c.loop.markDirty(c)
	}
}

// put appends a copy of b to enc.
func (w *wire) put(b []byte) {
	if len(b) == 0 {
		return
	}
	if w.enc == nil {
		w.enc = outputPool.Get().(*output)
	}
	w.enc.addCopy(b)
}

// closingLocked records why the connection is closed, for the Close frame.
func (w *wire) closingLocked(err error) {
	closing, ok := errors.AsType[*wsClose](err)
	switch {
	case ok:
		w.closeCode = closing.code
	case errors.Is(err, ErrShutdown):
		w.closeCode = closeGoingAway
	default:
		w.closeCode = closeNormal
	}
}

// left calls the release function from the listener's Admit, once the connection has ended.
func (c *Conn) left() {
	if c.wire != nil && c.wire.release != nil {
		release := c.wire.release
		c.wire.release = nil
		release()
	}
}

// ConnectionState returns the state of the TLS connection, with the peer's certificates. It returns
// false without TLS. It may be called only from OnOpen to OnClose.
func (c *Conn) ConnectionState() (tls.ConnectionState, bool) {
	if c.wire == nil || c.wire.tls == nil {
		return tls.ConnectionState{}, false
	}
	return c.wire.tls.ConnectionState(), true
}
