//go:build !unix || aix || solaris

package disk

// Lock does nothing on this system, which has no flock.
func Lock(string) (unlock func(), err error) { return func() {}, nil }

func syncDir(string) error { return nil }
