// Package center serves the HTTP API for operators and products:
//
//	GET  /                  the console: pages for people, see package web
//	GET  /healthz           200 while the process is alive
//	GET  /readyz            200 while the node accepts clients, else 503 and the reason as JSON
//	GET  /metrics           the metrics in Prometheus' text format
//	GET  /openapi.json      describes all these routes to programs, and /docs to people
//	GET  /v1/clients        a ClientList as JSON
//	POST /v1/clients/kick   ends the connection of a client; the response is a Kicked
//	GET  /v1/clients/ID/messages  gives a program the messages of a client
//	GET  /v1/clients/ID/trace  a Trace as JSON; …/subscriptions lists those of the client
//	POST /v1/clients/ID/rpc  sends a request to a device, and waits for its answer
//	POST /v1/push           sends a message; /v1/push/batch sends up to 1,000
//	GET  /v1/messages/ID    says what has become of it; DELETE withdraws it
//	GET  /v1/groups/NAME    lists the devices of a group; PUT and DELETE of …/devices/ID change it
//	GET  /v1/jobs           lists pushes that go out over time; /v1/jobs/ID is one of them
//	GET  /v1/webhooks       lists webhooks; …/NAME/dead-letters has what they could not post, POST …/replay posts it
//	GET  /v1/keys           lists the keys; POST makes one, DELETE /v1/keys/ID revokes one
//	GET  /v1/cluster        lists nodes and shards; DELETE …/nodes/NAME removes a node
//	GET  /v1/log-level      a LogLevel as JSON; PUT changes the level
//	GET  /v1/store/stats    a StoreReport as JSON; with ?usage=true it counts everything stored
//	POST /v1/store/check    a CheckLine of JSON for each event, the last one with the result
//	GET  /v1/store/backup   a backup; the connection breaks if it can't be completed
//
// Every error is an [Error] as JSON. As soon as there is a key, each request below /v1/ needs one.
// Package apikey explains them.
package center

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/holdfast-mqtt/holdfast/broker/refusal"
	"github.com/holdfast-mqtt/holdfast/center/apikey"
	"github.com/holdfast-mqtt/holdfast/center/pull"
	"github.com/holdfast-mqtt/holdfast/center/push"
	"github.com/holdfast-mqtt/holdfast/center/rpc"
	"github.com/holdfast-mqtt/holdfast/center/webhook"
	"github.com/holdfast-mqtt/holdfast/internal/usage"
	"github.com/holdfast-mqtt/holdfast/web"
)

// Limits for callers. There are only a few: a scraper, a supervisor, a person.
const (
	maxConnections    = 128
	maxHeaderBytes    = 16 << 10
	readHeaderTimeout = 5 * time.Second
	readTimeout       = 10 * time.Second
	writeTimeout      = 30 * time.Second
	idleTimeout       = 60 * time.Second
	maxScrapes        = 4
)

// State determines the response of /readyz.
type State int32

// The states. The zero value is Starting.
const (
	Starting State = iota // listeners are not up yet
	Ready                 // the node accepts clients
	Draining              // the process is about to end
)

// Config configures a Server.
type Config struct {
	Metrics prometheus.Gatherer // for /metrics; must not be nil
	Log     *slog.Logger        // must not be nil
	// Hosts are the host names under which the API may be called, besides IP addresses and
	// localhost. If there are none, any name is allowed, except for paths below /v1/ at a loopback
	// address.
	Hosts []string
	// Anonymous lets callers from other machines in without a key, as long as there is none.
	Anonymous bool
	// NeedKeys says that the node has keys: SetKeys is called before the state becomes Ready, if the
	// Store can keep them. Until then nobody can change anything, and callers from other machines are
	// refused. If it is false, callers need no key until SetKeys is called.
	NeedKeys bool
	// KeyRate is how many requests a second the owner of a key may make, and KeyRequests how many at a
	// time. 0 means no limit.
	KeyRate, KeyRequests int
	// Usage is set by a node of a cluster. KeyRate and KeyRequests then hold for all nodes together. Other programs
	// leave it nil.
	Usage *usage.Table
	// LogControl changes the log level. If it is nil, there is no /v1/log-level.
	LogControl LogControl
}

// Server serves the API. Its methods are safe for concurrent use.
type Server struct {
	// Static.
	http      *http.Server
	log       *slog.Logger
	door      *guard
	anonymous bool
	needKeys  bool

	stores   storeAPI
	traces   traces
	cluster  atomic.Pointer[clusterMember]
	gateway  atomic.Pointer[gateway]
	clients  atomic.Pointer[Clients]
	pushes   atomic.Pointer[push.Service]
	keys     atomic.Pointer[apikey.Keys]
	limits   *keyLimits
	pulls    atomic.Pointer[pull.Reader]
	hooks    atomic.Pointer[webhook.Service]
	requests atomic.Pointer[rpc.Service]
	pulling  chan struct{} // holds an item for each request that waits for messages
	calling  chan struct{} // the same for answers of devices
	large    chan struct{} // holds an item for each large body that is being read
	refusals atomic.Pointer[refusal.Recorder]
	listing  chan struct{} // holds one item while a request lists clients
	state    atomic.Int32  // a State
	load     atomic.Pointer[Load]
}

// New returns a Server in state Starting. It does not listen yet.
func New(c Config) *Server {
	s := withoutRoutes(c)
	s.http = &http.Server{
		Handler:           s.routes(c),
		ReadHeaderTimeout: readHeaderTimeout,
		ReadTimeout:       readTimeout,
		WriteTimeout:      writeTimeout,
		IdleTimeout:       idleTimeout,
		MaxHeaderBytes:    maxHeaderBytes,
		// Errors that net/http logs here are the caller's fault.
		ErrorLog: slog.NewLogLogger(c.Log.Handler(), slog.LevelDebug),
	}
	return s
}

// withoutRoutes returns a Server that has no handler yet.
func withoutRoutes(c Config) *Server {
	s := &Server{
		log: c.Log, anonymous: c.Anonymous, needKeys: c.NeedKeys, door: newGuard(c.Hosts),
		limits:  newKeyLimits(c.KeyRate, c.KeyRequests, c.Usage),
		listing: make(chan struct{}, 1), large: make(chan struct{}, largeBodies), pulling: make(chan struct{}, maxFetches), calling: make(chan struct{}, maxFetches),
	}
	s.stores.draining, s.stores.drain = context.WithCancel(context.Background())
	return s
}

// SetState changes the response of /readyz. Draining also ends running requests that use the Store.
// It is final.
func (s *Server) SetState(state State) {
	s.state.Store(int32(state))
	if state == Draining {
		s.stores.drain()
	}
}

// Handler returns the API's handler, for another server or a test.
func (s *Server) Handler() http.Handler { return s.http.Handler }

// Serve answers requests on ln and finally closes it. It blocks until [Server.Shutdown] is called,
// and then returns nil, or until ln fails.
func (s *Server) Serve(ln net.Listener) error { return s.serve(newReserving(ln)) }

// ServeTLS is like Serve, but speaks TLS according to c.
func (s *Server) ServeTLS(ln net.Listener, c *tls.Config) error {
	// TLS is outermost: net/http must see it, to tell callers without TLS what is wrong.
	return s.serve(tls.NewListener(newReserving(ln), c))
}

func (s *Server) serve(ln net.Listener) error {
	err := s.http.Serve(ln)
	if errors.Is(err, http.ErrServerClosed) {
		return nil
	}
	return err
}

// Shutdown stops accepting connections and waits for running requests. If ctx ends first, it closes
// their connections and returns the error of ctx.
func (s *Server) Shutdown(ctx context.Context) error {
	err := s.http.Shutdown(ctx)
	if err != nil {
		_ = s.http.Close()
	}
	return err
}

func (s *Server) routes(c Config) http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /healthz", healthz) // also matches HEAD
	mux.HandleFunc("GET /readyz", s.readyz)
	mux.Handle("GET /metrics", promhttp.HandlerFor(c.Metrics, promhttp.HandlerOpts{
		ErrorLog:            slog.NewLogLogger(c.Log.Handler(), slog.LevelWarn),
		MaxRequestsInFlight: maxScrapes,
		Timeout:             readTimeout,
	}))
	for _, path := range []string{"/healthz", "/readyz", "/metrics"} {
		refuseMethod(mux, path, "GET, HEAD")
	}
	s.storeRoutes(mux)
	s.clientRoutes(mux)
	s.traceRoutes(mux)
	s.pushRoutes(mux)
	s.jobRoutes(mux)
	s.pullRoutes(mux)
	s.hookRoutes(mux)
	s.rpcRoutes(mux)
	s.keyRoutes(mux)
	s.clusterRoutes(mux)
	s.logRoutes(mux, c.LogControl)
	documentRoutes(mux)
	console := web.New(mux)
	mux.Handle("GET /{$}", console)
	mux.Handle("/console/", console)
	mux.HandleFunc("/", func(w http.ResponseWriter, _ *http.Request) { writeError(w, errNotFound) })
	return s.door.all(mux)
}

// refuseMethod answers requests for path with a method that has no handler.
func refuseMethod(mux *http.ServeMux, path, allow string) {
	mux.HandleFunc(path, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Allow", allow)
		writeError(w, errMethod)
	})
}

func healthz(w http.ResponseWriter, _ *http.Request) {
	writeJSON(w, http.StatusOK, map[string]string{"status": "ok"})
}

// readiness is the response of /readyz while the node accepts clients.
type readiness struct {
	Status  string `json:"status"`
	Warning string `json:"warning,omitempty" doc:"A problem that somebody should look at."`
}

// warning describes problems of a node that still accepts clients. For example, a node with a full
// disk is still needed: for QoS 0, and to deliver stored messages, which frees disk space.
func (s *Server) warning() string {
	var all []string
	if p := s.stores.store.Load(); p != nil {
		st := (*p).Stats()
		if st.Full {
			all = append(all, "store full: QoS 1 and 2 publishes are refused")
		}
		if st.Damaged > 0 {
			all = append(all, "the disk has damaged what was stored: see the log")
		}
	}
	if g := s.gateway.Load(); g != nil && g.calls.Reachable() < g.calls.Shards() {
		all = append(all, "some shards have no leader that this node reaches")
	}
	if l := s.loaded(); l.Level > 0 {
		all = append(all, "load is "+l.Name+": "+l.Cause)
	}
	return strings.Join(all, "; ")
}

func (s *Server) readyz(w http.ResponseWriter, _ *http.Request) {
	switch State(s.state.Load()) {
	case Ready:
		if c := s.cluster.Load(); c != nil && !(*c).InTouch() {
			e := errNoMajority
			e.Message = "this node has not joined its cluster, or reaches no majority of it: 'holdfast nodes' says why"
			writeError(w, e)
			return
		}
		if g := s.gateway.Load(); g != nil && g.calls.Reachable() == 0 {
			writeUnavailable(w, "this node reaches the leader of no shard: 'holdfast nodes' says why")
			return
		}
		if l := s.loaded(); l.Refusing {
			e := errOverload
			e.Message = "overloaded: load is " + l.Name + ", by " + l.Cause
			writeError(w, e)
			return
		}
		writeJSON(w, http.StatusOK, readiness{Status: "ready", Warning: s.warning()})
	case Draining:
		writeError(w, errDraining)
	default:
		writeError(w, errStarting)
	}
}
