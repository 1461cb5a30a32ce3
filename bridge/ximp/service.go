package ximp

import (
	"strings"
	"unicode/utf8"

	"github.com/holdfast-mqtt/holdfast/bridge/ximp/packet"
)

// onService handles a request to a service.
func (c *conn) onService(sn uint64, r *packet.ServiceRequest, size int) {
	switch r.ServiceID {
	case packet.ServiceRoom:
		c.onRoom(sn, r.Request, size)
	case packet.ServiceGroup:
		c.onGroup(sn, r.Request)
	default:
		c.refuse(sn, packet.CodeParameter, "no such service")
	}
}

// onGroup refuses a request to the group service, which does not exist here. It uses that service's
// own answer, because after a general error clients would reconnect or wait.
func (c *conn) onGroup(sn uint64, raw []byte) {
	var up packet.GroupUp
	if packet.Decode(raw, &up) != nil {
		c.refuse(sn, packet.CodeParameter, packet.CodeParameter.String())
		return
	}
	down := packet.GroupDown{Result: 1, Payload: up.Payload, Reason: []byte("there are no groups")}
	c.put(answer(packet.IDService, sn, &packet.Response{
		Service: &packet.ServiceResponse{ServiceID: packet.ServiceGroup, Response: packet.Append(nil, &down)},
	}))
}

// isText reports whether s is allowed in a User Property: UTF-8 without NUL (v5 1.5.4).
func isText(s string) bool { return utf8.ValidString(s) && !strings.Contains(s, "\x00") }
