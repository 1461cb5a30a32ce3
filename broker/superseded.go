package broker

import (
	"hash/maphash"
	"slices"

	"github.com/holdfast-mqtt/holdfast/broker/topic"
)

// A retained message must not follow a newer message on its topic, nor its own live copy. So while a Session
// has retained messages to send, it remembers the Topic Names of the messages that it takes. Subscriptions that
// were made before such a message leave out the retained one. If the newer message does not replace it, and it is
// at hand, it is sent first instead.

// maxSuperseded bounds the Topic Names that a Session remembers. Beyond it, it forgets them, and may get a
// retained message that it has had live. It still gets none that has been replaced since.
const maxSuperseded = 1 << 14

// supersede records that the Session has taken a message. It must have jobs.
func (b *backlog) supersede(name string) {
	if len(b.superseded) >= maxSuperseded {
		b.forgetSuperseded()
	}
	if b.superseded == nil {
		b.superseded = make(map[uint64]uint32)
	}
	b.superseded[maphash.String(shardSeed, name)] = b.lastJob
}

// isSuperseded reports whether the job must leave out the retained message of a Topic Name.
func (b *backlog) isSuperseded(j *retainedJob, name string) bool {
	return b.superseded != nil && b.superseded[maphash.String(shardSeed, name)] >= j.number
}

// forgetSuperseded applies what is remembered to the pages from other shards. Those that are under way will be
// read again.
func (b *backlog) forgetSuperseded() {
	for i := range b.jobs {
		j := &b.jobs[i]
		if j.far == nil {
			continue
		}
		if j.far.asking {
			j.far = &farJob{next: j.far.next, asked: j.far.asked}
		}
		for k := range j.page {
			if b.isSuperseded(j, j.page[k].name) {
				j.page[k].msg = nil
			}
		}
	}
	clear(b.superseded)
}

// maxJobsAhead bounds the jobs that a message is compared with.
const maxJobsAhead = 64

// retainedFirst sends the retained message of the Topic Name of next, which is about to be offered, to the
// subscriptions that are still owed it.
func (s *Session) retainedFirst(sc *Scratch, next *item) {
	b, name := s.backlog, next.msg.TopicName
	if next.msg.Retain || !s.started() {
		return
	}
	var owed []item
	for i := range min(len(b.jobs), maxJobsAhead) {
		if m := s.retainedAtHand(&b.jobs[i], name); m != nil {
			owed = append(owed, b.jobs[i].item(m))
		}
	}
	if owed != nil {
		b.supersede(name)
	}
	for i := range owed {
		it := &owed[i]
		atOnce := s.paused == 0 && !s.repeating() && s.caughtUp() && s.windowOpen() && (it.qos == 1 || !s.persistent())
		switch {
		case it.qos == 0:
			s.offerQoS0(sc, it)
		case (atOnce || next.qos > 0) && s.fits(it.msg.size()): // QoS 0 would pass it in the queue
			s.accept(sc, it, nil)
		}
	}
}

// retainedAtHand returns the retained message of a Topic Name if the job has yet to send it, and it is in RAM.
func (s *Session) retainedAtHand(j *retainedJob, name string) *Message {
	if s.backlog.isSuperseded(j, name) || !topic.Match(j.sub.TopicFilter, name) {
		return nil
	}
	if j.far != nil {
		if i, ok := slices.BinarySearchFunc(j.page, name, func(f foundRetained, name string) int { return topic.Compare(f.name, name) }); ok {
			return j.page[i].msg
		}
		return nil
	}
	r, ok := s.app.retained.Get(name)
	if !ok || topic.Compare(name, j.after) <= 0 || r.stored || r.expired(s.app) || r.offering.Load() || j.excludes(s, r) {
		return nil
	}
	var m Message
	r.message(s.app, name, &m)
	return m.Keep()
}

// dropReplaced removes a retained message that waits in the queue, because QoS 0 has passed it with its
// replacement. Jobs queue a message only if nothing else waits, so it is the first.
func (s *Session) dropReplaced(sc *Scratch, name string) {
	b := s.backlog
	if b.jobSeq == 0 || b.queued.Len() == 0 || s.link == nil || !s.started() {
		return
	}
	if first := b.queued.At(0); first.seq == b.jobSeq && !first.dup && first.msg.TopicName == name {
		s.dequeue(sc, true)
		s.pump(sc)
	}
}

// took must be called when the Session has sent or kept a message that was offered to it.
func (l *live) took(m *Message) {
	if l.owesRetained() {
		l.backlog.supersede(m.TopicName)
	}
}

// owesRetained reports whether the Session has jobs.
func (l *live) owesRetained() bool { return l != nil && l.backlog != nil && len(l.backlog.jobs) > 0 }
