package node

import (
	"runtime"
	"testing"
)

func TestReserveProcessors(t *testing.T) {
	n := cores()
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(n))
	for _, c := range []struct {
		variable                         string
		loops, wantLoops, wantProcessors int
	}{
		{"set", 0, n, n},
		{"", 0, n, n + 1},
		{"", 0, n, n + 1}, // a second node in the process
		{"", n + 2, n + 2, n + 3},
	} {
		t.Setenv("GOMAXPROCS", c.variable)
		if loops := reserveProcessors(c.loops); loops != c.wantLoops || runtime.GOMAXPROCS(0) != c.wantProcessors {
			t.Errorf("%+v: got %d loops and %d processors", c, loops, runtime.GOMAXPROCS(0))
		}
	}
}
