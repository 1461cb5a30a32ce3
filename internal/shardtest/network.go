package shardtest

import (
	"context"
	"errors"
	"net"
	"strings"
	"sync"

	"github.com/holdfast-mqtt/holdfast/cluster/link"
	"github.com/holdfast-mqtt/holdfast/cluster/shard"
	"github.com/holdfast-mqtt/holdfast/internal/memnet"
)

var errRefused = errors.New("connection refused")

// network is the shard.Network of one node.
type network struct {
	cluster *Cluster
	self    shard.Node
}

func (w network) Listen(service string) net.Listener {
	ln := &listener{conns: make(chan net.Conn), closed: make(chan struct{})}
	w.cluster.listeners.Store(w.self.Address+service, ln)
	return ln
}

func (w network) Dial(ctx context.Context, address, service string) (net.Conn, error) {
	found, ok := w.cluster.listeners.Load(address + service)
	if !ok {
		return nil, errRefused
	}
	ln := found.(*listener)
	near, far := memnet.Pipe()
	select {
	case ln.conns <- conn{far, w.self.Name}:
		return conn{near, strings.TrimSuffix(address, port)}, nil
	case <-ln.closed:
		return nil, errRefused
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

type listener struct {
	conns  chan net.Conn
	closed chan struct{}
	once   sync.Once
}

func (l *listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *listener) Close() error {
	l.once.Do(func() { close(l.closed) })
	return nil
}

func (l *listener) Addr() net.Addr { return memnet.Addr("node") }

// conn is a connection between two nodes.
type conn struct {
	net.Conn
	peer string
}

func (c conn) Peer() string { return c.peer }

// Version returns the version of the link protocol, as link.Conn does.
func (c conn) Version() int { return link.Current.Newest }
