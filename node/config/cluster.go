package config

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/holdfast-mqtt/holdfast/cluster/link"
	"github.com/holdfast-mqtt/holdfast/cluster/shard"
)

// maxNodes is placement.MaxMembers.
const maxNodes = 64

func defaultCluster() Cluster {
	return Cluster{Join: []string{}, Name: "holdfast", Shards: 16, Timeout: 1250 * time.Millisecond, RebuildAfter: 10 * time.Minute, MoveRate: 32 << 20}
}

// Seeds returns the addresses of Join, each once. An entry may have several, separated by commas.
func (c *Cluster) Seeds() []string {
	seeds := splitList(strings.Join(c.Join, ","), false)
	slices.Sort(seeds)
	return slices.Compact(seeds)
}

func (c *Cluster) check(f *faults, data string) {
	if c.Listen == "" {
		if len(c.Join) > 0 || c.Advertise != "" || c.Expect != 0 {
			f.add("cluster.listen", "a node of a cluster needs an address of its own: give --cluster HOST:7946")
		}
		return
	}
	within(f, "cluster.shards", c.Shards, 1, shard.Max)
	within(f, "cluster.timeout", c.Timeout, 250*time.Millisecond, time.Minute)
	within(f, "cluster.rebuild_after", c.RebuildAfter, time.Second, maxKeep)
	within(f, "cluster.move_rate", c.MoveRate, 1<<20, maxBytes)
	if c.Expect == 1 {
		f.add("cluster.expect", "a node never forms a cluster alone from a name that may stand for others: leave it out, and give its own address in --join")
	} else if c.Expect != 0 {
		within(f, "cluster.expect", c.Expect, 2, maxNodes)
	}
	const badName = "%q is not valid: use up to 63 letters, digits, dots, dashes and underscores"
	if c.Node != "" && !link.ValidName(c.Node) {
		f.add("cluster.node", badName, c.Node)
	}
	if !link.ValidName(c.Name) {
		f.add("cluster.name", badName, c.Name)
	}
	if data == InMemory {
		f.add("data", "a node of a cluster needs a data directory")
	}
	c.checkAddresses(f)
}

func (c *Cluster) checkAddresses(f *faults) {
	if len(c.Seeds()) == 0 {
		f.add("cluster.join", "list the cluster's first nodes with --join; for a cluster of one node that is its own address")
	}
	for _, seed := range c.Seeds() {
		if _, err := gossipHost(seed); err != nil {
			f.add("cluster.join", "%w", err)
		}
	}
	host, err := gossipHost(c.Listen)
	if err != nil {
		f.add("cluster.listen", "%w", err)
		return
	}
	if !isLoopback(host) && c.Certs == "" && !c.Plain {
		f.add("cluster.certs", "other machines can reach %q: run 'holdfast cluster certs' and give this node its directory with --cluster-certs, "+
			"or set --cluster-plain on a network that you trust", c.Listen)
	}
	host, err = gossipHost(cmp.Or(c.Advertise, c.Listen))
	if err != nil {
		f.add("cluster.advertise", "%w", err)
	} else if ip, _ := netip.ParseAddr(host); host == "" || ip.IsUnspecified() {
		f.add("cluster.advertise", "other nodes cannot call %q: give --cluster-advertise HOST:PORT", cmp.Or(c.Advertise, c.Listen))
	}
}

// gossipHost checks an address for gossip, and returns its host.
func gossipHost(address string) (string, error) {
	host, port, err := net.SplitHostPort(address)
	if n, _ := strconv.Atoi(port); err != nil || n < 1 || n > 65534 {
		return "", fmt.Errorf("%q is not HOST:PORT with a port from 1 to 65534, as in 10.0.0.1:7946", address)
	}
	return host, nil
}
