package push

import (
	"context"
	"encoding/json"
	"slices"

	"github.com/holdfast-mqtt/holdfast/broker"
)

// When a single node's data is restored into a cluster, each shard gets a copy of all jobs and overviews. It turns
// them into parts as it reads them. Shard 0 keeps the numbers so far, so that the sums stay right.

func (s *Service) adoptOverview(o *overview) {
	if !o.Part && s.cfg.Shard > 0 {
		o.Devices, o.Counts = 0, Counts{}
	}
}

func (s *Service) adoptJob(r *jobRecord) {
	if !s.sharded() || r.Share.Of > 0 {
		return
	}
	r.Share, r.Adopted = jobShare{1, s.cfg.Shards, s.cfg.Shard}, true
	if s.cfg.Shard > 0 {
		r.Devices, r.Done, r.Refused = 0, 0, 0
	}
}

// recount returns how many devices an adopted job has in this shard.
func (s *Service) recount(ctx context.Context, app string, j *job) (devices int, f *Fault) {
	r := &j.record
	devices = r.Done
	switch prefix := groupPrefix(r.To.Group); {
	case j.wave != nil:
		devices += j.wave.Left()
	case r.To.Group != "":
		f = s.loadAll(ctx, app, prefix, prefix+r.Cursor, func(broker.Value) bool {
			devices++
			return true
		})
	default:
		f = s.loadPages(ctx, app, jobPartsPrefix(j.id), "", 1, func(v broker.Value) bool {
			var names []string
			_ = json.Unmarshal(v.Value, &names) // readAhead reports damage
			devices += len(s.owed(j, names))
			return true
		})
	}
	return devices, f
}

// owed removes the devices that have had their turn, or get it from another shard.
func (s *Service) owed(j *job, devices []string) []string {
	return slices.DeleteFunc(devices, func(id string) bool { return id <= j.record.Cursor || s.isForeign(id) })
}
