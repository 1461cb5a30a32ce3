package node

import (
	"cmp"
	"os"
	"runtime"
	"sync"
)

// cores returns how many processors the Go scheduler had before reserveProcessors. That is one for each CPU, or
// fewer if a container has a limit.
var cores = sync.OnceValue(func() int { return runtime.GOMAXPROCS(0) })

// reserveProcessors gives the Go scheduler one processor more than there are event loops. On a single
// node, a loop keeps its processor while it waits in epoll. Without a spare one, the runtime's monitor
// would take it away from the loop each time. If the operator has set GOMAXPROCS, it stays.
//
// It returns the number of loops, which is cores if loops is 0.
func reserveProcessors(loops int) int {
	loops = cmp.Or(loops, cores())
	if os.Getenv("GOMAXPROCS") == "" && runtime.GOMAXPROCS(0) <= loops {
		runtime.GOMAXPROCS(loops + 1)
	}
	return loops
}
