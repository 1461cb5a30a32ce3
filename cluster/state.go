package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/holdfast-mqtt/holdfast/cluster/placement"
)

var errOvertaken = errors.New("the table has changed meanwhile")

// state is what the meta group has agreed on. It is never changed, only replaced.
type state struct {
	ID      string            `json:"id"`    // random; chosen when the cluster was formed
	First   *placement.Table  `json:"first"` // it has the first voters of each group
	Index   uint64            `json:"index"` // of the last entry in the meta group's log that it includes
	Table   *placement.Table  `json:"table"`
	Values  map[string][]byte `json:"values,omitempty"`
	Written []uint64          `json:"written,omitempty"` // IDs of the last writes
}

func (s *state) check(shards int) error {
	if s == nil || s.ID == "" || s.First == nil {
		return errors.New("the state of the cluster is incomplete")
	}
	if err := s.First.Check(shards); err != nil {
		return err
	}
	return s.Table.Check(shards)
}

// command is an entry in the meta group's log, as JSON. One field is set.
type command struct {
	Table *placement.Table `json:"table,omitempty"` // takes effect if it has the next version
	Write *write           `json:"write,omitempty"`
}

// states holds the newest state that this node knows. It is the meta group's state machine, too. A committed
// state is the same wherever it comes from, so entries and snapshots that are older are skipped.
type states struct {
	newest atomic.Pointer[state]

	mu      sync.Mutex // guards changed, and writes to newest
	changed chan struct{}
}

// load returns nil until the node has entered a cluster.
func (ss *states) load() *state { return ss.newest.Load() }

func (ss *states) advance(s *state) {
	ss.mu.Lock()
	defer ss.mu.Unlock()
	if old := ss.load(); old != nil && s.Index <= old.Index {
		return
	}
	ss.newest.Store(s)
	if ss.changed != nil {
		close(ss.changed)
		ss.changed = nil
	}
}

// accept takes a state from another node.
func (ss *states) accept(s *state) error {
	old := ss.load()
	if err := s.check(old.Table.Meta()); err != nil {
		return err
	}
	if s.ID != old.ID {
		return errors.New("the state is that of another cluster")
	}
	ss.advance(s)
	return nil
}

// Apply returns the error of a command that has no effect, or nil.
func (ss *states) Apply(entry *raft.Log) any {
	next := *ss.load()
	next.Index = entry.Index
	var cmd command
	err := json.Unmarshal(entry.Data, &cmd)
	switch {
	case err != nil:
	case cmd.Write != nil:
		err = next.write(cmd.Write)
	case cmd.Table.Check(next.Table.Meta()) != nil || cmd.Table.Version != next.Table.Version+1:
		err = errOvertaken
	default:
		next.Table = cmd.Table
	}
	ss.advance(&next)
	return err
}

func (ss *states) Snapshot() (raft.FSMSnapshot, error) { return ss.load(), nil }

func (ss *states) Restore(r io.ReadCloser) error {
	var s state
	if err := decode(r, maxState, &s); err != nil {
		return err
	}
	return ss.accept(&s)
}

func (s *state) Persist(sink raft.SnapshotSink) error {
	if err := json.NewEncoder(sink).Encode(s); err != nil {
		return errors.Join(err, sink.Cancel())
	}
	return sink.Close()
}

func (*state) Release() {}

// Changed returns a channel that is closed at the next change of the members or the values. Call it before
// reading them, and again after each change.
func (c *Cluster) Changed() <-chan struct{} {
	ss := &c.states
	ss.mu.Lock()
	defer ss.mu.Unlock()
	if ss.changed == nil {
		ss.changed = make(chan struct{})
	}
	return ss.changed
}

// believes reports whether this node takes a state from the one at address. While it knows the leader of the meta
// group, it believes no other. It asks that one although Raft should bring the state: its own disk may be full.
func (c *Cluster) believes(address string) bool {
	if meta := c.meta(); meta != nil {
		if leader := placement.CopyID(meta.Status().Leader); leader != "" {
			return address == c.addressOf(leader.Node())
		}
	}
	leader := c.leader.Load()
	return !leader.within(time.Second) || address == leader.address
}

// fetchStates asks nodes that are ahead for their state.
func (c *Cluster) fetchStates() {
	for {
		select {
		case <-c.ctx.Done():
			return
		case address := <-c.ahead:
			if !c.believes(address) {
				continue
			}
			ctx, cancel := context.WithTimeout(c.ctx, callTimeout)
			a, err := c.call(ctx, address, request{Op: opState})
			cancel()
			if err == nil {
				err = c.states.accept(a.State)
			}
			if err != nil {
				c.log.Debug("cluster_call_failed", "remote", address, "error", err)
				c.pause(retryEvery)
			}
		}
	}
}
