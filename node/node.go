// Package node runs a whole server inside a Go program: the broker, its listeners, its store and
// its API, built from one [Config]. `holdfast serve` starts one. Any program can do the same, and
// may run several in one process.
//
// [New] opens everything and begins to serve. [Node.Run] waits for the end and shuts down in good
// order. In between, the program can publish, and its hooks hear what happens. Nodes share nothing
// but the process: its memory, whose use is a sign of overload, and OpenTelemetry's global tracer,
// which storage/badger replaces with a wrapper.
package node

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/broker/login"
	"github.com/holdfast-mqtt/holdfast/broker/mqtt"
	"github.com/holdfast-mqtt/holdfast/broker/netloop"
	"github.com/holdfast-mqtt/holdfast/broker/refusal"
	"github.com/holdfast-mqtt/holdfast/center/apikey"
	"github.com/holdfast-mqtt/holdfast/hooks/limits"
	"github.com/holdfast-mqtt/holdfast/internal/datadir"
	"github.com/holdfast-mqtt/holdfast/node/config"
)

// drainTimeout is how long clients have to leave when a node stops.
const drainTimeout = 4 * time.Second

// Node is a running broker with its listeners and its API. Its methods are safe for concurrent use.
type Node struct {
	// static
	cfg       Config // with defaults
	listeners []opened
	api       *api
	collector prometheus.Collector // registered with cfg.Metrics, if that is not nil

	engine    *netloop.Engine
	*home                   // of a single node; nil in a cluster
	member    *member       // nil for a single node
	brokers   broker.Config // for each home, without its Store
	fronts    mqtt.Config   // for each home, without its Broker
	logins    *login.Pool   // used by all fronts
	own       broker.Store  // of a single node; closed at the end unless it is cfg.Store
	guard     *guard
	rates     *limits.Throttle
	bridges   *bridges
	admission *admission
	open      map[string]*netloop.Listener // by URL
	// certificates has a function for each listener with certificate files, by URL. It returns when
	// the certificate expires.
	certificates map[string]func() time.Time
	refusals     *refusal.Recorder
	load         *protector         // nil if overload.mode is off
	disk         *datadir.Dir       // the store if it is on disk, otherwise nil
	stop         context.CancelFunc // cancels the background work
	beside       sync.WaitGroup

	inForce atomic.Pointer[protector] // load, for fronts: their loops may ask before load is set

	homes     homes
	opening   *loads // of shards that the node begins to lead
	publisher publisher
	hookRules hookRules
	keys      *apikey.Keys // nil if the Store keeps no values

	mu       sync.Mutex     // held while settings are reloaded
	settings *config.Config // the settings in effect; see Config.checkable
}

// New opens the listeners, the API and the data directory. When it returns, the node serves
// clients. It blocks while the directory is read, which takes seconds if it holds much data; until
// then /readyz of the API says so. The error contains every fault of the settings, or names the
// address, file or directory that cannot be used. Nothing stays open after an error.
//
// The caller must call [Node.Run], even if the Node is not needed after all: then with a context
// that has ended.
func New(cfg Config) (*Node, error) {
	cfg = cfg.withDefaults()
	if err := cfg.checkable(cfg.Settings).Validate(); err != nil {
		return nil, err
	}
	wanted, err := cfg.Settings.Listeners()
	if err != nil {
		return nil, err
	}
	// Open all addresses first, so that the operator learns at once if one is taken.
	listeners, err := listenAll(context.Background(), wanted)
	if err != nil {
		return nil, err
	}
	api, err := startAPI(&cfg)
	if err != nil {
		closeAll(listeners)
		return nil, err
	}
	n, err := assemble(cfg, listeners, api.metrics)
	if err != nil {
		closeAll(listeners)
		return nil, errors.Join(err, api.shutdown())
	}
	for _, ln := range listeners {
		cfg.Log.Info("listening", "url", ln.url())
	}
	n.api = api
	api.ready(n)
	return n, nil
}

// Run serves until ctx ends or the API or the cluster fails, whose error it returns. Then it stops
// accepting, says goodbye to the clients, writes what must be kept, and closes everything that New
// has opened. This takes up to 5 s, and as long as the disk needs. Run must be called once.
func (n *Node) Run(ctx context.Context) error {
	var err error
	select {
	case <-ctx.Done():
	case err = <-n.api.failed:
	case err = <-n.member.failed():
	}
	log := n.cfg.Log
	n.api.drain()
	log.Info("draining", "timeout", drainTimeout)
	// ctx has ended, so draining needs a context of its own.
	drain, cancel := context.WithTimeout(context.WithoutCancel(ctx), drainTimeout)
	defer cancel()
	if drainErr := n.shutdown(drain); drainErr != nil {
		log.Warn("drain cut short", "error", drainErr)
	}
	err = errors.Join(err, n.api.shutdown())
	log.Info("stopped")
	return err
}

// Addresses returns the URLs at which clients connect, as in mqtt://127.0.0.1:1883, in the order of
// the setting listen. Where that says port 0, the URL has the port that was free.
func (n *Node) Addresses() []string {
	urls := make([]string, len(n.listeners))
	for i, ln := range n.listeners {
		urls[i] = ln.url()
	}
	return urls
}

// APIAddress returns the URL of the operators' API, as in http://127.0.0.1:8088, or "" if it is
// off.
func (n *Node) APIAddress() string { return n.api.url() }

// Reload compares next, which must be valid, with the settings in effect. It applies limits, apps and
// webhooks. changed names the settings that have new values now, and restart those that need a new
// Node. If there is an error, nothing changes.
func (n *Node) Reload(next *config.Config) (changed, restart []string, err error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	what, err := n.settings.Reload(n.cfg.checkable(next))
	if err == nil && len(what.Changed) > 0 {
		err = n.set(what.Config)
	}
	if err == nil && slices.Contains(what.Changed, "webhooks") {
		if err = n.setWebhooks(what.Config.Webhooks); err != nil {
			err = errors.Join(err, n.set(n.settings))
		}
	}
	if err != nil {
		return nil, nil, err
	}
	n.settings = what.Config
	return what.Changed, what.Restart, nil
}
