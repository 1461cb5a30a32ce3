package ximp

import (
	"sync/atomic"

	"github.com/holdfast-mqtt/holdfast/bridge"
	"github.com/holdfast-mqtt/holdfast/bridge/rooms"
	"github.com/holdfast-mqtt/holdfast/bridge/ximp/packet"
	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/broker/login"
	"github.com/holdfast-mqtt/holdfast/broker/netloop"
)

// Server creates handlers for Network Connections that speak XIMP.
type Server struct {
	cfg       Config
	broker    *broker.Broker
	loops     []*loopState
	front     *login.Front
	apps      *bridge.Apps // Apps named after their number
	takeovers takeovers
	rooms     *rooms.Rooms
	stats     serverStats
}

type serverStats struct {
	logins, refused, malformed, timeouts                         atomic.Uint64
	pulls, rings, uplinks, uplinksRefused, roomMessages, dropped atomic.Uint64
	tooManyApps, tooMany, withdrawn, publicDropped               atomic.Uint64
}

// Stats contains a Server's counters since it was created.
type Stats struct {
	Logins          uint64 // accepted LoginReqs
	Refused         uint64 // errors that closed a connection
	Malformed       uint64 // connections closed because of unreadable packets
	Timeouts        uint64 // connections closed because the client was silent
	TooMany         uint64 // connections closed because of too many packets per minute; Refused includes them
	Denied          uint64 // messages and joins denied by the Authorizer
	Unauthenticated uint64 // clients with wrong credentials
	Overloaded      uint64 // clients that were asked to log in later, because of overload or because nobody could check their credentials
	TooManyApps     uint64 // clients for whose app number no further App may be created
	Pulls           uint64 // answered GetInfo requests
	Rings           uint64 // doorbells
	Uplinks         uint64 // published messages
	UplinksRefused  uint64 // messages that could not be published
	RoomMessages    uint64 // room messages sent to clients
	Dropped         uint64 // room messages dropped because a connection had no space for them
	JoinsAdmitted   uint64 // joins that the RoomAdmitter has allowed
	JoinsRefused    uint64 // joins that the RoomAdmitter has refused
	JoinsFailed     uint64 // joins for which the RoomAdmitter failed or was too slow
	JoinsOverflow   uint64 // joins refused without asking the RoomAdmitter, because too many were waiting
	QuitsTold       uint64 // quits reported to the RoomQuitObserver
	QuitsFailed     uint64 // quits for which the RoomQuitObserver failed
	QuitsLost       uint64 // quits not reported, because too many were waiting or the Server was closed
	Kept            uint64 // room messages that were kept
	KeptEvicted     uint64 // kept messages dropped to make space for others
	KeptTooLarge    uint64 // numbered messages not kept, because they are too large or no messages are kept
	KeptFound       uint64 // kept messages that clients requested and got
	KeptGone        uint64 // requested messages that were not kept
	NumberJumped    uint64 // messages whose number was ignored because it was too far ahead
	KeptBytes       int    // present size of the kept messages
	PublicDropped   uint64 // messages in the inbox public that web clients never requested and that were dropped to make space for others
	Withdrawn       uint64 // messages in inboxes hidden by a recall
}

// loopState is shared by all connections of a loop.
type loopState struct {
	srv     *Server
	loop    *netloop.Loop
	scratch *broker.Scratch
	out     []byte // buffer for building a packet
	props   []byte // buffer for the properties of msg
	msg     broker.Message
	pub     broker.Publish
	zipped  zipCache
	front   login.Checker
}

// NewServer returns a server whose connections run on the loops of e. The caller must call Stop and
// Close.
func NewServer(cfg Config, e *netloop.Engine) *Server {
	srv := &Server{cfg: cfg.withDefaults(), broker: cfg.Broker}
	srv.apps = bridge.NewApps(srv.cfg.MaxApps)
	srv.front = login.NewFront(login.FrontConfig{
		Broker: srv.broker, Logger: srv.cfg.Logger, Refusals: srv.cfg.Refusals, Authorizer: srv.cfg.Authorizer,
		Logins: srv.cfg.Logins, Blocks: srv.cfg.Authenticator != nil,
	})
	for _, l := range e.Loops() {
		srv.loops = append(srv.loops, &loopState{srv: srv, loop: l, scratch: srv.broker.NewScratch(l), front: login.Checker{Front: srv.front}})
	}
	srv.rooms = rooms.New(srv.cfg.rooms())
	if cfg.Peers != nil {
		srv.serveStatus()
	}
	return srv
}

// Stop ends all further logins. It does not close connections; netloop.Engine.Shutdown does.
func (srv *Server) Stop() { srv.front.Stop() }

// Close ends the server's own goroutines. Its connections must have ended. It blocks for up to a
// second while hooks are told about the last quits.
func (srv *Server) Close() {
	srv.cfg.Peers.Close()
	srv.rooms.Close()
}

// HandlerOf returns a function that creates handlers for a listener's connections. from may be nil.
func (srv *Server) HandlerOf(from *Listener) func(*netloop.Conn) netloop.Handler {
	return func(nc *netloop.Conn) netloop.Handler {
		return &conn{nc: nc, ls: srv.loops[nc.Loop().Index()], from: from}
	}
}

// Match recognises the binary form of XIMP by the first bytes of a connection. It can be used in
// netloop.Protocol.
func Match(prefix []byte) netloop.Match {
	yes, more := packet.Match(prefix)
	switch {
	case yes:
		return netloop.MatchYes
	case more:
		return netloop.MatchMore
	}
	return netloop.MatchNo
}

// MatchText is Match for the text form, which exists only in WebSockets.
func MatchText(prefix []byte) netloop.Match {
	yes, more := packet.MatchText(prefix)
	switch {
	case yes:
		return netloop.MatchYes
	case more:
		return netloop.MatchMore
	}
	return netloop.MatchNo
}

// Stats returns the server's counters.
func (srv *Server) Stats() Stats {
	st, front, in := &srv.stats, srv.front.Stats(), srv.rooms.Stats()
	return Stats{
		Logins: st.logins.Load(), Refused: st.refused.Load(), Malformed: st.malformed.Load(), Timeouts: st.timeouts.Load(), TooMany: st.tooMany.Load(),
		Denied: front.Forbidden, Unauthenticated: front.Denied + front.Failed, Overloaded: front.TurnedAway + front.Unavailable,
		TooManyApps: st.tooManyApps.Load(), Pulls: st.pulls.Load(), Rings: st.rings.Load(),
		Uplinks: st.uplinks.Load(), UplinksRefused: st.uplinksRefused.Load(), RoomMessages: st.roomMessages.Load(),
		Dropped: st.dropped.Load(), JoinsAdmitted: in.JoinsAdmitted, JoinsRefused: in.JoinsRefused,
		JoinsFailed: in.JoinsFailed, JoinsOverflow: in.JoinsOverflow, QuitsTold: in.QuitsTold,
		QuitsFailed: in.QuitsFailed, QuitsLost: in.QuitsLost, Kept: in.Kept, KeptEvicted: in.KeptEvicted,
		KeptTooLarge: in.KeptTooLarge, KeptFound: in.KeptFound, KeptGone: in.KeptGone, KeptBytes: in.KeptBytes,
		Withdrawn: st.withdrawn.Load(), NumberJumped: in.NumberJumped, PublicDropped: st.publicDropped.Load(),
	}
}

func count(n *atomic.Uint64) { n.Add(1) }
