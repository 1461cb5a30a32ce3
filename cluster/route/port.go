package route

import (
	"context"
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/broker/topic"
	"github.com/holdfast-mqtt/holdfast/cluster/shard"
)

// Port connects the Broker of one Tenure with all shards. It is safe for concurrent use.
//
// Lock order: Router.roster → sending → Router.mu → wire; Session → routes → wire.
type Port struct {
	router *Router
	tenure shard.Tenure
	intake intake

	retaining retaining

	sending sync.Mutex
	out     dispatcher
	telling sync.WaitGroup // calls of the Broker with results

	routes         sync.Mutex
	ledger         *ledger
	served, closed bool
}

var _ broker.Router = (*Port)(nil)

// Open returns the Port for a Tenure. Give it to the Broker, restore that, and call Serve. The caller must
// close it before the Broker, and before it opens another one for the shard.
func (r *Router) Open(t shard.Tenure) *Port {
	p := &Port{router: r, tenure: t, ledger: newLedger(t.Shard, r.cfg.Shards, t.Term, r.now())}
	r.mu.RLock()
	routes := len(r.table.views[t.Shard].exact) // the last leader had about as many
	r.mu.RUnlock()
	p.ledger.exact = make(map[uint64]uint32, routes)
	p.intake.init(t, r.cfg.Shards)
	p.out = dispatcher{table: r.table, held: make(map[string]*line), outbox: outbox{
		shard: t.Shard, term: t.Term, holds: t.Holds, counts: &r.counts, lanes: make([]lane, r.cfg.Shards), open: make(map[uint64]*parcel),
		lastID: rand.Uint64N(1 << 55), // answers to an earlier Tenure must not fit
	}}
	p.dispatch(func(d *dispatcher) {
		r.ports[t.Shard].Store(p)
		d.began = r.now() // each later ping names this shard
		d.refresh()
	})
	r.ping()
	return p
}

// Serve tells all nodes that b serves the shard from now on. Clients must not reach b before: their
// subscriptions would be acknowledged while no other shard knows them.
func (p *Port) Serve(b *broker.Broker) {
	p.intake.open(b)
	p.weigh()
	p.account(func(*ledger) { p.served = true })
	r := p.router
	r.roster.Lock()
	defer r.roster.Unlock()
	r.serving |= shard.Only(p.tenure.Shard)
	for w := range r.watchers {
		p.account(func(l *ledger) { l.watch(w) })
	}
}

// Close waits until what the Broker has published has arrived, or ctx ends, or the Tenure is lost. The rest is
// refused. When it returns, the Port no longer calls the Broker.
func (p *Port) Close(ctx context.Context) {
	for idle := false; p.tenure.Holds(); {
		if p.dispatch(func(d *dispatcher) { idle = d.idle() }); idle || !sleep(ctx, 5*time.Millisecond) {
			break
		}
	}
	p.intake.close()
	r := p.router
	r.roster.Lock()
	r.serving &^= shard.Only(p.tenure.Shard)
	r.ports[p.tenure.Shard].Store(nil)
	r.roster.Unlock()

	p.routes.Lock()
	p.closed = true
	waiting := p.ledger.end()
	p.routes.Unlock()
	for _, c := range waiting {
		c.Committed(broker.ErrClosed)
	}
	p.dispatch((*dispatcher).end)
	p.telling.Wait()
}

// dispatch calls f with the dispatcher, and does what that has left to do once the locks are free.
func (p *Port) dispatch(f func(*dispatcher)) {
	d := &p.out
	p.sending.Lock()
	p.router.mu.RLock()
	d.now = p.router.now()
	f(d)
	d.collect()
	p.router.mu.RUnlock()
	var few [4]*parcel
	toTell, toRecord := append(few[:0], d.toTell...), d.toRecord
	clear(d.toTell)
	d.toTell, d.toRecord = d.toTell[:0], nil
	if !d.ended && len(toTell)+len(toRecord) > 0 {
		p.telling.Add(1)
		defer p.telling.Done()
	}
	p.sending.Unlock()

	for _, e := range toRecord {
		e.forward.Record(e.record(), recording{p, e})
	}
	for _, done := range toTell {
		if done.query != nil {
			done.query.round.answered(done.query, done.refusal)
			continue
		}
		if done.forward.Retain {
			p.retaining.end(done.forward)
		}
		done.forward.Done(done.result(), uint64(done.reached&(done.subscribers|shard.Set(done.forward.Skip))))
	}
}

// recording is the write of a ticket. It is the Store's Commit.
type recording struct {
	port   *Port
	errand *errand
}

func (r recording) Committed(err error) {
	r.port.dispatch(func(d *dispatcher) { d.unblock(r.errand, resultOf(err)) })
}

func resultOf(err error) broker.Result {
	switch {
	case err == nil:
		return broker.Accepted
	case errors.Is(err, broker.ErrStoreFull):
		return broker.QuotaExceeded
	}
	return broker.StoreFailed
}

// account calls f with the ledger, and tells those whose routes are known then. No Session may be locked.
func (p *Port) account(f func(*ledger)) {
	p.routes.Lock()
	f(p.ledger)
	due := p.ledger.due(p.router.now())
	if len(due) > 0 {
		p.telling.Add(1)
		defer p.telling.Done()
	}
	p.routes.Unlock()
	for _, c := range due {
		c.Committed(nil)
	}
}

// weigh counts the connected members of Shared Subscriptions.
func (p *Port) weigh() {
	var groups []filter
	p.account(func(l *ledger) { groups = slices.Collect(maps.Keys(l.weights)) })
	for _, g := range groups {
		connected := 0
		if p.intake.use(func(b *broker.Broker) { connected = b.App(g.app).ConnectedMembers(g.text) }) {
			p.account(func(l *ledger) { l.weigh(g, connected) })
		}
	}
}

// IsHome implements broker.Router.
func (p *Port) IsHome(clientID string) bool {
	return shard.Of(clientID, p.router.cfg.Shards) == p.tenure.Shard
}

// Forward implements broker.Router.
func (p *Port) Forward(f *broker.Forward) {
	if f.Retain {
		p.retaining.begin(f)
	}
	p.dispatch(func(d *dispatcher) { d.forward(f) })
}

// Subscribed implements broker.Router.
func (p *Port) Subscribed(app, filter string, change int) {
	if topic.ValidateFilter(filter) != nil { // all nodes would refuse the routes of this shard
		return
	}
	p.routes.Lock()
	defer p.routes.Unlock()
	p.ledger.count(app, filter, change)
}

// Announce implements broker.Router. Before Serve, only parts of the node subscribe, and do not wait.
func (p *Port) Announce(c broker.Commit) {
	var waits bool
	var err error
	p.routes.Lock()
	if p.closed {
		err = broker.ErrClosed
	} else if p.served {
		waits, err = p.ledger.announce(c, p.router.now())
	}
	p.routes.Unlock()
	if !waits {
		c.Committed(err)
	}
}
