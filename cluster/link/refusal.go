package link

import (
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"
)

// Refusal says why two nodes do not belong together. Trying again does not help until one is changed.
type Refusal struct {
	Reason string
	// Versions means that they are nodes of one cluster, but have no version in common. Only Dial sets it.
	Versions bool
}

func (r *Refusal) Error() string { return r.Reason }

func refuse(format string, args ...any) error {
	return &Refusal{Reason: fmt.Sprintf(format, args...)}
}

// maxLogged is how many different refusals are logged in a minute.
const maxLogged = 32

// refusals counts all refusals, and logs each kind once a minute.
type refusals struct {
	log   *slog.Logger
	count atomic.Uint64

	mu     sync.Mutex // guards the rest
	since  time.Time
	logged map[[2]string]bool
}

// note does nothing unless err wraps a *Refusal.
func (r *refusals) note(remote string, err error) {
	refusal, ok := errors.AsType[*Refusal](err)
	if !ok {
		return
	}
	r.count.Add(1)
	if r.isNew([2]string{remote, refusal.Reason}) {
		r.log.Warn("cluster_link_refused", "remote", remote, "reason", refusal.Reason)
	}
}

func (r *refusals) isNew(key [2]string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if time.Since(r.since) > time.Minute {
		r.since, r.logged = time.Now(), make(map[[2]string]bool)
	}
	if r.logged[key] || len(r.logged) >= maxLogged {
		return false
	}
	r.logged[key] = true
	return true
}
