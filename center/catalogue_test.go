package center

import (
	"bytes"
	"encoding/json"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/center/apikey"
	"github.com/holdfast-mqtt/holdfast/center/pull"
	"github.com/holdfast-mqtt/holdfast/center/push"
	"github.com/holdfast-mqtt/holdfast/center/rpc"
	"github.com/holdfast-mqtt/holdfast/storage/memory"
)

// smallNode is an API whose limits are soon reached.
type smallNode struct {
	*Server
	t      *testing.T
	broker *broker.Broker
	logged bytes.Buffer
	secret string // of requests
}

// bouncer is a hook that keeps the client "banned" out.
type bouncer struct{}

func (bouncer) ID() string { return "bouncer" }

func (bouncer) OnConnect(c *broker.Connecting) error {
	if c.ClientID == "banned" {
		return errors.New("not you")
	}
	return nil
}

type swamped struct{}

func (swamped) Stats() LoadStats { return LoadStats{Refusing: true} }

func newSmallNode(t *testing.T) *smallNode {
	disk := memory.New()
	p := push.New(push.Config{Store: disk, Log: slog.New(slog.DiscardHandler), Largest: 1000})
	n := &smallNode{t: t, broker: broker.New(broker.Config{Store: disk, Tracker: p, MaxQueuedMessages: 1, Hooks: []broker.Hook{bouncer{}}})}
	n.broker.App(broker.DefaultApp)
	p.Start(n.broker)
	t.Cleanup(n.broker.Close)
	t.Cleanup(p.Close)
	n.Server = New(Config{Metrics: prometheus.NewRegistry(), Log: slog.New(slog.NewTextHandler(&n.logged, nil)), KeyRate: 4})
	n.SetPush(p)
	n.SetPull(pull.New(n.broker))
	n.SetRPC(rpc.New(n.broker))
	n.SetClients(n.broker)
	n.keepKeys(disk)
	n.SetState(Ready)
	return n
}

func (n *smallNode) keepKeys(disk broker.ValueStore) {
	keys, err := apikey.Open(disk)
	if err != nil {
		n.t.Fatal(err)
	}
	n.SetKeys(keys)
}

// do sends "METHOD PATH BODY". If that makes a key, later requests use it.
func (n *smallNode) do(request string) (status int, e Error) {
	parts := strings.SplitN(request+" ", " ", 3)
	status, body := caller{n.t, n.Handler()}.ask(parts[0], parts[1], parts[2], n.secret, true)
	var key NewKey
	if json.Unmarshal([]byte(body), &key) == nil && key.Secret != "" {
		n.secret = key.Secret
	}
	_ = json.Unmarshal([]byte(body), &e) // else it stays zero
	return status, e
}

// requests returns a preparation that consists of requests.
func requests(all ...string) func(*smallNode) {
	return func(n *smallNode) {
		for _, r := range all {
			n.do(r)
		}
	}
}

const (
	makeAdmin = `POST /v1/keys {"scopes":["admin"]}`
	pushToA   = `POST /v1/push {"to":{"device":"a"},`
	fetchA    = "GET /v1/clients/a/messages"
)

// provocations has, for each error, a request that gets it.
var provocations = map[int]struct {
	before         func(*smallNode)
	request, field string
}{
	40001: {nil, "GET /v1/clients?colour=red", ""},
	40002: {nil, "POST /v1/keys {", ""},
	40003: {nil, `POST /v1/keys {"scopes":["admin"],"ap":"shop"}`, "ap"},
	40004: {nil, `POST /v1/push {"payload":"x"}`, "to"},
	40005: {nil, `POST /v1/keys {"scopes":"admin"}`, "scopes"},
	40101: {func(n *smallNode) { n.do(makeAdmin); n.secret = "" }, fetchA, ""},
	40301: {nil, "GET .example/v1/clients", ""}, // continues the name of the host
	40302: {nil, "GET /v1/clients/banned/messages", ""},
	40303: {requests(makeAdmin, `POST /v1/keys {"scopes":["read"]}`), fetchA, ""},
	40401: {nil, "GET /v1/nothing", ""},
	40402: {nil, "GET /v1/store/stats", ""},
	40403: {nil, "POST /v1/clients/kick?client_id=a", ""},
	40404: {nil, "POST /v1/clients/kick?client_id=a&app=other", ""},
	40405: {nil, "POST /v1/clients/kick?client_id=a&end_session=true", ""},
	40406: {nil, "POST /v1/webhooks/none/replay", ""},
	40407: {func(n *smallNode) { n.SetPush(nil) }, pushToA + `"payload":"x"}`, ""},
	40408: {nil, `POST /v1/clients/a/rpc {"payload":"x"}`, ""},
	40420: {nil, "GET /v1/cluster", ""},
	40421: {inCluster, "DELETE /v1/cluster/nodes/nobody", ""},
	40501: {nil, "GET /v1/push", ""},
	40901: {func(n *smallNode) { time.AfterFunc(time.Second, func() { n.do(fetchA) }) }, fetchA + "?wait=5s", ""},
	40902: {requests(pushToA + `"payload":"x","idempotency_key":"k"}`), pushToA + `"payload":"y","idempotency_key":"k"}`, "idempotency_key"},
	40903: {func(n *smallNode) {
		_, _, _ = pull.New(n.broker).Fetch(n.t.Context(), &pull.Request{App: "default", ClientID: "a", Owner: "other", Limit: 1})
	}, fetchA, ""},
	40920: {inCluster, "DELETE /v1/cluster/nodes/needed", ""},
	41301: {nil, pushToA + `"payload":"` + strings.Repeat("x", 2000) + `"}`, "payload"},
	42901: {requests(pushToA + `"payload":"x"}`), pushToA + `"payload":"y"}`, ""},
	42902: {func(n *smallNode) {
		for range maxFetches {
			go n.do("GET /v1/clients/a/trace?wait=5s")
		}
	}, fetchA, ""},
	42903: {requests(makeAdmin, fetchA, fetchA, fetchA, fetchA), fetchA, ""},
	42904: {func(n *smallNode) {
		for i := range maxAppTraces {
			n.do("GET /v1/clients/" + string(rune('A'+i)) + "/trace")
		}
	}, "GET /v1/clients/a/trace", ""},
	50001: {func(n *smallNode) { n.keepKeys(broken{memory.New()}) }, makeAdmin, ""},
	50301: {func(n *smallNode) { n.SetState(Starting) }, fetchA, ""},
	50302: {func(n *smallNode) { n.SetState(Draining) }, fetchA, ""},
	50303: {func(n *smallNode) { n.SetLoad(swamped{}) }, "GET /readyz", ""},
	50320: {inCluster, "DELETE /v1/cluster/nodes/cut", ""},
	50401: {requests(fetchA + "?subscribe=rpc/a/request/%2B"), `POST /v1/clients/a/rpc {"payload":"x"}`, ""},
}

// TestEveryError provokes each error of the catalogue with a request.
func TestEveryError(t *testing.T) {
	for _, want := range catalogue {
		synctest.Test(t, func(t *testing.T) {
			p, ok := provocations[want.Code]
			if !ok {
				t.Fatalf("code %d: add a request that gets it to provocations", want.Code)
			}
			n := newSmallNode(t)
			if p.before != nil {
				p.before(n)
			}
			synctest.Wait()
			if status, got := n.do(p.request); status != want.Status || got.Code != want.Code || got.Field != p.field || got.Message == "" || got.Link == "" {
				t.Errorf("%.80s: got %d, %+v, want code %d and field %q", p.request, status, got, want.Code, p.field)
			}
		})
	}
}

// TestAudit checks that the log names the key behind a change, and has no line for other requests.
func TestAudit(t *testing.T) {
	n := newSmallNode(t)
	requests(makeAdmin, pushToA+`"payload":"x"}`, "GET /v1/groups/g", "POST /v1/jobs/none/pause", "PUT /v1/groups/g/devices/a?app=shop")(n)
	want := `msg=api_changed request="PUT /v1/groups/g/devices/a" app=shop caller="key `
	if got := n.logged.String(); strings.Count(got, "api_changed") != 1 || !strings.Contains(got, want) {
		t.Errorf("got the log\n%swant one line with %s", got, want)
	}
}
