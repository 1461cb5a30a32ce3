// Package link connects the nodes of a cluster. It implements [shard.Network] with one TCP connection for
// each Dial, so that a slow service holds up no other.
//
// A connection begins with these steps. They are the same in all versions:
//
//  1. Each side sends four bytes: "HFLT" if it has a certificate, "HFLP" if not. They must agree.
//  2. With certificates, TLS 1.3 follows. Both sides show one that the cluster's CA has signed.
//  3. The caller sends a hello: two bytes of length, big-endian, and up to 4096 bytes of JSON.
//  4. The other side answers with its own hello, which has the reason if it refuses.
//
// Unknown fields of a hello are ignored. All further bytes belong to the service.
package link

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker/metric"
)

const (
	greetTimeout = 5 * time.Second
	cutTimeout   = 10 * time.Second // a connection ends when the peer has taken nothing for this long
)

var keepAlive = net.KeepAliveConfig{Enable: true, Idle: cutTimeout / 2, Interval: time.Second, Count: 5}

// ErrNoService means that the other node runs, but nobody there listens to the service.
var ErrNoService = errors.New("the node does not offer this service now")

// Config configures a Network. Only Node and Listen are required.
type Config struct {
	Node   string // this node's name
	Listen string // HOST:PORT; port 0 is any free port. Only Open uses it

	// Nodes that differ in one of these refuse each other.
	Cluster string
	Shards  int
	Key     []byte // of the gossip; only a hash of it is sent

	// Versions are those that this node speaks. The zero value means Current.
	Versions Versions
	// Credentials returns the certificates for a new connection. nil means cleartext.
	Credentials func() *Credentials
	// Log is told of refusals; nil discards them.
	Log *slog.Logger
}

// Network is a node's end of all its links. It is safe for concurrent use.
type Network struct {
	cfg      Config
	refusals refusals
	done     chan struct{}
	running  sync.WaitGroup

	mu        sync.Mutex   // guards the rest
	socket    net.Listener // nil until Bind
	clusterID string
	services  map[string]*listener
	open      map[*conn]struct{} // nil after Close
	greeting  map[string]int     // accepted connections that no service has yet, by host
}

// Open is New and Bind.
func Open(cfg Config) (*Network, error) {
	n := New(cfg)
	if err := n.Bind(cfg.Listen); err != nil {
		return nil, err
	}
	return n, nil
}

// New returns a Network that has no port yet. The caller must close it.
func New(cfg Config) *Network {
	cfg.Versions = cmp.Or(cfg.Versions, Current)
	cfg.Log = cmp.Or(cfg.Log, slog.New(slog.DiscardHandler))
	return &Network{
		cfg: cfg, refusals: refusals{log: cfg.Log}, done: make(chan struct{}),
		services: make(map[string]*listener), open: make(map[*conn]struct{}), greeting: make(map[string]int),
	}
}

// Bind opens the port. It must not be called again after it has succeeded, nor during or after Close.
func (n *Network) Bind(address string) error {
	lc := net.ListenConfig{KeepAliveConfig: keepAlive, Control: limitSilence}
	lc.SetMultipathTCP(false) // it lacks the option that limitSilence sets
	socket, err := lc.Listen(context.Background(), "tcp", address)
	if err != nil {
		return err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.socket = socket
	n.running.Go(func() { n.accept(socket) })
	return nil
}

// Address returns the HOST:PORT on which the Network listens.
func (n *Network) Address() string { return n.addr().String() }

func (n *Network) addr() net.Addr {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.socket == nil {
		return new(net.TCPAddr)
	}
	return n.socket.Addr()
}

// Belong sets the identifier that the cluster got when it was formed. From then on the Network refuses nodes
// that have another one.
func (n *Network) Belong(clusterID string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.clusterID = clusterID
}

// Dial connects to a service. A name in address is looked up each time. ctx only limits the call, which takes
// 5 s at most. The error wraps a *Refusal if the nodes do not belong together, or ErrNoService.
func (n *Network) Dial(ctx context.Context, address, service string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, greetTimeout)
	defer cancel()
	d := net.Dialer{KeepAliveConfig: keepAlive, Control: limitSilence}
	socket, err := d.DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	c, err := n.track(socket)
	if err != nil {
		return nil, err
	}
	stop := context.AfterFunc(ctx, func() { _ = c.Close() })
	err = n.call(c, service)
	if !stop() {
		err = ctx.Err()
	}
	if err != nil {
		_ = c.Close()
		n.refusals.note(address, err)
		return nil, fmt.Errorf("link to %s: %w", address, err)
	}
	return c, nil
}

// Close closes the port, all listeners and all connections.
func (n *Network) Close() (err error) {
	n.mu.Lock()
	socket, open := n.socket, n.open
	n.open = nil
	n.mu.Unlock()
	if open == nil {
		return nil
	}
	close(n.done)
	if socket != nil {
		err = socket.Close()
	}
	for c := range open {
		_ = c.Close()
	}
	n.running.Wait()
	return err
}

// Measure implements [metric.Source].
func (n *Network) Measure(s *metric.Set) {
	n.mu.Lock()
	defer n.mu.Unlock()
	s.Gauge("cluster_links", "Open connections between this node and the nodes of its cluster.").Add(float64(len(n.open)))
	s.Counter("cluster_links_refused_total", "Connections between nodes that either side has refused.").Count(n.refusals.count.Load())
}

// conn is a connection of a Network.
type conn struct {
	net.Conn // socket, or TLS on it
	socket   net.Conn
	network  *Network
	peer     string
	version  int
}

// track makes sure that socket is closed with the Network.
func (n *Network) track(socket net.Conn) (*conn, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.open == nil {
		_ = socket.Close()
		return nil, net.ErrClosed
	}
	c := &conn{Conn: socket, socket: socket, network: n}
	n.open[c] = struct{}{}
	return c, nil
}

// Peer returns the name of the other node.
func (c *conn) Peer() string { return c.peer }

// Version returns the newest version that both nodes speak.
func (c *conn) Version() int { return c.version }

// AllowPauses keeps the connection while the peer does not read, for longer than cutTimeout, too. The caller
// must set deadlines for its writes.
func (c *conn) AllowPauses() {
	if raw, err := c.socket.(*net.TCPConn).SyscallConn(); err == nil {
		_ = setSilence(raw, 0) // Write reports a closed socket
	}
}

// Close sends no TLS alert, because that would wait for a peer that does not read.
func (c *conn) Close() error {
	c.network.mu.Lock()
	delete(c.network.open, c)
	c.network.mu.Unlock()
	return c.socket.Close()
}
