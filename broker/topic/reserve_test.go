package topic

import (
	"runtime"
	"slices"
	"strconv"
	"testing"
)

func allocatedBy(f func()) uint64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	f()
	runtime.ReadMemStats(&after)
	return after.TotalAlloc - before.TotalAlloc
}

func numbered(n int, prefix string) (filters []string) {
	for i := range n {
		filters = append(filters, prefix+strconv.Itoa(i))
	}
	return filters
}

func TestReserveSavesGrowth(t *testing.T) {
	x, filters := NewIndex[int](), numbered(40_000, "d/")
	x.Subscribe("before", Subscription[int]{Subscriber: 1})
	x.Reserve(slices.Values(filters))
	grown := allocatedBy(func() {
		for _, f := range filters {
			x.Subscribe(f, Subscription[int]{Subscriber: 2})
		}
	})
	if each := grown / uint64(len(filters)); each > 16 {
		t.Errorf("got %d B allocated for each filter, want next to none", each)
	}
	var m Matches[int]
	for _, name := range append(filters, "before") {
		if x.Match(name, 0, &m); len(m.Subs) != 1 {
			t.Fatalf("%s: got %d subscriptions, want 1", name, len(m.Subs))
		}
	}
}

func TestReserveWastesNothing(t *testing.T) {
	const n = 40_000
	for _, filters := range [][]string{slices.Repeat([]string{"all"}, n), numbered(n, "+/"), numbered(n, "$share/g/"), nil} {
		x := NewIndex[int]()
		if each := allocatedBy(func() { x.Reserve(slices.Values(filters)) }) / n; each > 16 {
			t.Errorf("%q: got %d B allocated for each filter, want next to none", filters[:min(len(filters), 1)], each)
		}
	}
}
