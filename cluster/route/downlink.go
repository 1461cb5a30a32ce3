package route

import (
	"context"
	"errors"
	"net"
	"sync"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/cluster/shard"
)

// A downlink is a connection that another node has opened, to hear the routes of this node's shards or to
// send them messages.

// accept serves the connections to a service until ctx ends. A node has one at a time: a new one begins
// when the old one has ended, so that messages keep their order.
func (r *Router) accept(ctx context.Context, ln net.Listener, service string) {
	defer context.AfterFunc(ctx, func() { _ = ln.Close() })()
	running := make(map[string]func()) // by node; each ends a connection and waits for it
	for {
		c, err := ln.Accept()
		if err != nil {
			return
		}
		peer, done := shard.PeerOf(c), make(chan struct{})
		ctx, cancel := context.WithCancel(ctx)
		endOlder := running[peer]
		running[peer] = func() { cancel(); <-done }
		r.work.Go(func() {
			defer close(done)
			defer cancel()
			if endOlder != nil {
				endOlder()
			}
			r.downlink(ctx, c, peer, service)
		})
	}
}

func (r *Router) downlink(ctx context.Context, c net.Conn, peer, service string) {
	w := newWire(c)
	defer context.AfterFunc(ctx, func() { _ = w.fail(net.ErrClosed) })()
	var beats sync.WaitGroup
	defer beats.Wait()
	beats.Go(func() { beat(w) })
	take := (&receiver{router: r, via: w}).take
	if service == serviceRoutes {
		defer r.watch(w)()
		take = func(kind byte, f *fields) error { return r.hear(w, peer, kind, f) }
	}
	if err := w.run(take, nil); errors.Is(err, errMalformed) {
		r.cfg.Log.Warn("route_link_lost", "node", peer, "error", err)
	}
}

// beat tells the peer that this node lives, even while its pings wait behind a message, until w ends.
func beat(w *wire) {
	for every := time.Tick(silence / 8); ; {
		select {
		case <-every:
			put(w, framePong)
		case <-w.ended:
			return
		}
	}
}

// watch sends w the routes of the shards that are served here, until end is called.
func (r *Router) watch(w sink) (end func()) {
	r.roster.Lock()
	defer r.roster.Unlock()
	r.watchers[w] = struct{}{}
	for n := range r.serving.Each() {
		r.ports[n].Load().account(func(l *ledger) { l.watch(w) })
	}
	return func() {
		r.roster.Lock()
		defer r.roster.Unlock()
		delete(r.watchers, w)
		for p := range r.eachPort {
			p.account(func(l *ledger) { delete(l.watchers, w) })
		}
	}
}

// hear processes a frame from a node that watches routes.
func (r *Router) hear(w sink, peer string, kind byte, f *fields) error {
	all := shard.All(r.cfg.Shards)
	switch kind {
	case framePing:
		asked, leads := f.number(), shard.Set(f.number())&all
		for p := range r.eachPort {
			if f.err == nil && p.tenure.Holds() {
				p.account(func(l *ledger) { l.ping(w, asked, leads, r.now()) })
			}
		}
		r.mu.RLock()
		r.table.confirm(w, asked)
		r.mu.RUnlock()
	case frameHave:
		n, got := f.below(r.cfg.Shards), f.report(r.cfg.Shards)
		r.mu.RLock()
		members := r.table.members
		r.mu.RUnlock()
		if p := r.ports[n].Load(); p != nil && f.err == nil {
			p.account(func(l *ledger) { l.have(w, peer, got, members, r.now()) })
		}
	case frameWant:
		n := f.below(r.cfg.Shards)
		r.mu.RLock()
		v := r.table.spare(n)
		r.mu.RUnlock()
		if v != nil && f.err == nil {
			v.sendCopy(w, n)
		}
	}
	return f.err
}

// receiver processes the frames from a node that sends messages.
type receiver struct {
	router *Router
	via    sink
	parcel received
}

func (rc *receiver) take(kind byte, f *fields) error {
	r, shards := rc.router, rc.router.cfg.Shards
	switch kind {
	case frameParcel, framePipelined:
		got := &rc.parcel
		if kind == framePipelined {
			got.pipeline = f.pipeline()
		}
		for range f.parcel(got, shards) {
			f.address(got, shards)
			if in := r.intakeOf(got.shard, got.term); in != nil && f.err == nil && !r.outdated(got) {
				in.use(func(b *broker.Broker) { in.take(b, got, rc.via) })
			}
		}
		*got = received{}
	case frameQuery:
		from, in := f.sender(shards), r.intakeOf(f.below(shards), f.number())
		q, flush := f.query()
		if in == nil || f.err != nil {
			break
		}
		if p := r.ports[in.tenure.Shard].Load(); p != nil && &p.intake == in {
			p.serve(q, flush, &reply{intake: in, via: rc.via, to: from})
		}
	}
	return f.err
}

// intakeOf returns the intake of a Tenure, or nil if that is not here. The sender then hears that it has ended.
func (r *Router) intakeOf(n int, term uint64) *intake {
	if p := r.ports[n].Load(); p != nil && p.tenure.Term == term {
		return &p.intake
	}
	return nil
}

// outdated reports whether a parcel comes from a leader that has a successor, as after a frozen process has
// woken. Its client has sent it again since, and maybe newer messages, which it must not follow.
func (r *Router) outdated(got *received) bool {
	return got.flags&parcelFromClient != 0 && got.from.term < r.terms[got.from.shard].Load()
}
