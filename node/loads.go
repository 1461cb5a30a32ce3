package node

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
)

// loadTurn is how long a load keeps its place at most. It may be stuck.
const loadTurn = 2 * time.Second

// loads lets new leaders take turns at reading their Sessions, and tells keepHeapLean of it. It is safe for
// concurrent use.
//
// When a node fails, several shards get a new leader at once. If their loads took all processors, each step of
// a message in another shard would wait 10 ms for the Go scheduler.
type loads struct {
	running atomic.Int32  // including those that wait
	begun   chan struct{} // has space for one
	places  chan struct{}
}

// newLoads returns loads that take half of so many processors.
func newLoads(processors int) *loads {
	return &loads{begun: make(chan struct{}, 1), places: make(chan struct{}, max(processors/2, 1))}
}

// begin counts a load until end is first called. It blocks until a place is free or ctx ends.
func (l *loads) begin(ctx context.Context) (end func()) {
	l.running.Add(1)
	select {
	case l.begun <- struct{}{}:
	default:
	}
	leave := func() {}
	select {
	case l.places <- struct{}{}:
		leave = sync.OnceFunc(func() { <-l.places })
	case <-ctx.Done():
	}
	turn := time.AfterFunc(loadTurn, leave)
	return sync.OnceFunc(func() {
		turn.Stop()
		leave()
		l.running.Add(-1)
	})
}
