package replica

import (
	"time"

	"golang.org/x/sys/unix"
)

// suspended returns bounds of the time for which the machine has been suspended since it was booted. It
// costs three system calls.
func suspended() (least, most time.Duration) {
	read := func(clock int32) time.Duration {
		var t unix.Timespec
		_ = unix.ClockGettime(clock, &t) // every kernel that Go runs on has both
		return time.Duration(t.Nano())
	}
	before, boot, after := read(unix.CLOCK_MONOTONIC), read(unix.CLOCK_BOOTTIME), read(unix.CLOCK_MONOTONIC)
	return boot - after, boot - before
}
