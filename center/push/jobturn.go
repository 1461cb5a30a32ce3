package push

import (
	"context"
	"time"

	"github.com/holdfast-mqtt/holdfast/cluster/call"
	"github.com/holdfast-mqtt/holdfast/cluster/shard"
)

// In a cluster, each shard has its own queue of jobs. Before it begins a job, it asks the others for their first one,
// and waits while one of these comes before. A job that has begun never waits, and the others wait only for earlier
// ones, so there is no cycle. A shard that does not answer holds up nobody.

// turnPoll is how often a shard asks the one that it waits for.
const turnPoll = time.Second / 4

// queueHead is the job that a shard sends, or would send next.
type queueHead struct {
	ID    string // empty if there is none
	Begun bool
	Shard int
}

func (h queueHead) before(o queueHead) bool {
	return isID(h.ID) && (h.Begun && !o.Begun || h.Begun == o.Begun && h.ID < o.ID)
}

func (s *Service) queueHead(ctx context.Context, q query) (r reply[queueHead]) {
	var j *job
	if j, _, r.Fault = s.firstJob(ctx, q.App, "", func(string) {}); j != nil {
		r.Value = queueHead{j.id, j.record.Started != 0, s.cfg.Shard}
	}
	return r
}

// headOf returns the queueHead of shard n, or none if that does not answer.
func (s *Service) headOf(ctx context.Context, n int, app string) queueHead {
	h, _ := askOne(ctx, s.cfg.Gateway, callQueueHead, n, query{App: app})
	h.Shard = n
	return h
}

// turn returns the job that comes first in the cluster, and whether this shard has a part of it to send. The ID is
// empty if this shard has no job to send now. It blocks.
func (s *Service) turn(ctx context.Context, q *jobQueue) (id string, mine bool, f *Fault) {
	r := s.queueHead(ctx, query{App: q.app})
	own := r.Value
	if own.ID == "" || own.Begun {
		return own.ID, own.Begun, r.Fault
	}
	if q.awaited.ID != "" {
		q.awaited = s.headOf(ctx, q.awaited.Shard, q.app)
	}
	if !q.awaited.before(own) {
		heads := make([]queueHead, s.cfg.Shards)
		call.Each(shard.All(len(heads))&^shard.Only(s.cfg.Shard), func(n int) { heads[n] = s.headOf(ctx, n, q.app) })
		q.awaited = own
		for _, h := range heads {
			if h.before(q.awaited) {
				q.awaited = h
			}
		}
	}
	id = q.awaited.ID
	record, f := s.loadJob(ctx, q.app, id)
	if mine = record != nil && record.Ended == 0; mine {
		q.awaited = queueHead{}
	}
	return id, mine, f
}
