package node

import (
	"context"
	"os"
	"runtime/debug"
	"runtime/metrics"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker/netloop"
)

// These constants keep the heap close to what is in use. A broker's live heap is its idle
// connections. Everything else is allocated in bursts, for example when ten thousand clients
// connect at once.
const (
	gcPercent    = 50               // growth of a large live heap before a collection, in percent
	gcLoading    = 150              // the same while a shard is loaded
	gcHeadroom   = 16 << 20         // growth of a small live heap before a collection, in bytes
	paceInterval = time.Second / 5  // time between two looks at the collector
	busyCycles   = 2                // this many collections in that time are too many
	calmLooks    = 50               // after this many looks without a collection, growth goes back to gcPercent
	loadedLooks  = 5                // for this many looks after a load its routes are spread, and its devices connect
	trimInterval = time.Second      // time between two looks at what could be given back
	trimAgain    = 30 * time.Second // least time between two trims, unless the live heap has grown much since
	trimSlack    = 8                // a trim is worth it when an eighth of the memory is slack
	trimQuiet    = trimInterval / 5 // the node is quiet when the loops work less than this between two looks
)

// keepHeapLean sets how eagerly the heap is collected, unless the operator has set GOGC. It also
// gives memory back to the system when the node is quiet after a burst. It returns when ctx ends.
func keepHeapLean(ctx context.Context, engine *netloop.Engine, shards *loads) {
	p := pacer{percent: gcPercent, fixed: os.Getenv("GOGC") != ""}
	p.set(gcPercent)
	tick := time.NewTicker(paceInterval)
	defer tick.Stop()
	var t trimmer
	for {
		select {
		case <-ctx.Done():
			return
		case <-shards.begun:
			p.set(p.loading())
		case now := <-tick.C:
			if shards.running.Load() > 0 {
				continue
			}
			h := readHeap()
			p.set(p.next(h))
			if t.looks(now) && t.due(now, engine.Stats().TurnTime, h) {
				debug.FreeOSMemory()
				t.trimmed(now, readHeap())
			}
		}
	}
}

// pacer decides how much the heap may grow before it is collected. While connections come in, it
// may grow little: garbage between objects that stay leaves holes that no trim can give back. It
// may grow more when messages cause one collection after the other although nothing stays.
type pacer struct {
	percent int
	fixed   bool   // the operator has set GOGC
	live    uint64 // at the last look
	cycles  uint64 // of the collector, at the last look
	calm    int    // looks in a row without collections
	loaded  int    // looks until the percentage of a load ends
}

// loading returns the percentage to use while a shard is loaded. A collection would find little, and devices
// would wait for it. One of three nodes gets half as many Sessions again, so its heap is about to grow nearly
// that far anyway.
func (p *pacer) loading() int {
	p.loaded = loadedLooks
	return max(p.percent, gcLoading)
}

// next returns the percentage to use until the next look.
func (p *pacer) next(h heap) int {
	cycles, grown := h.cycles-p.cycles, h.live > p.live+p.live/16
	p.cycles, p.live = h.cycles, h.live
	if cycles > 0 {
		p.calm = 0
	} else {
		p.calm++
	}
	switch {
	case p.loaded > 0:
		if p.loaded--; p.loaded == 0 {
			return gcPercent
		}
	case grown, p.calm > calmLooks:
		return gcPercent
	case cycles >= busyCycles:
		return max(int(gcHeadroom*100/max(h.live, 4<<20)), gcPercent)
	}
	return p.percent
}

// set applies percent. This stops the world for a moment, so it is only done when the value
// changes.
func (p *pacer) set(percent int) {
	if p.fixed || percent == p.percent && p.cycles != 0 {
		return
	}
	p.percent = percent
	debug.SetGCPercent(percent)
}

// heap holds the sizes of the process's heap, in bytes, and how often it has been collected.
type heap struct{ live, inUse, slack, cycles uint64 }

func readHeap() heap {
	s := []metrics.Sample{
		{Name: "/gc/heap/live:bytes"},
		{Name: "/memory/classes/heap/objects:bytes"},
		{Name: "/memory/classes/heap/unused:bytes"},
		{Name: "/memory/classes/heap/free:bytes"},
		{Name: "/gc/cycles/total:gc-cycles"},
	}
	metrics.Read(s)
	objects, unused, free := s[1].Value.Uint64(), s[2].Value.Uint64(), s[3].Value.Uint64()
	live := min(s[0].Value.Uint64(), objects)
	return heap{live: live, inUse: objects + unused + free, slack: objects + unused + free - live, cycles: s[4].Value.Uint64()}
}

// trimmer decides when to give memory back to the system.
type trimmer struct {
	looked time.Time     // when due was last called
	last   time.Time     // when the last trim was
	work   time.Duration // total work of the loops, at the last look
	floor  uint64        // slack left by the last trim: fragments that another trim would not remove
	inUse  uint64        // at the last look
	live   uint64        // at the last trim
}

// looks reports whether it is time for the next look.
func (t *trimmer) looks(now time.Time) bool {
	if now.Sub(t.looked) < trimInterval {
		return false
	}
	t.looked = now
	return true
}

// due reports whether to trim now. It does if the node is quiet, memory has stopped growing, and
// there is enough slack.
func (t *trimmer) due(now time.Time, work time.Duration, h heap) bool {
	quiet := work-t.work < trimQuiet && h.inUse <= t.inUse+t.inUse/64
	t.work, t.inUse = work, h.inUse
	// A pause in a burst of connections looks like its end. The connections after it leave new
	// slack, which needs another trim.
	again := now.Sub(t.last) >= trimAgain || h.live > t.live+t.live/4
	return quiet && again && h.slack > t.floor+h.inUse/trimSlack
}

func (t *trimmer) trimmed(now time.Time, h heap) {
	t.last, t.floor, t.inUse, t.live = now, h.slack, h.inUse, h.live
}
