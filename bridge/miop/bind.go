package miop

import (
	"crypto/rand"
	"hash/fnv"
	"io"
	"strings"
	"time"

	"github.com/holdfast-mqtt/holdfast/bridge"
	"github.com/holdfast-mqtt/holdfast/bridge/miop/packet"
	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/broker/login"
)

// bind is a user of an app on a connection. It has a Session of its own and is that Session's Link.
type bind struct {
	// fixed once deliveries begin
	c         *conn
	proxy     *proxy // nil unless another shard has the Session; then session is nil
	appID     uint32
	keepAlive uint32 // t in seconds
	version   packet.Version
	layout    packet.Layout
	sum       uint16 // checksum of the Client Identifier, for message ids
	window    uint16 // maximum number of unacknowledged messages: the smaller one of the profile's and the broker's limits
	user      string // the part of u before the @
	deflate   bool   // the client inflates messages

	// owned by the loop
	watching bool // the window was full recently; see conn.look
	replaced bool // another bind of this connection replaces it
	gone     bool // it no longer belongs to the connection
	session  *broker.Session
	epoch    uint64
	rights   *login.Rights // nil if nothing needs to be checked
	acked    time.Duration // loop time of the last acknowledgement, while watching
	pace     *login.Pace   // limits how fast the client publishes, once paced; nil if there is no limit
	paced    bool          // few clients upload, so the others have no Pace
	ended    error         // reason why the broker ended it before the client got the answer to its bind

	// guarded by conn.mu
	inFlight int  // unacknowledged Msgs: 0 <= inFlight <= window
	watched  bool // the loop knows that the window was full
	dropped  bool // further deliveries are not remembered, because the Session is about to learn that the client is gone
}

// u returns the name of the bind: user@appid.
func (b *bind) u() string { return string(packet.AppendUser(nil, b.user, b.appID)) }

// find returns the bind of an appid, or nil.
func (c *conn) find(appID uint32) *bind {
	for _, b := range c.binds {
		if b.appID == appID {
			return b
		}
	}
	return nil
}

// drop removes a bind and its deliveries in flight from the connection.
func (c *conn) drop(b *bind) {
	b.gone = true
	kept := make([]*bind, 0, len(c.binds))
	for _, o := range c.binds {
		if o != b {
			kept = append(kept, o)
		}
	}
	c.binds = kept
	c.mu.Lock()
	defer c.mu.Unlock()
	b.dropped = true
	flights := c.flights[:0]
	for _, f := range c.flights {
		if f.bind != b {
			flights = append(flights, f)
		}
	}
	clear(c.flights[len(flights):])
	c.flights = flights
}

// clientIDOf returns the Client Identifier of a user.
func clientIDOf(user string) string { return "m:" + bridge.Escape(user) }

// besideID returns a new, unique Client Identifier for a Session beside that of clientID.
func besideID(clientID string) string { return clientID + ":" + strings.ToLower(rand.Text()) }

// sumOf returns a checksum that distinguishes Client Identifiers in message ids.
func sumOf(clientID string) uint16 {
	h := fnv.New32a()
	_, _ = io.WriteString(h, clientID)
	s := h.Sum32()
	return uint16(s ^ s>>16)
}

// messageID returns the id of a delivery. It is unique in the App and stays the same when the
// message is delivered again.
func (b *bind) messageID(d *broker.Delivery) uint64 {
	if d.Seq != 0 {
		return d.Seq<<16 | uint64(b.sum)
	}
	return b.c.ls.srv.cfg.MessageIDs.next()
}
