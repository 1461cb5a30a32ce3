package ximp

import (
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
