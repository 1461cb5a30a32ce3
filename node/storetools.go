package node

import (
	"github.com/holdfast-mqtt/holdfast/center"
	"github.com/holdfast-mqtt/holdfast/internal/datadir"
)

// storeTools returns the node's data directory for the API and the metrics, or nil if it has none.
func (n *Node) storeTools() center.Store {
	switch {
	case n.member != nil:
		return datadir.OfCluster(n.member.cluster)
	case n.disk != nil:
		return n.disk
	}
	return nil
}
