package push

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/internal/usage"
)

// periodLength is how many characters of an ID name its period. An ID begins with its time, and the
// same 6 characters last for 2^20 ms: about 17 minutes.
const periodLength = 6

// periodOf returns the period of a message.
func periodOf(id string) string { return id[:min(len(id), periodLength)] }

// tally counts the values in the Store that are receipts: the facts, and the overviews. They are
// counted by App and by period of the ID, so that nobody has to read them all to find the oldest. After a
// crash, up to trimEvery of them are not counted. They expire all the same. Each row of a sheet counts
// as a value.
//
// A value is counted until it is removed, or until all values of its period have expired. So there may
// be fewer values than the tally says, but not for longer than receipts are kept.
type tally struct {
	mu   sync.Mutex
	apps map[string]map[string]*share
	part *usage.Part // of the cluster's usage; nil for a single node. Only runTrim uses it
}

// share is what the tally knows of the receipts of one App and period. It is stored as JSON.
type share struct {
	Values  int   `json:"n"`
	Expires int64 `json:"x"` // when the last of them expires, in ms since 1970
	changed bool  // since it was stored
}

// tallyPrefix begins the keys of the shares in the Store. They belong to the node, and not to an App, so
// that one look finds them all.
const (
	tallyApp    = ""
	tallyPrefix = "n/"
)

func tallyKey(app, period string) string { return tallyPrefix + period + "/" + app }

// add counts values, or forgets them if n is negative. The last one expires at expires, in ms since
// 1970.
func (t *tally) add(app, period string, n int, expires int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	periods := t.apps[app]
	if periods == nil {
		if t.apps == nil {
			t.apps = make(map[string]map[string]*share)
		}
		periods = make(map[string]*share)
		t.apps[app] = periods
	}
	of := periods[period]
	if of == nil {
		of = new(share)
		periods[period] = of
	}
	of.Values, of.Expires, of.changed = max(of.Values+n, 0), max(of.Expires, expires), true
}

// portion is how many values a period has.
type portion struct {
	period string
	values int
}

// portions returns the portions of each App, the oldest first. It forgets what has expired at now.
func (t *tally) portions(now int64) map[string][]portion {
	t.mu.Lock()
	defer t.mu.Unlock()
	all := make(map[string][]portion)
	for app, periods := range t.apps {
		for period, of := range periods {
			if of.Expires <= now {
				delete(periods, period) // the Store forgets it by itself
			} else if of.Values > 0 {
				all[app] = append(all[app], portion{period, of.Values})
			}
		}
		if len(periods) == 0 {
			delete(t.apps, app)
		}
		sortPortions(all[app])
	}
	return all
}

func sortPortions(list []portion) {
	slices.SortFunc(list, func(a, b portion) int { return cmp.Compare(a.period, b.period) })
}

func sumOf(list []portion) (values int) {
	for _, of := range list {
		values += of.values
	}
	return values
}

// excessOf returns how many values an App loses if it has that many, and may have most. A tenth of the room is left
// free, so that trimming need not begin again at once.
func excessOf(values, most int) int {
	if values <= most {
		return 0
	}
	return values - most + most/10
}

// saveTally stores the shares that have changed. It does not block.
func (s *Service) saveTally() {
	t := &s.tally
	t.mu.Lock()
	defer t.mu.Unlock()
	for app, periods := range t.apps {
		for period, of := range periods {
			if !of.changed {
				continue
			}
			of.changed = false
			text, err := json.Marshal(of)
			if err != nil {
				panic(err) // it is numbers
			}
			s.cfg.Store.SetValue(tallyApp, tallyKey(app, period), text, timeOf(of.Expires), nil)
		}
	}
}

// loadTally adds what was stored before the Service has started. It blocks.
func (s *Service) loadTally() *Fault {
	return s.loadAll(context.Background(), tallyApp, tallyPrefix, "", func(v broker.Value) bool {
		period, app, ok := strings.Cut(v.Key[len(tallyPrefix):], "/")
		var of share
		if !ok || json.Unmarshal(v.Value, &of) != nil {
			s.cfg.Log.Error("receipt_damaged", "key", v.Key)
			return true
		}
		s.tally.add(app, period, of.Values, of.Expires)
		return true
	})
}

// trimEvery is how often the Service looks whether there are too many receipts.
const trimEvery = 10 * time.Second

// valuesEach is how many values a receipt takes: that the message was stored, and how it has ended.
const valuesEach = 2

// runTrim removes the oldest receipts of Apps that have too many, until the Service is closed.
func (s *Service) runTrim() {
	if f := s.loadTally(); f != nil {
		s.cfg.Log.Error("receipts_not_trimmed", "error", f)
	}
	if s.cfg.Usage != nil {
		s.tally.part = s.cfg.Usage.NewPart()
		defer s.tally.part.Clear()
	}
	s.reportTally()
	warned := make(map[string]bool)
	tick := time.NewTicker(trimEvery)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			s.trim(warned)
			s.saveTally()
			s.recalls.forget(s.cfg.Now(), s.cfg.MailboxAge)
		case <-s.ended:
			s.saveTally()
			return
		}
	}
}

// trim removes receipts of Apps that have too many. It blocks.
func (s *Service) trim(warned map[string]bool) {
	defer s.reportTally()
	most, excessHere := s.cfg.MaxReceipts*valuesEach, s.excessInCluster()
	for app, shares := range s.tally.portions(s.cfg.Now().UnixMilli()) {
		excess := excessHere[app]
		if s.tally.part == nil {
			excess = excessOf(sumOf(shares), most)
		}
		if excess > 0 && !warned[app] {
			warned[app] = true
			s.cfg.Log.Warn("receipts_full", "app", app)
		}
		for _, of := range shares {
			if excess <= 0 || s.isClosed() {
				break
			}
			n, all, f := s.forget(app, of.period, excess)
			if f != nil {
				s.cfg.Log.Error("receipts_not_trimmed", "app", app, "error", f)
				break
			}
			if all {
				n = of.values // some may have expired
			}
			s.tally.add(app, of.period, -n, 0)
			excess -= n
		}
	}
}

func (s *Service) isClosed() bool {
	select {
	case <-s.ended:
		return true
	default:
		return false
	}
}

// forget removes the oldest receipts of an App and period: as many as take least values, or all. It
// returns how many values it has removed, and whether these are all. It blocks.
func (s *Service) forget(app, period string, least int) (n int, all bool, f *Fault) {
	remove := func(key string, values int) {
		s.cfg.Store.SetValue(app, key, nil, time.Time{}, nil)
		n += values
	}
	all = true
	var device, stop string // the facts about a device go together; stop is the first message that keeps some
	f = s.loadAll(context.Background(), app, "r/"+period, "", func(v broker.Value) bool {
		of, _, _ := strings.Cut(v.Key, "\x00")
		if of != device && (n >= least || s.isClosed()) {
			all, stop = false, strings.Split(v.Key, "/")[1]
			return false
		}
		device = of
		remove(v.Key, factsIn(v))
		return true
	})
	if f != nil {
		return n, false, f
	}
	now := s.cfg.Now().UnixMilli()
	f = s.loadAll(context.Background(), app, overviewKey(period), "", func(v broker.Value) bool {
		if id := v.Key[len(overviewKey("")):]; n >= least && id >= stop || s.isClosed() {
			all = false
			return false
		}
		var o overview
		if json.Unmarshal(v.Value, &o) == nil && (o.DueAt > now || o.KeepTill == 0) {
			n++ // it is about a push for later, or a job that has not ended. It expires after that
			return true
		}
		remove(v.Key, 1)
		return true
	})
	return n, all && f == nil, f
}
