package reach

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"time"

	"github.com/gorilla/websocket"
	"github.com/holdfast-mqtt/holdfast/client/wire"
)

// ErrCaptivePortal means that a web server has answered in place of the broker or the dispatcher.
var ErrCaptivePortal = wire.ErrHTTP

// open connects to a, with TLS and WebSocket if its scheme says so.
func (d *Dialer) open(ctx context.Context, a address) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, d.cfg.Timeout)
	defer cancel()
	tcp, err := d.cfg.DialContext(ctx, "tcp", net.JoinHostPort(a.Host, a.Port))
	if err != nil {
		return nil, err
	}
	stop := context.AfterFunc(ctx, func() { _ = tcp.Close() })
	conn := tcp
	if a.secure() {
		conn, err = d.secure(conn, a)
	}
	if err == nil && a.webSocket() {
		conn, err = upgrade(conn, a)
	}
	if !stop() {
		err = ctx.Err()
	}
	if err != nil {
		_ = tcp.Close()
		return nil, err
	}
	return conn, nil
}

func (d *Dialer) secure(conn net.Conn, a address) (net.Conn, error) {
	cfg := cmp.Or(d.cfg.TLS.Clone(), new(tls.Config))
	cfg.ServerName = cmp.Or(cfg.ServerName, a.Name)
	secured := tls.Client(conn, cfg)
	err := secured.Handshake()
	if e, ok := errors.AsType[tls.RecordHeaderError](err); ok && string(e.RecordHeader[:]) == "HTTP/" {
		return nil, ErrCaptivePortal
	}
	if err != nil {
		return nil, fmt.Errorf("TLS handshake: %w", err)
	}
	return secured, nil
}

// maxAnswer bounds the header and the body of an HTTP response, in bytes.
const maxAnswer = 64 << 10

func upgrade(conn net.Conn, a address) (net.Conn, error) {
	bounded := &boundedConn{conn, io.LimitReader(conn, maxAnswer)}
	dialer := websocket.Dialer{
		Subprotocols: []string{"mqtt"},
		NetDial:      func(string, string) (net.Conn, error) { return bounded, nil },
	}
	ws, resp, err := dialer.Dial("ws://"+net.JoinHostPort(a.Name, a.Port)+a.Path, nil) // conn has TLS already
	if errors.Is(err, websocket.ErrBadHandshake) {
		return nil, fmt.Errorf("status %d: %w", resp.StatusCode, ErrCaptivePortal)
	}
	if err != nil {
		return nil, err
	}
	bounded.r = conn
	return &webSocket{Conn: ws}, nil
}

// boundedConn is a connection that is read through r.
type boundedConn struct {
	net.Conn
	r io.Reader
}

func (c *boundedConn) Read(b []byte) (int, error) { return c.r.Read(b) }

// webSocket is a WebSocket as a stream of bytes.
type webSocket struct {
	*websocket.Conn
	message io.Reader  // owned by the only reader; nil between messages
	writing sync.Mutex // the library allows one writer at a time
}

func (w *webSocket) Read(b []byte) (n int, err error) {
	for n == 0 && err == nil && len(b) > 0 {
		if w.message == nil {
			if _, w.message, err = w.NextReader(); err != nil {
				return 0, err
			}
		}
		if n, err = w.message.Read(b); errors.Is(err, io.EOF) {
			w.message, err = nil, nil
		}
	}
	return n, err
}

func (w *webSocket) Write(b []byte) (int, error) {
	w.writing.Lock()
	defer w.writing.Unlock()
	if err := w.WriteMessage(websocket.BinaryMessage, b); err != nil {
		return 0, err
	}
	return len(b), nil
}

func (w *webSocket) SetWriteDeadline(t time.Time) error {
	w.writing.Lock()
	defer w.writing.Unlock()
	return w.Conn.SetWriteDeadline(t)
}

func (w *webSocket) SetDeadline(t time.Time) error {
	return errors.Join(w.SetReadDeadline(t), w.SetWriteDeadline(t))
}
