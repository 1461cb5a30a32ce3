package badger

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestGate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, finish := make(gate, 2), make(chan error)
		var begun atomic.Int32
		for range 4 {
			go func() { _ = g.pass(func() error { begun.Add(1); return <-finish }) }()
		}
		want := func(when string, n int32) {
			if synctest.Wait(); begun.Load() != n {
				t.Errorf("%s: %d have begun, want %d", when, begun.Load(), n)
			}
		}
		want("at first", 2)
		finish <- nil
		want("when one has finished", 3)
		<-time.After(gateWait)
		want("when the others are stuck", 4)
		close(finish)
		if synctest.Wait(); len(g) > 0 {
			t.Errorf("%d places are still taken, want none", len(g))
		}
	})
}
