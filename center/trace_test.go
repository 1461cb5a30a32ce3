package center

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/broker/refusal"
	"github.com/holdfast-mqtt/holdfast/center/apikey"
	"github.com/holdfast-mqtt/holdfast/center/pull"
	"github.com/holdfast-mqtt/holdfast/storage/memory"
)

// tracedNode is an API with a broker, in which the client phone is traced.
type tracedNode struct {
	caller
	server   *Server
	broker   *broker.Broker
	refusals *refusal.Recorder
	secret   string // of requests
	next     uint64
}

func newTracedNode(t *testing.T) *tracedNode {
	n := &tracedNode{refusals: refusal.New(refusal.Config{}), server: New(Config{Metrics: prometheus.NewRegistry(), Log: slog.New(slog.DiscardHandler)})}
	n.broker = broker.New(broker.Config{Store: memory.New(), Refusals: n.refusals})
	t.Cleanup(n.broker.Close)
	n.server.SetClients(n.broker)
	n.server.SetPull(pull.New(n.broker))
	n.server.SetState(Ready)
	n.caller = caller{t, n.server.Handler()}
	n.news("0s")
	return n
}

func (n *tracedNode) get(path string, answer any) {
	n.t.Helper()
	status, body := n.ask("GET", "/v1/clients/phone/"+path, "", n.secret, true)
	if err := json.Unmarshal([]byte(body), answer); status != 200 || err != nil {
		n.t.Fatalf("%s: got %d, %s, want 200", path, status, body)
	}
}

// news returns what has happened since the last call.
func (n *tracedNode) news(wait string) (page Trace) {
	n.t.Helper()
	n.get(fmt.Sprintf("trace?after=%d&wait=%s", n.next, wait), &page)
	n.next = page.Next
	return page
}

func (n *tracedNode) send(app, topic, text string, qos broker.QoS) {
	n.broker.Send(&broker.Publish{App: n.broker.App(app), Message: &broker.Message{TopicName: topic, Payload: []byte(text), QoS: qos}})
}

// TestTrace follows a client that sleeps in between, and no other.
func TestTrace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newTracedNode(t)
		var fetched Fetched
		n.get("messages?subscribe=t", &fetched)
		for range 20 { // asking keeps the trace alive
			n.news("60s")
		}
		var list subscriptionList
		if n.get("subscriptions", &list); fmt.Sprint(list.Subscriptions) != "[{t 1}]" {
			t.Errorf("got the subscriptions %v, want t with QoS 1", list)
		}
		n.send("default", "t", "0", 0)
		n.send("default", "t", "1", 1)
		n.send("default", "inbox/other", "x", 1)
		n.send("other", "inbox/phone", "x", 1)
		n.refusals.Tell(refusal.Refusal{App: "other", ClientID: "phone"})
		n.refusals.Tell(refusal.Refusal{App: "default", ClientID: "phone"})
		n.get("messages", &fetched)
		n.get(fmt.Sprint("messages?after=", fetched.Next), &fetched)
		var got []string
		for _, e := range n.news("0s").Events {
			got = append(got, e.Kind+e.Payload)
		}
		if want := "[dropped0 stored1 refused connected sent1 disconnected connected acknowledged1 disconnected]"; fmt.Sprint(got) != want {
			t.Errorf("got %v, want %s", got, want)
		}
		time.AfterFunc(time.Second, func() { n.send("default", "t", "late", 1) })
		if page := n.news("30s"); len(page.Events) != 1 || !page.Events[0].At.Equal(time.Now()) {
			t.Errorf("got %+v, want the event as soon as it happens", page)
		}
	})
}

// TestTraceBounds checks how much is kept, for how many clients, and for how long.
func TestTraceBounds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newTracedNode(t)
		for i := range traceEvents + 7 {
			n.send("default", "inbox/phone", fmt.Sprintf("%-1000d", i), 1)
		}
		page := n.news("0s")
		if e := page.Events[0]; len(page.Events) != traceEvents || page.Missed != 7 || e.Bytes != 1000 || e.Payload != fmt.Sprintf("%-256d…", 7) {
			t.Errorf("got %d events from %+v on, %d missed, want the newest, cut", len(page.Events), e, page.Missed)
		}
		begin := func(app string) (begun int) {
			for i := range 20 {
				if _, body := n.ask("GET", fmt.Sprintf("/v1/clients/%d/trace?app=%s", i, app), "", "", true); !strings.Contains(body, `"code":42904`) {
					begun++
				}
			}
			return begun
		}
		if got := fmt.Sprint(begin("a"), begin("b"), begin("c"), begin("d"), begin("e")); got != "16 16 16 15 0" {
			t.Errorf("got %s traces in five Apps, want 16 each and 64 in all", got)
		}
		time.Sleep(traceLease + time.Second)
		n.send("default", "inbox/phone", "unseen", 1)
		if later := n.news("0s"); len(later.Events) != 0 || later.Missed != 0 || !later.Since.After(page.Since) || begin("e") != 16 {
			t.Errorf("got %+v, want all traces ended and a new one begun", later)
		}
		for _, query := range []string{"after=-1", "wait=5", "wait=61s", "limit=1"} {
			if status, body := n.ask("GET", "/v1/clients/phone/trace?"+query, "", "", true); status != 400 {
				t.Errorf("%s: got %d, %s, want 400", query, status, body)
			}
		}
	})
}

// TestTracePayloads checks that a key that may only read does not see what messages say.
func TestTracePayloads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newTracedNode(t)
		keys, err := apikey.Open(memory.New())
		if err != nil {
			t.Fatal(err)
		}
		n.server.SetKeys(keys)
		n.send("default", "inbox/phone", "private", 1)
		for _, scope := range []apikey.Scope{apikey.Admin, apikey.Read, apikey.Admin} {
			if n.secret, _, err = keys.Create(t.Context(), apikey.Key{Scopes: []apikey.Scope{scope}}, time.Now()); err != nil {
				t.Fatal(err)
			}
			n.next = 0
			if got := n.news("0s").Events[0].Payload; (got != "") != (scope == apikey.Admin) {
				t.Errorf("%s: got the payload %q", scope, got)
			}
		}
	})
}

// TestTraceNamesPush checks that an event has the ID under which the receipt is found.
func TestTraceNamesPush(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := &tracedNode{caller: caller{t, newSmallNode(t).Handler()}}
		n.get("messages?subscribe=t", new(Fetched))
		n.news("0s")
		_, answer := n.ask("POST", "/v1/push", `{"to":{"topic":"t"},"payload":"x"}`, "", true)
		if id := n.news("1s").Events[0].MessageID; !strings.Contains(answer, `"id":"`+id+`"`) {
			t.Errorf("got the ID %q, want that in %s", id, answer)
		}
	})
}
