package replica

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

const (
	maxSkew   = 10 * time.Second // by so much two wall clocks may differ and still count as equal
	maxClocks = 64               // with more IDs than that, all are forgotten
)

// clocks follows the wall clocks of other members. The zero value is ready to use.
type clocks struct {
	mu     sync.Mutex
	origin map[raft.ServerID]time.Time // what each would have shown at uptime 0
}

// note records that a member's clock shows wall now, in ms since 1970.
func (c *clocks) note(id raft.ServerID, wall uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.origin == nil || len(c.origin) > maxClocks {
		c.origin = make(map[raft.ServerID]time.Time)
	}
	c.origin[id] = time.UnixMilli(int64(wall)).Add(-uptime())
}

// skew returns by how much a member's clock is ahead of one that shows own now, or 0 if that is not known.
func (c *clocks) skew(id raft.ServerID, own time.Time) time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	if origin, ok := c.origin[id]; ok {
		return origin.Add(uptime()).Sub(own)
	}
	return 0
}
