package broker

import (
	"cmp"
	"context"
	"net/netip"
	"slices"
	"strings"
	"time"
)

// ClientState is the state of a client as an operator sees it.
type ClientState uint8

// States of clients. ClientFilling is for queries only: such a client is also connected or away.
const (
	ClientAny       ClientState = iota
	ClientConnected             // it has a connection
	ClientAway                  // it has no connection, but its Session continues
	ClientFilling               // its queue or mailbox is at least half full
)

// ClientQuery selects the clients that Broker.Clients returns. A field that is zero does not
// restrict them, except for Limit.
type ClientQuery struct {
	App    string // only clients of this App
	Prefix string // of Client Identifiers
	State  ClientState
	After  SessionKey // only clients that come after this one
	Limit  int        // at least 1
}

// Peer describes a connected client as its front knows it. Unknown fields are zero.
type Peer struct {
	User     string
	Remote   netip.AddrPort
	Protocol string // as in ConnectRequest, with Version
	Version  uint8
}

// Describer is a Link that can describe its client.
type Describer interface {
	// Describe calls done once, soon, from any goroutine. If the connection has ended, done may get
	// the zero Peer or may never be called. Describe is called with no lock held, possibly after
	// End, and must not block.
	Describe(done func(Peer))
}

// ClientInfo describes the Session of a client.
type ClientInfo struct {
	SessionKey
	Peer      Peer // only for a connected client whose Link is a Describer
	Connected bool
	InboxOnly bool          // there is no Session, only a mailbox for messages addressed to the device
	AwaySince time.Time     // when the connection ended; zero while there is one
	Expiry    time.Duration // how long the Session outlives its connection; negative means forever

	Subscriptions int
	Queued        int     // messages in the queue or mailbox
	QueuedBytes   int     //
	Waiting       int     // publishes that wait for the Session to take them
	Inflight      int     // deliveries sent and not acknowledged
	Fill          float64 // how full the queue or mailbox is; 1 means that it has reached a bound
	Overflowed    uint64  // messages that a full mailbox has dropped since the client last caught up
}

// describeTimeout bounds how long Clients waits for the answers of fronts.
const describeTimeout = time.Second

// halfFull is the fill level from which a client counts as ClientFilling.
const halfFull = 0.5

// Clients returns clients that have a Session, ordered by App and Client Identifier. If it returns
// q.Limit clients, there may be more. Sessions that are only in the Store are included if the Store
// is a SessionLister. Clients looks at every Session of an App, but keeps only about q.Limit of
// them. It blocks for a moment, or until ctx ends, and must not be called on a loop.
func (b *Broker) Clients(ctx context.Context, q ClientQuery) []ClientInfo {
	if q.Limit < 1 {
		return nil
	}
	apps := b.allApps()
	slices.SortFunc(apps, func(x, y *App) int { return cmp.Compare(x.name, y.name) })
	var found []listed
	for _, a := range apps {
		if q.App != "" && a.name != q.App || a.name < q.After.App || ctx.Err() != nil {
			continue
		}
		l := listing{query: &q, most: q.Limit - len(found)}
		if a.name == q.After.App {
			l.after = q.After.ClientID
		}
		if found = append(found, l.run(ctx, a)...); len(found) >= q.Limit {
			break
		}
	}
	return describe(ctx, found)
}

// ClientsOf returns the clients of keys, as Clients does. Keys without a Session are left out.
func (b *Broker) ClientsOf(ctx context.Context, keys []SessionKey) []ClientInfo {
	var found []listed
	var asleep []SessionKey
	for _, k := range keys {
		a := b.lookUp(k.App)
		if a == nil {
			continue
		}
		if s := a.find(k.ClientID); s == nil {
			asleep = append(asleep, k)
		} else if c, ok := s.describe(); ok {
			found = append(found, c)
		}
	}
	return append(describe(ctx, found), b.storedOf(ctx, asleep)...)
}

// listed is a client with its Link, which is nil if there is none or it is no Describer.
type listed struct {
	ClientInfo
	link Describer
}

// listing collects the first clients of an App that match a query.
type listing struct {
	query *ClientQuery
	after string // Client Identifier
	most  int    // clients
	last  string // the greatest Client Identifier that can still be in the result; empty means any
	found []listed
}

func (l *listing) run(ctx context.Context, a *App) []listed {
	var sessions []*Session // of one shard
	for i := range a.shards {
		sessions = a.shards[i].appendTo(sessions[:0])
		for _, s := range sessions {
			l.look(s)
		}
	}
	l.trim()
	l.addStored(ctx, a)
	return l.found
}

// appendTo appends the shard's Sessions to all.
func (sh *sessionShard) appendTo(all []*Session) []*Session {
	sh.mu.Lock()
	defer sh.mu.Unlock()
	all = slices.Grow(all, len(sh.m))
	for _, s := range sh.m {
		all = append(all, s)
	}
	return all
}

// look adds s if it matches the query and can still be in the result.
func (l *listing) look(s *Session) {
	id := s.clientID
	if id <= l.after || l.last != "" && id > l.last || !strings.HasPrefix(id, l.query.Prefix) {
		return
	}
	c, ok := s.describe()
	if !ok || !l.query.State.includes(&c.ClientInfo) {
		return
	}
	if l.found = append(l.found, c); len(l.found) >= 2*l.most+64 {
		l.trim()
	}
}

// trim sorts the clients found and drops those beyond the limit.
func (l *listing) trim() {
	slices.SortFunc(l.found, func(x, y listed) int { return cmp.Compare(x.ClientID, y.ClientID) })
	if len(l.found) >= l.most {
		clear(l.found[l.most:])
		l.found = l.found[:l.most]
		l.last = l.found[l.most-1].ClientID
	}
}

func (st ClientState) includes(c *ClientInfo) bool {
	switch st {
	case ClientConnected:
		return c.Connected
	case ClientAway:
		return !c.Connected && !c.InboxOnly
	case ClientFilling:
		return c.Fill >= halfFull
	}
	return true
}

// describe returns what is known of the Session. It returns false if there is no Session: it has
// just ended, or the Store has yet to answer whether it exists.
func (s *Session) describe() (c listed, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.in(ended) || s.in(opening) && s.box.id == 0 {
		return c, false
	}
	c.SessionKey = s.key()
	c.Connected = s.in(connected)
	c.Expiry = expiryTime(s.expiry)
	c.Subscriptions = len(s.subs)
	c.Queued, c.QueuedBytes = int(s.box.count), int(s.box.bytes)
	c.Fill = s.app.mailboxBounds(s.clientID).fill(c.Queued, c.QueuedBytes)
	if s.facts.has(overflowing) {
		c.Overflowed = s.app.broker.overflows.of(s).dropped
	}
	if s.asleep() {
		c.AwaySince = time.Unix(int64(s.slept), 0)
		return c, true
	}
	if !c.Connected && s.extra != nil {
		c.AwaySince, c.InboxOnly = s.extra.awaySince(), s.orphaned()
	}
	if s.backlog != nil {
		c.Waiting = s.backlog.waiting.Len()
	}
	c.Inflight = s.unacknowledged()
	c.link, _ = s.link.(Describer)
	return c, true
}

// describe asks the fronts who the clients are. A client whose front does not answer in time has no
// Peer.
func describe(ctx context.Context, found []listed) []ClientInfo {
	ctx, cancel := context.WithTimeout(ctx, describeTimeout)
	defer cancel()
	type answer struct {
		i int
		Peer
	}
	answers := make(chan answer, len(found)) // buffered, so that a late answer blocks nobody
	all := make([]ClientInfo, len(found))
	asked := 0
	for i := range found {
		all[i] = found[i].ClientInfo
		if found[i].link != nil {
			found[i].link.Describe(func(p Peer) { answers <- answer{i, p} })
			asked++
		}
	}
	for range asked {
		select {
		case a := <-answers:
			all[a.i].Peer = a.Peer
		case <-ctx.Done():
			return all
		}
	}
	return all
}
