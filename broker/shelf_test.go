package broker

import (
	"testing"
	"time"
)

func TestShelf(t *testing.T) {
	const hour = 3600
	var f shelf
	slept := int64(1000 * hour)
	f.put(shelfHour(slept, 60), shelved{1, 10, 100, 1})
	f.put(shelfHour(slept, 60), shelved{1, 1, 10, 1})
	f.put(shelfHour(slept, 10*hour), shelved{1, 5, 50, 1})
	f.put(shelfHour(slept, NeverExpires), shelved{1, 7, 70, 1})
	for _, step := range []struct {
		name string
		do   func()
		at   int64 // hours later
		want shelved
	}{
		{"all", func() {}, 0, shelved{4, 23, 230, 4}},
		{"one wakes, of whose messages one has expired", func() { f.take(shelfHour(slept, 60), shelved{1, 9, 90, 1}) }, 0, shelved{3, 14, 140, 3}},
		{"its hour is over", func() {}, 1, shelved{2, 12, 120, 2}},
		{"one that has ended wakes", func() { f.take(shelfHour(slept, 60), shelved{1, 1, 10, 1}) }, 1, shelved{2, 12, 120, 2}},
		{"more than there was", func() { f.take(shelfHour(slept, 10*hour), shelved{1, 50, 500, 1}) }, 1, shelved{1, 7, 70, 1}},
		{"after a year", func() {}, 365 * 24, shelved{1, 7, 70, 1}},
	} {
		step.do()
		if got := f.sum(time.Unix(slept+step.at*hour, 0)); got != step.want {
			t.Errorf("%s: got %+v, want %+v", step.name, got, step.want)
		}
	}
}
