package push_test

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/broker/refusal"
	"github.com/holdfast-mqtt/holdfast/center/push"
	"github.com/holdfast-mqtt/holdfast/storage/memory"
)

// doorbell returns the key of the one doorbell that the device has got.
func (d *device) doorbell(t *testing.T) string {
	t.Helper()
	var bell struct{ Key, Topic, Path string }
	got := d.take()
	if len(got) != 1 || json.Unmarshal([]byte(got[0]), &bell) != nil || bell.Topic != "$pull/"+bell.Key || bell.Path != "/pull/"+bell.Key {
		t.Fatalf("got %q, want a doorbell", got)
	}
	return bell.Key
}

// wantBody asks for a body in both ways. want is empty if there must be none.
func (n *node) wantBody(d *device, key, want string) {
	n.t.Helper()
	d.publish("$pull/" + key)
	if got := d.take(); !slices.Equal(got, []string{want}) {
		n.t.Errorf("answer to $pull/%s: got %q, want %q", key, got, want)
	}
	if got, _, err := n.Body(n.t.Context(), app, key); string(got) != want || (err != nil) != (want == "") {
		n.t.Errorf("Body(%s): got %q, %v, want %q", key, got, err, want)
	}
}

// TestPull follows a body from its doorbell, over a restart, to its end.
func TestPull(t *testing.T) {
	for name, to := range map[string]string{
		"device": `{"device":"d"}`, "topic": `{"topic":"news"}`, "later": `{"device":"d"},"not_before":"2000-01-01T00:00:30Z"`,
		"job": `{"devices":["c","d"]},"rate":1`, "broadcast": `{"broadcast":true},"rate":1`,
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T, n *node) {
				n.connect("d", false, "news", everybody).leave()
				id := n.push(`{"to":` + to + `,"payload":"map","mode":"pull","ttl":600}`).ID
				n = n.restart()
				defer n.stop()
				time.Sleep(time.Minute)
				d, other := n.connect("d", false), n.connect("other", false, "$pull/#")
				defer crowd{d, other}.leave()
				key := d.doorbell(t)
				n.wantBody(d, key, "map")
				for _, wrong := range []string{id + strings.Repeat("A", 26), strings.Repeat("0", 26) + key[26:]} {
					n.wantBody(d, wrong, "")
				}
				for _, wrong := range []string{"", id, key + "A"} {
					if _, _, err := n.Body(t.Context(), app, wrong); err == nil {
						t.Errorf("Body(%s): got no error", wrong)
					}
				}
				if _, _, err := n.Body(t.Context(), "another", key); err == nil {
					t.Error("Body in another App: got no error")
				}
				time.Sleep(10 * time.Minute)
				n.wantBody(d, key, "")
				if m, err := n.Message(t.Context(), app, id, ""); err != nil || m.Fetched == nil || *m.Fetched != 2 {
					t.Errorf("receipt: got %+v, %v, want 2 fetches", m, err)
				}
				if got := other.take(); got != nil {
					t.Errorf("subscriber of $pull/#: got %q, want nothing", got)
				}
			})
		})
	}
}

// TestPullOtherTopics leaves a topic to its subscribers if it has no key behind $pull/.
func TestPullOtherTopics(t *testing.T) {
	inBubble(t, func(t *testing.T, n *node) {
		defer n.stop()
		d, other := n.connect("d", false), n.connect("other", false, "$pull/#")
		defer crowd{d, other}.leave()
		for _, name := range []string{"$pull/", "$pull/orders", "$pull/" + strings.Repeat("A/", 26)} {
			d.publish(name)
			if got, answers := other.take(), d.take(); len(got) != 1 || len(answers) != 0 {
				t.Errorf("%s: got %d messages and %d answers, want one and none", name, len(got), len(answers))
			}
		}
	})
}

// TestPullKeyNotShown keeps the secret out of traces and refusals, which those may see who may see no payloads.
func TestPullKeyNotShown(t *testing.T) {
	inBubble(t, func(t *testing.T, n *node) {
		defer n.stop()
		d := n.connect("d", false)
		defer d.leave()
		id := n.push(`{"to":{"device":"d"},"payload":"map","mode":"pull"}`).ID
		key, shown := d.doorbell(t), make(chan string, 100)
		n.broker.Trace(broker.SessionKey{App: app, ClientID: "d"}, func(e broker.TraceEvent) { shown <- e.Topic })
		n.wantBody(d, key, "map")
		refusals := refusal.New(refusal.Config{})
		refusals.Watch(app, "d", func(r refusal.Refusal) { shown <- r.Topic })
		refusals.Tell(refusal.Refusal{App: app, ClientID: "d", Topic: "$pull/" + key})
		for _, event := range []string{"published", "stored", "sent", "acknowledged", "refused"} {
			if got, want := <-shown, "$pull/"+id+"…"; got != want {
				t.Errorf("%s: got the topic %s, want %s", event, got, want)
			}
		}
	})
}

func TestPullWithdrawn(t *testing.T) {
	inBubble(t, func(t *testing.T, n *node) {
		defer n.stop()
		d := n.connect("d", false)
		defer d.leave()
		id := n.push(`{"to":{"device":"d"},"payload":"map","mode":"pull"}`).ID
		key := d.doorbell(t)
		if _, err := n.Withdraw(t.Context(), app, id); err != nil {
			t.Fatalf("Withdraw: got %v, want nil", err)
		}
		n.wantBody(d, key, "")
	})
}

// noBodies is a Store that refuses to write bodies, and reads none before goOn is closed.
type noBodies struct {
	broker.ValueStore
	goOn chan struct{}
}

func (st noBodies) SetValue(app, key string, value []byte, until time.Time, c broker.Commit) {
	if strings.HasPrefix(key, "p/") && value != nil {
		go c.Committed(broker.ErrStoreFull)
		return
	}
	st.ValueStore.SetValue(app, key, value, until, c)
}

func (st noBodies) LoadValue(app, key string, done func([]byte, error)) {
	go func() {
		<-st.goOn
		st.ValueStore.LoadValue(app, key, done)
	}()
}

// TestPullBadDisk rings no doorbell without a body, and lets no client fill the queue of requests.
func TestPullBadDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := noBodies{memory.New(), make(chan struct{})}
		n := startNode(t, disk)
		defer n.stop()
		greedy, modest := n.connect("greedy", true), n.connect("modest", false)
		defer crowd{greedy, modest}.leave()
		if _, f := n.try(`{"to":{"device":"modest"},"payload":"map","mode":"pull"}`, 0); f == nil || modest.take() != nil {
			t.Errorf("push: got %v, want a fault and no doorbell", f)
		}
		request := &broker.Message{TopicName: "$pull/" + strings.Repeat("0", 52)}
		results := make(fetchResults, 1000)
		for range cap(results) {
			n.Fetch(n.broker.App(app), "greedy", strings.Repeat("0", 52), request, results)
		}
		if len(results) == 0 || <-results != broker.QuotaExceeded {
			t.Error("got none of 1000 requests refused, want some")
		}
		modest.publish(request.TopicName)
		close(disk.goOn)
		if got := modest.take(); len(got) != 1 {
			t.Errorf("another client: got %q, want an answer", got)
		}
	})
}

type fetchResults chan broker.Result

func (c fetchResults) Published(r broker.Result) { c <- r }

// TestPriority keeps the priority of a push in a mailbox, in the schedule and in a job.
func TestPriority(t *testing.T) {
	inBubble(t, func(t *testing.T, n *node) {
		n.push(`{"to":{"device":"d"},"payload":"normal","priority":"normal"}`)
		n.push(`{"to":{"device":"d"},"payload":"old","priority":"high","collapse_key":"k"}`)
		n.push(`{"to":{"device":"d"},"payload":"expires","priority":"high","ttl":1}`)
		id := n.push(`{"to":{"device":"d"},"payload":"now","priority":"high","collapse_key":"k"}`).ID
		n.push(`{"to":{"devices":["c","d"]},"payload":"job","priority":"high","rate":1}`)
		n.push(`{"to":{"device":"d"},"payload":"later","priority":"high","not_before":"2000-01-01T00:00:30Z"}`)
		n = n.restart()
		defer n.stop()
		time.Sleep(time.Minute)
		d := n.connect("d", false)
		defer d.leave()
		if got, want := d.take(), []string{"now", "job", "later", "normal"}; !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
		n.want(id, "d acknowledged")
		for body, field := range map[string]string{
			`{"device":"d"},"priority":"top"`: "priority", `{"device":"d"},"priority":"high","qos":2`: "priority", `{"topic":"t"},"priority":"high"`: "priority",
			`{"device":"d"},"mode":"poll"`: "mode", `{"topic":"t"},"mode":"pull","retain":true`: "mode",
		} {
			if _, f := n.try(`{"payload":"x","to":`+body+`}`, 0); f == nil || f.Code != push.Wrong || f.Field != field {
				t.Errorf("%s: got %v, want a fault of %s", body, f, field)
			}
		}
	})
}

// The body of a job expires only when the job ends. Without a job it would stay forever.
func TestBodyOfAJobIsNotStoredAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := &disk{Store: memory.New(), slow: make(chan struct{})}
		n := startNode(t, d)
		defer n.stop()
		go func() {
			if _, f := n.try(`{"to":{"devices":["a","b"]},"payload":"x","mode":"pull","rate":1}`, 0); f != nil {
				t.Errorf("got %v, want no error", f)
			}
		}()
		synctest.Wait() // the first writes are on disk, and the node could die now
		for _, prefix := range []string{"p/", "j/"} {
			d.LoadValues(app, prefix, "", 1, func(vs []broker.Value, _ bool, _ error) {
				if len(vs) == 0 {
					t.Errorf("got no key with %s, want the body and the job", prefix)
				}
			})
		}
		close(d.slow)
		synctest.Wait()
	})
}
