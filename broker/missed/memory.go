// Package missed remembers refused messages that only some of their receivers have got. If the
// publisher sends such a message again, it can go to the others only.
package missed

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// Bounds of a Memory. What does not fit is not remembered.
const (
	MaxLack = 1_000 // receivers that lack one message

	maxMessages = 10_000  // messages
	maxOfOne    = 64      // of them under one key
	maxLackAll  = 100_000 // receivers of all messages together
	life        = 10 * time.Minute
)

// Message is a refused message.
type Message struct {
	Print  uint64           // hash of its Topic Name and payload
	Lack   map[any]struct{} // the receivers that lack it
	Since  uint32           // receivers that have come since lack it, too; only the caller uses it
	Shards uint64           // in a cluster, in place of Lack: a bit for each shard that has it

	// Passed means that the publisher may have sent something else since. Then a message is this one
	// only if it is marked as a duplicate.
	Passed bool

	until time.Duration
}

// marks is the number of marks. With them a key that is not in use is recognised without a lock.
const marks = 1024

// Memory holds refused messages by key. A key is a hash that stands for a publisher and a Topic
// Name. The zero value is ready to use. It is safe for concurrent use. Times are those of a clock
// that never goes back.
type Memory struct {
	keys  atomic.Int32        // in m; usually none
	marks [marks]atomic.Int32 // keys in m by their last digits

	mu    sync.Mutex
	m     map[uint64][]*Message
	count int           // in m
	lack  int           // receivers that lack them, all together
	tidy  time.Duration // when expired ones were last removed
}

// Empty reports whether nothing is remembered.
func (t *Memory) Empty() bool { return t.keys.Load() == 0 }

// Take returns the message that the publisher now sends again, and forgets it. It returns nil if the
// message is a new one. It must be called for each message that the publisher sends. print is called
// only if something is remembered under that key. dup means that the message is marked as a
// duplicate. acked is false for a message that its publisher never sends again.
func (t *Memory) Take(key uint64, print func() uint64, acked, dup bool, now time.Duration) (taken *Message) {
	if t.marks[key%marks].Load() == 0 {
		return nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.m[key]) == 0 {
		return nil
	}
	p := print()
	t.forget(key, func(m *Message) bool {
		if taken == nil && acked && m.Print == p && (dup || !m.Passed) && m.until > now {
			taken = m
			return true
		}
		m.Passed = true
		return m.until <= now
	})
	return taken
}

// Add remembers m for a while, if there is space.
func (t *Memory) Add(key uint64, m *Message, now time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(m.Lack) > MaxLack || len(t.m[key]) >= maxOfOne || !t.hasSpace(len(m.Lack), now) {
		return
	}
	if t.m == nil {
		t.m = make(map[uint64][]*Message)
	}
	if len(t.m[key]) == 0 {
		t.mark(key, 1)
	}
	m.until = now + life
	t.m[key] = append(t.m[key], m)
	t.count++
	t.lack += len(m.Lack)
}

// forget removes the messages under key for which gone returns true. t.mu must be held.
func (t *Memory) forget(key uint64, gone func(*Message) bool) {
	left := slices.DeleteFunc(t.m[key], func(m *Message) bool {
		if !gone(m) {
			return false
		}
		t.count--
		t.lack -= len(m.Lack)
		return true
	})
	if t.m[key] = left; len(left) == 0 {
		delete(t.m, key)
		t.mark(key, -1)
	}
}

// mark adds n to the number of keys; n may be negative.
func (t *Memory) mark(key uint64, n int32) {
	t.keys.Add(n)
	t.marks[key%marks].Add(n)
}

// hasSpace reports whether there is space for another message that lack receivers have not got. At most
// once a second it first removes what has expired. t.mu must be held.
func (t *Memory) hasSpace(lack int, now time.Duration) bool {
	fits := func() bool { return t.count < maxMessages && t.lack+lack <= maxLackAll }
	if fits() || now < t.tidy+time.Second {
		return fits()
	}
	t.tidy = now
	for key := range t.m {
		t.forget(key, func(m *Message) bool { return m.until <= now })
	}
	return fits()
}
