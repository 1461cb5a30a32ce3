package node

import (
	"context"
	"log/slog"
	"net"
	"runtime/metrics"
	"strconv"
	"strings"
	"time"

	"github.com/holdfast-mqtt/holdfast/center"
	"github.com/holdfast-mqtt/holdfast/cluster/shard"
	"github.com/holdfast-mqtt/holdfast/internal/usage"
)

// usageService names the connections on which nodes report what they use.
const usageService = "usage"

// exchangeUsage keeps the usage of the cluster current until ctx ends. For a single node it does nothing.
func (n *Node) exchangeUsage(ctx context.Context) {
	if n.member == nil {
		return
	}
	followLogLevel(&n.cfg)
	c, began := n.member.cluster, time.Now()
	self, part := c.Self().Name, n.cfg.usage.NewPart()
	part.Watch(usage.Key{Kind: usage.Uptime, Item: self}, func() int64 { return int64(time.Since(began) / time.Second) })
	part.Watch(usage.Key{Kind: usage.Heap}, func() int64 {
		heap := []metrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}}
		metrics.Read(heap)
		return int64(heap[0].Value.Uint64())
	})
	n.cfg.usage.Run(ctx, usage.Network{
		Listener: c.Network().Listen(usageService), PeerOf: shard.PeerOf,
		Dial: func(ctx context.Context, address string) (net.Conn, error) {
			return c.Network().Dial(ctx, address, usageService)
		},
		Peers: func() map[string]string {
			peers := make(map[string]string)
			for _, m := range c.Nodes() {
				peers[m.Name] = m.Address
			}
			delete(peers, self)
			return peers
		},
	})
}

// countShard says that the usage of this node includes that of a shard, until end is called.
func (n *Node) countShard(t shard.Tenure) (end func()) {
	part := n.cfg.usage.NewPart()
	part.Set(map[usage.Key]int64{{Kind: usage.Term, Item: strconv.Itoa(t.Shard)}: int64(t.Term)})
	return part.Clear
}

// clusterLog changes the log level of all nodes that run.
type clusterLog struct {
	center.LogControl // of this node
	usage             *usage.Table
}

// logControl returns what the API uses to change the log level, or nil.
func logControl(c *Config) center.LogControl {
	if c.LogControl == nil || c.usage == nil {
		return c.LogControl
	}
	return clusterLog{c.LogControl, c.usage}
}

// Change implements center.LogControl.
func (l clusterLog) Change(to slog.Level, caller string) {
	l.LogControl.Change(to, caller)
	l.usage.Spend(usage.Key{Kind: usage.LogLevel, Item: to.String() + " " + caller}, 1, 1)
}

// followLogLevel applies the changes that other nodes were asked for.
func followLogLevel(c *Config) {
	if c.LogControl == nil {
		return
	}
	c.usage.OnSpent(usage.LogLevel, func(k usage.Key, _ int64) {
		var to slog.Level
		if level, caller, _ := strings.Cut(k.Item, " "); to.UnmarshalText([]byte(level)) == nil {
			c.LogControl.Change(to, caller)
		}
	})
}
