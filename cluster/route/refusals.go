package route

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/cespare/xxhash/v2"
	"github.com/holdfast-mqtt/holdfast/broker"
)

// A refusal is remembered for one to two times keepRefusals, unless maxRefusals newer ones push it out.
const (
	keepRefusals = time.Minute
	maxRefusals  = 1 << 14
)

// place is where a message stands in the pipeline of its publisher. The zero value is behind nothing.
type place struct {
	broker.Pipeline
	topic    uint64 // hash of the Topic Name
	repeated bool   // its publisher may repeat it after a refusal
}

func placeOf(p broker.Pipeline, m *broker.Message) place {
	if p.ID == 0 {
		return place{}
	}
	return place{p, xxhash.Sum64String(m.TopicName) | 1, m.QoS > 0}
}

func (p *parcel) place() place {
	if p.forward == nil {
		return place{}
	}
	return placeOf(p.forward.Pipeline, p.forward.Message)
}

func appendPipeline(b []byte, p broker.Pipeline) []byte {
	return appendNumbers(b, p.ID, p.Number, p.Oldest, flagIf(p.Stops, 1))
}

func (f *fields) pipeline() broker.Pipeline {
	return broker.Pipeline{ID: f.number(), Number: f.number(), Oldest: f.number(), Stops: f.number()&1 != 0}
}

// refusals remembers refused messages, so that those behind them are refused, too. The shard that sends has one
// for the messages that have yet to leave, and the shard that takes them for those that were on their way. The
// zero value is ready to use. It is safe for concurrent use.
type refusals struct {
	any atomic.Bool // false while both maps are empty

	mu           sync.Mutex // innermost
	newer, older map[refusalKey]refusal
	aged         time.Duration // when newer was begun
}

// refusalKey names a pipeline, and one of its Topic Names or, with 0, all.
type refusalKey struct{ pipeline, topic uint64 }

// refusal has the numbers of the first and the last refused message.
type refusal struct {
	first, last uint64
	why         broker.Result
}

// check returns why a message must be refused, or Accepted.
func (rs *refusals) check(p place) broker.Result {
	if p.ID == 0 || !rs.any.Load() {
		return broker.Accepted
	}
	rs.mu.Lock()
	defer rs.mu.Unlock()
	return rs.checkLocked(p)
}

func (rs *refusals) checkLocked(p place) broker.Result {
	for _, topic := range [...]uint64{0, p.topic} {
		if r, ok := rs.getLocked(refusalKey{p.ID, topic}); ok && p.Number > r.first && p.Oldest <= r.last {
			return r.why
		}
	}
	return broker.Accepted
}

func (rs *refusals) getLocked(key refusalKey) (r refusal, ok bool) {
	if r, ok = rs.newer[key]; !ok {
		r, ok = rs.older[key]
	}
	return r, ok
}

// add records the result of a message, if that is a refusal. One that follows from an earlier refusal is left out.
// Otherwise a publisher that never pauses would be refused forever.
func (rs *refusals) add(p place, why broker.Result) {
	if !p.repeated || why != broker.QuotaExceeded && why != broker.StoreFailed {
		return
	}
	rs.mu.Lock()
	defer rs.mu.Unlock()
	if !rs.checkLocked(p).OK() {
		return
	}
	key, r := refusalKey{p.ID, flagIf(!p.RefusesAll(why), p.topic)}, refusal{p.Number, p.Number, why}
	if later, ok := rs.getLocked(key); ok {
		r.last = max(r.last, later.last)
	}
	if rs.newer == nil || len(rs.newer) >= maxRefusals {
		if rs.newer != nil {
			rs.older = rs.newer
		}
		rs.newer = make(map[refusalKey]refusal)
	}
	rs.newer[key] = r
	rs.any.Store(true)
}

// age forgets old refusals. Call it regularly.
func (rs *refusals) age(now time.Duration) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	if now-rs.aged >= keepRefusals {
		rs.older, rs.newer, rs.aged = rs.newer, nil, now
		rs.any.Store(rs.older != nil)
	}
}
