// `make chaos` builds the program with this file in Go's package time, and with Now calling shiftedNow. Linux has
// no namespace for the time of day, and a Go program reads it without the C library.

package time

import (
	"syscall"
	"unsafe"
)

// secondsAhead lies in the file that CHAOS_CLOCK names, so that the test can change it at any moment.
var secondsAhead = func() *int64 {
	path, ok := syscall.Getenv("CHAOS_CLOCK")
	if !ok {
		return new(int64)
	}
	fd, _ := syscall.Open(path, syscall.O_RDONLY, 0) // an error shows in Mmap
	b, err := syscall.Mmap(fd, 0, 8, syscall.PROT_READ, syscall.MAP_SHARED)
	if err != nil {
		panic(err)
	}
	return (*int64)(unsafe.Pointer(&b[0]))
}()

func shiftedNow() (sec int64, nsec int32, mono int64) {
	sec, nsec, mono = runtimeNow()
	return sec + *secondsAhead, nsec, mono
}
