package center

import (
	"bytes"
	"context"
	"log/slog"
	"net/http"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/broker/refusal"
	"github.com/holdfast-mqtt/holdfast/center/apikey"
	"github.com/holdfast-mqtt/holdfast/center/pull"
	"github.com/holdfast-mqtt/holdfast/center/rpc"
	"github.com/holdfast-mqtt/holdfast/center/webhook"
	"github.com/holdfast-mqtt/holdfast/cluster/call"
)

// callRequest passes a request about clients or webhooks to a shard.
const callRequest call.Method[passedRequest, passedResponse] = "api.request"

// passedRequest is a request that another node has let in.
type passedRequest struct {
	Method, Target, From string
	Body                 []byte
	Key                  *apikey.Key
}

// passedResponse is an http.ResponseWriter for JSON.
type passedResponse struct {
	Status int
	Body   []byte
}

func (*passedResponse) Header() http.Header      { return make(http.Header) }
func (p *passedResponse) WriteHeader(status int) { p.Status = status }

func (p *passedResponse) Write(b []byte) (int, error) {
	p.Body = append(p.Body, b...)
	return len(b), nil
}

// OfferShard adds to ms what the APIs of a cluster's nodes need of a shard, besides pushes.
func OfferShard(ms call.Methods, b *broker.Broker, hooks *webhook.Service, refusals *refusal.Recorder, log *slog.Logger) {
	s := withoutRoutes(Config{Log: log})
	s.SetClients(b)
	s.SetPull(pull.New(b))
	s.SetRPC(rpc.New(b))
	s.SetWebhooks(hooks)
	s.SetRefusals(refusals)
	s.SetState(Ready)
	mux := http.NewServeMux()
	for pattern, route := range passedRoutes {
		mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) { route.serve(s, w, r) })
	}
	callRequest.Serve(ms, func(ctx context.Context, p passedRequest) (w passedResponse) {
		r, err := http.NewRequestWithContext(context.WithValue(ctx, keyOf{}, p.Key), p.Method, p.Target, bytes.NewReader(p.Body))
		if err != nil {
			writeParameterError(&w, err.Error())
			return w
		}
		r.RemoteAddr = p.From
		shortenWait(r, call.AttemptOf(ctx).Elapsed)
		mux.ServeHTTP(&w, r)
		return w
	})
}

// shortenWait takes the time that a request has spent with earlier leaders from its parameter wait.
func shortenWait(r *http.Request, spent time.Duration) {
	q := r.URL.Query()
	if wait, err := time.ParseDuration(q.Get("wait")); err == nil && spent > 0 && wait > time.Second && wait <= maxWait {
		q["wait"][0] = max(wait-spent, time.Second).String()
		r.URL.RawQuery = q.Encode()
	}
}

// askOnce is ask, unless an earlier leader may have sent the request.
func (s *Server) askOnce(w http.ResponseWriter, r *http.Request) {
	if call.AttemptOf(r.Context()).Repeated {
		e := errNoAnswer
		e.Message = "the device's shard has changed its leader before the answer came; the device may have the request"
		writeError(w, e)
		return
	}
	s.ask(w, r)
}
