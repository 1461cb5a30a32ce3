package mqtt

import (
	"sync/atomic"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/broker/login"
	"github.com/holdfast-mqtt/holdfast/broker/mqtt/packet"
	"github.com/holdfast-mqtt/holdfast/broker/netloop"
)

// Server creates handlers for Network Connections that speak MQTT.
type Server struct {
	cfg    Config
	app    *broker.App
	broker *broker.Broker
	loops  []*loopState
	stats  serverStats
	front  *login.Front
	sys    *sysTopics // nil when there are no $SYS topics

	methods map[string]broker.EnhancedAuthenticator
}

type serverStats struct {
	connects    atomic.Uint64 // CONNECT accepted
	refused     atomic.Uint64 // CONNECT refused
	malformed   atomic.Uint64 // connections closed because the client broke the protocol
	timeouts    atomic.Uint64 // connections closed for Keep Alive or a missing CONNECT
	forbidden   atomic.Uint64 // connections closed because the client did something it may not do
	storeFailed atomic.Uint64 // connections closed because the Store failed
}

// loopState holds what the connections of one loop share.
type loopState struct {
	srv     *Server
	loop    *netloop.Loop
	scratch *broker.Scratch
	sharded bool // the Broker is a shard of a cluster
	in      packet.Publish
	msg     broker.Message
	pub     broker.Publish
	packets [16]atomic.Uint64 // received, by packet type
	front   login.Checker

	turn time.Duration // when the clock was read for timeOfDay, as in Loop.Now
	ms   int64         // what it said
}

// timeOfDay returns the time in ms since 1970. It reads the clock once in each turn of the loop, since
// that takes as long as much of the way of a message.
func (ls *loopState) timeOfDay() int64 {
	if now := ls.loop.Now(); now != ls.turn || ls.ms == 0 {
		ls.turn, ls.ms = now, ls.srv.broker.Clock().Now().UnixMilli()
	}
	return ls.ms
}

// NewServer returns a server whose connections run on the loops of e. Call Stop when it is no
// longer needed.
func NewServer(cfg Config, e *netloop.Engine) *Server {
	srv := &Server{cfg: cfg.withDefaults(), broker: cfg.Broker}
	srv.app = srv.broker.App(broker.DefaultApp)
	srv.front = login.NewFront(login.FrontConfig{
		Broker: srv.broker, Logger: srv.cfg.Logger, Refusals: srv.cfg.Refusals, Authorizer: srv.cfg.Authorizer,
		Logins: srv.cfg.Logins, Blocks: srv.cfg.Authenticator != nil || len(srv.cfg.Enhanced) > 0,
	})
	for _, l := range e.Loops() {
		srv.loops = append(srv.loops, &loopState{
			srv: srv, loop: l, scratch: srv.broker.NewScratch(l), sharded: srv.broker.Sharded(), front: login.Checker{Front: srv.front},
		})
	}
	srv.methods = make(map[string]broker.EnhancedAuthenticator, len(srv.cfg.Enhanced))
	for _, m := range srv.cfg.Enhanced {
		srv.methods[m.Method()] = m
	}
	if srv.cfg.SysInterval > 0 {
		srv.sys = beginSysTopics(srv)
	}
	return srv
}

// Stop ends the server's background work. It does not close connections: see
// netloop.Engine.Shutdown. It must be called once.
func (srv *Server) Stop() {
	if srv.sys != nil {
		srv.sys.end()
	}
	srv.front.Stop()
}

// appOf returns the App with that name.
func (srv *Server) appOf(name string) *broker.App {
	if name == broker.DefaultApp {
		return srv.app
	}
	return srv.broker.App(name)
}

// HandlerOf returns a function that creates the handlers for a listener's connections, as
// NewHandler does.
func (srv *Server) HandlerOf(from *login.Listener) func(*netloop.Conn) netloop.Handler {
	return func(nc *netloop.Conn) netloop.Handler {
		return &conn{nc: nc, ls: srv.loops[nc.Loop().Index()], who: &who{login: &pendingLogin{from: from}}}
	}
}

// NewHandler creates the handler for a connection. It can be passed to netloop.Engine.Listen.
func (srv *Server) NewHandler(nc *netloop.Conn) netloop.Handler {
	return &conn{nc: nc, ls: srv.loops[nc.Loop().Index()]}
}

// Stats are counters of a Server since its start.
type Stats struct {
	Connects  uint64 // CONNECT packets accepted
	Refused   uint64 // CONNECT packets refused
	Malformed uint64 // connections closed because the client broke the protocol
	Timeouts  uint64 // connections closed for Keep Alive or a missing CONNECT
	Forbidden uint64 // connections closed because the client did something it may not do, or its authentication expired
	Failed    uint64 // connections closed because the Store could not write or read something for them
	Denied    uint64 // messages, Topic Filters and Wills denied by the Authorizer

	Authenticated   uint64        // successful authentications
	Unauthenticated uint64        // failed authentications
	AuthErrors      uint64        // of these, those for which a hook returned an error: a bad token, a service that is down
	AuthTime        time.Duration // time spent on authentication, for all clients together
	Packets         [16]uint64    // packets received, by packet type
}

// Stats returns the server's counters.
func (srv *Server) Stats() Stats {
	front := srv.front.Stats()
	st := Stats{
		Connects:  srv.stats.connects.Load(),
		Refused:   srv.stats.refused.Load(),
		Malformed: srv.stats.malformed.Load(),
		Timeouts:  srv.stats.timeouts.Load(),
		Forbidden: srv.stats.forbidden.Load(),
		Failed:    srv.stats.storeFailed.Load(),
		Denied:    front.Forbidden,

		Authenticated:   front.Accepted,
		Unauthenticated: front.Denied + front.Failed + front.Unavailable,
		AuthErrors:      front.Failed + front.Unavailable,
		AuthTime:        front.Took,
	}
	for _, ls := range srv.loops {
		for t := range ls.packets {
			st.Packets[t] += ls.packets[t].Load()
		}
	}
	return st
}
