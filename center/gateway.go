package center

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker/mqtt/packet"
	"github.com/holdfast-mqtt/holdfast/center/push"
	"github.com/holdfast-mqtt/holdfast/center/webhook"
	"github.com/holdfast-mqtt/holdfast/cluster/call"
	"github.com/holdfast-mqtt/holdfast/cluster/shard"
)

// pusher is a *push.Service, or in a cluster a *push.Gateway.
type pusher interface {
	Send(ctx context.Context, app string, wait time.Duration, requests ...*push.Request) []push.Outcome
	Message(ctx context.Context, app, id, after string) (*push.Message, error)
	Withdraw(ctx context.Context, app, id string) (*push.Recalled, error)
	Body(ctx context.Context, app, key string) ([]byte, packet.MessageProperties, error)
	Group(ctx context.Context, app, name, after string, limit int) (*push.Group, error)
	Bind(ctx context.Context, app, group, device string, member bool) error
	Jobs(ctx context.Context, app, after string, limit int) (*push.JobList, error)
	Job(ctx context.Context, app, id string) (*push.Job, error)
	PauseJob(ctx context.Context, app, id string) (*push.Job, error)
	ResumeJob(ctx context.Context, app, id string) (*push.Job, error)
	CancelJob(ctx context.Context, app, id string) (*push.Job, error)
	ChangeJob(ctx context.Context, app, id string, c *push.JobChange) (*push.Job, error)
}

// gateway leads requests to the shards of a cluster.
type gateway struct {
	calls  *call.Exchange
	pushes *push.Gateway
}

// SetShards makes the API serve all shards of a cluster: see [OfferShard]. It takes the place of SetClients,
// SetPush, SetPull, SetRPC and SetWebhooks. Call it before the state becomes Ready.
func (s *Server) SetShards(calls *call.Exchange, pushes *push.Gateway) {
	s.gateway.Store(&gateway{calls, pushes})
}

// passedRoute is a route that shards answer.
type passedRoute struct {
	pass  func(*gateway, *http.Request, passedRequest) (passedResponse, error) // on the node that is asked
	serve func(*Server, http.ResponseWriter, *http.Request)                    // in the shard
}

const rpcPattern = "POST /v1/clients/{id}/rpc"

var passedRoutes = map[string]passedRoute{
	"GET /v1/clients":                      {(*gateway).listClients, (*Server).listClients},
	"POST /v1/clients/kick":                {(*gateway).kick, (*Server).kick},
	"GET /v1/clients/{id}/messages":        {(*gateway).toClient, (*Server).fetch},
	"GET /v1/clients/{id}/trace":           {(*gateway).toClient, (*Server).traceClient},
	"GET /v1/clients/{id}/subscriptions":   {(*gateway).toClient, (*Server).listSubscriptions},
	rpcPattern:                             {(*gateway).toClient, (*Server).askOnce},
	"GET /v1/webhooks":                     {(*gateway).listHooks, (*Server).listHooks},
	"GET /v1/webhooks/{name}/dead-letters": {(*gateway).toHook, (*Server).deadLetters},
	"POST /v1/webhooks/{name}/replay":      {(*gateway).toHook, (*Server).replay},
}

// acrossShards returns h for a single node, and what takes its place in a cluster.
func (s *Server) acrossShards(app bool, h http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if g := s.gateway.Load(); g == nil || !app {
			h(w, r)
		} else if route, ok := passedRoutes[r.Pattern]; ok {
			s.pass(g, route, w, r)
		} else if r.Method == http.MethodGet {
			h(w, r)
		} else { // a caller that hangs up must not leave a change in only some shards
			ctx, cancel := context.WithCancel(context.WithoutCancel(r.Context()))
			defer cancel()
			defer context.AfterFunc(r.Context(), func() { time.AfterFunc(2*call.Patience, cancel) })()
			h(w, r.WithContext(ctx))
		}
	}
}

// pass answers a request with what shards say.
func (s *Server) pass(g *gateway, route passedRoute, w http.ResponseWriter, r *http.Request) {
	p := passedRequest{Method: r.Method, Target: r.URL.RequestURI(), From: r.RemoteAddr, Key: keyFrom(r)}
	ok, slots := s.isReady(w), s.pulling
	if ok && r.Pattern == rpcPattern {
		slots = s.calling
		p.Body, ok = s.body(w, r)
	}
	if !ok {
		return
	}
	if r.Pattern == rpcPattern || r.URL.Query().Has("wait") {
		select {
		case slots <- struct{}{}:
			defer func() { <-slots }()
		default:
			writeError(w, errFetches)
			return
		}
	}
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(maxWait + writeTimeout)) // an error: the server's own deadline stays
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	defer context.AfterFunc(s.stores.draining, cancel)()
	switch response, err := route.pass(g, r.WithContext(ctx), p); {
	case err == nil:
		writeJSON(w, response.Status, json.RawMessage(response.Body))
	case s.stores.draining.Err() != nil:
		writeError(w, errDraining)
	default:
		writeUnavailable(w, err.Error())
	}
}

func writeUnavailable(w http.ResponseWriter, reason string) {
	e := errNoMajority
	e.Message = reason
	writeError(w, e)
}

func (g *gateway) toHome(r *http.Request, clientID string, p passedRequest) (passedResponse, error) {
	return callRequest.Call(r.Context(), g.calls, shard.Of(clientID, g.calls.Shards()), p)
}

func (g *gateway) toClient(r *http.Request, p passedRequest) (passedResponse, error) {
	return g.toHome(r, r.PathValue("id"), p)
}

func (g *gateway) toHook(r *http.Request, p passedRequest) (passedResponse, error) {
	return g.toHome(r, shard.Webhook+r.PathValue("name"), p)
}

// kick says that there is no such App only if no shard knows it.
func (g *gateway) kick(r *http.Request, p passedRequest) (passedResponse, error) {
	knowsApp := func(response passedResponse) bool {
		var e Error
		return json.Unmarshal(response.Body, &e) != nil || e.Code != errNoApp.Code
	}
	response, err := g.toHome(r, r.URL.Query().Get("client_id"), p)
	if err == nil && !knowsApp(response) {
		if all, err := callRequest.All(r.Context(), g.calls, p, knowsApp); err == nil {
			response = all[0]
		}
	}
	return response, err
}

// gather asks all shards, and responds with what merge makes of their answers, or with the first Error.
func gather[T any](g *gateway, r *http.Request, p passedRequest, merge func([]T) T) (w passedResponse, err error) {
	all, err := callRequest.All(r.Context(), g.calls, p, func(one passedResponse) bool { return one.Status != http.StatusOK })
	if err != nil {
		return w, err
	}
	values := make([]T, len(all))
	for i, one := range all {
		if one.Status != http.StatusOK {
			return one, nil
		}
		if err := json.Unmarshal(one.Body, &values[i]); err != nil {
			return w, err
		}
	}
	writeJSON(&w, http.StatusOK, merge(values))
	return w, nil
}

func (g *gateway) listHooks(r *http.Request, p passedRequest) (passedResponse, error) {
	return gather(g, r, p, func(lists [][]webhook.Status) []webhook.Status {
		all := append([]webhook.Status{}, slices.Concat(lists...)...)
		slices.SortFunc(all, func(a, b webhook.Status) int { return cmp.Compare(a.Name, b.Name) })
		return all
	})
}

func (g *gateway) listClients(r *http.Request, p passedRequest) (passedResponse, error) {
	return gather(g, r, p, func(pages []ClientList) ClientList {
		q, _ := clientQueryOf(r) // the shards have checked it
		var rows, all []Client
		for _, page := range pages {
			rows = append(rows, page.Clients...)
		}
		slices.SortFunc(rows, func(a, b Client) int { return placeOf(&a).compare(placeOf(&b)) })
		for _, c := range rows {
			if n := len(all); n > 0 && placeOf(&all[n-1]) == placeOf(&c) {
				all[n-1].merge(&c)
			} else {
				all = append(all, c)
			}
		}
		return pageOf(all, q.Limit)
	})
}

// merge adds what another shard says about the client. One has its Session, but each lists the refusals of its node.
func (c *Client) merge(o *Client) {
	refused := slices.Concat(c.Refused, o.Refused)
	if o.State != "none" || o.QueuedMessages > 0 {
		*c = *o
	}
	slices.SortFunc(refused, func(a, b Refused) int { return b.At.Compare(a.At) })
	c.Refused = []Refused{}
	for _, r := range refused {
		if !slices.ContainsFunc(c.Refused, func(later Refused) bool { return later.Kind == r.Kind }) {
			c.Refused = append(c.Refused, r)
		}
	}
}
