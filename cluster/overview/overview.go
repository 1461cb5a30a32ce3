// Package overview describes a cluster to its operators: in the API, in the console and in `holdfast nodes`.
package overview

import (
	"errors"
	"time"

	"github.com/holdfast-mqtt/holdfast/cluster/placement"
)

// ErrUnavailable means that the meta group has no leader that this node can reach.
var ErrUnavailable = errors.New("the cluster has no coordinator, which needs a majority of the nodes")

// Values of Cluster.Health.
const (
	Joining     = "joining"
	Unavailable = "unavailable"
	Degraded    = "degraded"
	Moving      = "moving"
	Healthy     = "healthy"
)

// Values of Node.State.
const (
	Up   = "up"
	Down = "down"
)

// Cluster is the state of a cluster, as one node sees it.
type Cluster struct {
	Name        string   `json:"name"`
	Node        string   `json:"node" doc:"The node that has answered."`
	Health      string   `json:"health" doc:"healthy, moving (copies or leaders move), degraded (a copy is down or behind), unavailable (a shard has no leader) or joining."`
	Coordinator string   `json:"coordinator" doc:"The node that places shards. Empty if there is none."`
	Advice      []string `json:"advice" doc:"What is wrong, and what to do."`
	Nodes       []Node   `json:"nodes"`
	Shards      []Shard  `json:"shards"`
}

// Node is a member.
type Node struct {
	Name    string `json:"name"`
	Address string `json:"address"`
	State   string `json:"state" doc:"up or down."`
	Leaving bool   `json:"leaving"`
	Version string `json:"version"`
	Leads   []int  `json:"leads" doc:"The shards that it leads."`
	Copies  int    `json:"copies" doc:"How many shards it holds."`
	Current int    `json:"current" doc:"How many of these keep up with their leaders."`
	Lag     uint64 `json:"lag" doc:"The largest lag of its copies."`
}

// Shard is a shard with its copies.
type Shard struct {
	Shard   int    `json:"shard"`
	Leader  string `json:"leader" doc:"Empty if there is none."`
	Refused uint64 `json:"refused" doc:"Writes refused for want of a majority, since its nodes were started."`
	Copies  []Copy `json:"copies"`

	Loading     bool    `json:"loading" doc:"The leader still reads the shard's Sessions, and takes no clients."`
	LoadSeconds float64 `json:"load_seconds,omitempty" doc:"How long the leader took from its election until it took clients."`
}

// LastSync returns when the leader last forced a write onto its disk, or any copy if there is no leader.
func (s Shard) LastSync() (last time.Time) {
	for _, c := range s.Copies {
		if (s.Leader == "" || c.Node == s.Leader) && c.LastSync.After(last) {
			last = c.LastSync
		}
	}
	return last
}

// Copy is a shard on one node.
type Copy struct {
	Node     string    `json:"node"`
	State    string    `json:"state" doc:"leader, current, behind, filling, waiting (for a leader), failed or down."`
	Lag      uint64    `json:"lag" doc:"Batches of writes that the leader has applied and this copy has not."`
	LastSync time.Time `json:"last_sync,omitzero" doc:"When it last forced a write onto its disk."`
}

// Local is what one node contributes.
type Local struct {
	Release string            `json:"release"`
	CutLink string            `json:"cut_link,omitempty"` // says which one, if any
	Advice  []string          `json:"advice"`
	Copies  map[int]LocalCopy `json:"copies"` // by group
}

// LocalCopy is what a node says about one of its copies.
type LocalCopy struct {
	placement.Copy
	CaughtUp []placement.CopyID `json:"caught_up,omitempty"` // only the leader knows
	Trouble  string             `json:"trouble,omitempty"`
	Refused  uint64             `json:"refused,omitempty"`
	LastSync time.Time          `json:"last_sync,omitzero"`
	Loading  bool               `json:"loading,omitempty"`
	LoadTime time.Duration      `json:"load_time,omitempty"`
}
