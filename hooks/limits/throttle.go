package limits

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/internal/usage"
)

// AppRates says how fast the clients of an App may publish.
type AppRates struct {
	Client RateConfig // each connection
	App    RateConfig // all of them together
}

// ThrottleConfig says how fast clients may publish.
type ThrottleConfig struct {
	Default AppRates
	Apps    map[string]AppRates // Apps with their own rates, by name
	// Usage is set by a node of a cluster. The rates of Apps then hold for all nodes together. Only NewThrottle
	// reads it. Other programs leave it nil.
	Usage *usage.Table
}

// Throttle is a broker.Throttle whose rates can be changed. It is safe for concurrent use.
type Throttle struct {
	rates atomic.Pointer[rateSet]
	usage *usage.Table // static; nil outside a cluster
	start time.Time    // static; in a cluster, the time of shared Meters begins here

	mu    sync.Mutex
	meter map[string]*sharedMeter // by App, for those in which a client has had a rate; guarded by mu
}

// rateSet holds all rates at one time. It does not change.
type rateSet struct {
	def  appRates
	apps map[string]appRates
}

type appRates struct{ client, app *Rate }

// sharedMeter is a Meter that all clients of an App share.
type sharedMeter struct {
	throttle        *Throttle // static
	app             string    // static
	messages, bytes atomic.Int64
}

var _ broker.Throttle = (*Throttle)(nil)

// NewThrottle returns a Throttle. Errors are as for NewRate.
func NewThrottle(cfg ThrottleConfig) (*Throttle, error) {
	t := &Throttle{meter: make(map[string]*sharedMeter), usage: cfg.Usage, start: time.Now()}
	if err := t.Set(cfg); err != nil {
		return t, err
	}
	t.usage.OnSpent(usage.Messages, t.spentElsewhere)
	t.usage.OnSpent(usage.Bytes, t.spentElsewhere)
	return t, nil
}

// Set replaces the rates. For a client with a Pace they apply from its next message on. A client
// that had no limit when it connected has no Pace, and gets one only when it connects again.
// Earlier messages still count. If it returns an error, as NewRate does, nothing has changed.
func (t *Throttle) Set(cfg ThrottleConfig) error {
	def, err := newAppRates(cfg.Default)
	if err != nil {
		return err
	}
	set := &rateSet{def: def, apps: make(map[string]appRates, len(cfg.Apps))}
	for name, rates := range maps.All(cfg.Apps) {
		if set.apps[name], err = newAppRates(rates); err != nil {
			return fmt.Errorf("app %q: %w", name, err)
		}
	}
	t.rates.Store(set)
	return nil
}

// of returns the rates of an App.
func (s *rateSet) of(app string) appRates {
	if r, own := s.apps[app]; own {
		return r
	}
	return s.def
}

func newAppRates(r AppRates) (appRates, error) {
	client, err1 := NewRate(r.Client)
	app, err2 := NewRate(r.App)
	return appRates{client.orNil(), app.orNil()}, errors.Join(err1, err2)
}

// orNil returns nil for a Rate without limits.
func (r *Rate) orNil() *Rate {
	if r == nil || *r == (Rate{}) {
		return nil
	}
	return r
}

// Pace implements broker.Throttle.
func (t *Throttle) Pace(app, _ string) broker.Pace {
	set := t.rates.Load()
	r := set.of(app)
	if r == (appRates{}) {
		return nil
	}
	return &pace{set: set, appRates: r, shared: t.meterOf(app)}
}

// meterOf returns the shared Meter of an App.
func (t *Throttle) meterOf(app string) *sharedMeter {
	t.mu.Lock()
	defer t.mu.Unlock()
	m := t.meter[app]
	if m == nil {
		m = &sharedMeter{throttle: t, app: app}
		t.meter[app] = m
	}
	return m
}

// pace measures one connection. It implements broker.Pace.
type pace struct {
	set      *rateSet // where appRates come from
	appRates          // that apply to this connection
	own      Meter
	shared   *sharedMeter
}

// Publish implements broker.Pace.
func (p *pace) Publish(now time.Duration, bytes int) (wait time.Duration) {
	if set := p.shared.throttle.rates.Load(); set != p.set {
		p.set, p.appRates = set, set.of(p.shared.app)
	}
	wait = p.client.Take(&p.own, now, 1, bytes)
	if p.app != nil {
		if t := p.shared.throttle; t.usage != nil {
			now = time.Since(t.start)
			p.app.messages.report(t.usage, usage.Key{Kind: usage.Messages, App: p.shared.app}, 1)
			p.app.bytes.report(t.usage, usage.Key{Kind: usage.Bytes, App: p.shared.app}, bytes)
		}
		wait = max(wait,
			p.app.messages.takeShared(&p.shared.messages, now, 1),
			p.app.bytes.takeShared(&p.shared.bytes, now, bytes))
	}
	return wait
}

// report tells the other nodes of a cluster that n were taken.
func (b bucket) report(to *usage.Table, k usage.Key, n int) {
	if b.each != 0 {
		to.Spend(k, int64(n), int64(float64(b.burst)/b.each))
	}
}

// maxMeters is the number of Apps from which reports of other nodes add no more.
const maxMeters = 1 << 16

// spentElsewhere counts what the clients of an App have published on another node.
func (t *Throttle) spentElsewhere(k usage.Key, n int64) {
	rate := t.rates.Load().of(k.App).app
	t.mu.Lock()
	full := t.meter[k.App] == nil && len(t.meter) >= maxMeters
	t.mu.Unlock()
	if rate == nil || full {
		return
	}
	m := t.meterOf(k.App)
	b, level := rate.messages, &m.messages
	if k.Kind == usage.Bytes {
		b, level = rate.bytes, &m.bytes
	}
	b.takeShared(level, time.Since(t.start), int(min(n, math.MaxInt)))
}

// takeShared is take for a bucket that others use at the same time. Their clocks may differ a
// little.
func (b bucket) takeShared(full *atomic.Int64, now time.Duration, n int) (wait time.Duration) {
	for {
		old := full.Load()
		level := time.Duration(old)
		wait = b.take(&level, now, n)
		if full.CompareAndSwap(old, int64(level)) {
			return wait
		}
	}
}
