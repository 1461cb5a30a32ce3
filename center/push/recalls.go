package push

import (
	"context"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/holdfast-mqtt/holdfast/broker"
)

// recalls are the broadcasts that were withdrawn. A broadcast is stored once for everybody, and nobody
// knows who has yet to fetch it. So it stays there, and the broker leaves it out when it comes to sending
// it. The zero value is empty.
type recalls struct {
	mu  sync.RWMutex
	ids map[pushKey]int64 // when each was withdrawn, in ms since 1970; 0 if unknown
}

// maxRecalls is the largest number of broadcasts that are withdrawn and may still be stored.
const maxRecalls = 100_000

const recallPrefix = "w/" // of the keys in the Store, under the App ""

var _ broker.Recaller = (*Service)(nil)

// Recalled implements broker.Recaller.
func (s *Service) Recalled(app, id string) bool {
	broadcast, ok := strings.CutSuffix(id, string(counted))
	if !ok {
		return false
	}
	s.recalls.mu.RLock()
	defer s.recalls.mu.RUnlock()
	_, is := s.recalls.ids[pushKey{app, broadcast}]
	return is
}

// recalledUntil returns when a broadcast that was withdrawn at a time, in ms since 1970, is stored nowhere
// any more. It may have been sent for later, or by a job that went on until then.
func recalledUntil(id string, at int64, age time.Duration) time.Time {
	return time.UnixMilli(max(at, ulid.Time(ulid.MustParse(id).Time()).Add(maxAhead).UnixMilli())).Add(age)
}

// withdrawBroadcast takes a broadcast back from all who were not sent it. It blocks until this is on
// disk.
func (s *Service) withdrawBroadcast(ctx context.Context, key pushKey) (*Recalled, error) {
	now := s.cfg.Now().UnixMilli()
	if !s.recalls.add(key, now) {
		return nil, fault(Full, "", "%d broadcasts have been withdrawn lately, and no more can be", maxRecalls)
	}
	s.counts.saving.Lock()
	o, f := s.overview(ctx, key)
	r := &Recalled{ID: key.id, Others: true}
	if f == nil && o != nil {
		o.Cancelled = true
		s.saveOverview(key, o, nil)
		o.Counts.add(s.counts.of(key))
		r.TooLate = int(o.Counts.Sent)
	}
	s.counts.saving.Unlock()
	done := make(written, 1)
	s.cfg.Store.SetValue("", recallPrefix+key.id+"/"+key.app, strconv.AppendInt(nil, now, 10), recalledUntil(key.id, now, s.cfg.MailboxAge), done)
	if f := done.wait(ctx); f != nil {
		return nil, f
	}
	return r, nil
}

// loadRecalls reads the broadcasts that were withdrawn before the Service has started. It blocks.
func (s *Service) loadRecalls() {
	f := s.loadAll(context.Background(), "", recallPrefix, "", func(v broker.Value) bool {
		if id, app, ok := strings.Cut(v.Key[len(recallPrefix):], "/"); ok && isID(id) {
			at, _ := strconv.ParseInt(string(v.Value), 10, 64) // older releases have left the value empty
			s.recalls.add(pushKey{app, id}, at)
		}
		return true
	})
	if f != nil {
		s.cfg.Log.Error("withdrawals_not_read", "error", f)
	}
}

// add returns false if there are too many.
func (rs *recalls) add(key pushKey, at int64) bool {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	if len(rs.ids) >= maxRecalls {
		return false
	}
	if rs.ids == nil {
		rs.ids = make(map[pushKey]int64)
	}
	rs.ids[key] = at
	return true
}

// forget removes broadcasts that are stored nowhere any more.
func (rs *recalls) forget(now time.Time, age time.Duration) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	for key, at := range rs.ids {
		if !recalledUntil(key.id, at, age).After(now) {
			delete(rs.ids, key)
		}
	}
}
