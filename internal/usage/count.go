package usage

import (
	"slices"
	"sync"
	"sync/atomic"
)

// urgentPart says when a change is reported at once: when it is this part of what is left below the limit. So the
// nearer the cluster is to a limit, the better each node knows the total.
const urgentPart = 8

// Count is one level. Reading it takes no lock.
type Count struct {
	table *Table
	key   Key

	readers atomic.Pointer[[]*func() int64] // replaced under table.mu
	added   atomic.Int64                    // sum of the Parts
	remote  atomic.Int64                    // sum of the peers that are counted
	sent    atomic.Int64                    // the last value reported
	queued  atomic.Bool                     // it is in table.changed
	taking  sync.Mutex
}

// countLocked returns the Count of k, and makes it if necessary.
func (t *Table) countLocked(k Key) *Count {
	c := t.counts[k.Kind][k]
	if c == nil {
		if t.counts[k.Kind] == nil {
			t.counts[k.Kind] = make(map[Key]*Count)
		}
		c = &Count{table: t, key: k}
		c.readers.Store(new([]*func() int64))
		t.counts[k.Kind][k] = c
	}
	return c
}

// forgetIfUnusedLocked removes c from its Table if it holds nothing.
func (c *Count) forgetIfUnusedLocked() {
	if len(*c.readers.Load()) == 0 && c.added.Load() == 0 && c.remote.Load() == 0 && c.sent.Load() == 0 {
		delete(c.table.counts[c.key.Kind], c.key)
	}
}

// Own returns the sum for this node.
func (c *Count) Own() int64 {
	n := c.added.Load()
	for _, read := range *c.readers.Load() {
		n += (*read)()
	}
	return n
}

// Total returns the sum for the cluster.
func (c *Count) Total() int64 { return c.Own() + c.remote.Load() }

// Take adds 1 to own, which must be a part of c, if the total is below limit. It reports whether it did.
func (c *Count) Take(own *atomic.Int64, limit int64) bool {
	c.taking.Lock()
	defer c.taking.Unlock()
	if c.Total() >= limit {
		return false
	}
	own.Add(1)
	return true
}

// Changed says that the value on this node has changed. Without this call, or if limit is 0, the other nodes learn
// of it within a second.
func (c *Count) Changed(limit int64) {
	if limit == 0 {
		return
	}
	c.enqueue()
	own := c.Own()
	if change := own - c.sent.Load(); max(change, -change)*urgentPart >= limit-own-c.remote.Load() {
		signal(c.table.now)
	}
}

// enqueue puts c into the next report.
func (c *Count) enqueue() {
	if c.queued.Load() || c.queued.Swap(true) {
		return
	}
	t := c.table
	t.nextMu.Lock()
	t.changed = append(t.changed, c)
	t.nextMu.Unlock()
	signal(t.soon)
}

// Part is what one owner, such as a shard's Broker, adds to the levels of its node. It is safe for concurrent use.
type Part struct {
	table *Table

	// guarded by table.mu
	readers map[*func() int64]*Count
	values  map[Key]int64
}

// NewPart returns an empty Part. It counts until it is cleared.
func (t *Table) NewPart() *Part {
	return &Part{table: t, readers: make(map[*func() int64]*Count), values: make(map[Key]int64)}
}

// Watch adds what read returns to a level. read is called by any goroutine, with any lock held.
func (p *Part) Watch(k Key, read func() int64) *Count {
	p.table.mu.Lock()
	defer p.table.mu.Unlock()
	c := p.table.countLocked(k)
	c.readers.Store(new(append(slices.Clip(*c.readers.Load()), &read)))
	p.readers[&read] = c
	return c
}

// Add changes a level by n. limit is as for [Count.Changed]. A nil Part counts nothing.
func (p *Part) Add(k Key, n, limit int64) {
	if p == nil {
		return
	}
	p.table.mu.Lock()
	defer p.table.mu.Unlock()
	if c := p.setLocked(k, max(p.values[k]+n, 0)); c != nil {
		c.Changed(limit)
	}
}

// Set replaces all that was added or set before.
func (p *Part) Set(values map[Key]int64) {
	p.table.mu.Lock()
	defer p.table.mu.Unlock()
	for k := range p.values {
		if _, stays := values[k]; !stays {
			p.setLocked(k, 0)
		}
	}
	for k, n := range values {
		p.setLocked(k, n)
	}
}

// setLocked returns the Count that it has changed, or nil.
func (p *Part) setLocked(k Key, n int64) *Count {
	t, old := p.table, p.values[k]
	switch {
	case n == old:
		return nil
	case n == 0:
		delete(p.values, k)
	case t.counts[k.Kind][k] == nil && len(t.counts[k.Kind]) >= maxLevels:
		t.dropped.Add(1)
		return nil
	default:
		p.values[k] = n
	}
	c := t.countLocked(k)
	c.added.Add(n - old)
	c.enqueue()
	if k.Kind == Term {
		t.chooseCountedLocked()
	}
	return c
}

// Clear takes back all that p has added, set or watched. A nil Part has nothing.
func (p *Part) Clear() {
	if p == nil {
		return
	}
	p.Set(nil)
	p.table.mu.Lock()
	defer p.table.mu.Unlock()
	for read, c := range p.readers {
		c.readers.Store(new(slices.DeleteFunc(slices.Clone(*c.readers.Load()), func(r *func() int64) bool { return r == read })))
		c.enqueue()
	}
	clear(p.readers)
	signal(p.table.now)
}
