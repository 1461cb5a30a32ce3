package broker

import "slices"

// Subscribe adds subscriptions, or replaces those with equal Topic Filters, which must be valid. It
// returns one error per subscription: nil if the subscription was made, ErrQuotaExceeded if
// there are too many, and ErrNotAuthorized if it covers the inbox of another client. A client gets
// its own inbox without a subscription, so none is made for it. Clients subscribe again whenever
// they connect: if the Store already has the subscriptions, nothing is written, and a full disk
// does not matter.
//
// If pending is true, c is notified when everything is on disk and known to other shards, and the front
// must not answer the client before. Retained messages follow when the front, after its answer, calls Resume or
// Retained.
func (s *Session) Subscribe(sc *Scratch, epoch uint64, subs []Subscribe, c Commit) (errs []error, pending bool, err error) {
	errs = make([]error, len(subs))
	s.mu.Lock()
	defer s.unlock(sc)
	if s.epoch.Load() != epoch || s.asleep() {
		return nil, false, ErrStale
	}
	x := s.extra
	safe := s.lasting() && x != nil && x.record.saved && x.safe()
	changed := false
	known := s.lookUp(len(subs))
	for i, sub := range subs {
		switch own, foreign := foreignInbox(sub.TopicFilter, s.clientID); {
		case foreign:
			errs[i] = ErrNotAuthorized
		case !own:
			at := known.find(sub.TopicFilter)
			stored := safe && at >= 0 && s.subs[at] == sub
			changed = changed || !stored && (!sub.Fleeting || at >= 0 && !s.subs[at].Fleeting)
			errs[i] = known.subscribe(sub, at)
		default:
			changed = changed || !safe
		}
	}
	s.traceSubscribed(subs, errs)
	if h := sc.hooks; h != nil && len(h.subscribed) > 0 {
		tell(h.subscribed, &Subscribed{ConnectionID: s.connection(), Subscriptions: slices.Clone(subs), Errs: slices.Clone(errs)})
	}
	return errs, s.confirm(changed && s.lasting(), s.awaitFirstPages(c)), nil
}

// lookup finds subscriptions of a Session by their Topic Filters. The Session's lock must be held.
type lookup struct {
	*Session
	places  map[string]int // index in subs by Topic Filter; nil if there is little to look for
	answers map[string]int // index in backlog.jobs by Topic Filter; likewise
	bytes   int            // of all Topic Filters together
}

// lookUp returns a lookup for that many Topic Filters. A client may have thousands of
// subscriptions, and send all in one packet. Comparing each with each would block the other clients
// of the event loop.
func (s *Session) lookUp(filters int) lookup {
	l := lookup{Session: s}
	const few = 16
	if filters > few {
		l.places, l.answers = make(map[string]int, len(s.subs)+filters), make(map[string]int)
		if b := s.backlog; b != nil {
			for i := range b.jobs {
				l.answers[b.jobs[i].sub.TopicFilter] = i
			}
		}
	}
	for i := range s.subs {
		l.bytes += len(s.subs[i].TopicFilter)
		if l.places != nil {
			l.places[s.subs[i].TopicFilter] = i
		}
	}
	return l
}

// find returns the index of the subscription to filter, or -1.
func (l *lookup) find(filter string) int {
	if l.places == nil {
		return l.subs.find(filter)
	}
	if at, ok := l.places[filter]; ok {
		return at
	}
	return -1
}

// answer returns the index of the job that sends retained messages for the subscription to filter,
// or -1.
func (l *lookup) answer(filter string) int {
	switch {
	case l.backlog == nil:
		return -1
	case l.answers == nil:
		return slices.IndexFunc(l.backlog.jobs, func(j retainedJob) bool { return j.sub.TopicFilter == filter })
	}
	if at, ok := l.answers[filter]; ok {
		return at
	}
	return -1
}

// subscribe adds sub. If at is not negative, sub replaces the subscription at that index, which has
// an equal Topic Filter.
func (l *lookup) subscribe(sub Subscribe, at int) error {
	s := l.Session
	if at < 0 || s.subs[at] != sub {
		s.subscriptionsChanged()
	}
	begins := s.app.logged(&sub) && s.lasting() // to follow the log
	switch {
	case at >= 0:
		begins = begins && sub.Options.QoS() > 0 && s.subs[at].Options.QoS() == 0 // the old one kept nothing
		s.subs[at] = sub
	case len(s.subs) >= s.app.broker.cfg.MaxSubscriptions || l.bytes+len(sub.TopicFilter) > maxFilterBytes:
		return ErrQuotaExceeded
	case !s.client.has(internal) && !s.app.canSubscribe():
		return ErrQuotaExceeded
	default:
		s.subs = append(s.subs, sub)
		l.bytes += len(sub.TopicFilter)
		if l.places != nil {
			l.places[sub.TopicFilter] = len(s.subs) - 1
		}
	}
	if begins {
		end := s.logStart()
		s.more().log.begin(end)
		s.app.broker.store.SetCursor(s.box.id, end)
	}
	s.index(&sub)
	if at < 0 {
		s.subscribedAt = s.app.subscribed.Add(1) // after it has been added to the index
	}
	l.scheduleRetained(sub, at < 0)
	return nil
}

// maxFilterBytes bounds the Topic Filters of one Session, in bytes together. Each may have 65,535
// bytes, and takes even more in the topic index.
const maxFilterBytes = 512 << 10

// Unsubscribe removes subscriptions. It returns for each filter whether there was one. Messages
// that are queued or in flight are still delivered. pending and c are as for Subscribe.
func (s *Session) Unsubscribe(sc *Scratch, epoch uint64, filters []string, c Commit) (existed []bool, pending bool, err error) {
	existed = make([]bool, len(filters))
	s.mu.Lock()
	defer s.unlock(sc)
	if s.epoch.Load() != epoch || s.asleep() {
		return nil, false, ErrStale
	}
	changed := false
	known := s.lookUp(len(filters))
	for i, f := range filters {
		if own, _ := foreignInbox(f, s.clientID); own {
			existed[i] = true
			continue
		}
		at := known.find(f)
		if at < 0 || s.subs[at].TopicFilter == "" {
			continue
		}
		s.app.trace(s.clientID, TraceEvent{Kind: "unsubscribed", Topic: f})
		existed[i], changed = true, changed || !s.subs[at].Fleeting
		s.subs[at].TopicFilter = "" // all of them are removed below
		s.subscriptionsChanged()
	}
	s.subs = slices.DeleteFunc(s.subs, func(sub Subscribe) bool { return sub.TopicFilter == "" })
	s.unindex(filters)
	if h := sc.hooks; h != nil && len(h.unsubscribed) > 0 {
		tell(h.unsubscribed, &Unsubscribed{ConnectionID: s.connection(), TopicFilters: slices.Clone(filters)})
	}
	if pending = changed && s.lasting(); pending {
		s.saveRecord(c)
	}
	return existed, pending, nil
}

// index adds a subscription to the App's index.
func (s *Session) index(sub *Subscribe) {
	s.app.addToIndex(sub.TopicFilter, groupMember{Subscriber: s, ID: sub.ID, Options: sub.Options})
	s.joinWave(sub)
}

// unindex removes subscriptions from the App's index, and stops sending retained messages for them.
func (s *Session) unindex(filters []string) {
	gone := make(map[string]bool, len(filters))
	for _, f := range filters {
		s.app.removeFromIndex(f, s)
		gone[f] = true
		if isShared(f) { // even with an empty mailbox: a publisher may have picked it already
			s.facts |= leftGroup
		}
	}
	if b := s.backlog; b != nil {
		b.jobs = slices.DeleteFunc(b.jobs, func(j retainedJob) bool { return gone[j.sub.TopicFilter] })
		s.relax()
	}
}

// Retained starts sending the retained messages that Subscribe has found.
func (s *Session) Retained(sc *Scratch, epoch uint64) {
	s.mu.Lock()
	if s.epoch.Load() == epoch && !s.asleep() && s.backlog != nil && len(s.backlog.jobs) > 0 {
		s.pump(sc)
	}
	s.unlock(sc)
}
