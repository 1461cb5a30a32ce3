package route

import (
	"cmp"
	"maps"
	"math/bits"
	"strings"
	"sync"
	"time"

	"github.com/cespare/xxhash/v2"
	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/broker/topic"
	"github.com/holdfast-mqtt/holdfast/cluster/shard"
)

// A new subscription reads retained messages in rounds. Each round asks all shards that have some left, and
// gives one page. Shards that cannot be reached are left for a later round.
//
// A message is retained first and routed then, so a round can read one whose live copy is still on its way.
// Therefore an answer names the shards that have lately retained messages under its Topic Names. Before the
// page is used, these are asked to flush: to answer when such messages have arrived. The subscriber has the
// live copy by then, and its Session leaves out the retained one.

const (
	// pageBytes is the size of a page if the query names none.
	pageBytes = 256 << 10
	// maxQueries bounds the bytes of a shard's open queries, so that they leave space for messages.
	maxQueries = 4 << 20
	// maxFlush is how long a flush waits. A message that takes longer waits for a shard that is down.
	maxFlush = 2 * time.Second
	// lately is how long a shard remembers who has retained a message. It is longer than maxFlush.
	lately = 5 * time.Second
)

// Flags of a query.
const (
	queryStrict = 1
	queryFlush  = 2
)

// lastName comes after all Topic Names. A node of version 1 takes a flush for a query, and finds nothing after it.
const lastName = "\xff"

// query asks one shard for retained messages, or to flush.
type query struct {
	broker.RetainedQuery
	flush bool
	round *round
	page  broker.RetainedPage // the answer
}

// cursor says how far a subscription has read. It does not change once it is in a RetainedQuery.
type cursor struct {
	left  shard.Set      // the shards that may have more
	after map[int]string // the last Topic Name of those that have answered
}

// round collects the answers for one page.
type round struct {
	port *Port
	done func(broker.RetainedPage, error)

	mu      sync.Mutex
	open    int // queries without an answer
	cursor  cursor
	page    broker.RetainedPage
	sources shard.Set // must still be asked to flush
}

// Retained implements broker.Router.
func (p *Port) Retained(q broker.RetainedQuery, done func(broker.RetainedPage, error)) {
	if topic.ValidateFilter(q.TopicFilter) != nil { // the other node would end the link
		done(broker.RetainedPage{}, nil)
		return
	}
	r := &round{port: p, done: done, page: broker.RetainedPage{Next: q, Delayed: true}}
	switch at, begun := q.Cursor.(*cursor); {
	case begun:
		r.cursor = cursor{at.left, maps.Clone(at.after)}
	case strings.ContainsAny(q.TopicFilter, "+#"):
		r.cursor.left = shard.All(p.router.cfg.Shards)
	default:
		r.cursor.left = shard.Only(shard.OfTopic(q.TopicFilter, p.router.cfg.Shards))
	}
	p.Announce(r)
}

// Committed begins the round, now that the subscription is announced.
func (r *round) Committed(err error) {
	if err != nil {
		r.done(broker.RetainedPage{}, err)
		return
	}
	r.ask(r.cursor.left, false)
}

// ask sends a query to each of the shards that has a leader. No other query of the round may be open.
func (r *round) ask(shards shard.Set, flush bool) {
	asked := false
	r.port.dispatch(func(d *dispatcher) {
		for n := range shards.Each() {
			if d.lanes[n].via == nil || !flush && d.accounts[0] > maxQueries {
				shards &^= shard.Only(n)
			}
		}
		r.open = bits.OnesCount64(uint64(shards))
		q := r.page.Next
		q.Cursor = nil
		q.MaxBytes = max(cmp.Or(q.MaxBytes, pageBytes)/max(r.open, 1), 1)
		for n := range shards.Each() {
			if q.Shard, q.After = n, r.cursor.after[n]; flush {
				q.After = lastName
			}
			d.ask(&query{RetainedQuery: q, flush: flush, round: r})
			asked, q.Strict = true, true // only the first shard may exceed its share
		}
	})
	if !asked {
		r.finish()
	}
}

// answered takes the result of a query.
func (r *round) answered(q *query, result broker.Result) {
	r.mu.Lock()
	if result.OK() && !q.flush {
		r.page.Messages, r.page.Delayed = append(r.page.Messages, q.page.Messages...), false
		sources, _ := q.page.Next.Cursor.(shard.Set)
		r.sources |= sources & shard.All(r.port.router.cfg.Shards)
		switch {
		case !q.page.More:
			r.cursor.left &^= shard.Only(q.Shard)
		case r.cursor.after == nil:
			r.cursor.after = map[int]string{q.Shard: q.page.Next.After}
		default:
			r.cursor.after[q.Shard] = q.page.Next.After
		}
	}
	r.open--
	last, sources := r.open == 0, r.sources
	if last {
		r.sources = 0
	}
	r.mu.Unlock()
	switch {
	case !last:
	case sources != 0:
		r.ask(sources, true)
	default:
		r.finish()
	}
}

func (r *round) finish() {
	r.page.More, r.page.Next.Cursor = r.cursor.left != 0, &cursor{r.cursor.left, r.cursor.after}
	r.done(r.page, nil)
}

func (q *query) append(b []byte) []byte {
	b = appendText(b, q.App, q.TopicFilter, q.Except, q.After)
	return appendNumbers(b, uint64(q.MaxBytes), flagIf(q.Strict, queryStrict)|flagIf(q.flush, queryFlush))
}

// query decodes what append has encoded.
func (f *fields) query() (q broker.RetainedQuery, flush bool) {
	q = broker.RetainedQuery{App: f.text(), TopicFilter: f.text(), Except: f.text(), After: f.text()}
	if len(f.b) > 0 { // version 2
		q.MaxBytes = int(min(f.number(), pageBytes))
		flags := f.number()
		q.Strict, flush = flags&queryStrict != 0, flags&queryFlush != 0
	}
	if q.App == "" || topic.ValidateFilter(q.TopicFilter) != nil {
		f.fail()
	}
	return q, flush
}

// serve answers a query of another shard, or of this one.
func (p *Port) serve(q broker.RetainedQuery, flush bool, answer *reply) {
	p.intake.use(func(b *broker.Broker) {
		if flush {
			p.retaining.flush(q, func() { answer.send(broker.Accepted, new(broker.RetainedPage)) })
			return
		}
		b.ReadRetained(q, func(page broker.RetainedPage, err error) { answer.send(resultOf(err), &page) })
	})
}

// sources remembers which shards have lately sent messages to be retained, by a hash of the Topic Name. It may
// name too many.
type sources struct {
	mu    sync.Mutex
	slots *[4096]sourceSlot // nil until the first message
}

type sourceSlot struct {
	shards shard.Set
	last   time.Time
}

func (s *sources) slotLocked(name string) *sourceSlot {
	slot := &s.slots[xxhash.Sum64String(name)>>32%uint64(len(s.slots))] // the low bits have chosen the shard
	if time.Since(slot.last) > lately {
		slot.shards = 0
	}
	return slot
}

func (s *sources) add(name string, from int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.slots == nil {
		s.slots = new([4096]sourceSlot)
	}
	slot := s.slotLocked(name)
	slot.shards, slot.last = slot.shards|shard.Only(from), time.Now()
}

// of returns the shards from which live copies of the messages may still come.
func (s *sources) of(messages []*broker.Message) (shards shard.Set) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.slots == nil {
		return 0
	}
	for _, m := range messages {
		shards |= s.slotLocked(m.TopicName).shards
	}
	return shards
}

// retaining holds the retained messages that a shard has published and that have no result yet.
type retaining struct {
	mu   sync.Mutex
	open map[*broker.Forward]openRetained
}

type openRetained struct {
	began   time.Time
	flushes []*flush
}

// flush waits for some of them.
type flush struct {
	left  int // guarded by retaining.mu
	timer *time.Timer
	done  func()
}

func (rs *retaining) begin(f *broker.Forward) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	if rs.open == nil {
		rs.open = make(map[*broker.Forward]openRetained)
	}
	rs.open[f] = openRetained{began: time.Now()}
}

func (rs *retaining) end(f *broker.Forward) {
	var due []*flush
	rs.mu.Lock()
	for _, w := range rs.open[f].flushes {
		if w.left--; w.left == 0 && w.timer.Stop() {
			due = append(due, w)
		}
	}
	delete(rs.open, f)
	rs.mu.Unlock()
	for _, w := range due {
		w.done()
	}
}

// flush calls done when the open messages that match q have their results, or after maxFlush.
func (rs *retaining) flush(q broker.RetainedQuery, done func()) {
	w, oldest := &flush{done: done}, time.Now().Add(-maxFlush)
	rs.mu.Lock()
	for f, o := range rs.open {
		if o.began.After(oldest) && f.App == q.App && topic.Match(q.TopicFilter, f.Message.TopicName) {
			o.flushes = append(o.flushes, w)
			rs.open[f] = o
			w.left++
		}
	}
	waits := w.left > 0
	if waits {
		w.timer = time.AfterFunc(maxFlush, done)
	}
	rs.mu.Unlock()
	if !waits {
		done()
	}
}
