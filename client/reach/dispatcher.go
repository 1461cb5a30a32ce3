package reach

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
)

// dispatchedPort is the port of an address for which the dispatcher names none.
const dispatchedPort = "443"

// refresh asks the dispatcher, once in a round. Without an answer the remembered group stays.
func (d *Dialer) refresh(ctx context.Context, r *round) error {
	d.mu.Lock()
	needless := r.asked || d.cfg.Dispatcher == ""
	r.asked = true
	timeout := d.cfg.Timeout
	if r.network.Good.Host != "" && !r.again { // a dead dispatcher must not hold up a client that knows the way
		timeout = min(timeout, groupHeadStart)
	}
	d.mu.Unlock()
	if needless {
		return nil
	}
	bounded, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	group, err := d.ask(bounded)
	if err != nil {
		err = fmt.Errorf("ask the dispatcher: %w", err)
		if ctx.Err() == nil {
			d.cfg.OnError(err)
		}
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	r.network.Group = group
	return nil
}

func (d *Dialer) ask(ctx context.Context) ([]address, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, d.cfg.Dispatcher, nil)
	if err != nil {
		return nil, err
	}
	t := &http.Transport{
		DialContext: d.cfg.DialContext, TLSClientConfig: d.cfg.TLS.Clone(), TLSHandshakeTimeout: d.cfg.Timeout,
		DisableKeepAlives: true, MaxResponseHeaderBytes: maxAnswer,
	}
	defer t.CloseIdleConnections()
	if c := t.TLSClientConfig; c != nil {
		c.ServerName, c.NextProtos = "", nil // these are the broker's
	}
	web := http.Client{Transport: t, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	resp, err := web.Do(req)
	if e, ok := errors.AsType[*url.Error](err); ok {
		err = e.Err // without the URL, which may hold a token
	}
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	if code := resp.StatusCode; code >= http.StatusBadRequest && code != http.StatusNetworkAuthenticationRequired {
		return nil, fmt.Errorf("status %d", code)
	}
	var answer struct {
		Errno        int
		Errmsg, Data string
	}
	body, err := io.ReadAll(io.LimitReader(resp.Body, maxAnswer))
	if err != nil {
		return nil, err
	}
	if json.Unmarshal(body, &answer) != nil {
		return nil, ErrCaptivePortal
	}
	group := d.groups[0][0].elsewhere(strings.Split(answer.Data, ";"), dispatchedPort)
	if answer.Errno != 0 || len(group) == 0 {
		return nil, fmt.Errorf("no address in its answer: errno %d, %.100q", answer.Errno, answer.Errmsg)
	}
	return group, nil
}
