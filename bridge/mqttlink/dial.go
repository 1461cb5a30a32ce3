package mqttlink

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/url"

	"golang.org/x/net/websocket"
)

var defaultPorts = map[string]string{"mqtt": "1883", "mqtts": "8883", "ws": "80", "wss": "443"}

// dial opens a Network Connection. MQTT goes through stream. socket is closed when ctx ends.
func (l *Link) dial(ctx context.Context, u *url.URL, secure *tls.Config) (socket net.Conn, stream io.ReadWriter, err error) {
	raw, err := l.cfg.dial(ctx, "tcp", net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), defaultPorts[u.Scheme])))
	if err != nil {
		return nil, nil, err
	}
	context.AfterFunc(ctx, func() { raw.Close() })
	conn := raw
	if u.Scheme == "mqtts" || u.Scheme == "wss" {
		secure = cmp.Or(secure.Clone(), new(tls.Config))
		secure.ServerName = cmp.Or(secure.ServerName, u.Hostname())
		tc := tls.Client(raw, secure)
		if err := tc.Handshake(); err != nil {
			return nil, nil, fmt.Errorf("TLS handshake: %w", err)
		}
		conn = tc
	}
	if u.Scheme == "ws" || u.Scheme == "wss" {
		stream, err = upgrade(conn, *u)
		return raw, stream, err
	}
	return raw, conn, nil
}

// maxUpgrade bounds the answer to a WebSocket handshake, in bytes.
const maxUpgrade = 64 << 10

// upgrade makes a WebSocket of conn.
func upgrade(conn net.Conn, u url.URL) (io.ReadWriter, error) {
	u.Path = cmp.Or(u.Path, "/mqtt")
	origin := &url.URL{Scheme: "http" + u.Scheme[len("ws"):], Host: u.Host}
	bounded := &struct {
		io.Reader
		io.WriteCloser
	}{io.LimitReader(conn, maxUpgrade), conn}
	ws, err := websocket.NewClient(&websocket.Config{Location: &u, Origin: origin, Protocol: []string{"mqtt"}, Version: websocket.ProtocolVersionHybi13}, bounded)
	if err != nil {
		return nil, fmt.Errorf("WebSocket handshake at %s: %w", u.Path, err)
	}
	bounded.Reader, ws.PayloadType = conn, websocket.BinaryFrame
	return ws, nil
}
