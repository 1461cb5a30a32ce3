package cluster

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"syscall"
	"time"

	"github.com/holdfast-mqtt/holdfast/cluster/link"
	"github.com/holdfast-mqtt/holdfast/cluster/shard"
)

// followEvery is how often a node looks up the name that it advertises.
const followEvery = 2 * time.Second

const portAdvice = "%w: a node needs the port of --cluster and the one after it, on an address of its machine"

// errOwnName means that the ports cannot be opened yet. The name of a new machine often gets into DNS after its start.
var errOwnName = errors.New("this node waits for its own name")

// openPorts opens the ports of the links and the gossip. If the error wraps errOwnName, none is open.
func (c *Cluster) openPorts(ctx context.Context) error {
	unresolved := func(address string) error {
		return fmt.Errorf("%w: %s does not resolve; check --cluster and --cluster-advertise", errOwnName, address)
	}
	public, err := lookUp(ctx, c.cfg.Advertise)
	if err != nil {
		return unresolved(c.cfg.Advertise)
	}
	listen := c.cfg.Listen
	if host, _, _ := net.SplitHostPort(listen); host == "" {
		listen = "0.0.0.0" + listen
	}
	own, err := lookUp(ctx, listen)
	if err != nil {
		return unresolved(listen)
	}
	err = c.network.Bind(linkAddress(own[0].String()))
	if errors.Is(err, syscall.EADDRNOTAVAIL) && isName(listen) { // DNS may still have the address of an earlier run
		return fmt.Errorf("%w: %s resolves to %s, which is not an address of this machine", errOwnName, listen, own[0].Addr())
	}
	if err == nil {
		err = c.gossip.open(own[0], public[0])
	}
	if err != nil {
		return fmt.Errorf(portAdvice, err)
	}
	return nil
}

func isName(address string) bool {
	_, err := netip.ParseAddrPort(address)
	return err != nil
}

// awaitPorts opens the ports if Open could not.
func (c *Cluster) awaitPorts() error {
	if _, open := c.gossip.advertised(); open {
		return nil
	}
	return c.keepTrying(func(time.Duration) error { return c.openPorts(c.ctx) }, func(err error) bool { return !errors.Is(err, errOwnName) })
}

// followOwnName keeps the IP address in the gossip one of those of the advertised name. After a restart at another
// address, DNS may give the old one for a while.
func (c *Cluster) followOwnName() {
	for isName(c.cfg.Advertise) && c.pause(followEvery) {
		told, _ := c.gossip.advertised()
		if now, err := lookUp(c.ctx, c.cfg.Advertise); err == nil && !slices.Contains(now, told) {
			if err := c.gossip.move(now[0]); err != nil {
				c.fail(fmt.Errorf(portAdvice, err))
				return
			}
		}
	}
}

// memberLinks is a Network that refuses a link to a member's address if another node answers there. DNS may still give
// an address that has gone to that node, and the link would stay after DNS has been corrected.
type memberLinks struct {
	*link.Network
	nodes func() []shard.Node
}

// Dial implements [shard.Network].
func (l memberLinks) Dial(ctx context.Context, address, service string) (net.Conn, error) {
	conn, err := l.Network.Dial(ctx, address, service)
	if err != nil {
		return nil, err
	}
	expected := slices.DeleteFunc(l.nodes(), func(n shard.Node) bool { return n.Address != address })
	if len(expected) > 0 && !slices.Contains(expected, shard.Node{Name: shard.PeerOf(conn), Address: address}) {
		_ = conn.Close()
		return nil, fmt.Errorf("another node is at %s", address)
	}
	return conn, nil
}
