package bench

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"
)

// apiConn is one connection to the HTTP API, for one request at a time. An http.Client passes each request
// between three goroutines, which would take almost as much of a small machine as the node does.
type apiConn struct {
	opts *Options

	conn    net.Conn // nil before the first request
	in      *bufio.Reader
	unwatch func() bool
	base    string // path of the API
	headers string
	buf     bytes.Buffer // the request, and then its answer
}

// dial connects. The connection is closed when ctx ends.
func (c *apiConn) dial(ctx context.Context) error {
	u, err := url.Parse(c.opts.API)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" {
		return fmt.Errorf("URL of the API %q: want http://HOST:PORT or https://HOST:PORT", c.opts.API)
	}
	conn, err := (&net.Dialer{Timeout: c.opts.ConnectTimeout}).DialContext(ctx, "tcp", net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), u.Scheme)))
	if err != nil {
		return err
	}
	c.conn, c.unwatch = conn, context.AfterFunc(ctx, func() { _ = conn.Close() })
	if u.Scheme == "https" {
		cfg := &tls.Config{ServerName: u.Hostname()}
		c.conn, err = tls.Client(conn, cfg), c.opts.secure(cfg)
	}
	c.in, c.base, c.headers = bufio.NewReader(c.conn), strings.TrimSuffix(u.EscapedPath(), "/"), "Host: "+u.Host+"\r\n"
	if key := strings.TrimSpace(c.opts.APIKey); key != "" {
		c.headers += "Authorization: Bearer " + key + "\r\n"
	}
	return err
}

func (c *apiConn) close() {
	if c.conn != nil {
		c.unwatch()
		_ = c.conn.Close()
		c.conn = nil
	}
}

// post sends a request. The answer is valid until the next one. After an error, only close may follow.
func (c *apiConn) post(ctx context.Context, path string, body []byte) ([]byte, error) {
	if c.conn == nil {
		if err := c.dial(ctx); err != nil {
			return nil, err
		}
	}
	c.buf.Reset()
	fmt.Fprintf(&c.buf, "POST %s%s HTTP/1.1\r\n%sContent-Length: %d\r\n\r\n", c.base, path, c.headers, len(body))
	c.buf.Write(body)
	_ = c.conn.SetDeadline(time.Now().Add(time.Minute)) // an error: it is closed, as writing will say
	_, unsent := c.buf.WriteTo(c.conn)                  // an answer may say why
	resp, err := http.ReadResponse(c.in, nil)
	if err != nil {
		return nil, fmt.Errorf("call the API: %w", cmp.Or(unsent, err))
	}
	defer resp.Body.Close()
	c.buf.Reset()
	if _, err := c.buf.ReadFrom(resp.Body); err != nil {
		return nil, fmt.Errorf("read the API's answer: %w", err)
	}
	if resp.Close {
		c.close()
	}
	if resp.StatusCode != http.StatusOK {
		var e struct{ Error string }
		_ = json.Unmarshal(c.buf.Bytes(), &e) // without a reason, the status must do
		return nil, fmt.Errorf("%w: the API answers %s: %s", ErrRefused, resp.Status, e.Error)
	}
	return c.buf.Bytes(), nil
}
