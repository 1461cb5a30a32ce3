package broker

import (
	"net/netip"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker/refusal"
)

// Connect describes a client that asks for a Session.
type Connect struct {
	App        *App
	ClientID   string // not empty
	Beside     string // the Client Identifier for a ConnectInterceptor, if another connection keeps it; empty means ClientID
	User       string // for Config.AutoSubscribe; may be empty
	CleanStart bool   // discard an older Session
	// Expiry is the Session Expiry Interval in seconds. 0 ends the Session with the connection, and
	// NeverExpires keeps it. It is cut to Config.MaxSessionExpiry.
	Expiry uint32
	// ReceiveMaximum is how many unacknowledged deliveries the client accepts at once. 0 means that
	// it has named no bound.
	ReceiveMaximum uint16
	Will           *Will // nil for none
	Link           Link
	// Subscriptions are made for the client without its asking, unless the Session already has
	// them.
	Subscriptions []Subscribe
	// Pulls means that the client fetches its messages when it likes: see Session.Read. QoS 0
	// deliveries have a number of the mailbox, too: see Delivery.Seq. A connection without
	// acknowledgements is held against the client only if Session.Fetched was called.
	Pulls bool
	// NumberAll means the same.
	//
	// Deprecated: Use Pulls.
	NumberAll bool

	// Rebind means that the client continues a connection that it has just lost. Only hooks see it:
	// see SessionEstablished.Resumed.
	Rebind bool

	// Mark keeps a client away from the Sessions of others. A new Session gets it as its Note, and an
	// older one continues only if that is its Note. Otherwise the client is refused with ErrOccupied, and
	// the Session stays as it is. Empty means that the client may have any Session.
	Mark string

	// Internal means that the client is a part of the node, such as a webhook. It does not count towards
	// AppLimits.MaxConnections, may subscribe beyond AppLimits.MaxSubscriptions, and gets none of
	// Config.AutoSubscribe.
	Internal bool

	// For hooks, as in ConnectRequest. Each may be zero.
	Remote   netip.AddrPort
	Listener string
	Protocol string
	Version  uint8
	Bridge   bool // as in Connecting
}

// Connected is the result of Broker.Connect.
type Connected struct {
	Session *Session
	Epoch   uint64
	Present bool   // an older Session continues
	Expiry  uint32 // the Session Expiry Interval that applies
	Seq     uint64 // number of the last message put into the mailbox; later messages have larger numbers. 0 without a mailbox
	// ReceiveMaximum is how many deliveries may be unacknowledged at once: the client's bound or
	// the broker's, whichever is lower.
	ReceiveMaximum uint16
	Note           string // the last text given to Session.SetNote; empty if there is none
	Err            error
}

// Connect attaches the Link to the Session of its Client Identifier. An older connection of that
// Session is ended with ErrTakenOver. A ConnectInterceptor may refuse the client.
//
// done is called once, with no lock held: before Connect returns, or later from any goroutine if
// the Session must be loaded from the Store or its record written to disk. Messages flow once the
// front has called Session.Start.
func (b *Broker) Connect(sc *Scratch, c *Connect, done func(Connected)) {
	if (!c.Internal || c.Expiry > 0) && !b.IsHome(c.ClientID) {
		done(Connected{Err: ErrNotHome})
		return
	}
	done = b.announcing(c, done)
	if err := b.mayEnter(c); err != nil {
		done(Connected{Err: err})
		return
	}
	if r, ok := c.App.reservation(c.ClientID); !ok {
		c.Expiry = b.clampExpiry(c.Expiry)
	} else if c.Mark != r.Mark {
		b.refused(c, refusal.Login, "the Client Identifier belongs to a part of the node")
		done(Connected{Err: ErrNotAuthorized})
		return
	}
	if c.Internal {
		pendingConnect{c, b.telling(c, done)}.enter(sc)
		return
	}
	if !c.App.admit(c.ClientID) {
		b.refused(c, refusal.Full, "the App has as many connections as it may: see limits.app_max_connections")
		done(Connected{Err: ErrQuotaExceeded})
		return
	}
	pendingConnect{c, c.App.dismissing(b.telling(c, done))}.enter(sc)
}

func (b *Broker) clampExpiry(seconds uint32) uint32 {
	if most := b.cfg.MaxSessionExpiry; most > 0 {
		return uint32(min(int64(seconds), int64(most/time.Second)))
	}
	return seconds
}

// Start lets messages flow: first those that an earlier connection left unacknowledged, then those
// that have arrived since. The front calls it once the client knows that it is connected.
func (s *Session) Start(sc *Scratch, epoch uint64) {
	s.mu.Lock()
	if s.epoch.Load() != epoch || !s.in(online) {
		s.mu.Unlock()
		return
	}
	s.sendReleases(sc) // the Session is not ready yet: releases that are now safe are repeated below
	s.paused &^= notStarted
	if x := s.extra; x != nil {
		x.resend, x.reader.skip = 0, 0
	}
	if s.window != nil {
		s.more().resend = s.window.ID(0)
	}
	if s.followsLog() {
		s.more().log.behind = true // the client may have missed broadcasts
	}
	if s.countReconnect() {
		s.pump(sc)
	}
	s.unlock(sc)
}
