// Package seat is what the fronts of all protocols know of a cluster.
//
// There a connection begins at a front in the lobby, which has no Sessions. As soon as the client has
// named itself, that front calls Move. A front at the client's home then gets all input once more, from
// the first byte, and calls Stay before it asks for the Session.
package seat

import (
	"errors"

	"github.com/holdfast-mqtt/holdfast/broker/netloop"
)

// Reasons for refusing a client.
var (
	ErrNoHome    = errors.New("no node that serves the client's shard can be reached: see holdfast nodes")
	ErrElsewhere = errors.New("its Client Identifier belongs to another shard than the one that has begun to serve the connection")
)

// Seat is the place of a connection at one front. Only the connection's loop may use it.
type Seat interface {
	// Lobby reports whether the front must call Move, and not authenticate the client.
	Lobby() bool
	// Repeats reports whether the lobby has already counted and answered the packets up to the one in
	// which the client names itself.
	Repeats() bool
	// Owns reports whether the front's Broker is the home of a Client Identifier.
	Owns(clientID string) bool
	// Move takes the connection to the home of clientID, or to any if that is empty. The front must have
	// sent nothing since the client named itself. It must forget the connection, and gets no further
	// call. If Move returns false, the front keeps it and refuses the client because of ErrNoHome.
	Move(clientID string) bool
	// Stay says that Move will not be called.
	Stay()
	// Direct returns the host:port at which the client would reach this front without being passed on.
	// It is empty if there is none, or if the client is there already.
	Direct() string
}

// Of returns the Seat of a connection.
func Of(nc *netloop.Conn) Seat {
	if s, ok := nc.Handler().(Seat); ok {
		return s
	}
	return alone{}
}

// Invent calls random until it returns a Client Identifier that s owns. s must not be in the lobby.
func Invent(s Seat, random func() string) string {
	for {
		if id := random(); s.Owns(id) {
			return id
		}
	}
}

// alone is the Seat on a single node.
type alone struct{}

func (alone) Lobby() bool      { return false }
func (alone) Repeats() bool    { return false }
func (alone) Owns(string) bool { return true }
func (alone) Move(string) bool { return false }
func (alone) Stay()            {}
func (alone) Direct() string   { return "" }
