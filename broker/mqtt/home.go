package mqtt

import (
	"errors"
	"slices"

	"github.com/holdfast-mqtt/holdfast/broker/mqtt/packet"
	"github.com/holdfast-mqtt/holdfast/broker/refusal"
	"github.com/holdfast-mqtt/holdfast/internal/seat"
)

// How a client gets to the home of its Session in a cluster.

// wantsRedirect is the User Property in CONNECT with which a client says that it follows a Server
// Reference. Most do not, and MQTT has no flag for it.
var wantsRedirect = packet.UserProperty{Key: "redirect", Value: "true"}

var errRedirected = errors.New("client was told to connect to the node that has its Session")

// moveHome gives the connection to the home of clientID, or refuses the client.
func (c *conn) moveHome(clientID string) {
	if seat.Of(c.nc).Move(clientID) {
		c.state = closed
		return
	}
	c.unavailable(seat.ErrNoHome)
}

func (c *conn) unavailable(why error) {
	c.tell(refusal.Other, "", why.Error())
	c.refuse(packet.ServerUnavailable)
	c.close(why, 0)
}

// stays reports whether an authenticated client gets its Session here. If not, it has been dealt with.
func (c *conn) stays(l *pendingLogin, clientID string) bool {
	switch s := seat.Of(c.nc); {
	case !s.Owns(clientID) && l.challenged: // another front would ask other questions
		c.unavailable(seat.ErrElsewhere)
	case !s.Owns(clientID):
		c.moveHome(clientID)
	case s.Direct() != "" && slices.Contains(l.connect.UserProperties, wantsRedirect):
		count(&c.ls.srv.stats.refused)
		answer := &packet.ConnAck{Reason: packet.UseAnotherServer, ServerReference: s.Direct()} // v5 4.11
		c.put(packet.AppendConnAck(c.controlBuf(), c.version, answer, c.maxPacket))
		c.close(errRedirected, 0)
	default:
		s.Stay()
		return true
	}
	return false
}
