//go:build !linux

package link

import "syscall"

func limitSilence(_, _ string, _ syscall.RawConn) error { return nil }
