package ximp

import (
	"errors"
	"sync"
	"time"

	"github.com/holdfast-mqtt/holdfast/bridge/ximp/packet"
	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/broker/netloop"
)

// Two clients with the same user, platform and device would take over each other's Session for
// ever, because each reconnects as soon as it has lost it. From the fifth takeover within a minute
// on, a login is delayed.
const (
	takeoversFree = 5
	takeoverSpan  = time.Minute
	takeoverWait  = 30 * time.Second
	maxTakeovers  = 4096 // maximum number of remembered Sessions
)

type sessionKey struct{ app, clientID string }

// takeovers remembers which Sessions were taken over recently.
type takeovers struct {
	mu    sync.Mutex
	since time.Duration // start of the younger of the two generations
	young map[sessionKey]takeoverCount
	old   map[sessionKey]takeoverCount
}

type takeoverCount struct {
	n     int
	first time.Duration
}

// note counts a takeover. Old ones are forgotten with their generation after takeoverSpan. If there
// are too many, all are forgotten.
func (t *takeovers) note(app, clientID string, now time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.young == nil || now-t.since >= takeoverSpan || len(t.young) >= maxTakeovers {
		t.old, t.young, t.since = t.young, make(map[sessionKey]takeoverCount), now
	}
	k := sessionKey{app, clientID}
	e, ok := t.young[k]
	if !ok {
		e = t.old[k]
	}
	if e.n == 0 || now-e.first >= takeoverSpan {
		e = takeoverCount{first: now}
	}
	e.n++
	t.young[k] = e
}

// wait returns how long a login must wait. 0 means not at all.
func (t *takeovers) wait(app, clientID string, now time.Duration) time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	k := sessionKey{app, clientID}
	e, ok := t.young[k]
	if !ok {
		e = t.old[k]
	}
	if e.n < takeoversFree || now-e.first >= takeoverSpan {
		return 0
	}
	return takeoverWait
}

// Lags implements broker.Lagger.
func (c *conn) Lags() bool { return c.nc.Lags() }

// FinishInput implements broker.InputFinisher.
func (c *conn) FinishInput(done func()) {
	if !c.nc.Loop().PostFunc(func() { c.nc.CatchUp(func() bool { return c.asking > 0 }, done) }) {
		go done() // the loop has stopped
	}
}

// End implements broker.Link.
func (c *conn) End(reason error) {
	c.loseRooms(reason)
	c.nc.Loop().PostFunc(func() { c.end(reason) })
}

// end closes the connection for a reason other than the client's latest packet.
func (c *conn) end(reason error) {
	if errors.Is(reason, broker.ErrTakenOver) && c.session != nil {
		c.ls.srv.takeovers.note(c.session.App().Name(), c.session.ClientID(), c.nc.Now())
	}
	if c.state == closed {
		return
	}
	if code := endCode(reason); code != 0 && (c.state == loggedIn || c.state == moving) {
		c.put(packet.Refuse(0, code, code.String()))
		count(&c.ls.srv.stats.refused)
	}
	c.close(reason)
}

// endCode returns the error code for the client, or 0 if it gets none.
func endCode(reason error) packet.Code {
	switch {
	case errors.Is(reason, broker.ErrTakenOver):
		return packet.CodeElsewhere
	case errors.Is(reason, broker.ErrSlowConsumer), errors.Is(reason, broker.ErrNeverAcknowledges), errors.Is(reason, broker.ErrQuotaExceeded):
		return packet.CodeOverloaded
	}
	return 0
}

// move asks the client to connect elsewhere, because the node is shutting down. Web pages do not
// know that notification. They come back after a close status that says that the server is going
// away.
func (c *conn) move(nc *netloop.Conn) {
	if c.state != loggedIn || c.web {
		c.close(netloop.ErrShutdown)
		return
	}
	cfg := &c.ls.srv.cfg
	n := &packet.ReConnect{}
	for i, a := range cfg.Elsewhere {
		if i == 0 {
			n.IP = []byte(a)
			continue
		}
		n.MoreIPs = append(n.MoreIPs, []byte(a))
	}
	if cfg.ElsewherePort != 0 {
		n.Port = packet.Some(uint32(cfg.ElsewherePort))
	}
	c.notify("", c.user, &packet.Notify{ReConnect: n}, packet.IDReConnect)
	c.state, c.heard, c.patience = moving, nc.Now(), cfg.DrainWait
	nc.ResumeRead() // so that the client's own close is noticed, and the wait ends
	c.arm()
}
