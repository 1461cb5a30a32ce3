package netloop

import (
	"sync"
	"testing"
)

// TestParkedLoopsMissNoPost posts to each loop just as it goes to sleep, while the loops move between threads.
// They have no timers, so a wake-up that is lost is never made up for.
func TestParkedLoopsMissNoPost(t *testing.T) {
	e := startEngine(t, Config{Loops: 3, Park: true})
	leader := e.loops[0]
	var posting sync.WaitGroup
	for _, l := range e.loops {
		posting.Go(func() {
			for i := range 10_000 {
				if l.sync(); l == leader && i == 5_000 {
					l.PostFunc(l.releaseAll)
				}
			}
		})
	}
	done := make(chan struct{})
	go func() { posting.Wait(); close(done) }()
	receive(t, done, "the last post")
}
