package broker

import (
	"slices"

	"github.com/holdfast-mqtt/holdfast/broker/topic"
)

// retainedPage is how many retained Topic Names are looked at in one go. It bounds the time for
// which the index of retained messages is locked.
const retainedPage = 128

// retainedJob finds the retained messages for one subscription, page by page.
type retainedJob struct {
	sub     Subscribe
	number  uint32          // from 1; later jobs have larger ones
	after   string          // everything up to this Topic Name has been dealt with
	page    []foundRetained // the next messages
	more    bool            // others may follow the page
	through string          // if so, they come after this Topic Name
	fetched bool            // the page has been read from the Store
	far     *farJob         // nil unless the pages come from a Router
}

type foundRetained struct {
	name string
	r    *retained
	msg  *Message // if it was fetched from the Store; nil if it no longer exists there
}

// read reads the next page, of at most limit messages, into buf. The page must be empty. It stays in
// buf until pause, mustFetch or done.
func (j *retainedJob) read(index *topic.Retained[*retained], limit int, buf []foundRetained) {
	j.page, j.fetched = buf, false
	j.through, j.more = index.Page(j.sub.TopicFilter, j.after, min(retainedPage, limit), func(name string, r *retained) {
		j.page = append(j.page, foundRetained{name: name, r: r})
	})
}

// mustFetch reports whether the next message is only in the Store. Then it cuts the page down to
// messages that can be fetched together.
func (j *retainedJob) mustFetch() bool {
	if j.fetched || !j.page[0].r.stored {
		return false
	}
	n, bytes := 0, 0
	for n < len(j.page) && j.page[n].r.stored && (n == 0 || bytes+j.page[n].r.size() <= pageBytes) {
		bytes += j.page[n].r.size()
		n++
	}
	j.cut(n)
	j.page = slices.Clone(j.page)
	return true
}

// cut shortens the page to n messages. The others will be read again.
func (j *retainedJob) cut(n int) {
	if n == len(j.page) {
		return
	}
	j.page, j.more, j.through = j.page[:n], true, j.after
	if n > 0 {
		j.through = j.page[n-1].name
	}
}

// item returns the delivery of a retained message for the job's subscription.
func (j *retainedJob) item(m *Message) item {
	it := item{msg: m, qos: min(m.QoS, QoS(j.sub.Options.QoS())), retain: true}
	if j.sub.ID != 0 {
		it.ids = []uint32{j.sub.ID}
	}
	return it
}

// excludes reports whether No Local keeps r from the Session: v5 [MQTT-3.8.3-3].
func (j *retainedJob) excludes(s *Session, r *retained) bool {
	return r.publisher != 0 && j.sub.Options.NoLocal() && r.publisher == publisherHash(s.clientID)
}

// pass records that the first message of the page has been dealt with.
func (j *retainedJob) pass() { j.after, j.page = j.page[0].name, j.page[1:] }

// pause interrupts the job. Messages in RAM may be replaced meanwhile, so they will be read again.
func (j *retainedJob) pause() {
	if !j.fetched {
		j.cut(0)
		j.page = nil
	}
}

// done reports whether the job has ended. The page must be empty.
func (j *retainedJob) done() bool {
	j.after, j.page = j.through, nil
	return !j.more
}

// take receives the messages of the page from the Store, nil for those that no longer exist. If the
// job has begun again meanwhile, they belong to an older page, and are ignored.
func (j *retainedJob) take(ms []*Message) {
	if len(ms) != len(j.page) {
		return
	}
	j.fetched = true
	for i, m := range ms {
		j.page[i].msg = m
	}
}
