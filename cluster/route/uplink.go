package route

import (
	"context"
	"errors"
	"net"
	"sync"
	"time"

	"github.com/holdfast-mqtt/holdfast/cluster/shard"
)

// Names of the two connections to a node.
const (
	serviceRoutes   = "routes"
	serviceMessages = "messages"
)

const dialTimeout = 2 * time.Second

// uplink is the pair of connections to one node. They end together.
type uplink struct {
	feed
	router *Router

	// owned by the reader of routes
	changed shard.Set // must be reported
	began   bool      // the routes of a shard have become complete
	leased  bool
}

// keepUplink stays connected to a node until ctx ends.
func (r *Router) keepUplink(ctx context.Context, node shard.Node) {
	for pause := time.Duration(0); sleep(ctx, pause); pause = min(pause+tick/4, time.Second) {
		var local sync.WaitGroup
		routes, err := r.dial(ctx, node, serviceRoutes, &local)
		if err != nil {
			continue
		}
		messages, err := r.dial(ctx, node, serviceMessages, &local)
		if err != nil {
			_ = routes.Close()
			continue
		}
		began := r.now()
		err = r.runUplink(ctx, node, newWire(routes), newWire(messages))
		if ctx.Err() == nil && !errors.Is(err, net.ErrClosed) { // else this node has closed it
			r.cfg.Log.Warn("route_link_lost", "node", node.Name, "error", err)
		}
		if local.Wait(); r.now()-began > time.Second {
			pause = 0
		}
	}
}

// dial connects to a service. This node itself is reached without a socket; local then runs the other end.
func (r *Router) dial(ctx context.Context, node shard.Node, service string, local *sync.WaitGroup) (net.Conn, error) {
	if node.Name == r.cfg.Self {
		near, far := net.Pipe()
		local.Go(func() { r.downlink(ctx, far, node.Name, service) })
		return near, nil
	}
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	return r.cfg.Network.Dial(ctx, node.Address, service)
}

func (r *Router) runUplink(ctx context.Context, node shard.Node, routes, messages *wire) error {
	u := &uplink{feed: feed{node: node, routes: routes, messages: messages}, router: r}
	r.mu.Lock()
	r.uplinks[u] = struct{}{}
	r.table.linked(node.Name, routes.version())
	r.mu.Unlock()
	defer context.AfterFunc(ctx, func() { _ = routes.fail(net.ErrClosed) })()

	var answers sync.WaitGroup
	answers.Go(func() { _ = routes.fail(messages.run(u.takeAnswer, nil)) })
	err := messages.fail(routes.run(u.takeRoute, u.pause))
	answers.Wait()

	r.mu.Lock()
	delete(r.uplinks, u)
	r.table.end(&u.feed)
	r.mu.Unlock()
	r.refresh(false)
	return err
}

func (u *uplink) takeRoute(kind byte, f *fields) error {
	r := u.router
	if built, err := u.build(kind, *f); built { // a large shard has many such frames, and each lock would stop all publishers
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	changed, err := r.table.take(&u.feed, kind, f, r.now())
	u.changed |= changed
	u.began = u.began || kind == frameReady
	u.leased = u.leased || kind == frameLease || kind == frameConfirm
	return err
}

// pause acts on the frames about routes that have arrived.
func (u *uplink) pause() {
	r := u.router
	r.mu.RLock()
	if u.began {
		u.ping()
	} else if u.changed != 0 {
		r.table.report(&u.feed, u.changed, r.leads())
	}
	r.mu.RUnlock()
	if u.changed != 0 || u.leased {
		select {
		case r.unsaved <- struct{}{}:
		default:
		}
	}
	r.refresh(u.leased)
	u.changed, u.began, u.leased = 0, false, false
}

// ping asks for leases, and says what the table has. Router.mu must be read-locked.
func (u *uplink) ping() {
	r := u.router
	now := r.now() // first: see Router.Open
	leads := r.leads()
	put(u.routes, framePing, uint64(now), uint64(leads))
	put(u.messages, framePing, uint64(now), uint64(leads))
	r.table.report(&u.feed, shard.All(r.cfg.Shards), leads)
}

func (u *uplink) takeAnswer(kind byte, f *fields) error {
	if kind != frameAnswer {
		return nil
	}
	if p := u.router.ports[f.below(u.router.cfg.Shards)].Load(); p != nil {
		p.dispatch(func(d *dispatcher) { d.answer(u.messages, f) })
	}
	return f.err
}
