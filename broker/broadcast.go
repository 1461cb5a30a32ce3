package broker

import "time"

// A message to "broadcast/{App}" with QoS 1 or 2 goes into the App's log once, however many
// Sessions subscribe. A Session that is awake takes it like any message, but its mailbox refers to
// the copy in the log. A sleeping Session takes nothing and is not even in the index for
// broadcasts: when it wakes, it reads on in the log where it left off.
//
// Two things say what a Session already has. The cursor in the Store is the place up to which it
// has taken everything. The entries of its mailbox are the broadcasts that it has taken beyond the
// cursor. There may be gaps between those, if the Store failed to keep one.

// logged reports whether sub gets its messages from the App's broadcast log.
func (a *App) logged(sub *Subscribe) bool { return sub.TopicFilter == a.broadcastTopic }

// logSubscription returns which of subs is for broadcasts. It returns nil if there is none, or only
// one with QoS 0.
func (a *App) logSubscription(subs []Subscribe) *Subscribe {
	for i := range subs {
		if a.logged(&subs[i]) && subs[i].Options.QoS() > 0 {
			return &subs[i]
		}
	}
	return nil
}

// broadcast adds a message to the log and offers it to the Sessions that are awake.
func (p *publishing) broadcast() Result {
	a := p.App
	if p.reachedBox(0) { // it is in the log already, but Sessions that subscribe with a wildcard do not read that
		if r := p.offerAll(p.Message, 0); !r.OK() {
			return r
		}
		return Accepted
	}
	p.gave(0)
	a.logMu.Lock() // all Sessions see broadcasts in the log's order
	defer a.logMu.Unlock()
	if p.Session != nil {
		p.Message.Publisher = p.Session.clientID
	}
	m := p.Message.Keep()
	m.share()
	place := a.broker.store.AppendLog(a.name, m, p.waits())
	a.logEnd.Store(place)
	return p.offerAll(m, place)
}

// followsLog reports whether the Session reads broadcasts from the log. A Session that ends with
// its connection does so only until it has caught up.
func (s *Session) followsLog() bool {
	return s.persistent() && (s.lasting() || s.logBehind()) && s.app.logSubscription(s.subs) != nil
}

// leftToLog reports whether the Session need not take the broadcast it: the Session has it already,
// or will read it from the log. If the Session does not follow the log, leftToLog turns it into an
// ordinary message.
func (s *Session) leftToLog(it *item) bool {
	switch {
	case it.log == 0:
		return false
	case !s.followsLog():
		it.log = 0
		return false
	case s.asleep():
		return true
	}
	// A client that has just connected must first read what it missed.
	return !s.more().log.offered(it.log, s.started() && s.fits(it.msg.size()))
}

// logRetry is the pause before the log is read again after a failure of the Store.
const logRetry = time.Second

// logBehind reports whether the Session still has broadcasts to read from the log.
func (l *live) logBehind() bool { return l.extra != nil && l.extra.log.behind }

// logRequest is a request for a page of the log.
type logRequest struct {
	session *Session
	after   uint64 // the Session had taken everything up to this place
	end     uint64 // place of the last broadcast when the page was requested
}

// send asks the Store for a page of the log. s.mu must not be held.
func (p logRequest) send() {
	s := p.session
	s.mu.Lock()
	if !s.in(awake) || s.extra == nil {
		s.done(loadLog)
		s.mu.Unlock()
		return
	}
	p.after, p.end = s.extra.log.taken, s.app.logEnd.Load()
	s.mu.Unlock()
	s.app.broker.store.LoadLog(s.app.name, p.after, page, pageBytes, p.loaded)
}

// loaded receives the page. The Store may call it from any goroutine.
func (p logRequest) loaded(es []Entry, more bool, err error) {
	s := p.session
	s.answered(loadLog, func(sc *Scratch) {
		switch {
		case !s.in(online) || !s.persistent():
		case err != nil:
			s.app.broker.cfg.Logger.Error("broadcasts_unreadable", "client_id", s.clientID, "error", err)
			s.link.End(err)
		case s.extra.log.taken != p.after: // the client has left and come back meanwhile
			s.pump(sc)
		default:
			p.add(sc, es, more)
			s.pump(sc)
		}
	})
}

// add appends broadcasts to the mailbox while there is space. The rest is fetched again later.
func (p logRequest) add(sc *Scratch, es []Entry, more bool) {
	s := p.session
	sub := s.app.logSubscription(s.subs)
	if sub == nil {
		return
	}
	r := &s.extra.log
	r.needs = 0
	for i := range es {
		m, place := es[i].Message, es[i].Log
		if r.passes(place) {
			continue
		}
		owed, later := s.owedByLog(place, m)
		if later { // the Wave offers it when the Session has its turn
			r.behind = false
			return
		}
		if owed && !s.fits(m.size()) {
			r.needs = int32(m.size())
			return
		}
		r.taken = place
		if !owed || m.expired(s.app.broker.cfg.Clock) || s.app.recalled(m) || sub.Options.NoLocal() && m.Publisher == s.clientID { // v5 [MQTT-3.8.3-3]
			continue
		}
		it := item{msg: m, qos: min(m.QoS, QoS(sub.Options.QoS())), log: place}
		if sub.ID != 0 {
			it.ids = []uint32{sub.ID}
		}
		s.enqueue(sc, &it, nil)
	}
	if !more {
		r.readAll(len(es) == 0, p.end, s.app.logEnd.Load())
	}
}
