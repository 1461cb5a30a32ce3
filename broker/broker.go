package broker

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/holdfast-mqtt/holdfast/broker/missed"
	"github.com/holdfast-mqtt/holdfast/broker/topic"
	"github.com/holdfast-mqtt/holdfast/internal/usage"
)

// DefaultApp is the App of Sessions that name no other.
const DefaultApp = "default"

type (
	matches     = topic.Matches[*Session]
	group       = topic.Group[*Session]
	groupMember = topic.Subscription[*Session]
)

// Broker holds all Apps of a node. Its methods are safe for concurrent use.
type Broker struct {
	cfg       Config
	store     Store
	deadlines *deadlines
	resumer   *resumer
	sweeper   *sweeper
	wills     wills
	consigned consignments
	flash     flash
	overflows overflows
	missed    missed.Memory // refused publishes: see again.go
	refuser   Refuser       // the Store, if it implements Refuser; else nil
	recaller  Recaller      // the Tracker, if it implements Recaller; else nil
	census    census
	part      *usage.Part              // of the cluster's usage; nil outside a cluster
	hooks     *hooks                   // nil if there are none
	taps      atomic.Pointer[[]tapped] // nil if there are none
	tracers   atomic.Pointer[tracers]  // nil if nobody is traced; changed under mu

	epochs          atomic.Uint64 // last epoch handed out
	takeovers       atomic.Uint64
	slowEnded       atomic.Uint64
	unawaited       atomic.Uint64
	reconnectsEnded atomic.Uint64
	kicked          atomic.Uint64
	wrongMoves      atomic.Uint32 // of Sessions: see enter
	rejected        atomic.Uint64
	removals        atomic.Int64 // retained messages that the Store has yet to remove, in bytes: see maxRemovals
	hookPanics      [hookKinds]atomic.Uint64
	relief          relief
	unreadable      sparseLog // of Sessions that fail to wake

	mu        sync.Mutex // guards the rest
	apps      map[string]*App
	appLimits func(app string) AppLimits // nil means no limits
	idle      []*Scratch                 // used by withScratch
}

// New returns a broker without Sessions. Call Close when it is no longer needed.
func New(cfg Config) *Broker {
	b := &Broker{cfg: cfg.withDefaults(), store: cfg.Store, apps: make(map[string]*App), appLimits: cfg.AppLimits}
	b.refuser, _ = b.store.(Refuser)
	b.recaller, _ = b.cfg.Tracker.(Recaller)
	b.joinTotals()
	b.hooks = newHooks(b, b.cfg.Hooks)
	b.deadlines = newDeadlines(b.cfg.Clock, b.onDeadline)
	b.resumer = newResumer(b.goOn)
	b.sweeper = newSweeper(b)
	b.census.ctx, b.census.cancel = context.WithCancel(context.Background())
	b.wills.broker, b.consigned.broker = b, b
	return b
}

// Close stops all timers and saves the state of every Session, including delayed Wills. All
// Sessions must have been detached before. It blocks until everything is on disk, and a moment
// longer while hooks get their last events. The caller closes the Store afterwards.
func (b *Broker) Close() {
	b.census.stop()
	b.sweeper.stop()
	b.deadlines.stop()
	b.wills.stop()
	b.consigned.stop()
	b.saveAll()
	b.resumer.stop()
	b.hooks.stop()
	b.part.Clear()
}

// savePace is the number of records saved at a time. The Store's queue is bounded.
const savePace = 1000

// saveAll saves the record of every Session that is awake.
func (b *Broker) saveAll() {
	n := 0
	w := newWaiter()
	for _, s := range b.sessions() {
		s.mu.Lock()
		if !s.in(lingering) || !s.lasting() { // its record is up to date, or goes with it
			s.mu.Unlock()
			continue
		}
		var c Commit
		if n++; n%savePace == 0 {
			c = w
		}
		s.saveRecord(c)
		s.mu.Unlock()
		if c != nil {
			_ = w.wait() // if it fails, the older record stays, which does no harm
		}
	}
}

// allApps returns the Apps there are.
func (b *Broker) allApps() []*App {
	b.mu.Lock()
	defer b.mu.Unlock()
	apps := make([]*App, 0, len(b.apps))
	for _, a := range b.apps {
		apps = append(apps, a)
	}
	return apps
}

// sessions returns all Sessions in RAM.
func (b *Broker) sessions() []*Session {
	var all []*Session
	for _, a := range b.allApps() {
		for i := range a.shards {
			all = append(all, a.shards[i].sessions()...)
		}
	}
	return all
}

// Scratch is the working memory of one goroutine that calls the broker. A front has one per loop.
// It is not safe for concurrent use.
type Scratch struct {
	broker *Broker
	hooks  *hooks     // the Broker's
	via    any        // for Links
	gone   []*Session // have left RAM, but are still in the registry

	lent    bool      // by withScratch
	ordered []ordered // effects that withScratch will carry out

	apps     map[*App]*Counters // of the Apps used so far
	app      *App               // the App that counters belongs to
	counters *Counters

	// memory that is used again
	matches     *matches // nil while lent
	ids         []uint32 // Subscription Identifiers, while one Session is offered a message
	delivery    Delivery
	retained    Message // being sent
	found       []foundRetained
	entry       Entry
	publication Publication // passed to hooks
}

// lendMatches returns memory for a look-up in the topic index, to be given back to returnMatches.
// If it is lent already, because one publish has begun within another, the caller gets new memory.
func (sc *Scratch) lendMatches() *matches {
	m := sc.matches
	if m == nil {
		return new(matches)
	}
	sc.matches = nil
	return m
}

func (sc *Scratch) returnMatches(m *matches) { sc.matches = m }

// NewScratch returns working memory for one goroutine. Links get via as Delivery.Via.
func (b *Broker) NewScratch(via any) *Scratch {
	return &Scratch{broker: b, hooks: b.hooks, via: via, apps: make(map[*App]*Counters)}
}

// withScratch calls f with working memory, for callers that have none: the Store and timers. Effects
// that f orders are carried out after it. A Store may answer them at once, with a callback that needs
// working memory, too, and can then use the same.
func (b *Broker) withScratch(f func(*Scratch)) {
	sc := b.borrow()
	f(sc)
	sc.forgetGone()
	var few [4]ordered
	todo := append(few[:0], sc.ordered...)
	clear(sc.ordered)
	sc.ordered = sc.ordered[:0]
	b.mu.Lock()
	b.idle = append(b.idle, sc)
	b.mu.Unlock()
	for _, o := range todo {
		o.carryOut()
	}
}

func (b *Broker) borrow() *Scratch {
	b.mu.Lock()
	if n := len(b.idle); n > 0 {
		sc := b.idle[n-1]
		b.idle = b.idle[:n-1]
		b.mu.Unlock()
		return sc
	}
	b.mu.Unlock()
	sc := b.NewScratch(nil)
	sc.lent = true
	return sc
}

// App is one product with its own Client Identifiers, topics and retained messages. Nothing in one
// App is visible in another.
type App struct {
	broker   *Broker
	name     string
	index    *topic.Index[*Session]
	retained *topic.Retained[*retained]
	retainMu sync.Mutex // makes RAM and Store change in the same order

	systemRetained atomic.Int64            // retained messages below $SYS; changed under retainMu
	retaining      atomic.Int64            // calls that store or remove a retained message and have no result yet
	retainFailures map[*retained]*retained // what each message replaced that was itself replaced before the Store failed to keep it; guarded by retainMu
	retainFailed   bool                    // the Store has failed once, and may hold what RAM does not; guarded by retainMu
	shards         [sessionShards]sessionShard
	number         int                       // in the order in which Apps were first used
	limits         atomic.Pointer[AppLimits] // replaced as a whole
	usage          appUsage
	totals         *appTotals // nil outside a cluster
	waitBudgets    waitBudgets
	subscribed     atomic.Uint32 // new subscriptions so far; it wraps
	counters       []*Counters   // of all Scratches; append-only, guarded by the Broker's mu
	shelf          shelf

	namesPublishers atomic.Bool // see NamePublishers

	broadcastTopic string        // "broadcast/" and the name
	logMu          sync.Mutex    // makes the log and the Sessions see broadcasts in the same order
	logEnd         atomic.Uint64 // place of the last broadcast
	shares         waveShares
}

// App returns the App of that name, and creates it if necessary.
func (b *Broker) App(name string) *App {
	b.mu.Lock()
	defer b.mu.Unlock()
	a := b.apps[name]
	if a == nil {
		a = &App{
			broker:   b,
			name:     name,
			number:   len(b.apps),
			index:    topic.NewIndex[*Session](),
			retained: topic.NewRetained[*retained](),

			broadcastTopic: "broadcast/" + name,
		}
		a.limits.Store(b.limitsLocked(name))
		a.totals = a.newTotals()
		a.logEnd.Store(b.store.LogEnd(name))
		for i := range a.shards {
			a.shards[i].m = make(map[string]*Session)
		}
		b.apps[name] = a
	}
	return a
}

// Stats returns a snapshot of the broker's counters.
func (b *Broker) Stats() Stats {
	st := Stats{
		Dropped:   make(map[string]uint64, dropReasons),
		Takeovers: b.takeovers.Load(),
		SlowEnded: b.slowEnded.Load(),
		Unawaited: b.unawaited.Load(),

		ReconnectsEnded: b.reconnectsEnded.Load(),
		FruitlessEnded:  b.reconnectsEnded.Load(),
		Kicked:          b.kicked.Load(),
		ClientsRejected: b.rejected.Load(),
		Flash:           b.flash.count.Load(),
		FlashBytes:      b.flash.bytes.Load(),
		HookPanics:      make(map[string]uint64, hookKinds),
		HookEventsLost:  make(map[string]uint64),
	}
	for k := range b.hookPanics {
		st.HookPanics[HookKind(k).String()] = b.hookPanics[k].Load()
	}
	if b.hooks != nil {
		for _, q := range b.hooks.queues {
			st.HookEventsLost[q.id] += q.lost.Load()
		}
	}
	for _, a := range b.allApps() {
		st.addApp(a)
	}
	return st
}

// NamePublishers sets Message.Publisher of every message that a client of the App publishes from now on,
// for back ends that want to know it. In mailboxes it takes as many bytes as the Client Identifier has.
func (a *App) NamePublishers() { a.namesPublishers.Store(true) }

// Name returns the App's name.
func (a *App) Name() string { return a.name }
