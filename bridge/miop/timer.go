package miop

import (
	"errors"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker/login"
	"github.com/holdfast-mqtt/holdfast/broker/netloop"
	"github.com/holdfast-mqtt/holdfast/broker/refusal"
)

// patience returns how long a client may be silent if it has announced t seconds in its bind: one
// and a half times t, and a reserve.
func patience(t uint32) time.Duration {
	t = min(max(t, keepAliveMin), keepAliveMax)
	return time.Duration(t)*time.Second*3/2 + keepAliveReserve
}

// silence returns how long the connection may be silent. The bind with the longest time decides. 0
// means that there is no limit, because another one applies.
func (c *conn) silence() time.Duration {
	most := time.Duration(0)
	for _, b := range c.binds {
		most = max(most, patience(b.keepAlive))
	}
	return most
}

// due returns the next deadline of the connection in loop time, and the error with which the
// connection is then closed. A nil error does not close it. at is 0 if there is no deadline.
func (c *conn) due() (at time.Duration, err error) {
	sooner := func(t time.Duration, why error) {
		if at == 0 || t < at {
			at, err = t, why
		}
	}
	cfg := &c.ls.srv.cfg
	if c.state == awaitFrame {
		sooner(c.opened+cfg.FrameTimeout, errFrameTimeout)
	}
	switch {
	case c.inner: // the outer front sees to that
	case len(c.binds) == 0:
		sooner(c.opened+cfg.BindTimeout, errBindTimeout)
	default:
		sooner(c.heard+c.silence(), errKeepAlive)
	}
	if at := c.slowed.Until(); at != 0 {
		sooner(at, nil)
	}
	for _, b := range c.binds {
		if b.watching {
			sooner(b.acked+cfg.AckTimeout, errUnacknowledged)
		}
		if at := b.rights.Expires(); at != 0 {
			sooner(at, login.ErrExpired)
		}
	}
	return at, err
}

// armTimer sets the timer for the next deadline.
func (c *conn) armTimer() {
	if at, _ := c.due(); at != 0 {
		c.nc.SetTimer(max(at-c.nc.Now(), 1))
	}
}

// OnTimer implements netloop.Handler.
func (c *conn) OnTimer(nc *netloop.Conn) {
	if c.state == closed {
		return
	}
	now := nc.Now()
	if nc.Paused() { // we have stopped reading, so silence proves nothing
		c.heard = now
		for _, b := range c.binds {
			b.acked = now
		}
	}
	if c.slowed.Resume(now) {
		c.slowed = nil
		nc.ResumeRead()
	}
	c.look(now)
	at, err := c.due()
	if at > now || at == 0 {
		c.armTimer()
		return
	}
	st := &c.ls.srv.stats
	switch {
	case errors.Is(err, errUnacknowledged):
		count(&st.unacknowledged)
		c.tell(refusal.Slow, whySilent)
	case errors.Is(err, login.ErrExpired):
		for _, b := range c.binds {
			if c.ls.front.Expired(b, b.rights, now) {
				break
			}
		}
	default:
		count(&st.timeouts)
		c.tell(refusal.Timeout, err.Error())
	}
	c.close(err)
}

// look stops watching binds whose windows are no longer full. It also frees memory that an idle
// connection does not need.
func (c *conn) look(now time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, b := range c.binds {
		if (b.watched || b.watching) && b.inFlight < int(b.window) { // the watchTask may have run late
			b.watched, b.watching = false, false
		}
	}
	if len(c.flights) == 0 {
		c.flights = nil
	}
	if len(c.settling) == 0 {
		c.settling = nil
	}
}

var (
	errFrameTimeout   = errors.New("no frame arrived in time")
	errBindTimeout    = errors.New("no user was bound in time")
	errKeepAlive      = errors.New("client is silent")
	errUnacknowledged = errors.New("client acknowledges nothing")
)
