package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/broker/login"
	"github.com/holdfast-mqtt/holdfast/broker/metric"
	"github.com/holdfast-mqtt/holdfast/broker/mqtt"
	"github.com/holdfast-mqtt/holdfast/broker/netloop"
	"github.com/holdfast-mqtt/holdfast/broker/refusal"
	"github.com/holdfast-mqtt/holdfast/center"
	"github.com/holdfast-mqtt/holdfast/hooks/limits"
	"github.com/holdfast-mqtt/holdfast/node/config"
	"github.com/prometheus/client_golang/prometheus"
)

// assemble creates the broker, its fronts and the event loops, and serves the listeners. It owns
// the listeners unless it returns an error. Metrics are registered with metrics, and with
// cfg.Metrics if that is set. It blocks while the data directory is opened.
func assemble(cfg Config, listeners []opened, metrics prometheus.Registerer) (*Node, error) {
	c, log := cfg.Settings, cfg.Log
	s := c.Broker
	if cfg.OwnsProcess {
		s.Loops = reserveProcessors(s.Loops)
	}
	loops := netloop.Config{Loops: s.Loops, Park: c.Cluster.Listen != ""}
	cfg.showTests(&loops)
	engine, err := netloop.New(loops)
	if err != nil {
		return nil, err
	}
	cfg.showTests(engine)
	n := &Node{cfg: cfg, listeners: listeners, engine: engine, refusals: refusal.New(refusal.Config{Logger: log}), settings: cfg.checkable(c)}
	n.opening = newLoads(cores())
	serve := n.serveAlone
	if c.Cluster.Listen == "" {
		n.own, n.disk, err = openStore(&cfg)
	} else {
		n.member, err = openCluster(&cfg)
		serve = n.serveCluster
	}
	if err != nil {
		return nil, errors.Join(err, engine.Shutdown(context.Background()))
	}
	if err := n.prepare(); err != nil {
		if n.member != nil {
			err = errors.Join(err, n.member.cluster.Close(context.Background()))
		}
		return nil, errors.Join(err, engine.Shutdown(context.Background()), n.closeStore())
	}
	if err := serve(); err != nil {
		return nil, errors.Join(err, n.abort())
	}
	if n.load, err = newProtector(&c.Overload, n, loadOf(n), log); err != nil {
		return nil, errors.Join(err, n.abort())
	}
	n.inForce.Store(n.load)
	if err := n.register(metrics); err != nil {
		return nil, errors.Join(err, n.abort())
	}
	n.publisher.begin(&n.homes, int(s.MaxPacketSize))
	ctx, stop := context.WithCancel(context.Background()) // shutdown cancels it
	n.stop = stop
	if cfg.OwnsProcess {
		n.beside.Go(func() { keepHeapLean(ctx, engine, n.opening) })
	}
	n.beside.Go(func() { n.guard.run(ctx) })
	n.beside.Go(func() { n.admission.run(ctx, log) })
	n.beside.Go(func() { n.load.run(ctx) })
	n.beside.Go(func() { n.refusals.Run(ctx) })
	n.beside.Go(func() { n.resetKeys(ctx) })
	n.beside.Go(func() { n.exchangeUsage(ctx) })
	return n, nil
}

// prepare makes what all homes of the node share: the settings of Brokers and fronts, with their hooks.
func (n *Node) prepare() (err error) {
	c := n.cfg.Settings
	settings, err := brokerConfig(c)
	throttle := ratesConfig(c)
	throttle.Usage = n.cfg.usage
	rates, err2 := limits.NewThrottle(throttle)
	bans, err3 := openBans(&c.Auth)
	if err := errors.Join(err, err2, err3); err != nil {
		return err
	}
	settings.Throttle, settings.Logger, settings.Refusals, settings.Usage = rates, n.cfg.Log, n.refusals, n.cfg.usage
	if bans != nil {
		settings.Hooks = append(settings.Hooks, bans)
	}
	settings.Hooks = append(settings.Hooks, n.cfg.Hooks...)
	if n.bridges, err = newBridges(&settings, c, n.cfg.Log); err != nil {
		return err
	}
	n.brokers, n.rates = settings, rates

	s := &c.Broker
	n.fronts = mqtt.Config{
		Logger:            n.cfg.Log,
		Refusals:          n.refusals,
		MaxPacketSize:     int(s.MaxPacketSize),
		ReceiveMaximum:    s.ReceiveMaximum,
		TopicAliasMaximum: orNone(s.TopicAliasMaximum),
		MaxKeepAlive:      s.MaxKeepAlive,
		SysInterval:       orNone(s.SysInterval),
		Version:           n.cfg.Version,
		Usage:             n.cfg.usage,

		DisconnectForbidden: c.Auth.ForbiddenPublish == config.Disconnect,
	}
	if n.guard, err = newGuard(&n.cfg, &n.fronts); err != nil {
		return err
	}
	n.guard.watchBans(bans)
	n.logins = login.NewPool(login.Config{Timeout: loginTimeout(&c.Auth)})
	n.fronts.Logins = n.logins
	n.cfg.showTests(&n.brokers, &n.fronts)
	return nil
}

// serveAlone opens the only home of a single node, and leads the listeners to it.
func (n *Node) serveAlone() (err error) {
	c, settings := n.cfg.Settings, n.brokers
	settings.Store = n.own
	n.keys = newKeys(n.own, n.cfg.Log)
	if n.home, err = n.openHome(settings, 0, func() {}); err != nil {
		return err
	}
	if err := n.startServices(n.home); err != nil {
		return err
	}
	if err := n.listen(c, n.listeners, n.cfg.Log); err != nil {
		return err
	}
	n.run(n.native.beside...)
	n.homes.add(n.home)
	return nil
}

// register registers the metrics of n with metrics, and with cfg.Metrics if that is set.
func (n *Node) register(metrics prometheus.Registerer) error {
	shown := center.Node{
		Engine: n.engine, Logins: n.logins,
		Listeners: n.connections, Refusals: n.refusals, Version: n.cfg.Version, Certificates: n.expiries,
		Sources: []metric.Source{&n.homes, n.admission, n.guard, n.bridges},
	}
	if n.member != nil {
		shown.Sources = append(shown.Sources, n.member, n.cfg.usage)
	}
	shown.Store = n.storeTools()
	if n.load != nil {
		shown.Load = n.load
	}
	collector := center.NewCollector(shown)
	if err := metrics.Register(collector); err != nil {
		return err
	}
	if n.cfg.Metrics == nil {
		return nil
	}
	if err := n.cfg.Metrics.Register(collector); err != nil {
		return fmt.Errorf("register metrics: %w", err)
	}
	n.collector = collector
	return nil
}

// loginTimeout returns how long the login of one client may take. It is longer than the web
// service's own timeout, so that a slow answer counts as a failure of the service and not as a
// client that gave up. Clients must have been let in after 10 s.
func loginTimeout(a *config.Auth) time.Duration {
	return max(5*time.Second, a.HTTPTimeout+time.Second)
}

// brokerConfig returns the broker's configuration according to c.
func brokerConfig(c *config.Config) (broker.Config, error) {
	s := &c.Broker
	subscriptions, err := s.AutoSubscriptions()
	standard := &config.Default().Broker
	return broker.Config{
		AppLimits:           appLimits(c),
		MaxInflight:         s.MaxInflight,
		MaxQueuedMessages:   unlessDefault(s.MaxQueuedMessages, standard.MaxQueuedMessages),
		MaxQueuedBytes:      int(unlessDefault(s.MaxQueuedBytes, standard.MaxQueuedBytes)),
		MaxWaitingMessages:  s.MaxWaitingMessages,
		MaxWaitingBytes:     int(s.MaxWaitingBytes),
		MaxRetained:         s.MaxRetained,
		MaxSubscriptions:    s.MaxSubscriptions,
		MaxSessionExpiry:    orNone(s.SessionExpiryMax),
		SlowConsumerTimeout: s.SlowConsumerTimeout,
		DropOldest:          s.MailboxPolicy == config.DropOldest,
		RejectNew:           s.MailboxPolicy == config.RejectNew,
		FlashTimeout:        orNone(s.FlashTimeout),
		FlashSessions:       s.FlashSessions,
		FlashBytes:          int(s.FlashBytes),
		InboxExpiry:         s.InboxExpiry,
		AutoSubscribe:       subscriptions,
	}, err
}

// unlessDefault returns v, or 0 if v is the default. The broker then chooses the default itself,
// which differs between mailboxes and queues in RAM.
func unlessDefault[T int | config.Size](v, standard T) T {
	if v == standard {
		return 0
	}
	return v
}

// set applies limits and apps of c, which must be valid. If there is an error, nothing changes.
func (n *Node) set(c *config.Config) error {
	if err := n.admission.set(&c.Limits); err != nil {
		return fmt.Errorf("limits of connections: %w", err)
	}
	if err := n.rates.Set(ratesConfig(c)); err != nil {
		return fmt.Errorf("limits: %w", err) // cannot happen with a valid configuration
	}
	n.homes.setLimits(appLimits(c))
	return nil
}

// orNone converts a setting: 0 means none there, but the default in the packages, where -1 means none.
func orNone[T int | time.Duration](v T) T {
	if v == 0 {
		return -1
	}
	return v
}

// connections returns the number of open connections by the listener's URL.
func (n *Node) connections() map[string]int64 {
	open := make(map[string]int64, len(n.open))
	for url, ln := range n.open {
		open[url] = ln.Open()
	}
	return open
}

// wantsClients reports whether new clients are welcome, as /readyz does. It does not block.
func (n *Node) wantsClients() bool {
	p := n.inForce.Load()
	return p == nil || !p.refuses()
}

// abort stops a node that has not begun to serve.
func (n *Node) abort() error {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	_ = n.shutdown(ctx) // the only error is that of the cancelled context
	return nil
}

// shutdown stops accepting connections, says goodbye to the clients and waits for running work,
// until ctx ends. The listeners are closed when it returns.
func (n *Node) shutdown(ctx context.Context) error {
	if n.home != nil {
		n.stopLogins()
	}
	var err error
	if n.member != nil {
		err = n.leaveCluster(ctx)
	} else {
		n.logins.Stop()
		err = n.engine.Shutdown(ctx)
	}
	n.publisher.end()
	if n.home != nil {
		n.close()
	}
	if n.stop != nil {
		n.stop()
	}
	n.beside.Wait()
	n.guard.shut()
	if n.collector != nil {
		n.cfg.Metrics.Unregister(n.collector)
	}
	return errors.Join(err, n.closeStore())
}

// closeStore closes the Store unless it belongs to the program, or to the cluster.
func (n *Node) closeStore() error {
	if n.cfg.Store != nil || n.member != nil {
		return nil
	}
	return n.own.Close()
}
