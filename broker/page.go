package broker

// A mailbox is read page by page. The constants limit a page in messages and, roughly, in bytes. A
// Session that is awake has at most one page in RAM beyond its window.
const (
	page      = 256
	pageBytes = 256 << 10
)

// readOn orders the next page of the mailbox or, once all of that is in RAM, of the App's log. It is
// called when nothing waits in RAM.
func (s *Session) readOn() {
	x := s.extra
	if x == nil || s.in(ended) {
		return
	}
	switch r := &x.log; {
	case s.busy(mailboxWork | loadLog):
	case x.reader.behind:
		if s.windowOpen() && x.scans == 0 {
			s.order(loadPage)
		}
	case !r.behind || x.at.log != 0 || s.backlog != nil && s.backlog.waiting.Len() > 0:
	case r.taken >= s.app.logEnd.Load() || !s.followsLog():
		r.behind, r.ahead = false, nil
	case s.fits(int(r.needs)):
		s.order(loadLog)
	}
	if x.log.early != nil {
		x.log.unstoreRipe(s.app.broker.store, s.box.id)
	}
}

// pageRequest is a request for a page of a mailbox.
type pageRequest struct {
	session *Session
	box     Mailbox
	after   uint64 // the largest seq that was in RAM then
	next    uint64 // seq of the next entry then
}

// send asks the Store for the next page. s.mu must not be held.
func (p pageRequest) send() {
	s := p.session
	s.mu.Lock()
	if !s.in(awake) || s.extra == nil {
		s.done(loadPage)
		s.mu.Unlock()
		return
	}
	p.box, p.after, p.next = s.box.id, s.extra.reader.loaded, s.box.next
	s.mu.Unlock()
	s.app.broker.store.Load(p.box, p.after, page, pageBytes, p.loaded)
}

// loaded receives the page. The Store may call it from any goroutine.
func (p pageRequest) loaded(es []Entry, more bool, err error) {
	s := p.session
	tx := s.app.broker.store.Begin() // a message handed on leaves the mailbox together with its arrival at the next owner
	s.answered(loadPage, func(sc *Scratch) {
		switch {
		case !s.in(awake):
		case s.link == nil:
			s.goOnWaiting(sc) // publishes that arrived meanwhile
		case err != nil:
			s.app.broker.cfg.Logger.Error("mailbox_unreadable", "client_id", s.clientID, "error", err)
			s.link.End(err)
		default:
			if s.extra.reader.loaded == p.after && s.box.id == p.box {
				p.add(sc, es, more)
				s.recount()
				s.wantTrim() // messages that arrived meanwhile could not push others out
			} // else the client has left and come back meanwhile: fetch again
			s.pump(sc)
		}
	})
	s.app.broker.store.End(tx)
}

// add adds the page to the queue.
func (p pageRequest) add(sc *Scratch, es []Entry, more bool) {
	s := p.session
	r := &s.extra.reader
	b := s.pending()
	for i := range es {
		e := &es[i]
		it := item{
			msg: e.Message, qos: e.QoS, retain: e.Retain, seq: e.Seq, log: e.Log, ids: e.SubscriptionIDs,
			released: e.Released, addressed: e.Addressed, dup: e.Seq <= r.sent || e.Urgent && e.Seq <= s.lane().sentAhead(),
		}
		r.loaded = e.Seq
		if s.lane().hasSettled(e.Seq) {
			continue
		}
		s.extra.log.hold(e.Log)
		if e.Seq <= r.acked {
			s.track(EventAcknowledged, it.msg, it.qos)
			s.unstore(sc, &it)
			continue
		}
		if e.Seq < r.dropBefore && (!e.Addressed || e.Released) {
			if e.Group != "" && e.QoS == 1 { // for QoS 2 it is unknown whether the message was sent
				p.handOn(sc, e)
			}
			s.unstore(sc, &it) // it was owed to a Session that has ended
			continue
		}
		if e.Seq < r.dropBefore {
			it.dup = false // the new Session's client does not remember what it was sent
		}
		it.dup = it.dup || s.lane().flies(e.Seq)
		if e.Group != "" {
			it.group = s.app.group(e.Group)
		}
		b.queued.Push(it)
		b.bytes += e.Message.size()
	}
	if !more {
		r.loaded = max(r.loaded, p.next-1) // entries missing up to here were never stored
	}
	r.behind = r.loaded+1 < s.box.next
}

// handOn asks unlock to hand on a message that was owed to an older Session. The mailbox is read
// during, or instead of, the scan that would have handed it on.
func (p pageRequest) handOn(sc *Scratch, e *Entry) {
	s := p.session
	g := s.app.group(e.Group)
	if g == nil {
		s.dropped(sc, e.Message, DropSessionEnd)
		return
	}
	s.more().refused = append(s.more().refused, item{msg: e.Message, group: g, owed: true})
	s.order(handOn)
}

// recount corrects the mailbox's figures once all of it is in RAM. Messages may have expired in the
// Store, or the Store may have failed to keep some.
func (s *Session) recount() {
	if s.behind() {
		return
	}
	count, bytes := 0, 0
	r := &s.extra.reader
	r.mail, r.mailBytes = 0, 0
	s.eachKept(func(it *item) {
		if it.lost {
			return
		}
		count++
		bytes += it.msg.size()
		if it.addressed {
			r.addMail(1, it.msg.size())
		}
	})
	s.box.set(s.app, count, bytes)
	s.facts &^= mayExpire
}
