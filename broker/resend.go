package broker

import (
	"cmp"
	"slices"
	"sync"
	"time"
)

const (
	resendPause = 10 * time.Second // before consignments that the Router has given up on are sent again
	spaceWait   = time.Hour        // how long one may be refused for want of space

	// So many wait in RAM because the Store does not have them. Further ones are lost.
	maxUnsafe      = 4096
	maxUnsafeBytes = 32 << 20
)

// resender holds the consignments that the Router has given up on.
type resender struct {
	mu      sync.Mutex
	waiting []postponed
	unsafe  pile          // those whose messages are in RAM
	crowded map[*App]pile // those that were refused for want of space
	cutOff  time.Duration // when a shard was last out of reach, on the broker's clock
	timer   Timer
	stopped bool
	running sync.WaitGroup
}

// postponed is a consignment that waits for resend.
type postponed struct {
	number  uint64
	app     *App
	refused time.Duration // when it first found no space, on the broker's clock; 0 if it has not
	kept    *consignment  // nil if it is only on disk
}

// pile counts messages and their bytes.
type pile struct{ messages, bytes int }

// add counts m if that keeps h within most, in which 0 means no limit.
func (h *pile) add(m *Message, most bounds) bool {
	with := pile{h.messages + 1, h.bytes + m.size()}
	if most.messages > 0 && with.messages > most.messages || most.bytes > 0 && with.bytes > most.bytes {
		return false
	}
	*h = with
	return true
}

// postpone leaves a consignment to resend. It returns false if it may not wait.
func (cs *consignments) postpone(f *Forward, why Result) bool {
	l, c, now := &cs.later, f.stored, max(cs.broker.deadlines.now(), 1)
	p := postponed{number: c.Number, app: f.app}
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case f.Will:
		p.kept, c.Payload, c.Properties = c, nil, nil
	case why == StoreFailed:
		l.cutOff = now
	default: // while a shard is out of reach, it may be the Router that has no space
		if p.refused = cmp.Or(c.refused, now); now-max(p.refused, l.cutOff) >= spaceWait || !l.crowdLocked(f) {
			return false
		}
	}
	if !f.Will && !c.safe.Load() && l.unsafe.add(f.Message, bounds{maxUnsafe, maxUnsafeBytes}) {
		p.kept = c
	}
	cs.queueLocked(p)
	return true
}

// crowdLocked counts a message that waits for space, unless its App has as many of those as it may queue.
// Otherwise members that fill their mailboxes and end could fill the disk.
func (l *resender) crowdLocked(f *Forward) bool {
	if l.crowded == nil {
		l.crowded = make(map[*App]pile)
	}
	h, limits := l.crowded[f.app], f.app.limits.Load()
	fits := h.add(f.Message, bounds{limits.MaxQueuedMessages, limits.MaxQueuedBytes})
	l.crowded[f.app] = h
	return fits
}

func (cs *consignments) queueLocked(p postponed) {
	l := &cs.later
	if l.waiting = append(l.waiting, p); len(l.waiting) == 1 && !l.stopped {
		l.timer = cs.broker.cfg.Clock.AfterFunc(resendPause, cs.resend)
	}
}

// resend sends the postponed consignments, oldest first. It blocks.
func (cs *consignments) resend() {
	l := &cs.later
	l.mu.Lock()
	all := l.waiting
	l.waiting, l.unsafe, l.crowded = nil, pile{}, nil
	l.mu.Unlock()
	slices.SortFunc(all, func(a, b postponed) int { return cmp.Compare(a.number, b.number) })
	for page := range slices.Chunk(all, consignmentPage) {
		if !l.enter() {
			return
		}
		cs.resendPage(page)
		l.running.Done()
	}
}

func (cs *consignments) resendPage(page []postponed) {
	values, errs := make([][]byte, len(page)), make([]error, len(page))
	var reads sync.WaitGroup
	for i, p := range page {
		if p.kept == nil {
			reads.Add(1)
			cs.broker.store.(ValueStore).LoadValue("", consignmentKey(p.number), func(value []byte, err error) {
				values[i], errs[i] = value, err
				reads.Done()
			})
		}
	}
	reads.Wait()
	for i, p := range page {
		switch c := p.kept; {
		case c != nil && c.Group == "": // the Will stayed in case this leader had ended. Now it could overtake its client's messages
			cs.forget(c)
		case c != nil:
			if c.refused = p.refused; !c.safe.Load() {
				cs.save(c, nil)
			}
			cs.send(c)
		case errs[i] != nil: // the Store has logged it
			cs.later.mu.Lock()
			cs.queueLocked(p)
			cs.later.mu.Unlock()
		case !cs.sendStored(values[i], p.refused): // neither the Store nor RAM had space
			cs.broker.withScratch(func(sc *Scratch) { sc.of(p.app).Dropped[DropSessionEnd].add(1) })
		}
	}
}

// enter reports whether the Broker is still open. Then the caller must call running.Done.
func (l *resender) enter() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.stopped {
		l.running.Add(1)
	}
	return !l.stopped
}

// stop waits until resend no longer uses the Broker. What is postponed stays for the next leader.
func (cs *consignments) stop() {
	l := &cs.later
	l.mu.Lock()
	if l.stopped = true; l.timer != nil {
		l.timer.Stop()
	}
	l.mu.Unlock()
	l.running.Wait()
}
