package cluster

import (
	"sync"
	"time"
)

const maxNotices = 256

// notices keeps what is tried again and again from filling the log. The zero value is ready to use.
type notices struct {
	mu    sync.Mutex
	since time.Time
	given map[string]bool
}

// due reports whether text has not been logged in this minute.
func (n *notices) due(text string) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	if time.Since(n.since) > time.Minute {
		n.since, n.given = time.Now(), make(map[string]bool)
	}
	due := !n.given[text] && len(n.given) < maxNotices
	if due {
		n.given[text] = true
	}
	return due
}
