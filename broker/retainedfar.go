package broker

import (
	"hash/maphash"
	"slices"
)

// In a cluster, a retained message is kept by the shard of its Topic Name. A new subscription asks for them
// page by page. The message is retained before it is routed, and the subscription is announced before it
// asks. So a subscriber gets it in one way or the other.

// RetainedQuery asks for the next retained messages that match a Topic Filter.
type RetainedQuery struct {
	App, TopicFilter string
	Except           string // leave out those that this Client Identifier has published; "" for none
	Shard            int    // the Router has dealt with the shards before this one
	After            string // and in this one, with the Topic Names up to this one
}

// RetainedPage answers a RetainedQuery.
type RetainedPage struct {
	Messages []*Message // not borrowed; there may be none although more follow
	More     bool
	Next     RetainedQuery // asks for them
}

// ReadRetained answers q with the retained messages of this shard: about 256 KiB of them at most, unless one
// alone is larger. done is called as that of Store.Load.
func (b *Broker) ReadRetained(q RetainedQuery, done func(RetainedPage, error)) {
	a := b.App(q.App)
	job := retainedJob{sub: Subscribe{TopicFilter: q.TopicFilter}, after: q.After}
	job.read(a.retained, retainedPage, nil)
	var page RetainedPage
	var stored []string
	bytes := 0
	for i, f := range job.page {
		if bytes += len(f.name) + f.r.size(); i > 0 && bytes > pageBytes {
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

// farJob is the part of a retainedJob that asks other shards.
type farJob struct {
	next RetainedQuery
	// newer has hashes of the Topic Names for which the Session was offered a retained message since it asked
	// for the page. What the page has for them may be older, and must not follow.
	newer map[uint64]struct{}
}

// maxNewer bounds farJob.newer. Beyond it, the page is read again.
const maxNewer = 1 << 14

// newRetainedJob returns the job that sends the retained messages for sub.
func (s *Session) newRetainedJob(sub Subscribe) retainedJob {
	job := retainedJob{sub: sub}
	if s.app.broker.cfg.Router != nil && !isSystem(sub.TopicFilter) {
		job.far = &farJob{next: RetainedQuery{App: s.app.name, TopicFilter: sub.TopicFilter}}
		if sub.Options.NoLocal() {
			job.far.next.Except = s.clientID
		}
	}
	return job
}

// supersede records that s is about to be offered a message that has been retained.
func (s *Session) supersede(name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.asleep() || s.backlog == nil || len(s.backlog.jobs) == 0 || s.backlog.jobs[0].far == nil {
		return
	}
	switch job := &s.backlog.jobs[0]; {
	case len(job.page) > 0:
		for i := range job.page {
			if job.page[i].name == name {
				job.page[i].msg = nil
			}
		}
	case len(job.far.newer) >= maxNewer:
		job.far = &farJob{next: job.far.next}
	default:
		if job.far.newer == nil {
			job.far.newer = make(map[uint64]struct{})
		}
		job.far.newer[maphash.String(shardSeed, name)] = struct{}{}
	}
}

// askFar asks the Router for the next page of a job. It is called with s.mu held and unlocks it.
func (s *Session) askFar(far *farJob) {
	q := far.next
	far.newer = nil
	s.mu.Unlock()
	s.app.broker.cfg.Router.Retained(q, func(page RetainedPage, err error) {
		s.answered(loadRetained, func(sc *Scratch) {
			switch {
			case !s.in(online):
			case err != nil:
				s.link.End(err)
			default:
				if b := s.backlog; b != nil && len(b.jobs) > 0 && b.jobs[0].far == far && !b.jobs[0].takeFar(&page) {
					b.jobs = b.jobs[1:]
				}
				s.pump(sc)
			}
		})
	})
}

// takeFar receives a page from the Router. It returns false if that ends the job.
func (j *retainedJob) takeFar(page *RetainedPage) bool {
	for _, m := range page.Messages {
		if _, old := j.far.newer[maphash.String(shardSeed, m.TopicName)]; !old {
			j.page = append(j.page, foundRetained{name: m.TopicName, r: &retained{qos: m.QoS}, msg: m})
		}
	}
	j.fetched, j.more, j.far.next, j.far.newer = true, page.More, page.Next, nil
	return j.more || len(j.page) > 0
}
