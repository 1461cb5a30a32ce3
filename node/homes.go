package node

import (
	"slices"
	"sync"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/broker/metric"
)

// homes are those that serve at present, with what applies to all of them. The zero value has none. It is safe
// for concurrent use.
type homes struct {
	mu     sync.RWMutex
	all    []*home                           // oldest first
	limits func(app string) broker.AppLimits // nil until they are reloaded
	relief broker.Relief
	past   metric.Set // counters of homes that have gone, so that the node's never fall
	shed   uint64     // likewise, see dropped
}

func (hs *homes) add(h *home) {
	hs.mu.Lock()
	defer hs.mu.Unlock()
	hs.all = append(hs.all, h)
	h.broker.SetRelief(hs.relief)
	if hs.limits != nil {
		h.broker.SetAppLimits(hs.limits)
	}
}

// remove waits until nobody uses h through hs.
func (hs *homes) remove(h *home) {
	hs.mu.Lock()
	defer hs.mu.Unlock()
	hs.all = slices.DeleteFunc(hs.all, func(other *home) bool { return other == h })
	var last metric.Set
	h.measure(&last)
	addCounters(&hs.past, &last)
	hs.shed += shedBy(h)
}

func addCounters(to, from *metric.Set) {
	for _, f := range from.Families() {
		if f.Kind != metric.Counter {
			continue
		}
		for _, series := range f.Series {
			to.Counter(f.Name, f.Help, f.Labels...).Add(series.Value, series.Labels...)
		}
	}
}

// withOldest calls f with the home that has served longest, or returns false if there is none. f must not block.
func (hs *homes) withOldest(f func(*home)) bool {
	hs.mu.RLock()
	defer hs.mu.RUnlock()
	if len(hs.all) > 0 {
		f(hs.all[0])
	}
	return len(hs.all) > 0
}

func (hs *homes) setLimits(limits func(app string) broker.AppLimits) {
	hs.mu.Lock()
	defer hs.mu.Unlock()
	hs.limits = limits
	for _, h := range hs.all {
		h.broker.SetAppLimits(limits)
	}
}

func (hs *homes) setRelief(r broker.Relief) {
	hs.mu.Lock()
	defer hs.mu.Unlock()
	hs.relief = r
	for _, h := range hs.all {
		h.broker.SetRelief(r)
	}
}

// dropped returns how many QoS 0 messages were dropped because of overload.
func (hs *homes) dropped() uint64 {
	hs.mu.RLock()
	defer hs.mu.RUnlock()
	n := hs.shed
	for _, h := range hs.all {
		n += shedBy(h)
	}
	return n
}

func shedBy(h *home) uint64 { return h.broker.Stats().Dropped[broker.DropOverload.String()] }

// Measure implements [metric.Source].
func (hs *homes) Measure(s *metric.Set) {
	hs.mu.RLock()
	defer hs.mu.RUnlock()
	for _, h := range hs.all {
		h.measure(s)
	}
	addCounters(s, &hs.past)
}
