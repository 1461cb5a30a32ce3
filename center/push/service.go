package push

import (
	"context"
	"log/slog"
	"strings"
	"sync"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/internal/usage"
)

// Config configures a Service.
type Config struct {
	Store broker.ValueStore // must not be nil
	Log   *slog.Logger      // must not be nil
	// Keep is how long receipts are kept. 0 means 7 days.
	Keep time.Duration
	// MaxReceipts is how many receipts of an App are kept in that time. There is one for each message and
	// device. The oldest go first. 0 means 10 million.
	MaxReceipts int
	// MailboxAge is how long the Store keeps a message that waits. 0 means 7 days.
	MailboxAge time.Duration
	// Largest is the size of the largest message in bytes, Topic Name and properties included. 0 means
	// 1 MiB.
	Largest int
	// GroupTopics says that the Service is the broker's Groups: "group/{Name}" is no ordinary topic.
	GroupTopics bool
	// Now returns the time. nil means time.Now.
	Now func() time.Time
	// Shard is which of a cluster's Shards the Service belongs to: see [Gateway]. Both are 0 for a single node.
	Shard, Shards int
	// Gateway lets the shards send the jobs of an App one after the other. It is nil for a single node.
	Gateway *Gateway
	// Usage makes MaxReceipts hold for all shards together. It is nil for a single node.
	Usage *usage.Table
}

func (c Config) withDefaults() Config {
	if c.Keep == 0 {
		c.Keep = 7 * 24 * time.Hour
	}
	if c.MailboxAge == 0 {
		c.MailboxAge = 7 * 24 * time.Hour
	}
	if c.MaxReceipts == 0 {
		c.MaxReceipts = 10_000_000
	}
	if c.Largest == 0 {
		c.Largest = 1 << 20
	}
	if c.Now == nil {
		c.Now = time.Now
	}
	return c
}

// Service sends messages and keeps their receipts. Its methods are safe for concurrent use.
//
// It is also the broker's Tracker. So it exists before the broker: call Start when there is one, and
// Close before the broker is closed.
type Service struct {
	cfg   Config
	ended chan struct{} // closed by Close
	work  sync.WaitGroup

	use    sync.RWMutex   // read-locked while the broker is called
	broker *broker.Broker // nil before Start and after Close; guarded by use

	naming sync.Mutex
	lastID ulid.ULID // guarded by naming

	claims     claims
	turnstile  turnstile
	collapsing sync.Mutex // held while the latest message of a collapse key is looked up and replaced
	sent       sentTimes
	sheets     sheets
	waits      waits
	counts     counts
	tally      tally
	relays     relays
	fetches    fetches
	recalls    recalls
	schedule   schedule
	jobQueues  jobQueues
}

// New returns a Service that can only track messages, until Start. It blocks while it reads which
// broadcasts were withdrawn.
func New(c Config) *Service {
	s := &Service{cfg: c.withDefaults(), ended: make(chan struct{}), schedule: schedule{changed: make(chan struct{}, 1)}}
	s.loadRecalls()
	return s
}

// Start lets the Service use b, and begins to send what was scheduled. Call it once.
func (s *Service) Start(b *broker.Broker) {
	s.use.Lock()
	s.broker = b
	s.use.Unlock()
	s.work.Go(s.runSchedule)
	s.work.Go(s.openQueues)
	s.work.Go(s.runUpkeep)
	s.work.Go(s.runTrim)
}

// Close waits for calls of the broker, and makes further requests fail. It writes down what is only
// in RAM. Tracking goes on.
func (s *Service) Close() {
	s.use.Lock()
	started := s.broker != nil
	s.broker = nil
	s.use.Unlock()
	s.relays.close()
	s.fetches.close()
	if started {
		close(s.ended)
		s.work.Wait()
	}
}

// withBroker calls f, unless the node is starting or shutting down.
func (s *Service) withBroker(f func(b *broker.Broker)) *Fault {
	s.use.RLock()
	defer s.use.RUnlock()
	if s.broker == nil {
		return fault(Closing, "", "the node is starting or shutting down")
	}
	f(s.broker)
	return nil
}

// upkeep is how often the Service writes down what has changed in RAM.
const upkeep = time.Second

// runUpkeep writes down sent times and numbers now and then, and when the Service is closed.
func (s *Service) runUpkeep() {
	tick := time.NewTicker(upkeep)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			s.flushSent(s.cfg.Now().Add(-sentDelay))
			s.saveCounts()
		case <-s.ended:
			s.flushSent(s.cfg.Now().Add(time.Hour))
			s.saveCounts()
			return
		}
	}
}

// newID returns an ID for a message. IDs sort by time. The last character is 0: the others are for
// the rows of a sheet.
func (s *Service) newID() string {
	s.naming.Lock()
	defer s.naming.Unlock()
	for {
		id := ulid.MustNewDefault(s.cfg.Now())
		if id[len(id)-1] &^= byte(sheetRows); id != s.lastID {
			s.lastID = id
			return id.String()
		}
	}
}

// isID reports whether id may be an ID of a message. IDs are part of keys.
func isID(id string) bool {
	_, err := ulid.ParseStrict(id)
	return err == nil && id == strings.ToUpper(id)
}

// load reads a value of the Store. It blocks.
func (s *Service) load(ctx context.Context, app, key string) ([]byte, *Fault) {
	return s.ask(app, key).wait(ctx)
}

// asked is a value that the Store is reading.
type asked chan loaded

type loaded struct {
	value []byte
	err   error
}

// ask begins to read a value. It does not block.
func (s *Service) ask(app, key string) asked {
	got := make(asked, 1)
	s.cfg.Store.LoadValue(app, key, func(v []byte, err error) { got <- loaded{v, err} })
	return got
}

// wait returns the value, or nil if there is none. Call it once.
func (got asked) wait(ctx context.Context) ([]byte, *Fault) {
	select {
	case r := <-got:
		return r.value, storeFault(r.err)
	case <-ctx.Done():
		return nil, fault(Failed, "", "the store has not answered: %v", context.Cause(ctx))
	}
}

// loadAll calls f for each value whose key begins with prefix, in the order of the keys, until f
// returns false. It blocks.
func (s *Service) loadAll(ctx context.Context, app, prefix, after string, f func(v broker.Value) bool) *Fault {
	return s.loadPages(ctx, app, prefix, after, 1000, f)
}

// loadPages is loadAll with at most page values in memory.
func (s *Service) loadPages(ctx context.Context, app, prefix, after string, page int, f func(v broker.Value) bool) *Fault {
	type result struct {
		values []broker.Value
		more   bool
		err    error
	}
	for {
		got := make(chan result, 1)
		s.cfg.Store.LoadValues(app, prefix, after, page, func(vs []broker.Value, more bool, err error) { got <- result{vs, more, err} })
		var r result
		select {
		case r = <-got:
		case <-ctx.Done():
			return fault(Failed, "", "the store has not answered: %v", context.Cause(ctx))
		}
		if r.err != nil {
			return storeFault(r.err)
		}
		for _, v := range r.values {
			if !f(v) {
				return nil
			}
			after = v.Key
		}
		if !r.more {
			return nil
		}
	}
}

func storeFault(err error) *Fault {
	if err == nil {
		return nil
	}
	return fault(Failed, "", "the store has failed: %v", err)
}
