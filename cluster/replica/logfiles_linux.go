package replica

import (
	"os"
	"syscall"
)

// Sync leaves out the file's times, which would cost a second write.
func (f *logFile) Sync() error {
	for {
		if err := syscall.Fdatasync(int(f.Fd())); err != syscall.EINTR {
			return os.NewSyscallError("fdatasync", err)
		}
	}
}
