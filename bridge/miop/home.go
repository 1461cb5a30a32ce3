package miop

import (
	"github.com/holdfast-mqtt/holdfast/bridge/miop/packet"
	"github.com/holdfast-mqtt/holdfast/broker/refusal"
	"github.com/holdfast-mqtt/holdfast/internal/seat"
)

// In a cluster, the first bind decides which shard serves a connection. proxy.go deals with later binds
// of other shards.

// repeats reports whether another front has counted and answered the frame that is being handled.
func (c *conn) repeats() bool { return c.tried == 0 && seat.Of(c.nc).Repeats() }

// leavesLobby reports whether the front has no Sessions, and has therefore passed the connection on. An
// encrypted bind goes to any shard, which finds out whose it is.
func (c *conn) leavesLobby(j *joining) bool {
	lobby := seat.Of(c.nc).Lobby()
	if lobby {
		c.moveHome(j, j.Request.ClientID)
	}
	return lobby
}

// moveHome gives the connection to the home of clientID, or closes it.
func (c *conn) moveHome(j *joining, clientID string) {
	if seat.Of(c.nc).Move(clientID) {
		c.state = closed
		return
	}
	c.ls.front.Tell(j, refusal.Other, "", seat.ErrNoHome.Error())
	c.close(seat.ErrNoHome) // any answer but 0 would make it give up for good
}

// stays reports whether a bind gets its Session here. If not, it has been dealt with.
func (c *conn) stays(j *joining, clientID string) bool {
	switch s := seat.Of(c.nc); {
	case s.Owns(clientID):
		s.Stay()
		return true
	case c.tried == 1:
		c.moveHome(j, clientID)
	case c.proxies != nil:
		c.bindElsewhere(j, clientID)
	default:
		c.refuseElsewhere(j)
	}
	return false
}

// refuseElsewhere refuses a bind that cannot be passed on to its shard.
func (c *conn) refuseElsewhere(j *joining) {
	c.ls.front.Tell(j, refusal.Other, "", seat.ErrElsewhere.Error())
	if c.inner || len(c.binds) == 0 || len(c.binds) == 1 && c.find(j.appID) != nil { // the user changes: a new connection will do
		c.close(seat.ErrElsewhere)
		return
	}
	count(&c.ls.srv.stats.refused) // the other binds go on
	c.putAck(j, packet.AnswerNotAllowed)
	c.joining = nil
	c.readOn()
}
