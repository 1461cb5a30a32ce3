package badger

import (
	"testing"

	"github.com/holdfast-mqtt/holdfast/broker"
)

// A cancelled Append is never written. If a crash came between the two notes of its Tracker, the receipt
// would say for ever that the message waits.
func TestCancelKeepsNotesTogether(t *testing.T) {
	q := newQueue(1<<20, 64)
	q.push(&op{kind: opAppend, mb: 1, seq: 1, msg: &broker.Message{ID: "a"}}, true)
	q.push(&op{kind: opPut}, true) // stored
	between := q.tail
	q.push(&op{kind: opPut}, true) // acknowledged
	q.cancel(entryID{1, 1})
	if part, all := q.limitLocked(between), q.limitLocked(q.tail); part != q.head || all != q.tail {
		t.Errorf("got batches that end at %d and %d, want both notes or neither", part, all)
	}
	if q.aged = between; q.dueLocked() != q.tail {
		t.Errorf("got %d of %d operations due, want the older note not to wait for the younger", q.dueLocked(), q.tail)
	}
}

// The same holds while a push to a group goes on in its next bracket.
func TestCancelBesideOpenBracket(t *testing.T) {
	q := newQueue(1<<20, 64)
	q.push(&op{kind: opAppend, mb: 1, seq: 1, msg: &broker.Message{ID: "a"}}, true)
	for range 200 {
		q.push(&op{kind: opPut}, true)
	}
	tx := q.begin()
	q.push(&op{kind: opPut}, true) // acknowledged
	q.cancel(entryID{1, 1})
	before := q.limitLocked(q.tail)
	if q.end(tx); before != q.head || q.limitLocked(q.tail) != q.tail {
		t.Errorf("got batches that end at %d and %d, want nothing before the bracket is closed, and then all", before, q.limitLocked(q.tail))
	}
}
