package shard

import (
	"context"
	"net"

	"github.com/holdfast-mqtt/holdfast/broker"
)

// Tenure is the time for which this node leads a shard.
type Tenure struct {
	Shard int
	// Term is larger than that of every earlier Tenure of the shard, on any node.
	Term uint64
	// Store has all that earlier Tenures have committed. A Commit succeeds when a majority has the write on
	// disk. Once leadership is lost, all calls fail promptly. Whoever made the Tenure closes the Store.
	Store broker.ValueStore
	// Holds reports whether it is certain that no later Tenure has begun, even if the process has just been
	// frozen for a minute. Once false it stays false, and the Tenure ends. It costs a reading of the clock,
	// and is safe for concurrent use.
	Holds func() bool
	// Loaded must be called once, when clients can reach the shard. Until then operators see it as loading.
	Loaded func()
}

// ServeFunc serves a shard until ctx ends, and returns when it no longer uses the Store. If t.Holds is
// still true when ctx ends, the shard is handed over in good order, and the Store works until the function
// has returned. If it returns earlier, the node gives up the leadership.
type ServeFunc func(ctx context.Context, t Tenure) error

// Node is a member of the cluster.
type Node struct {
	Name    string
	Address string // host:port of its links
}

// Leader says who serves a shard. The zero value means nobody, as far as this node knows.
type Leader struct {
	Node
	Term uint64
}

// Network connects the nodes. Each part of the cluster has connections of its own, told apart by the name
// of a service. Both ends of a connection have proved that they belong to the cluster. It is safe for
// concurrent use.
type Network interface {
	// Dial connects to a service of the node with that Address, which may be this node.
	Dial(ctx context.Context, address, service string) (net.Conn, error)
	// Listen returns the connections to a service. After Close, it may be called again.
	Listen(service string) net.Listener
}

// PeerOf returns the name of the node at the other end of a connection of a Network.
func PeerOf(c net.Conn) string {
	if p, ok := c.(interface{ Peer() string }); ok {
		return p.Peer()
	}
	return c.RemoteAddr().String()
}
