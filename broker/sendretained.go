package broker

// scheduleRetained prepares sending the retained messages that match a subscription: v5
// [MQTT-3.3.1-9], [MQTT-3.3.1-10], [MQTT-3.3.1-11], v3.1.1 [MQTT-3.3.1-6]. If sub replaces a
// subscription whose retained messages are still being sent, they are sent again from the
// beginning. If sub asks for none, the rest of the earlier ones is still owed, and is sent with the
// new options.
func (l *lookup) scheduleRetained(sub Subscribe, isNew bool) {
	h := sub.Options.RetainHandling()
	none := h == 2 || h == 1 && !isNew || isShared(sub.TopicFilter)
	at := l.answer(sub.TopicFilter)
	switch {
	case at >= 0 && none:
		l.backlog.jobs[at].sub = sub
	case at >= 0:
		l.backlog.jobs[at] = l.newRetainedJob(sub)
	case !none && (l.app.retained.Len() > 0 || l.app.broker.cfg.Router != nil):
		b := l.pending()
		b.jobs = append(b.jobs, l.newRetainedJob(sub))
		if l.answers != nil {
			l.answers[sub.TopicFilter] = len(b.jobs) - 1
		}
	}
}

// newRetainedJob returns the job that sends the retained messages for sub.
func (s *Session) newRetainedJob(sub Subscribe) retainedJob {
	b := s.pending()
	b.lastJob++
	return retainedJob{sub: sub, number: b.lastJob, far: s.newFarJob(sub)}
}

// removeJob removes a job. It takes less time the closer that is to the first.
func (b *backlog) removeJob(i int) {
	copy(b.jobs[1:], b.jobs[:i])
	b.jobs[0] = retainedJob{}
	if b.jobs = b.jobs[1:]; len(b.jobs) == 0 {
		b.jobs, b.superseded = nil, nil
	}
}

// nextJob returns the index of the first job that does not wait for other shards, or -1. It sees to it that
// they are asked.
func (s *Session) nextJob() int {
	for i := range s.backlog.jobs {
		switch j := &s.backlog.jobs[i]; {
		case j.far == nil || len(j.page) > 0:
			return i
		case j.far.asking || j.far.delayed:
		case !j.far.asked: // nor are those behind it
			s.order(askShards)
			return -1
		default:
			s.order(askShards)
		}
	}
	return -1
}

// runJobs sends retained messages while the window and the Link have space. Looking at messages that
// do not match also holds the lock, so after a few pages the rest is left to another turn.
func (s *Session) runJobs(sc *Scratch) {
	b := s.backlog
	for range 8 {
		if len(b.jobs) == 0 || !s.windowOpen() || s.busy(loadRetained) {
			return
		}
		at := s.nextJob()
		if at < 0 {
			return
		}
		job := &b.jobs[at]
		if len(job.page) == 0 {
			space := s.windowSize()
			if s.window != nil {
				space -= s.window.Unacknowledged()
			}
			job.read(s.app.retained, space, sc.found[:0])
			sc.found = job.page
		}
		for len(job.page) > 0 {
			if job.mustFetch() {
				s.order(loadRetained)
				return
			}
			if !s.sendRetained(sc, job) {
				job.pause()
				return
			}
		}
		if job.done() {
			b.removeJob(at)
		}
	}
	s.link.Yield(sc.via)
}

// sendRetained deals with the next message of the job's page. It returns false if the job must wait.
func (s *Session) sendRetained(sc *Scratch, job *retainedJob) bool {
	f, m := job.page[0], &sc.retained
	if job.fetched && job.far == nil {
		if now, ok := s.app.retained.Get(f.name); ok && now != f.r { // the older message must not follow the newer
			job.cut(0)
			return true
		}
	}
	switch {
	case f.r.expired(s.app):
		s.app.retained.DeleteIf(f.name, func(r *retained) bool { return r == f.r })
		fallthrough
	case job.fetched && f.msg == nil, // it has been removed
		s.backlog.isSuperseded(job, f.name),
		job.excludes(s, f.r):
		job.pass()
		return true
	case !s.windowOpen():
		return false
	case f.r.offering.Load(): // the Session may be about to get it live
		s.link.Yield(sc.via)
		return false
	case job.fetched:
		stored := *f.msg
		stored.QoS, stored.Retain = f.r.qos, true
		m = &stored
	default:
		f.r.message(s.app, f.name, m)
	}
	it := job.item(m)
	if it.qos > 0 && s.persistent() {
		// It goes to the end of the mailbox, and is sent from there. So it is repeated if the
		// connection is lost before the client acknowledges it. Nobody waits for the write.
		if !s.fits(m.size()) {
			return false
		}
		k := it.keep()
		s.enqueue(sc, &k, nil)
		s.backlog.jobSeq = k.seq
		job.pass()
		return s.drain(sc)
	}
	switch s.send(sc, &it, s.nextPacketID(&it)) {
	case Full:
		s.paused |= linkFull
		return false
	case Gone:
		return false
	case Oversized:
		s.dropped(sc, m, DropOversized)
	case Sent:
		if it.qos > 0 {
			s.inFlight(sc, &it)
		}
	}
	job.pass()
	return true
}

// retainedRequest is a request for the retained messages in the page of a Session's first
// retainedJob.
type retainedRequest struct {
	session *Session
	filter  string // of the job
}

// send asks the Store for the messages. s.mu must not be held.
func (p retainedRequest) send() {
	s := p.session
	s.mu.Lock()
	if s.asleep() || s.backlog == nil || len(s.backlog.jobs) == 0 {
		s.done(loadRetained)
		s.mu.Unlock()
		return
	}
	job := &s.backlog.jobs[0]
	p.filter = job.sub.TopicFilter
	names := make([]string, len(job.page))
	for i := range names {
		names[i] = job.page[i].name
	}
	s.mu.Unlock()
	s.app.broker.store.LoadRetained(s.app.name, names, p.loaded)
}

// loaded receives the messages. The Store may call it from any goroutine.
func (p retainedRequest) loaded(ms []*Message, err error) {
	s := p.session
	s.answered(loadRetained, func(sc *Scratch) {
		switch {
		case !s.in(online):
		case err != nil:
			s.app.broker.cfg.Logger.Error("retained_unreadable", "client_id", s.clientID, "error", err)
			s.link.End(err)
		default:
			if b := s.backlog; b != nil && len(b.jobs) > 0 && b.jobs[0].sub.TopicFilter == p.filter {
				b.jobs[0].take(ms)
			}
			s.pump(sc)
		}
	})
}
