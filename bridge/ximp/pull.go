package ximp

import (
	"strconv"
	"time"

	"github.com/holdfast-mqtt/holdfast/bridge/ximp/packet"
	"github.com/holdfast-mqtt/holdfast/broker"
)

// infoOverhead is the size, in bytes, of a message in a page without its payload and the names of
// users.
const infoOverhead = 256

// Limits for pulls that must wait, because the Session has not got all its messages from the Store
// yet. If an answer left out older messages, the client would skip them.
const (
	maxWaiting  = 16
	pullTimeout = 5 * time.Second
)

// waitingPull is a pull that must wait.
type waitingPull struct {
	sn    uint64
	k     kind
	query query
	until time.Duration
}

// futility counts pulls of the same page that acknowledge nothing.
type futility struct {
	k     kind
	start int64
	n     int
}

// mostFutile is how often a client may pull the same messages on one connection.
const mostFutile = 100

// onGetInfo answers a pull.
func (c *conn) onGetInfo(sn uint64, r *packet.GetInfoRequest) {
	k, ok := kindOf(r.InfoType)
	if !ok || k == im && c.clientVersion <= lastWithoutIM { // such an inbox is always empty
		c.putInfos(sn, &packet.GetInfoResponse{InfoType: r.InfoType, LastID: packet.Some(int64(0))})
		return
	}
	p := waitingPull{sn: sn, k: k, query: queryOf(k, r.ID, r.Offset.Value), until: c.nc.Now() + pullTimeout}
	state := c.fetch()
	if state == broker.MoreWaits && r.ID > 0 && !p.query.backwards { // frees space for messages that belong on the page
		c.mu.Lock()
		var taken []entry
		if c.boxes != nil {
			c.boxes.box[k].believe(r.ID, &c.moreIDs().next[k], c.seq)
			taken = c.boxes.takeBelow(k, r.ID)
		}
		c.mu.Unlock()
		c.acknowledge(taken)
		state = c.fetch()
	}
	if state == broker.ReadLater || c.rare != nil && len(c.rare.waiting) > 0 { // pulls are answered in order
		w := &c.more().waiting
		if len(*w) >= maxWaiting {
			c.refuse(sn, packet.CodeRead, packet.CodeRead.String())
			return
		}
		if *w = append(*w, p); c.pullsPause() {
			c.pause()
		}
		c.arm()
		return
	}
	c.pull(&p, state)
	c.arm()
}

// pullsPause reports whether reading pauses because no further pull could wait. In a cluster, the first pulls always
// wait until other shards have sent their retained messages, which is no reason to refuse any.
func (c *conn) pullsPause() bool {
	return c.ls.srv.cfg.Peers != nil && len(c.rare.waiting) == maxWaiting
}

// retryPulls answers the waiting pulls as soon as that is possible.
func (c *conn) retryPulls() {
	for c.rare != nil && len(c.rare.waiting) > 0 && c.state == loggedIn {
		w := &c.rare.waiting
		p := (*w)[0]
		late := p.until <= c.nc.Now()
		state := c.fetch()
		if !late && state == broker.ReadLater {
			return
		}
		if c.pullsPause() {
			c.resume()
		}
		if *w = (*w)[1:]; len(*w) == 0 {
			*w = nil
		}
		if late {
			c.refuse(p.sn, packet.CodeRead, packet.CodeRead.String())
			continue
		}
		c.pull(&p, state)
	}
}

// pull answers with a page. It also settles the messages that the request acknowledges. The
// messages on the page stay unacknowledged.
func (c *conn) pull(p *waitingPull, state broker.ReadState) {
	count(&c.ls.srv.stats.pulls)
	c.pulled.add(p.k)
	a, ok := c.answerTo(p, state == broker.AllRead)
	if !ok {
		c.refuse(p.sn, packet.CodeRead, packet.CodeRead.String())
		return
	}
	if a.numbered {
		c.note()
	}
	r := &packet.GetInfoResponse{InfoType: []byte(boxNames[p.k]), LastID: packet.Some(a.last)}
	cut := c.addInfos(r, a.given)
	c.putInfos(p.sn, r)
	newest := int64(0)
	for i := range a.given {
		newest = max(newest, a.given[i].seq)
	}
	c.uncountPull(newest, len(a.taken) > 0)
	c.acknowledge(a.taken)
	if a.vain && !c.fetched {
		c.fetched = true
		c.session.Fetched(c.epoch)
	}
	if cut || a.ahead {
		c.ringAgain(p.k)
	}
	c.ring()
	c.watchFutility(p, len(a.given), len(a.taken))
}

// pulled is the result of a pull.
type pulled struct {
	given, taken []entry
	last         int64 // value for last_info_id
	numbered     bool  // some messages in given have just got their ids
	vain         bool  // the client could have acknowledged more
	ahead        bool  // the client asks for ids that are far ahead
}

// answerTo takes the messages for p from the inbox. whole means that the mailbox has no others. It
// returns false if no answer is possible: the mailbox has more messages than the inboxes can hold, and
// the client's position is not known.
func (c *conn) answerTo(p *waitingPull, whole bool) (a pulled, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	next := &c.moreIDs().next[p.k]
	if c.boxes == nil {
		c.boxes = new(boxes)
	}
	b := &c.boxes.box[p.k]
	b.believe(p.query.start, next, c.seq)
	if *next == 0 && len(b.entries) == 0 && !whole {
		return a, false // an empty answer would make clients forget their position
	}
	*next = b.nextID(*next, c.seq)
	a.ahead = p.query.start > *next
	was := *next
	gone := c.expired()
	if !a.ahead || p.query.backwards {
		a.given, a.taken = c.boxes.page(p.k, p.query, next, gone)
	}
	a.numbered = *next != was
	a.taken = append(a.taken, c.boxes.sweep(p.k, gone)...)
	a.last = *next - 1
	if n := len(b.entries); n > 0 && !a.ahead {
		a.last = b.idAt(n-1, *next)
	}
	if n := len(a.given); n > 0 {
		a.last = min(a.last, max(a.given[0].id, a.given[n-1].id)+idJump)
	}
	if p.query.start > 0 {
		a.taken = append(a.taken, c.boxes.takeBelow(p.k, p.query.start)...)
	}
	a.vain = !p.query.leaves(b, a.given)
	b.answered(a.given, c.web)
	if c.boxes.count == 0 {
		c.boxes = nil
	}
	return a, true
}

// expired returns a function that reports whether a message has expired by now.
func (c *conn) expired() func(*entry) bool {
	now := c.ls.srv.broker.Clock().Now()
	return func(e *entry) bool { return e.expires() && !now.Before(e.msg.Expires) }
}

// addInfos adds messages to a page until it is full. It returns true if some did not fit.
func (c *conn) addInfos(r *packet.GetInfoResponse, es []entry) (cut bool) {
	size := 0
	for i := range es {
		info, n := c.infoOf(&es[i])
		if size += n; i > 0 && size > packet.MaxPage {
			return true
		}
		r.Infos = append(r.Infos, info)
	}
	return false
}

// infoOf returns a message in the form for clients, and an upper bound of its size in bytes.
func (c *conn) infoOf(e *entry) (packet.Info, int) {
	from := property(e.msg, propFrom)
	typ := packet.TypePlain
	if n, err := strconv.ParseUint(property(e.msg, propType), 10, 32); err == nil {
		typ = uint32(n)
	}
	expires := e.sent + c.ls.srv.cfg.SessionExpiry.Milliseconds()
	if !e.msg.Expires.IsZero() {
		expires = e.msg.Expires.UnixMilli()
	}
	body := e.body()
	s := packet.Stored{
		ID: packet.Some(e.id), Type: packet.Some(typ), Body: body, Sent: packet.Some(uint64(e.sent)), Expire: packet.Some(uint64(expires)),
		Box: packet.Some(uint32(0)), SN: e.trace(), To: []byte(c.user), From: []byte(from),
	}
	return s.Info(), len(body) + len(from) + len(c.user) + infoOverhead
}

func (c *conn) putInfos(sn uint64, r *packet.GetInfoResponse) {
	c.put(answer(packet.IDGetInfo, sn, &packet.Response{GetInfo: r}))
}

// acknowledge settles messages that the client has received. No lock may be held.
func (c *conn) acknowledge(es []entry) {
	for i := range es {
		switch e := &es[i]; {
		case e.packetID == 0:
		case e.qos == 2: // XIMP has no PUBREL; clients recognise a repetition by its id
			c.session.Received(c.ls.scratch, c.epoch, e.packetID, false)
		default:
			c.session.Ack(c.ls.scratch, c.epoch, e.packetID)
		}
	}
	if len(es) > 0 { // there is space for others
		c.fetch()
	}
}

// ringAgain rings the doorbell of k at once, because the client got less than it asked for.
func (c *conn) ringAgain(k kind) {
	c.mu.Lock()
	var r rung
	if c.boxes != nil && len(c.boxes.box[k].entries) > 0 && (!c.web || k != public) {
		r = c.toRing(k)
	}
	c.mu.Unlock()
	if r.msg != nil {
		c.announce(k, r)
	}
}

// watchFutility ends the connection if the client pulls the same messages again and again.
func (c *conn) watchFutility(p *waitingPull, given, taken int) {
	if given == 0 || taken > 0 {
		if c.rare != nil {
			c.rare.futile = futility{}
		}
		c.relax()
		return
	}
	f := &c.more().futile
	if f.k != p.k || f.start != p.query.start {
		*f = futility{k: p.k, start: p.query.start}
	}
	if f.n++; f.n > mostFutile {
		c.end(broker.ErrNeverAcknowledges)
	}
}
