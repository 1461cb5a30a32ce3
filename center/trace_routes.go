package center

import (
	"cmp"
	"context"
	"net/http"
	"strconv"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/center/apikey"
)

// inspector is a Clients that can look at one client closely, as *broker.Broker can.
type inspector interface {
	Trace(client broker.SessionKey, f func(broker.TraceEvent))
	SubscriptionsOf(ctx context.Context, client broker.SessionKey) ([]broker.Subscribe, error)
}

// subscriptionList is the response of GET /v1/clients/ID/subscriptions.
type subscriptionList struct {
	Subscriptions []subscription `json:"subscriptions" doc:"The oldest first. A client without a Session has none, and its inbox needs none."`
}

type subscription struct {
	TopicFilter string     `json:"topic_filter"`
	QoS         broker.QoS `json:"qos"`
}

func (s *Server) traceRoutes(mux *http.ServeMux) {
	mux.Handle("GET /v1/clients/{id}/trace", s.allow(apikey.Read, forApp, s.traceClient))
	refuseMethod(mux, "/v1/clients/{id}/trace", "GET, HEAD")
	mux.Handle("GET /v1/clients/{id}/subscriptions", s.allow(apikey.Read, forApp, s.listSubscriptions))
	refuseMethod(mux, "/v1/clients/{id}/subscriptions", "GET, HEAD")
}

// inspecting returns the inspector, or nil after it has answered the request with an error.
func (s *Server) inspecting(w http.ResponseWriter) inspector {
	if !s.isReady(w) {
		return nil
	}
	if c := s.clients.Load(); c != nil {
		if b, ok := (*c).(inspector); ok {
			return b
		}
	}
	writeError(w, errNotFound)
	return nil
}

// traceClient answers with what has happened to a client. It is no stream, so that the console needs no
// script, and a key that is revoked gets no further answer.
func (s *Server) traceClient(w http.ResponseWriter, r *http.Request) {
	q, ok := queryOf(w, r, "app", "after", "wait")
	if !ok {
		return
	}
	after, err := strconv.ParseUint(cmp.Or(q.Get("after"), "0"), 10, 64)
	if err != nil {
		writeParameterError(w, "after is the value of next in the answer before")
		return
	}
	wait, err := time.ParseDuration(cmp.Or(q.Get("wait"), "0"))
	if err != nil || wait < 0 || wait > maxWait {
		writeParameterError(w, "wait is a duration of at most 60s, as in wait=30s")
		return
	}
	b := s.inspecting(w)
	if b == nil {
		return
	}
	if wait > 0 {
		select {
		case s.pulling <- struct{}{}:
			defer func() { <-s.pulling }()
		default:
			writeError(w, errFetches)
			return
		}
	}
	t, done := s.traces.open(b, broker.SessionKey{App: appOf(q), ClientID: r.PathValue("id")})
	if t == nil {
		writeError(w, errTraces)
		return
	}
	defer done()
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(wait + writeTimeout)) // an error: the server's own deadline stays
	ctx, cancel := context.WithTimeout(r.Context(), wait)
	defer cancel()
	defer context.AfterFunc(s.stores.draining, cancel)()
	key := keyFrom(r)
	writeJSON(w, http.StatusOK, t.read(ctx, after, key == nil || key.May(apikey.Admin)))
}

// listSubscriptions answers with the subscriptions of a client.
func (s *Server) listSubscriptions(w http.ResponseWriter, r *http.Request) {
	q, ok := queryOf(w, r, "app")
	if !ok {
		return
	}
	b := s.inspecting(w)
	if b == nil {
		return
	}
	subs, err := b.SubscriptionsOf(r.Context(), broker.SessionKey{App: appOf(q), ClientID: r.PathValue("id")})
	if err != nil {
		e := errStore
		e.Message = err.Error()
		writeError(w, e)
		return
	}
	list := subscriptionList{make([]subscription, len(subs))}
	for i, sub := range subs {
		list.Subscriptions[i] = subscription{sub.TopicFilter, broker.QoS(sub.Options.QoS())}
	}
	writeJSON(w, http.StatusOK, list)
}
