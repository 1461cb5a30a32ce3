package route

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-mqtt/holdfast/cluster/shard"
)

// tick is how often a Router pings, looks for new nodes, and counts the members of groups.
const tick = 200 * time.Millisecond

// Config holds the settings of a Router. All but Disk and Changed are required.
type Config struct {
	Self    string // the name of this node
	Shards  int    // 1 to shard.Max
	Network shard.Network
	Disk    Disk // keeps how far this node has the routes; nil for a node that always starts as a new one
	// Nodes returns the members of the cluster, this node included. It is called several times a second.
	Nodes func() []shard.Node
	// Changed is called, from any goroutine, when the answer of Leader may have changed. It must not block.
	Changed func()
	Log     *slog.Logger
}

// Router is the end of all routes at one node. It is safe for concurrent use.
type Router struct {
	cfg     Config
	start   time.Time
	stop    context.CancelFunc
	work    sync.WaitGroup
	counts  counters
	ports   [shard.Max]atomic.Pointer[Port]
	terms   [shard.Max]atomic.Uint64 // as in the table
	told    atomic.Uint64            // table.changes at the last refresh
	unsaved chan struct{}            // the positions of the table may have changed

	mu      sync.RWMutex
	table   *table
	uplinks map[*uplink]struct{}

	roster   sync.Mutex
	serving  shard.Set
	watchers map[sink]struct{}
}

// New returns a Router that knows no routes yet.
func New(cfg Config) *Router {
	if cfg.Disk == nil {
		cfg.Disk = noDisk{}
	}
	r := &Router{
		cfg: cfg, start: time.Now(), stop: func() {}, unsaved: make(chan struct{}, 1),
		table: newTable(cfg.Shards), uplinks: make(map[*uplink]struct{}), watchers: make(map[sink]struct{}),
	}
	r.table.restore(decodePositions(cfg.Disk.Load(), cfg.Shards))
	return r
}

// Start connects to the nodes in the background. Call it once, and Close at the end.
func (r *Router) Start() {
	ctx, stop := context.WithCancel(context.Background())
	r.stop = stop
	for _, service := range []string{serviceRoutes, serviceMessages} {
		ln := r.cfg.Network.Listen(service)
		r.work.Go(func() { r.accept(ctx, ln, service) })
	}
	r.work.Go(func() { r.run(ctx) })
	r.work.Go(func() { r.keepPositions(ctx) })
}

// Close ends the connections and waits for that. All Ports must be closed.
func (r *Router) Close() {
	r.stop()
	r.work.Wait()
}

// Leader returns who serves shard n, as far as this node can reach it.
func (r *Router) Leader(n int) shard.Leader {
	r.mu.RLock()
	defer r.mu.RUnlock()
	if v := r.table.views[n]; v.from != nil {
		return shard.Leader{Node: v.from.node, Term: v.term}
	}
	return shard.Leader{}
}

// now reads a clock that never jumps.
func (r *Router) now() time.Duration { return time.Since(r.start) }

func (r *Router) run(ctx context.Context) {
	linked := make(map[shard.Node]context.CancelFunc)
	for more := true; more; more = sleep(ctx, tick) {
		nodes := r.cfg.Nodes()
		r.mu.Lock()
		r.table.members = nodes
		r.mu.Unlock()
		for node, cancel := range linked {
			if !slices.Contains(nodes, node) {
				cancel()
				delete(linked, node)
			}
		}
		for _, node := range nodes {
			if linked[node] == nil {
				ctx, cancel := context.WithCancel(ctx)
				linked[node] = cancel
				r.work.Go(func() { r.keepUplink(ctx, node) })
			}
		}
		r.ping()
		for p := range r.eachPort {
			p.dispatch(func(d *dispatcher) {
				d.refresh()
				d.expire(d.now)
			})
			p.weigh()
			p.intake.refused.age(r.now())
		}
	}
}

// sleep returns false as soon as ctx ends, else true after d.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
	return ctx.Err() == nil
}

func (r *Router) eachPort(yield func(*Port) bool) {
	for n := range r.cfg.Shards {
		if p := r.ports[n].Load(); p != nil && !yield(p) {
			return
		}
	}
}

// leads returns the shards that this node is sure to lead.
func (r *Router) leads() (all shard.Set) {
	for p := range r.eachPort {
		if p.tenure.Holds() {
			all |= shard.Only(p.tenure.Shard)
		}
	}
	return all
}

func (r *Router) ping() {
	r.mu.RLock()
	defer r.mu.RUnlock()
	for u := range r.uplinks {
		u.ping()
	}
}

// refresh passes on what is new in the table: other leaders or, if leased is true, leases.
func (r *Router) refresh(leased bool) {
	r.mu.RLock()
	moved := r.told.Swap(r.table.changes) != r.table.changes
	if moved {
		for n, v := range r.table.views {
			r.terms[n].Store(v.term)
		}
	}
	r.mu.RUnlock()
	if moved || leased {
		for p := range r.eachPort {
			p.dispatch((*dispatcher).refresh)
		}
	}
	if moved && r.cfg.Changed != nil {
		r.cfg.Changed()
	}
}
