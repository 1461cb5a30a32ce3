package node

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

// TestLoadsTakeTurns fills all places, and ends the wait of one more load in each possible way.
func TestLoadsTakeTurns(t *testing.T) {
	const moment = loadTurn / 10
	for _, c := range []struct {
		name               string
		processors, places int
		event              func(endFirst, cancel func())
		want               time.Duration
	}{
		{"a load ends", 2, 1, func(endFirst, _ func()) { endFirst() }, moment},
		{"one processor", 1, 1, func(endFirst, _ func()) { endFirst() }, moment},
		{"the Tenure ends", 8, 4, func(_, cancel func()) { cancel() }, moment},
		{"the others are stuck", 5, 2, func(_, _ func()) {}, loadTurn},
	} {
		synctest.Test(t, func(t *testing.T) {
			l, began := newLoads(c.processors), time.Now()
			var ends []func()
			for range c.places {
				ends = append(ends, l.begin(t.Context()))
			}
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			time.AfterFunc(moment, func() { c.event(ends[0], cancel) })
			last := l.begin(ctx)
			if got := time.Since(began); got != c.want {
				t.Errorf("%s: waited %v, want %v", c.name, got, c.want)
			}
			for _, end := range ends {
				end()
			}
			last()
			if running, taken := l.running.Load(), len(l.places); running != 0 || taken != 0 {
				t.Errorf("%s: %d loads and %d places are left, want none", c.name, running, taken)
			}
		})
	}
}
