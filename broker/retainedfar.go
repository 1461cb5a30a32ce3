package broker

import (
	"cmp"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker/topic"
)

// In a cluster, a retained message is kept by the shard of its Topic Name. A new subscription asks for them
// page by page. The message is retained before it is routed, and the subscription is announced before it
// asks. So a subscriber gets it in one way or the other, and superseded.go sees to it that it is only one.
//
// If the front asks for it, the first page is read before the SUBSCRIBE is acknowledged. It then follows at once,
// as on a single node.

// RetainedCommit is a Commit for Session.Subscribe that also waits until the first retained messages have come
// from other shards. The front must call Session.Retained after its answer.
type RetainedCommit interface {
	Commit
	// AwaitsRetained only marks the type.
	AwaitsRetained()
}

// RetainedQuery asks for the next retained messages that match a Topic Filter.
type RetainedQuery struct {
	App, TopicFilter string
	Except           string // leave out those that this Client Identifier has published; "" for none
	MaxBytes         int    // size of the page; 0 means 256 KiB
	Strict           bool   // the page must not exceed MaxBytes, even if it stays empty then

	// The Router sets these.
	Cursor any    // how far it has read in each shard; nil at the beginning
	Shard  int    // the shard that it asks
	After  string // it has that shard's messages up to this Topic Name
}

// RetainedPage answers a RetainedQuery.
type RetainedPage struct {
	Messages []*Message // not borrowed; there may be none although more follow
	More     bool
	Delayed  bool          // the shards with further messages cannot be reached at present
	Next     RetainedQuery // asks for them
}

// ReadRetained answers q with the retained messages of this shard: as many as fit into q.MaxBytes, and one
// at least unless q.Strict is set. done is called as that of Store.Load.
func (b *Broker) ReadRetained(q RetainedQuery, done func(RetainedPage, error)) {
	a := b.App(q.App)
	job := retainedJob{sub: Subscribe{TopicFilter: q.TopicFilter}, after: q.After}
	job.read(a.retained, retainedPage, nil)
	var page RetainedPage
	var stored []string
	bytes := 0
	for i, f := range job.page {
		if bytes += len(f.name) + f.r.size() + foundOverhead; (i > 0 || q.Strict) && bytes > cmp.Or(q.MaxBytes, pageBytes) {
			job.cut(i)
			break
		}
		switch {
		case f.r.expired(a) || q.Except != "" && f.r.publisher == publisherHash(q.Except):
		case f.r.stored:
			stored = append(stored, f.name)
		default:
			var m Message
			f.r.message(a, f.name, &m)
			page.Messages = append(page.Messages, m.Keep())
		}
	}
	q.After = job.through
	page.More, page.Next = job.more, q
	if stored == nil {
		done(page, nil)
		return
	}
	b.store.LoadRetained(a.name, stored, func(ms []*Message, err error) {
		page.Messages = slices.DeleteFunc(append(page.Messages, ms...), func(m *Message) bool { return m == nil })
		done(page, err)
	})
}

const (
	// foundOverhead is about how many bytes of RAM a message in a page takes besides its content.
	foundOverhead = 192
	// maxReadAhead bounds the bytes of a Session's pages, and of those that it has asked for.
	maxReadAhead = 1 << 20
	// singleBytes is what a Topic Filter without wildcards asks for while it is not its turn.
	singleBytes = 16 << 10

	// A shard that cannot be reached is asked again after this time, which doubles up to a limit.
	retryShards    = 125 * time.Millisecond
	retryShardsMax = 2 * time.Second
)

// farJob is the part of a retainedJob that asks other shards.
type farJob struct {
	next    RetainedQuery
	bytes   int  // of the page, or of the one that is asked for
	asking  bool // a query is under way
	asked   bool // it has got an answer before
	delayed bool // it waits for shardReads.retry
}

// shardReads is what a Session keeps while it reads retained messages from other shards. Its lock guards it.
// Queries refer to it, so a SUBSCRIBE gets its answer whatever becomes of the jobs.
type shardReads struct {
	first   []uint32        // retainedJob.number of the jobs whose first query is under way
	waiting []*confirmation // oldest first
	pause   time.Duration   // of the last retry; 0 after a success
	timed   bool            // a retry is scheduled
}

// confirmation is the Commit of a SUBSCRIBE. It waits for the subscriptions to be in force, and for the first
// pages of their jobs.
type confirmation struct {
	commit  Commit
	lastJob uint32 // retainedJob.number
	left    atomic.Int32
	err     error
}

// Committed implements Commit. It is called when the subscriptions are in force.
func (c *confirmation) Committed(err error) {
	c.err = err
	c.step()
}

func (c *confirmation) step() {
	if c.left.Add(-1) == 0 {
		c.commit.Committed(c.err)
	}
}

// newFarJob returns what the job for sub needs to ask other shards, or nil if it need not.
func (s *Session) newFarJob(sub Subscribe) *farJob {
	if s.app.broker.cfg.Router == nil || isSystem(sub.TopicFilter) {
		return nil
	}
	if b := s.pending(); b.reads == nil {
		b.reads = new(shardReads)
	}
	far := &farJob{next: RetainedQuery{App: s.app.name, TopicFilter: sub.TopicFilter}}
	if sub.Options.NoLocal() {
		far.next.Except = s.clientID
	}
	return far
}

// awaitFirstPages returns a Commit that tells c once the jobs so far have their first pages, too.
func (s *Session) awaitFirstPages(c Commit) Commit {
	b := s.backlog
	if _, asked := c.(RetainedCommit); !asked || b == nil || b.reads == nil {
		return c
	}
	w := &confirmation{commit: c, lastJob: b.lastJob}
	w.left.Store(2)
	b.reads.waiting = append(b.reads.waiting, w)
	s.order(askShards)
	return w
}

// asksShards reports whether a query for retained messages is under way.
func (s *Session) asksShards() bool {
	b := s.backlog
	return b != nil && b.reads != nil &&
		(s.busy(askShards) || slices.ContainsFunc(b.jobs, func(j retainedJob) bool { return j.far != nil && j.far.asking }))
}

// shardQuery is a query of one job.
type shardQuery struct {
	session *Session
	reads   *shardReads
	far     *farJob
	number  uint32 // of the job
	first   bool
	query   RetainedQuery
}

// send asks for the next pages, and confirms the subscriptions that need not wait any longer. s.mu must not be
// held.
func (r *shardReads) send(s *Session) {
	s.mu.Lock()
	queries := r.plan(s)
	n := 0
	for n < len(r.waiting) && (len(r.first) == 0 || slices.Min(r.first) > r.waiting[n].lastJob) {
		n++
	}
	due := r.waiting[:n]
	r.waiting = r.waiting[n:]
	s.mu.Unlock()
	for _, c := range due {
		c.step()
	}
	for _, q := range queries {
		s.app.broker.cfg.Router.Retained(q.query, q.answered)
	}
}

// jobs returns the jobs that r belongs to.
func (r *shardReads) jobs(s *Session) []retainedJob {
	if s.asleep() || s.backlog == nil || s.backlog.reads != r {
		return nil
	}
	return s.backlog.jobs
}

// plan returns the queries of the jobs without a page, as far as maxReadAhead allows. Only the first job may
// get a message that is larger than it has asked for, and the others wait for their turn to get theirs.
func (r *shardReads) plan(s *Session) (queries []shardQuery) {
	jobs, bytes := r.jobs(s), 0
	for i := 0; i < len(jobs) && bytes < maxReadAhead && s.link != nil; i++ {
		j := &jobs[i]
		far := j.far
		if far == nil || far.delayed {
			continue
		}
		if !far.asking && len(j.page) == 0 && (bytes == 0 || !far.asked) {
			q := shardQuery{session: s, reads: r, far: far, number: j.number, first: !far.asked, query: far.next}
			q.query.MaxBytes, q.query.Strict = pageBytes, bytes > 0
			if !strings.ContainsAny(j.sub.TopicFilter, "+#") {
				q.query.MaxBytes = singleBytes
			}
			far.asking, far.bytes = true, q.query.MaxBytes
			if queries = append(queries, q); q.first {
				r.first = append(r.first, j.number)
			}
		}
		bytes += max(far.bytes, foundOverhead)
	}
	return queries
}

// answered receives a page from the Router.
func (q shardQuery) answered(page RetainedPage, err error) {
	s, r := q.session, q.reads
	if err != nil {
		page = RetainedPage{More: true, Delayed: true, Next: q.query}
	}
	slices.SortFunc(page.Messages, func(a, b *Message) int { return topic.Compare(a.TopicName, b.TopicName) })
	s.app.broker.withScratch(func(sc *Scratch) {
		s.mu.Lock()
		defer s.unlock(sc)
		if i := slices.Index(r.first, q.number); q.first && i >= 0 {
			r.first = slices.Delete(r.first, i, i+1)
		}
		i := slices.IndexFunc(r.jobs(s), func(j retainedJob) bool { return j.far == q.far })
		if i < 0 {
			return
		}
		if !s.backlog.jobs[i].takeFar(&page) {
			s.backlog.removeJob(i)
		}
		if page.Delayed {
			r.retry(s)
		} else {
			r.pause = 0
		}
		// The front goes on when it has answered the SUBSCRIBE.
		if n := len(r.waiting); !q.first || n == 0 || r.waiting[n-1].lastJob < q.number {
			s.pump(sc)
		}
	})
	r.send(s)
}

// retry lets the delayed jobs ask again after a while.
func (r *shardReads) retry(s *Session) {
	if r.timed {
		return
	}
	r.timed, r.pause = true, min(max(2*r.pause, retryShards), retryShardsMax)
	s.app.broker.cfg.Clock.AfterFunc(r.pause, func() {
		s.mu.Lock()
		r.timed = false
		for _, j := range r.jobs(s) {
			if j.far != nil {
				j.far.delayed = false
			}
		}
		s.mu.Unlock()
		r.send(s)
	})
}

// takeFar receives a page from the Router. It returns false if that ends the job.
func (j *retainedJob) takeFar(page *RetainedPage) bool {
	*j.far = farJob{next: page.Next, asked: true, delayed: page.Delayed}
	for _, m := range page.Messages {
		j.page = append(j.page, foundRetained{name: m.TopicName, r: &retained{qos: m.QoS}, msg: m})
		j.far.bytes += len(m.TopicName) + len(m.Payload) + len(m.Properties) + foundOverhead
	}
	j.fetched, j.more = true, page.More
	return j.more || len(j.page) > 0
}
