// Package peers lets a front ask the fronts like it in the other shards of a cluster. The routes say which
// shards have anything to do with a topic, so only those are asked.
package peers

import (
	"context"
	"encoding/hex"
	"sync"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker/login"
	"github.com/holdfast-mqtt/holdfast/broker/netloop"
	"github.com/holdfast-mqtt/holdfast/cluster/call"
	"github.com/holdfast-mqtt/holdfast/cluster/door"
	"github.com/holdfast-mqtt/holdfast/cluster/route"
	"github.com/holdfast-mqtt/holdfast/cluster/shard"
)

const (
	// patience is how long a call may take. A client waits for it.
	patience = 2 * time.Second
	// maxRunning bounds the functions that Go runs at once.
	maxRunning = 1024
)

// Shard is what the fronts of a Tenure have in common. All fields must be set.
type Shard struct {
	Tenure shard.Tenure
	Router *route.Router
	Port   *route.Port
	Calls  *call.Exchange
	Door   *door.Door
	// Methods gets what the fronts serve. Its owner offers it to other nodes once all fronts are made.
	Methods call.Methods
}

// Peers connects one front with those of the same name in other shards. It is safe for concurrent use.
type Peers struct {
	// static
	shard   *Shard
	profile string
	suffix  string // of the names of its methods
	ctx     context.Context
	cancel  context.CancelFunc
	work    sync.WaitGroup

	mu      sync.Mutex
	running int
}

// Front returns the Peers of the front for the profile at this path. name is what all nodes call that profile. A front
// that uses Go must close its Peers. If s is nil, as on a single node, Front returns nil.
func (s *Shard) Front(profile, name string) *Peers {
	if s == nil {
		return nil
	}
	p := &Peers{shard: s, profile: profile, suffix: "." + hex.EncodeToString([]byte(name))}
	p.ctx, p.cancel = context.WithCancel(context.Background())
	return p
}

// Go runs f in the background, with a context that Close ends. It returns false if too many functions are
// running, or p is closed.
func (p *Peers) Go(f func(context.Context)) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.running >= maxRunning || p.ctx.Err() != nil {
		return false
	}
	p.running++
	p.work.Go(func() {
		f(p.ctx)
		p.mu.Lock()
		defer p.mu.Unlock()
		p.running--
	})
	return true
}

// Close cancels what Go has started, and waits for it. p may be nil.
func (p *Peers) Close() {
	if p == nil {
		return
	}
	p.mu.Lock()
	p.cancel()
	p.mu.Unlock()
	p.work.Wait()
}

// Self returns the front's shard and the term of its leader.
func (p *Peers) Self() (n int, term uint64) { return p.shard.Tenure.Shard, p.shard.Tenure.Term }

// Shards returns how many shards the cluster has.
func (p *Peers) Shards() int { return p.shard.Calls.Shards() }

// Term returns the term of the leader of shard n, or 0 if this node reaches none.
func (p *Peers) Term(n int) uint64 { return p.shard.Router.Leader(n).Term }

// Subscribers returns the other shards that have a route for exactly this Topic Name. If p is nil, there are none.
func (p *Peers) Subscribers(app, topicName string) shard.Set {
	if p == nil {
		return 0
	}
	return p.shard.Router.Subscribers(app, topicName) &^ shard.Only(p.shard.Tenure.Shard)
}

// Route makes the messages of a topic come to this shard even without subscribers (change 1), or undoes that (-1).
func (p *Peers) Route(app, topicName string, change int) {
	p.shard.Port.Subscribed(app, topicName, change)
}

// Announce blocks until all shards know the routes that this one has so far, or that has failed, or ctx ends.
func (p *Peers) Announce(ctx context.Context) {
	done := make(announced)
	p.shard.Port.Announce(done)
	select {
	case <-done:
	case <-ctx.Done():
	}
}

type announced chan struct{}

func (a announced) Committed(error) { close(a) }

// Inner is the protocol in the door.Entrance of the connections that Branch opens. Releases without it close them.
const Inner = "miop-inner"

// Branch opens a connection to the MIOP front at the home of clientID: see door.Door.Branch. from may be nil.
func (p *Peers) Branch(nc *netloop.Conn, from *login.Listener, clientID string, by netloop.Carrier) *netloop.Carried {
	e := door.Entrance{Protocol: Inner, Profile: p.profile}
	if from != nil {
		e.URL, e.App = from.URL, from.App
	}
	return p.shard.Door.Branch(nc, e, clientID, by)
}

// Method names a function from Q to A that fronts offer each other. It may run more than once for a call.
type Method[Q, A any] string

// Serve offers f to the peers. It may be called only while the front is made.
func (m Method[Q, A]) Serve(p *Peers, f func(Q) A) {
	call.Method[Q, A](string(m)+p.suffix).Serve(p.shard.Methods, func(_ context.Context, q Q) A { return f(q) })
}

// Call blocks until shard n has answered. It does not wait for a shard without a leader. A leader of a release
// that lacks the method causes an error.
func (m Method[Q, A]) Call(ctx context.Context, p *Peers, n int, q Q) (a A, err error) {
	if p.Term(n) == 0 {
		return a, call.ErrUnavailable
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	return call.Method[Q, A](string(m)+p.suffix).Call(ctx, p.shard.Calls, n, q)
}

// Each calls f for the shards concurrently, and waits for all.
func Each(shards shard.Set, f func(n int)) { call.Each(shards, f) }
