package ximp

import (
	"time"

	"github.com/holdfast-mqtt/holdfast/broker/login"
	"github.com/holdfast-mqtt/holdfast/broker/netloop"
	"github.com/holdfast-mqtt/holdfast/broker/refusal"
)

const (
	// logoutWait is how long a client may take to close the connection after its logout.
	logoutWait = 10 * time.Second
	// quietTime is the time after the login in which no doorbell is rung for an inbox that was not
	// pulled, because clients pull by themselves then.
	quietTime = 2 * time.Second
	// gatherTime is how long room messages are collected before they are sent together.
	gatherTime = 100 * time.Millisecond
)

// arm sets the timer for the next deadline.
func (c *conn) arm() {
	at := c.heard + c.patience
	earlier := func(t time.Duration) {
		if t > 0 && t < at {
			at = t
		}
	}
	switch c.state {
	case closed:
		return
	case deciding:
		at = c.heard + c.ls.srv.cfg.LoginTimeout
		if n := c.pending; n != nil && n.until > 0 {
			at = n.until
		}
	case loggedIn:
		earlier(c.bellsDue())
		earlier(c.roomsDue())
		if r := c.rare; r != nil {
			earlier(r.pace.Until())
			if len(r.waiting) > 0 {
				earlier(r.waiting[0].until)
			}
		}
		earlier(c.rights.Expires())
	}
	if at == c.armed {
		return
	}
	c.armed = at
	if at == 0 {
		c.nc.SetTimer(0)
		return
	}
	c.nc.SetTimer(max(at-c.nc.Now(), 1))
}

// OnTimer implements netloop.Handler.
func (c *conn) OnTimer(nc *netloop.Conn) {
	c.armed = 0
	now := nc.Now()
	switch c.state {
	case deciding:
		switch n := c.pending; {
		case n.until == 0 && c.heard+c.ls.srv.cfg.LoginTimeout <= now:
			c.timeOut()
			return
		case n.until > 0 && n.until <= now:
			c.heard = now
			c.enter()
		}
		c.arm()
		return
	case loggedIn:
		if c.ls.front.Expired(c, c.rights, now) {
			c.close(login.ErrExpired)
			return
		}
		if c.rare != nil && c.rare.pace.Resume(now) {
			if c.heard = now; c.asking == 0 {
				nc.ResumeRead()
			}
		}
	}
	if nc.Paused() { // we have stopped reading, so silence proves nothing
		c.heard = now
	}
	if c.heard+c.patience <= now {
		c.timeOut()
		return
	}
	if c.state == loggedIn {
		c.expireJoins(now)
		c.attend()
	}
	c.arm()
}

// timeOut closes the connection because its time is up.
func (c *conn) timeOut() {
	count(&c.ls.srv.stats.timeouts)
	err := c.silenceError()
	if c.state <= loggedIn { // clients that have logged out or are moving know that the connection ends
		c.tell(refusal.Timeout, "", err.Error())
	}
	c.close(err)
}

// silenceError returns the reason for closing a silent connection.
func (c *conn) silenceError() error {
	switch c.state {
	case awaitInit, awaitLogin, deciding:
		return errLoginTimeout
	case loggedOut, moving:
		return errLoggedOut
	}
	return errSilent
}
