package broker

// trimPage is how many messages are read at a time from a Store that is no Trimmer.
const trimPage = 256

// Trimmer is a Store that can find the messages to remove from a mailbox by itself. From any other
// Store the broker reads them.
type Trimmer interface {
	// Oldest looks for the oldest entries after t.After that may be removed, until it has
	// t.Messages of them with t.Bytes together, or has looked at many. It does not delete them:
	// Outgoing.Remove does. done is called as that of Store.Load.
	Oldest(mb Mailbox, t Trim, done func(Outgoing, error))
}

// Trim says what to remove from a mailbox. Entries that are Addressed or Released stay, and so do
// those of QoS 2 up to Sent.
type Trim struct {
	After    uint64 // skip entries up to this one
	Next     uint64 // entries from this one on are newer than the request; 0 means no bound
	Sent     uint64 // entries up to this one may have been sent to the client
	Messages int    // remove at least this many
	Bytes    int    // with at least this many bytes together, as Message.Size counts
}

// Outgoing describes the entries that may be removed from a mailbox.
type Outgoing struct {
	Last     uint64 // the last entry looked at; 0 if there was none
	Messages int
	Bytes    int
	Log      uint64 // their largest place in the App's log; 0 if none is from the log
	// Remove deletes them. It is a call to the Store like any other. It need not be called.
	Remove func()

	dropped []*Message // for hooks; nil from a Trimmer
}

// Takes reports whether an entry may be removed. kept means that it is Addressed or Released.
func (t *Trim) Takes(seq uint64, qos QoS, kept bool) bool { return !kept && (qos < 2 || seq > t.Sent) }

// oldest does the work of Trimmer.Oldest for any Store.
func oldest(st Store, mb Mailbox, t Trim, done func(Outgoing, error)) {
	st.Load(mb, t.After, trimPage, pageBytes, func(es []Entry, _ bool, err error) {
		var o Outgoing
		var leaving []Entry
		for i := range es {
			e := &es[i]
			if o.Messages >= t.Messages && o.Bytes >= t.Bytes {
				break
			}
			o.Last = e.Seq
			if !t.Takes(e.Seq, e.QoS, e.Addressed || e.Released) {
				continue
			}
			o.Messages++
			o.Bytes += e.Message.size()
			o.Log = max(o.Log, e.Log)
			o.dropped = append(o.dropped, e.Message)
			leaving = append(leaving, *e)
		}
		o.Remove = func() {
			for i := range leaving {
				st.Remove(mb, leaving[i].Seq, leaving[i].Message.Body)
			}
		}
		done(o, err)
	})
}

// trim returns what must be removed from the mailbox, and whether anything must. The mailbox may
// pass its bounds by one part in share; 0 means not at all.
func (s *Session) trim(share int) (t Trim, needed bool) {
	if !s.persistent() || !s.keepsNewest() || !s.asleep() && !s.behind() {
		return t, false
	}
	count, size := s.waitingSize()
	t.Next = s.box.next
	t.Messages, t.Bytes = s.bounds().excess(count, size)
	needed = !s.bounds().tolerate(t.Messages, t.Bytes, share)
	if s.yields() {
		messages, bytes, most := s.app.excess()
		needed = needed || !most.tolerate(messages, bytes, share)
		t.Messages, t.Bytes = max(t.Messages, min(messages, count)), max(t.Bytes, min(bytes, size))
	}
	if !needed || t.Messages == 0 && t.Bytes == 0 {
		return t, false
	}
	if s.facts.has(overflowing) {
		o := s.app.broker.overflows.of(s)
		if o.retry > s.app.broker.deadlines.now() {
			return t, false
		}
		t.After, t.Sent = o.looked, o.sent
	}
	if !s.asleep() {
		r := &s.extra.reader
		t.After, t.Sent = max(t.After, r.loaded), r.sent
	}
	return t, t.After+1 < s.box.next
}

// wantTrim asks unlock to remove the oldest messages if the mailbox has passed its bounds by more
// than trimShare allows.
func (s *Session) wantTrim() {
	if s.in(opening|ended) || s.busy(mailboxWork) || s.facts.has(uncounted) || !s.asleep() && s.extra != nil && s.extra.scans > 0 {
		return // a later message will ask again
	}
	if _, needed := s.trim(trimShare); needed {
		s.order(trimMailbox)
	}
}

// trimRequest asks the Store which messages to remove from a mailbox.
type trimRequest struct {
	session *Session
	box     Mailbox
	next    uint64 // seq of the next entry when it was asked
	counted bool   // the Store has been asked how many messages there are
}

// send asks the Store. If some messages may have expired, it first asks how many there are. s.mu must
// not be held.
func (p trimRequest) send() {
	s := p.session
	s.mu.Lock()
	t, needed := s.trim(0)
	if !needed || s.in(opening|ended) {
		s.done(trimMailbox)
		awake := s.in(awake)
		s.mu.Unlock()
		if awake { // something may have waited until nothing was under way
			s.app.broker.resumer.post(s)
		}
		return
	}
	p.box, p.next = s.box.id, s.box.next
	_, begins := s.trim(trimShare)
	count := begins && !p.counted && s.facts.has(mayExpire)
	s.mu.Unlock()
	st := s.app.broker.store
	if count {
		st.LoadSession(s.key(), p.loadedCount)
		return
	}
	if trimmer, ok := st.(Trimmer); ok && !s.app.broker.hooks.observeDrops() {
		trimmer.Oldest(p.box, t, p.loaded)
		return
	}
	oldest(st, p.box, t, p.loaded)
}

// loadedCount receives the number of messages in the mailbox. Then the oldest are removed, if there are
// still too many. The Store may call it from any goroutine.
func (p trimRequest) loadedCount(r *SessionRecord, err error) {
	s := p.session
	s.app.broker.withScratch(func(sc *Scratch) {
		s.mu.Lock()
		defer s.mu.Unlock()
		if err != nil || r == nil || r.Mailbox != p.box || s.box.id != p.box || s.in(opening|ended) {
			return
		}
		count, bytes := r.Count, r.Bytes
		if since := s.box.next - min(max(r.Next, p.next), s.box.next); since > 0 { // arrived meanwhile; assumed to be of average size
			count += int(since)
			bytes += int(since) * int(s.box.bytes/max(s.box.count, 1))
		}
		if count < int(s.box.count) {
			s.box.set(s.app, count, min(bytes, int(s.box.bytes)))
		}
	})
	p.counted = true
	p.send()
}

// loaded receives the messages that may be removed. The Store may call it from any goroutine.
func (p trimRequest) loaded(o Outgoing, err error) {
	s := p.session
	s.answered(trimMailbox, func(sc *Scratch) {
		switch {
		case s.in(opening|ended) || s.box.id != p.box:
		case err != nil:
			s.app.broker.overflows.fail(s, err)
		default:
			p.evict(sc, &o)
			s.wantTrim() // not for each new message: the client could never read on
		}
		if s.in(awake) {
			s.goOnWaiting(sc)
		}
	})
}

// jammed reports whether an overflowing mailbox has grown to twice its bounds because the Store cannot say what
// to remove. Then new messages are dropped instead of the oldest, so that one damaged mailbox does
// not fill the disk.
func (s *Session) jammed() bool {
	if !s.keepsNewest() {
		return false
	}
	most := s.bounds()
	messages, bytes := most.excess(s.waitingSize())
	return (messages >= most.messages || bytes >= most.bytes) && s.app.broker.overflows.of(s).retry != 0
}

// evict removes o from the mailbox. If o contains broadcasts, a sleeping Session is woken first,
// because its place in the log must be known.
func (p trimRequest) evict(sc *Scratch, o *Outgoing) {
	s := p.session
	if s.asleep() && o.Log != 0 {
		s.enter(loading)
		return
	}
	f := s.app.broker.overflows.of(s)
	f.retry = 0
	if o.Last == 0 { // the mailbox is empty: the messages counted have expired
		o.Last = p.next - 1
		if !s.asleep() && p.next == s.box.next && f.looked <= s.extra.reader.loaded {
			s.extra.reader.loaded, s.extra.reader.behind = s.box.next-1, false
			s.recount()
			return
		}
	}
	f.looked = max(f.looked, o.Last)
	if o.Messages == 0 {
		return
	}
	s.app.broker.overflows.count(s, o.Messages)
	if o.Log != 0 { // first: with the entry gone and the cursor behind, the log would be read again
		r := &s.extra.log
		r.taken = max(r.taken, o.Log)
		r.moveCursor(s.app.broker.store, s.box.id, o.Log)
	}
	s.count(-o.Messages, -o.Bytes, false)
	o.Remove()
	if o.dropped == nil {
		sc.of(s.app).Dropped[DropOldest].add(uint64(o.Messages))
		s.traceRemoved(o.Messages, DropOldest)
	}
	for _, m := range o.dropped {
		s.dropped(sc, m, DropOldest)
	}
}
