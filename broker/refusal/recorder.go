package refusal

import (
	"context"
	"hash/maphash"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"
)

const (
	window        = time.Minute // over which lines and names are counted
	clientLines   = 3           // log lines for one client and kind in a window
	variousLines  = 10          // log lines for one address in a window, if each has another reason than the one before
	kindLines     = 300         // log lines for a kind in a window
	addressNames  = 30          // new clients of one address that are remembered by name in a window
	addressSlots  = 4096        // addresses whose hashes agree share a slot
	maxWaiting    = 512         // lines waiting for the log
	shards        = 16
	shardClients  = 256
	maxNameBytes  = 256 // of a Client Identifier or User Name
	maxTopicBytes = 256
	maxWordsBytes = 512 // of a reason
)

// Config holds the settings of a Recorder.
type Config struct {
	Logger *slog.Logger // gets the lines, at level Info; nil logs nothing
}

// Recorder counts, logs and remembers refusals. It is safe for concurrent use. A nil *Recorder does
// nothing.
type Recorder struct {
	log    *slog.Logger
	start  time.Time
	seed   maphash.Seed
	counts [kinds]atomic.Uint64
	left   [kinds]atomic.Uint64 // refusals left out of the log since the last summary
	lines  [kinds]budget        // log lines in this window
	names  [addressSlots]budget // new clients in this window, by address
	queue  chan Refusal         // lines for Run to log
	shards [shards]shard

	watchers sync.Map     // func(Refusal) by clientKey
	watched  atomic.Int32 // their number
}

// New returns a Recorder. It logs only while Run is running.
func New(c Config) *Recorder {
	r := &Recorder{log: c.Logger, start: time.Now(), seed: maphash.MakeSeed(), queue: make(chan Refusal, maxWaiting)}
	if r.log == nil {
		r.log = slog.New(slog.DiscardHandler)
	}
	for i := range r.shards {
		r.shards[i].init()
	}
	return r
}

// Tell records f. It does not block, and is cheap enough for event loops that are flooded. It
// copies the strings that it keeps.
func (r *Recorder) Tell(f Refusal) {
	if r == nil {
		return
	}
	f.Kind = f.Kind.known()
	r.counts[f.Kind].Add(1)
	f.cut()
	if r.watched.Load() > 0 {
		if watch, ok := r.watchers.Load(clientKey{app: f.App, id: f.ClientID}); ok {
			watch.(func(Refusal))(f.clone())
		}
	}
	age := time.Since(r.start)
	turn := uint32(age/window) + 1
	k := clientKey{app: f.App, id: f.ClientID}
	told, known := false, false
	if f.ClientID != "" {
		told, known = r.shardOf(k).tell(&f, k, age, turn, false)
	}
	if !known {
		from := network(f.Addr)
		if f.ClientID == "" || from.IsValid() && !r.names[maphash.Comparable(r.seed, from)%addressSlots].take(turn, addressNames) {
			k = clientKey{from: from}
		}
		told, _ = r.shardOf(k).tell(&f, k, age, turn, true)
	}
	if !told || !r.enqueue(&f, turn) {
		r.left[f.Kind].Add(1)
	}
}

// Watch makes Tell pass each refusal of one client to f, in place of any earlier function. f is called
// concurrently and must not block. A nil f ends that.
func (r *Recorder) Watch(app, clientID string, f func(Refusal)) {
	switch k := (clientKey{app: app, id: clientID}); {
	case r == nil:
	case f == nil:
		if _, had := r.watchers.LoadAndDelete(k); had {
			r.watched.Add(-1)
		}
	default:
		if _, had := r.watchers.Swap(k, f); !had {
			r.watched.Add(1)
		}
	}
}

// enqueue passes f to Run, and reports whether there was room for it.
func (r *Recorder) enqueue(f *Refusal, turn uint32) bool {
	if !r.log.Enabled(context.Background(), slog.LevelInfo) || !r.lines[f.Kind].take(turn, kindLines) {
		return false
	}
	select {
	case r.queue <- f.clone():
		return true
	default:
		return false
	}
}

func (r *Recorder) shardOf(k clientKey) *shard {
	return &r.shards[maphash.Comparable(r.seed, k)%shards]
}

// Count returns the number of refusals of a kind.
func (r *Recorder) Count(k Kind) uint64 {
	if r == nil {
		return 0
	}
	return r.counts[k.known()].Load()
}

// budget counts events in one window. The window is in the upper 32 bits, the number of events in
// the lower ones.
type budget struct{ v atomic.Uint64 }

// take counts another event, and reports whether that keeps to the limit.
func (b *budget) take(turn, limit uint32) bool {
	for {
		old := b.v.Load()
		n := uint32(old)
		if uint32(old>>32) != turn {
			n = 0
		}
		if n >= limit {
			return false
		}
		if b.v.CompareAndSwap(old, uint64(turn)<<32|uint64(n+1)) {
			return true
		}
	}
}
