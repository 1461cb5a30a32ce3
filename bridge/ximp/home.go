package ximp

import (
	"context"

	"github.com/holdfast-mqtt/holdfast/bridge/ximp/packet"
	"github.com/holdfast-mqtt/holdfast/broker/refusal"
	"github.com/holdfast-mqtt/holdfast/internal/seat"
)

// In a cluster, the user in InitLogin decides which shard serves a connection.

// stays reports whether this front answers the InitLogin sn. If not, the client has been dealt with.
func (c *conn) stays(sn uint64) bool {
	switch s := seat.Of(c.nc); {
	case !s.Lobby():
		s.Stay() // no other front would know the nonce
		return true
	case s.Move(clientIDOf(c.user, "", "")):
		c.state = closed
	default:
		c.tell(refusal.Other, "", seat.ErrNoHome.Error())
		c.sayLater(sn)
	}
	return false
}

// atHome refuses a client for which an authenticator has named a Client Identifier of another shard.
func (c *conn) atHome(n *pendingLogin) bool {
	if seat.Of(c.nc).Owns(n.Request.ClientID) {
		return true
	}
	c.tell(refusal.Other, "", seat.ErrElsewhere.Error())
	c.answerError(n.sn, packet.CodeRefused, "the session belongs to another shard")
	return false
}

// askPeers runs work outside the loop, and what it returns on the loop, to answer the request sn.
func (c *conn) askPeers(sn uint64, work func(context.Context) (finish func())) {
	started := c.ls.srv.cfg.Peers.Go(func(ctx context.Context) {
		finish := work(ctx)
		c.Post(func() {
			if c.state != closed {
				finish()
				c.resume()
			}
		})
	})
	if !started {
		c.tell(refusal.Overload, "", "too many clients wait for answers of other shards")
		c.answerError(sn, packet.CodeService, "try again later")
		return
	}
	c.pause()
}

// pause makes the client's later packets wait while an answer waits for other shards, so that all take effect in order.
func (c *conn) pause() {
	c.asking++
	c.nc.PauseRead()
}

// resume undoes one pause.
func (c *conn) resume() {
	if c.asking--; c.asking == 0 && (c.rare == nil || c.rare.pace.Until() == 0 || c.state != loggedIn) {
		c.nc.ResumeRead()
	}
}
