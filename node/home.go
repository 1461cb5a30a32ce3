package node

import (
	"context"
	"log/slog"
	"slices"
	"sync"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/broker/metric"
	"github.com/holdfast-mqtt/holdfast/broker/mqtt"
	"github.com/holdfast-mqtt/holdfast/center/presence"
	"github.com/holdfast-mqtt/holdfast/center/push"
	"github.com/holdfast-mqtt/holdfast/center/webhook"
	"github.com/holdfast-mqtt/holdfast/cluster/call"
)

// home is where Sessions live: a Broker with its Store, its fronts, and the services that use it. A single
// node has one. A node of a cluster has one for each shard that it leads.
type home struct {
	// static
	log      *slog.Logger
	store    broker.Store // closed by whoever opened it
	broker   *broker.Broker
	mqtt     *mqtt.Server
	native   *natives
	push     *push.Service     // nil if the Store keeps no values
	webhooks *webhook.Service  // likewise
	presence *presence.Watcher // nil if nobody wants to know
	links    links
	calls    *call.Host // nil for a single node

	ctx     context.Context // of the background work; close ends it
	stopped context.CancelFunc
	work    sync.WaitGroup
}

// openHome makes a Broker with settings, and its fronts. It blocks while the Store is read; read is as with
// restore. Unless there is an error, the caller must call stopLogins, end the connections, and call close.
func (n *Node) openHome(settings broker.Config, shard int, read func()) (*home, error) {
	c, log := n.cfg.Settings, settings.Logger
	if err := n.bridges.reserveMissing(&settings); err != nil {
		return nil, err
	}
	h := &home{log: log, store: settings.Store}
	h.push = n.newPush(&settings, shard, log)
	if h.presence = newPresence(&settings, c.Broker.Presence, log); h.presence != nil {
		settings.Hooks = append(slices.Clip(settings.Hooks), h.presence)
	}
	h.broker = broker.New(settings)
	if err := restore(h.broker, c.Data, log, read); err != nil {
		h.broker.Close()
		return nil, err
	}
	mc := n.fronts
	mc.Broker = h.broker
	h.mqtt = mqtt.NewServer(mc, n.engine)
	n.cfg.showTests(h.broker, h.mqtt)
	h.native = newNatives(&mc, &c.Broker, n.engine, n.wantsClients)
	h.ctx, h.stopped = context.WithCancel(context.Background())
	return h, nil
}

// startServices starts all that publishes or subscribes in h by itself.
func (n *Node) startServices(h *home) (err error) {
	if h.push != nil {
		h.push.Start(h.broker)
	}
	if h.presence != nil {
		h.presence.Start(h.broker)
	}
	if err := n.startWebhooks(h); err != nil {
		return err
	}
	h.links, err = n.bridges.start(h.ctx, h.broker, h.store) // last: they bring messages for the others
	return err
}

// run runs each of fs in the background until h is closed.
func (h *home) run(fs ...func(context.Context)) { h.work.Go(func() { runAll(h.ctx, fs) }) }

// measure adds the figures of all parts of h.
func (h *home) measure(s *metric.Set) {
	h.broker.Measure(s)
	h.mqtt.Measure(s)
	h.native.Measure(s)
	if h.webhooks != nil {
		h.webhooks.Measure(s)
	}
}

// stopLogins refuses all further clients.
func (h *home) stopLogins() {
	if h.presence != nil {
		h.presence.Close() // or it would call all clients off line
	}
	h.mqtt.Stop()
	h.native.stop()
}

// close ends the services and the Broker. The connections must have ended.
func (h *home) close() {
	h.links.close()
	h.native.close()
	if h.webhooks != nil {
		h.webhooks.Close()
	}
	if h.push != nil {
		h.push.Close()
	}
	if h.calls != nil {
		h.calls.Wait()
	}
	h.broker.Close()
	h.stopped()
	h.work.Wait()
}
