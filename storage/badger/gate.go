package badger

import (
	"runtime"
	"time"
)

// A node of a cluster has many Copies, and one message to all Sessions gives work to each. Go's scheduler lets
// every busy goroutine run for 10 ms in turn. Behind dozens of them, Raft's heartbeats would come too late, and
// the shards would lose their leaders. So all Copies of the process pass these gates.
var readGate, flushGate = newGate(), newGate()

// gateWait is how long a gate holds anybody up. Those inside may be stuck on a disk that others do not use.
const gateWait = 2 * time.Second

// gate bounds how many goroutines do one kind of work. It lets them in in order.
type gate chan struct{}

// newGate returns a gate with a place for each core.
func newGate() gate { return make(gate, runtime.GOMAXPROCS(0)) }

// pass calls work when a place is free, or after gateWait.
func (g gate) pass(work func() error) error {
	select {
	case g <- struct{}{}:
	default:
		select {
		case g <- struct{}{}:
		case <-time.After(gateWait):
			return work()
		}
	}
	defer func() { <-g }()
	return work()
}
