package broker

import (
	"cmp"
	"context"
	"math"
	"slices"
	"sync"
)

// MailboxCounter is a Store that can count what its mailboxes held when it was opened.
type MailboxCounter interface {
	// CountMailboxes calls f for each mailbox that had entries when the Store was opened, in the
	// order of their numbers, with the number of entries and the bytes of their messages. It blocks
	// until all are counted, which may take minutes, or until ctx ends. It is called once at most.
	CountMailboxes(ctx context.Context, f func(mb Mailbox, entries, bytes int)) error
}

// census counts after a start what the mailboxes of sleeping Sessions hold. Until it has finished,
// such a mailbox counts as empty, unless its Session wakes: then the Session's record has the
// figures.
type census struct {
	ctx     context.Context // ends with the broker
	cancel  context.CancelFunc
	running sync.WaitGroup

	mu     sync.Mutex
	newest Mailbox              // the newest mailbox that existed at the start; 0 while nothing is being counted
	last   Mailbox              // the last mailbox counted
	taken  map[Mailbox]struct{} // mailboxes of Sessions that were only in the Store and woke before they were counted
}

// restoredBox is the mailbox of a Session that Restore has left asleep.
type restoredBox struct {
	box     Mailbox
	session *Session // nil if it is only in the Store: then the mailbox counts for app, in hour
	app     *App
	hour    int64
}

// begin starts counting what is in boxes, in the background.
func (c *census) begin(st Store, boxes []restoredBox) {
	counter, ok := st.(MailboxCounter)
	if !ok || len(boxes) == 0 {
		return
	}
	byNumber := func(x, y restoredBox) int { return cmp.Compare(x.box, y.box) }
	c.newest, c.taken = slices.MaxFunc(boxes, byNumber).box, make(map[Mailbox]struct{})
	c.running.Go(func() {
		i := 0
		sort := sync.OnceFunc(func() { slices.SortFunc(boxes, byNumber) }) // not now: clients wait for the start
		// After an error some mailboxes stay uncounted. The Store has logged the reason.
		_ = counter.CountMailboxes(c.ctx, func(mb Mailbox, entries, bytes int) {
			sort()
			for i < len(boxes) && boxes[i].box < mb {
				i++
			}
			if i < len(boxes) && boxes[i].box == mb {
				c.found(&boxes[i], entries, bytes)
			}
		})
		c.mu.Lock()
		defer c.mu.Unlock()
		c.newest, c.taken = 0, nil
	})
}

func (c *census) stop() {
	c.cancel()
	c.running.Wait()
}

// found counts what a mailbox holds, unless its Session has woken.
func (c *census) found(b *restoredBox, entries, bytes int) {
	if s := b.session; s != nil {
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.in(asleep) && s.facts.has(uncounted) && s.box.id == b.box && s.box.count == 0 {
			s.box.count, s.box.bytes = uint32(entries), uint32(min(bytes, math.MaxUint32))
			s.app.hold(int(s.box.count), int(s.box.bytes))
		}
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.last = b.box
	if _, ok := c.taken[b.box]; !ok {
		b.app.shelf.put(b.hour, shelved{messages: int64(entries), bytes: int64(bytes)})
	}
}

// counted reports whether the mailbox of a waking Session, which was only in the Store, has been
// counted. If not, it will not be counted any more.
func (c *census) counted(mb Mailbox) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if mb > c.newest || mb <= c.last {
		return true
	}
	if _, ok := c.taken[mb]; ok {
		return true // it was counted when it went back to sleep
	}
	c.taken[mb] = struct{}{}
	return false
}
