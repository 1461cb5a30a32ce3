package rooms

import (
	"context"
	"math"
	"slices"
	"sync"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/internal/peers"
)

// In a cluster, a shard keeps the messages of a room from its first member on. It asks the other shards for
// earlier ones, and for the counts of a room that it does not know.

const callLookUp peers.Method[lookup, lookupResult] = "rooms.lookup"

// lookup asks a shard about a room.
type lookup struct {
	App, Topic string
	Numbers    []int64 // of the messages that are wanted; the last matter most
}

type lookupResult struct {
	Counts   Counts // without the members in other shards
	Messages map[int64]Found
}

// Found is a message that another shard has kept.
type Found struct {
	Encoded []byte // as Config.Encode has made it
	Arrived int64  // ms since 1970
}

// answerLookup serves callLookUp. It stops after the message that makes the answer larger than MaxKept.
func (rs *Rooms) answerLookup(q lookup) (out lookupResult) {
	r := rs.book.room(roomKey{rs.cfg.Broker.App(q.App), q.Topic})
	if r == nil {
		return out
	}
	out = lookupResult{Counts: r.ownCounts(), Messages: make(map[int64]Found)}
	encode := func(m *broker.Message, number uint32, arrived int64) []byte {
		return rs.cfg.Encode(m, number, r.Counts(), arrived)
	}
	size := 0
	for _, number := range slices.Backward(q.Numbers) {
		if encoded, arrived, ok := rs.book.find(r, number, encode); ok {
			out.Messages[number] = Found{encoded, arrived}
			if size += len(encoded); size > rs.cfg.MaxKept {
				break
			}
		}
	}
	return out
}

// CountElsewhere returns nil if [Member.Counts] has the counts of the whole cluster. Otherwise it returns a function
// that asks the other shards for them, and blocks. Shards that do not answer do not count.
func (m *Member) CountElsewhere(id string) func(context.Context) Counts {
	p, key := m.rooms.cfg.Peers, m.keyOf(Topic(id))
	shards := p.Subscribers(key.app.Name(), key.topic)
	if shards == 0 {
		return nil
	}
	r := m.rooms.book.room(key)
	if r != nil && r.complete.Load() {
		return nil
	}
	return func(ctx context.Context) (sum Counts) {
		if r != nil {
			sum = r.ownCounts()
		}
		var mu sync.Mutex
		peers.Each(shards, func(n int) {
			a, err := callLookUp.Call(ctx, p, n, lookup{App: key.app.Name(), Topic: key.topic})
			if c := a.Counts; err == nil {
				mu.Lock()
				defer mu.Unlock()
				sum = Counts{sum.Members + max(c.Members, 0), sum.Registered + max(c.Registered, 0), max(sum.Newest, c.Newest)}
			}
		})
		return sum
	}
}

// FindElsewhere returns nil if no other shard can have one of these messages that [Rooms.Find] lacks. r may be nil.
// Otherwise it returns a function that asks the shards for them, and blocks. That begins with the last number, and
// leaves out the rest once it has more than MaxKept bytes.
func (rs *Rooms) FindElsewhere(r *Room, numbers []int64) func(context.Context) map[int64]Found {
	if r == nil {
		return nil
	}
	app, topic := r.key.app.Name(), r.key.topic
	shards := rs.cfg.Peers.Subscribers(app, topic)
	if shards == 0 {
		return nil
	}
	missing := rs.book.missing(r, numbers)
	if len(missing) == 0 {
		return nil
	}
	return func(ctx context.Context) map[int64]Found {
		found := make(map[int64]Found)
		for n := range shards.Each() { // one after the other, because most of them have the same messages
			wanted := stillWanted(missing, found, rs.cfg.MaxKept)
			if len(wanted) == 0 {
				break
			}
			a, _ := callLookUp.Call(ctx, rs.cfg.Peers, n, lookup{app, topic, wanted}) // after an error, the next may have them
			for _, number := range wanted {
				if f := a.Messages[number]; len(f.Encoded) > 0 && len(f.Encoded) <= 2*rs.cfg.MaxKept {
					found[number] = f
					rs.stats.count(keptFound)
				}
			}
		}
		return found
	}
}

// stillWanted returns the numbers that are not found, and are followed by most bytes of found messages or fewer.
func stillWanted(numbers []int64, found map[int64]Found, most int) (wanted []int64) {
	for _, number := range slices.Backward(numbers) {
		if f, ok := found[number]; !ok {
			wanted = append(wanted, number)
		} else if most -= len(f.Encoded); most < 0 {
			break
		}
	}
	slices.Reverse(wanted)
	return wanted
}

// missing returns those numbers that a message may have, and for which r has none.
func (b *book) missing(r *Room, numbers []int64) (missing []int64) {
	b.mu.RLock()
	defer b.mu.RUnlock()
	for _, number := range numbers {
		if number > 0 && number <= math.MaxUint32 && r.byNumber[uint32(number)] == nil {
			missing = append(missing, number)
		}
	}
	return missing
}
