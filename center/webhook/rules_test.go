package webhook

import (
	"errors"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker"
)

// TestSetRules corrects, changes and removes a rule while the Service runs.
func TestSetRules(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := start(t)
		set := func(rules ...Rule) {
			t.Helper()
			if err := h.service.SetRules(rules); err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
		}
		h.product.set(func(r *http.Request, texts []string) (*http.Response, error) {
			switch {
			case r.URL.Host != "shop.example":
				return respond(404)
			case texts[0] == "bad":
				return respond(422)
			}
			return respond(200)
		})
		wrong := rule("a")
		wrong.URL = "https://shpo.example"
		set(wrong)
		h.publish("a", 1, "waited")
		time.Sleep(time.Hour)
		before := h.product.asked()
		if set(wrong); h.product.asked() != before {
			t.Error("the same rule again: got a request, want it undisturbed")
		}
		set(rule("a"))
		h.publish("a", 1, "bad")
		set(rule("b"))
		for _, qos := range []broker.QoS{0, 1} {
			h.publish("a", qos, "old")
			h.publish("b", qos, "new")
		}
		if got, st := h.product.taken(), h.service.List("shop")[0]; got != "waited new new" || st.Taken != 3 || st.DeadLetters != 1 {
			t.Errorf("got %q and %+v, want what waited, the new topic, and one dead letter", got, st)
		}
		set()
		if st := h.broker.Stats(); st.Sessions+st.StoredSessions != 0 || len(h.service.List("shop")) != 0 {
			t.Errorf("got %d and %d Sessions without rules, want none", st.Sessions, st.StoredSessions)
		}
		h.service.Close()
		if err := h.service.SetRules([]Rule{wrong}); !errors.Is(err, broker.ErrClosed) {
			t.Errorf("after Close: got %v, want ErrClosed", err)
		}
	})
}

// device is a connection that takes every message.
type device struct{ broker.Link }

func (device) Deliver(*broker.Delivery) broker.Verdict { return broker.Sent }

// TestFullApp checks that a webhook works in a full App, takes no place from a device, and does not get
// the subscriptions that every device gets.
func TestFullApp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := start(t)
		h.service.Close()
		h.broker.Close()
		h.config.AppLimits = func(string) broker.AppLimits { return broker.AppLimits{MaxConnections: 1, MaxSubscriptions: 1} }
		h.config.AutoSubscribe = []broker.AutoSubscription{{TopicFilter: "news"}}
		h.run(rule("a", "b"))
		connect := func(id string) error {
			result := make(chan error, 1)
			h.broker.Connect(h.broker.NewScratch(nil), &broker.Connect{App: h.broker.App("shop"), ClientID: id, Link: device{}}, func(c broker.Connected) { result <- c.Err })
			return <-result
		}
		first := connect("first")
		h.publish("news", 0, "x")
		h.publish("a", 1, "1")
		h.publish("b", 1, "2")
		h.publish("b", 0, "3")
		if got := h.product.taken(); got != "1 2 3" {
			t.Errorf("got %q, want 1 2 3", got)
		}
		if second := connect("second"); first != nil || !errors.Is(second, broker.ErrQuotaExceeded) {
			t.Errorf("got %v and %v, want a place for exactly one device", first, second)
		}
	})
}
