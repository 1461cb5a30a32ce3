package broker

import (
	"container/heap"
	"crypto/sha256"
	"encoding/binary"
	"math"
)

// turnOf returns the position at which a client has its turn in the Wave of the message with that ID.
// With the ID in the hash, it is not always the same devices that come last. Positions are stored, so
// this function must never change.
func turnOf(id, clientID string) uint64 {
	var few [128]byte
	sum := sha256.Sum256(append(append(few[:0], id...), clientID...))
	return uint64(binary.BigEndian.Uint32(sum[:]))
}

// roster lists the subscribers in RAM that have yet to have their turn in a Wave. Of those that are only
// in the Store nothing is known but their number: they count as evenly spread over all positions.
type roster struct {
	id       string // of the message
	position uint64 // all turns before it are over
	waiting  turns  // a client that has come back is there more than once
	most     int    // bound of waiting
	lost     bool   // waiting has passed its bound and was dropped: it must be filled anew
}

// open empties the roster and lifts its bound.
func (r *roster) open() { r.waiting, r.most, r.lost = nil, math.MaxInt, false }

// seal bounds the roster: clients may come and go for days while a Wave stands still.
func (r *roster) seal() { r.most = 2*len(r.waiting) + 1024 }

// add adds a client, unless its turn is over.
func (r *roster) add(clientID string) {
	switch at := turnOf(r.id, clientID); {
	case at < r.position || r.lost:
	case len(r.waiting) >= r.most:
		r.waiting, r.lost = nil, true
	default:
		heap.Push(&r.waiting, turn{at, clientID})
	}
}

// left returns how many turns are to come, if that many subscribers in all are only in the Store.
func (r *roster) left(stored uint64) int {
	return len(r.waiting) + int(stored-stored*r.position/WaveEnd)
}

// advance moves the position on by n turns, or a few more if they have the same position. It returns
// the clients in RAM among them, and the number of the others.
func (r *roster) advance(n int, stored uint64) (due []string, sleepers int) {
	before := stored * r.position / WaveEnd
	for !r.lost && r.position < WaveEnd && (len(due)+sleepers < n || r.left(stored) == 0) {
		next := WaveEnd
		if stored > 0 { // where one more of them has had its turn
			next = ((before+uint64(sleepers)+1)*WaveEnd + stored - 1) / stored
		}
		if len(r.waiting) > 0 {
			next = min(next, r.waiting[0].at+1)
		}
		for len(r.waiting) > 0 && r.waiting[0].at < next {
			if id := heap.Pop(&r.waiting).(turn).clientID; len(due) == 0 || due[len(due)-1] != id {
				due = append(due, id)
			}
		}
		r.position, sleepers = next, int(stored*next/WaveEnd-before)
	}
	return due, sleepers
}

// turn says when a client has its turn.
type turn struct {
	at       uint64
	clientID string
}

// turns implements heap.Interface. The earliest turn comes first, and equal ones follow each other.
type turns []turn

func (t *turns) Len() int      { return len(*t) }
func (t *turns) Swap(i, j int) { (*t)[i], (*t)[j] = (*t)[j], (*t)[i] }
func (t *turns) Push(x any)    { *t = append(*t, x.(turn)) }

func (t *turns) Less(i, j int) bool {
	a, b := (*t)[i], (*t)[j]
	return a.at < b.at || a.at == b.at && a.clientID < b.clientID
}

func (t *turns) Pop() any {
	last := (*t)[len(*t)-1]
	*t = (*t)[:len(*t)-1]
	return last
}
