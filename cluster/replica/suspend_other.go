//go:build !linux

package replica

import "time"

func suspended() (least, most time.Duration) { return 0, 0 }
