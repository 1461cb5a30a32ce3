// Package usagetest connects the usage Tables of several nodes in memory, for tests in a synctest bubble.
package usagetest

import (
	"context"
	"fmt"
	"maps"
	"net"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/holdfast-mqtt/holdfast/internal/memnet"
	"github.com/holdfast-mqtt/holdfast/internal/usage"
)

// Cluster is a set of members, named n0, n1 and so on.
type Cluster struct {
	t       *testing.T
	members map[string]string

	mu        sync.Mutex
	listeners map[string]*memnet.Listener
}

// New returns a Cluster in which no node runs yet.
func New(t *testing.T, nodes int) *Cluster {
	c := &Cluster{t: t, members: make(map[string]string), listeners: make(map[string]*memnet.Listener)}
	for i := range nodes {
		c.members[fmt.Sprint("n", i)] = fmt.Sprint("n", i)
	}
	return c
}

// Tables returns the Tables of nodes that are connected with each other until the test ends.
func Tables(t *testing.T, nodes int) (tables []*usage.Table) {
	c := New(t, nodes)
	for name := range c.members {
		c.Listen(name)
	}
	for i := range nodes {
		table, _ := c.Start(fmt.Sprint("n", i))
		tables = append(tables, table)
	}
	synctest.Wait()
	return tables
}

// Listen returns the listener of a node, and opens it if necessary.
func (c *Cluster) Listen(name string) *memnet.Listener {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.listeners[name] == nil {
		c.listeners[name] = memnet.Listen(name)
	}
	return c.listeners[name]
}

// Dial connects to a node, and says that the caller is from.
func (c *Cluster) Dial(ctx context.Context, from, to string) (net.Conn, error) {
	c.mu.Lock()
	l := c.listeners[to]
	c.mu.Unlock()
	if l == nil {
		return nil, net.ErrClosed
	}
	conn, err := l.Dial(ctx)
	if err != nil {
		return nil, err
	}
	_, err = conn.Write([]byte(from + "\n"))
	return conn, err
}

// Start runs a node with an empty Table, until stop is called or the test ends.
func (c *Cluster) Start(name string) (table *usage.Table, stop func()) {
	peers := maps.Clone(c.members)
	delete(peers, name)
	network := usage.Network{
		Listener: c.Listen(name),
		Peers:    func() map[string]string { return peers },
		Dial:     func(ctx context.Context, to string) (net.Conn, error) { return c.Dial(ctx, name, to) },
		PeerOf: func(conn net.Conn) (from string) {
			_, _ = fmt.Fscanln(conn, &from) // an empty name is no member
			return from
		},
	}
	table = usage.New()
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { table.Run(ctx, network) })
	stop = sync.OnceFunc(func() {
		cancel()
		running.Wait()
		c.mu.Lock()
		defer c.mu.Unlock()
		delete(c.listeners, name)
	})
	c.t.Cleanup(stop)
	return table, stop
}
