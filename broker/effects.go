package broker

// effects are calls that an event has made necessary. The Store may answer them at once, with a
// callback that locks the Session, and some lock other Sessions. So the event only orders them, and
// unlock carries them out once s.mu is free. No other code may call the Store for something that it
// can answer at once.
type effects uint8

const (
	loadRecord   effects = 1 << iota // read the Session's record: see wake.go
	loadPage                         // read the next page of the mailbox
	trimMailbox                      // remove the oldest messages from the mailbox
	loadLog                          // read the next page of the App's broadcast log
	loadRetained                     // read retained messages
	handOn                           // give messages to other members of their group
	loadUrgent                       // read urgent messages ahead of their page
	askShards                        // read retained messages from other shards
)

// mailboxWork are the effects that use the mailbox. Only one of them is under way at a time.
const mailboxWork = loadPage | trimMailbox | loadUrgent

// work holds the effects of a Session.
type work struct {
	todo     effects // what unlock must carry out
	underWay effects // what was ordered and has no result yet
}

// order makes unlock carry out e. Until done is called, e counts as under way.
func (w *work) order(e effects) {
	w.todo |= e
	w.underWay |= e
}

// done records that e is no longer under way, or need not be carried out.
func (w *work) done(e effects) {
	w.todo &^= e
	w.underWay &^= e
}

// busy reports whether one of any is under way.
func (w *work) busy(any effects) bool { return w.underWay&any != 0 }

// ordered are the effects that a Session has ordered.
type ordered struct {
	session *Session
	todo    effects
	refused []item      // of handOn
	reads   *shardReads // of askShards
}

// unlock releases s.mu and carries out the effects that were ordered, or leaves that to withScratch.
func (s *Session) unlock(sc *Scratch) {
	if s.todo == 0 {
		s.mu.Unlock()
		sc.forgetGone()
		return
	}
	o := ordered{session: s, todo: s.todo}
	s.todo = 0
	if o.todo&handOn != 0 {
		o.refused, s.extra.refused = s.extra.refused, nil
		s.done(handOn)
	}
	if o.todo&askShards != 0 {
		if !s.asleep() && s.backlog != nil {
			o.reads = s.backlog.reads
		}
		s.done(askShards)
	}
	s.mu.Unlock()
	sc.forgetGone()
	if sc.lent {
		sc.ordered = append(sc.ordered, o)
		return
	}
	o.carryOut()
}

// carryOut makes the calls. No lock may be held.
func (o ordered) carryOut() {
	s, todo := o.session, o.todo
	if todo&loadRecord != 0 {
		s.app.broker.store.LoadSession(s.key(), recordRequest{s}.loaded)
	}
	if todo&loadPage != 0 {
		pageRequest{session: s}.send()
	}
	if todo&loadUrgent != 0 {
		urgentRequest{session: s}.send()
	}
	if todo&trimMailbox != 0 {
		trimRequest{session: s}.send()
	}
	if todo&loadLog != 0 {
		logRequest{session: s}.send()
	}
	if todo&loadRetained != 0 {
		retainedRequest{session: s}.send()
	}
	if o.reads != nil {
		o.reads.send(s)
	}
	if todo&handOn != 0 {
		s.app.broker.withScratch(func(sc *Scratch) {
			for _, it := range o.refused {
				s.app.handOn(sc, it)
			}
		})
	}
}

// answered is called with the result of an effect. It calls f with s.mu held, and carries out what f
// has ordered.
func (s *Session) answered(e effects, f func(*Scratch)) {
	s.app.broker.withScratch(func(sc *Scratch) {
		s.mu.Lock()
		s.done(e)
		f(sc)
		s.unlock(sc)
	})
}
