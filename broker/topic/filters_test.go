package topic

import (
	"slices"
	"testing"
)

func TestFilters(t *testing.T) {
	want := []string{"#", "+", "/+", "a", "a/#", "a/+", "a/+/", "a//#", "b/+/c/#", "$share/g/a", "$share/h/a", "$share/g/a/+", "$share/g/#"}
	x := NewIndex[int]()
	for _, filter := range want {
		x.Subscribe(filter, Subscription[int]{Subscriber: 1})
		x.Subscribe(filter, Subscription[int]{Subscriber: 2})
	}
	if slices.Sort(want); !slices.Equal(slices.Sorted(x.Filters()), want) {
		t.Errorf("got %q, want %q", slices.Sorted(x.Filters()), want)
	}
	for stop := range want { // the runtime panics if Filters goes on after a break
		for range x.Filters() {
			if stop--; stop < 0 {
				break
			}
		}
	}
}
