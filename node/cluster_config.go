package node

import (
	"fmt"
	"os"

	"github.com/holdfast-mqtt/holdfast/cluster"
	"github.com/holdfast-mqtt/holdfast/cluster/link"
	"github.com/holdfast-mqtt/holdfast/internal/datadir"
)

// clusterConfig translates the settings, which must be valid and name a cluster.
func clusterConfig(c *Config) (cluster.Config, error) {
	s := c.Settings.Cluster
	if s.Node == "" {
		if s.Node, _ = os.Hostname(); !link.ValidName(s.Node) {
			return cluster.Config{}, fmt.Errorf("the host name %q is not a valid node name: give --node", s.Node)
		}
	}
	store := datadir.Options(c.Settings)
	store.Logger = c.Log
	return cluster.Config{
		Node: s.Node, Name: s.Name, Listen: s.Listen, Advertise: s.Advertise, Seeds: s.Seeds(), Expect: s.Expect, Certs: s.Certs, Shards: s.Shards,
		Timeout: s.Timeout, RebuildAfter: s.RebuildAfter, MoveRate: int64(s.MoveRate), Store: store, Release: c.Version, Log: c.Log,
	}, nil
}
