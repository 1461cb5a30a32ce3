//go:build !linux

package link

import (
	"syscall"
	"time"
)

func limitSilence(_, _ string, _ syscall.RawConn) error { return nil }

func setSilence(syscall.RawConn, time.Duration) error { return nil }
