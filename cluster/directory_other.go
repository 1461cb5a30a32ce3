//go:build !unix

package cluster

import "os"

// lock does nothing here. The database of each shard still keeps a second process out.
func lock(*os.File) error { return nil }

func syncDir(string) error { return nil }
