package rooms

import (
	"bytes"
	"container/list"
	"math"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/broker/mqtt/packet"
)

// roomKey identifies a room of the node.
type roomKey struct {
	app   *broker.App
	topic string
}

// book keeps track of the rooms that connections are in or have recently left. It counts their members.
// It also keeps recent messages that have a number, for clients that have missed some. It is the
// broker's Tap for rooms, so each message is kept once, whether connections had space for it or not.
//
// The kept messages are limited per room, in total, and in age. The oldest are dropped first.
type book struct {
	// static
	clock        broker.Clock
	stats        *counters
	most         int // maximum number of kept messages per room; none are kept if it is below 1
	mostRoom     int // maximum size of a room's kept messages in bytes
	mostBytes    int // the same for all rooms together
	largest      int // size of the largest message that is kept
	keep         time.Duration
	mostDeserted int
	reporter     *reporter // nil on a single node

	known atomic.Int32 // number of known rooms

	// guarded by mu; no other lock is taken while mu is held
	mu       sync.RWMutex
	rooms    map[roomKey]*Room
	kept     list.List // of *keptMessage, in order of arrival
	bytes    int       // total size of the kept messages
	deserted list.List // of *Room without holders, in the order in which they were left
	lost     lostMembers
	timer    broker.Timer
	stopped  bool
}

// Room is a known room, shared by all connections in it.
type Room struct {
	key    roomKey
	newest atomic.Uint32 // largest accepted message number; written with the book's mu held

	members, registered atomic.Int32 // number of members, and of registered users among them

	// In a cluster.
	otherMembers, otherRegistered atomic.Int32 // the sums of shares
	complete                      atomic.Bool  // the other shards have been asked for their shares

	// guarded by the book's mu
	holders  int       // number of connections that are members or get the messages
	kept     list.List // of *keptMessage, in order of arrival
	byNumber map[uint32]*keptMessage
	bytes    int
	numbers  numbering
	left     time.Time     // time at which the last holder left
	place    *list.Element // element of deserted; nil while there are holders
	shares   []share       // of other shards
}

// Counts says how many clients are in a room, and which message is the newest.
type Counts struct {
	Members    int32
	Registered int32  // members that are registered users
	Newest     uint32 // number of the newest message; 0 if no message has one
}

// Counts returns the present counts.
func (r *Room) Counts() Counts {
	n := r.ownCounts()
	n.Members += r.otherMembers.Load()
	n.Registered += r.otherRegistered.Load()
	return n
}

// ownCounts is Counts without the members in other shards.
func (r *Room) ownCounts() Counts {
	return Counts{r.members.Load(), r.registered.Load(), r.newest.Load()}
}

// keptMessage is a recent message of a room.
type keptMessage struct {
	room          *Room
	number        uint32
	at, expires   time.Time       // the message has no value from expires on; the zero time means never
	msg           *broker.Message // nil after its first use
	encoded       []byte          // form for clients; nil until its first use
	size          int
	place, inRoom *list.Element
}

// keptOverhead is about how much memory a kept message needs besides its bytes.
const keptOverhead = 256

// mostDeserted is the maximum number of known rooms without holders.
const mostDeserted = 10_000

func newBook(r *Rooms) *book {
	cfg := &r.cfg
	b := &book{
		clock: cfg.Broker.Clock(), stats: &r.stats, most: cfg.KeptMessages, mostRoom: cfg.KeptRoomBytes, mostBytes: cfg.KeptBytes, largest: cfg.MaxKept,
		keep: cfg.KeptFor, mostDeserted: mostDeserted, rooms: make(map[roomKey]*Room),
	}
	cfg.Broker.Tap(TopicPrefix, b)
	return b
}

// numberProperty is the User Property with the number of a message in its room, in decimal.
const numberProperty = "x-room-msgid"

// Number returns the number that a message has in its room, or 0 if it has none.
func Number(m *broker.Message) uint32 {
	for k, v := range packet.UserProperties(m.Properties) {
		if string(k) == numberProperty {
			if n, err := strconv.ParseUint(string(v), 10, 32); err == nil {
				return uint32(n)
			}
			return 0
		}
	}
	return 0
}

// Passes implements broker.Tap.
func (b *book) Passes(a *broker.App, m *broker.Message) {
	if b.known.Load() == 0 {
		return
	}
	r := b.room(roomKey{a, m.TopicName})
	if r == nil {
		return
	}
	number := Number(m)
	if number == 0 {
		return
	}
	k := &keptMessage{room: r, number: number, msg: m.Keep(), size: m.Size() + keptOverhead, at: b.clock.Now(), expires: m.Expires}
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.rooms[r.key] != r { // the book has forgotten the room meanwhile
		return
	}
	newest, ok := r.numbers.believe(number, r.newest.Load(), k.at, b.keep)
	if !ok {
		b.stats.count(numberJumped)
		return
	}
	r.newest.Store(newest)
	b.sweep(k.at)
	if older := r.byNumber[number]; older != nil { // the product has published the same message again
		b.drop(older)
	}
	if b.most < 1 || k.size > min(b.mostRoom, b.mostBytes) || m.Size() > b.largest {
		b.stats.count(keptTooLarge)
		return
	}
	b.add(k)
	b.stats.count(kept)
	for r.kept.Len() > b.most || r.bytes > b.mostRoom {
		b.drop(r.kept.Front().Value.(*keptMessage))
		b.stats.count(keptEvicted)
	}
	for b.bytes > b.mostBytes {
		b.drop(b.kept.Front().Value.(*keptMessage))
		b.stats.count(keptEvicted)
	}
}

// add keeps k. mu must be held.
func (b *book) add(k *keptMessage) {
	r := k.room
	if r.byNumber == nil {
		r.byNumber = make(map[uint32]*keptMessage)
	}
	r.byNumber[k.number] = k
	k.inRoom, k.place = r.kept.PushBack(k), b.kept.PushBack(k)
	r.bytes += k.size
	b.bytes += k.size
	b.wind()
}

// drop stops keeping k. mu must be held.
func (b *book) drop(k *keptMessage) {
	r := k.room
	delete(r.byNumber, k.number)
	r.kept.Remove(k.inRoom)
	b.kept.Remove(k.place)
	r.bytes -= k.size
	b.bytes -= k.size
}

// sweep drops everything that is too old. mu must be held.
func (b *book) sweep(now time.Time) {
	for e := b.kept.Front(); e != nil && now.Sub(e.Value.(*keptMessage).at) >= b.keep; e = b.kept.Front() {
		b.drop(e.Value.(*keptMessage))
	}
	for e := b.deserted.Front(); e != nil && (now.Sub(e.Value.(*Room).left) >= b.keep || b.deserted.Len() > b.mostDeserted); e = b.deserted.Front() {
		if r := e.Value.(*Room); r.heldElsewhere() && b.deserted.Len() <= b.mostDeserted {
			b.renew(r, now)
		} else {
			b.forget(r)
		}
	}
	if b.lost.young != nil && now.Sub(b.lost.since) >= 2*b.keep {
		b.lost = lostMembers{}
	}
}

// renew treats a room without holders as if the last one had left now. mu must be held.
func (b *book) renew(r *Room, now time.Time) {
	r.left = now
	b.deserted.MoveToBack(r.place)
}

// forget removes a room without holders. mu must be held.
func (b *book) forget(r *Room) {
	for e := r.kept.Front(); e != nil; e = r.kept.Front() {
		b.drop(e.Value.(*keptMessage))
	}
	if r.place != nil {
		b.deserted.Remove(r.place)
	}
	delete(b.rooms, r.key)
	b.known.Add(-1)
	b.reporter.markLocked(r.key)
}

// wind starts a timer, so that old messages are dropped even if no new ones arrive. mu must be
// held.
func (b *book) wind() {
	if b.timer == nil && !b.stopped && b.kept.Len()+b.deserted.Len()+len(b.lost.young) > 0 {
		b.timer = b.clock.AfterFunc(b.keep, b.onTimer)
	}
}

func (b *book) onTimer() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.timer = nil
	b.sweep(b.clock.Now())
	b.wind()
}

// stop stops the timer.
func (b *book) stop() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.stopped = true
	if b.timer != nil {
		b.timer.Stop()
		b.timer = nil
	}
}

// hold records that a connection is in a room or gets its messages.
func (b *book) hold(key roomKey) *Room {
	b.mu.Lock()
	defer b.mu.Unlock()
	r := b.rooms[key]
	if r == nil {
		r = &Room{key: key}
		b.rooms[key] = r
		b.known.Add(1)
	}
	if r.place != nil {
		b.deserted.Remove(r.place)
		r.place = nil
	}
	r.holders++
	return r
}

// release records that a connection no longer does so. A room with numbered messages stays known
// for a while.
func (b *book) release(r *Room) {
	now := b.clock.Now()
	b.mu.Lock()
	defer b.mu.Unlock()
	b.reporter.markLocked(r.key)
	if r.holders--; r.holders > 0 {
		return
	}
	if r.newest.Load() == 0 || b.most < 1 {
		b.forget(r)
		return
	}
	r.left = now
	r.place = b.deserted.PushBack(r)
	b.sweep(now)
	b.wind()
}

// enter changes the number of members of a room.
func (r *Room) enter(members, registered int) {
	r.members.Add(int32(members))
	r.registered.Add(int32(registered))
}

// count returns the counts of a room. They are zero if it is not known.
func (b *book) count(key roomKey) (n Counts) {
	if r := b.room(key); r != nil {
		n = r.Counts()
	}
	return n
}

// room returns a known room, or nil.
func (b *book) room(key roomKey) *Room {
	b.mu.RLock()
	defer b.mu.RUnlock()
	return b.rooms[key]
}

// size returns the total size of the kept messages in bytes.
func (b *book) size() int {
	b.mu.RLock()
	defer b.mu.RUnlock()
	return b.bytes
}

// Find returns a kept message of a room in the form for clients, and the time of its arrival in ms
// since 1970. r may be nil: then nothing is found. If this is the first time that the message is asked
// for, encode makes that form. It is called with the message, its number and its arrival, and without
// any lock held. The caller must not change the result.
func (rs *Rooms) Find(r *Room, number int64, encode func(m *broker.Message, number uint32, arrived int64) []byte) (encoded []byte, arrived int64, ok bool) {
	if r != nil {
		encoded, arrived, ok = rs.book.find(r, number, encode)
	}
	if ok {
		rs.stats.count(keptFound)
	} else {
		rs.stats.count(keptGone)
	}
	return encoded, arrived, ok
}

func (b *book) find(r *Room, number int64, encode func(*broker.Message, uint32, int64) []byte) (encoded []byte, arrived int64, ok bool) {
	if number <= 0 || number > math.MaxUint32 {
		return nil, 0, false
	}
	now := b.clock.Now()
	b.mu.RLock()
	k := r.byNumber[uint32(number)]
	if k == nil || now.Sub(k.at) >= b.keep || !k.expires.IsZero() && !now.Before(k.expires) {
		b.mu.RUnlock()
		return nil, 0, false
	}
	msg, encoded, arrived := k.msg, k.encoded, k.at.UnixMilli()
	b.mu.RUnlock()
	if encoded != nil {
		return encoded, arrived, true
	}
	encoded = bytes.Clone(encode(msg, k.number, arrived)) // the result of encode may be part of a larger allocation
	b.mu.Lock()
	defer b.mu.Unlock()
	if r.byNumber[k.number] == k && k.encoded == nil {
		size := cap(encoded) + keptOverhead
		r.bytes += size - k.size
		b.bytes += size - k.size
		k.msg, k.encoded, k.size = nil, encoded, size
	}
	return encoded, arrived, true
}
