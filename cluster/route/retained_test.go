package route

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/broker/topic"
)

// withRetained is an outcome that waits for the first retained messages.
type withRetained struct{ outcome }

func (withRetained) AwaitsRetained() {}

// askAll subscribes as the MQTT front does, but leaves it to the caller to call Retained.
func (c *client) askAll(filters ...string) outcome {
	o := make(outcome, 1)
	var subs []broker.Subscribe
	for _, f := range filters {
		subs = append(subs, broker.Subscribe{TopicFilter: f, Options: topic.NewOptions(0, false, false, 0)})
	}
	if _, _, err := c.Session.Subscribe(c.sc, c.Epoch, subs, withRetained{o}); err != nil {
		c.t.Fatal(err)
	}
	return o
}

func (c *client) retain(name, payload string) {
	c.t.Helper()
	o := c.send(broker.Publish{Message: text(name, payload, 1, true)})
	if synctest.Wait(); len(o) == 0 || !(<-o).OK() {
		c.t.Fatalf("%s is not retained", name)
	}
}

func TestRetainedMessagesAreAtHandAfterSubscribe(t *testing.T) {
	inWorld(t, func(w *world) {
		p, s := w.connect(0, "p"), w.connect(1, "s")
		filters, want := []string{"r/#"}, []string{"0", "1", "2", "3", "4", "5", "6", "7"}
		for _, n := range want {
			p.retain("r/"+n, n)
		}
		for i := range 200 { // more than are asked for at once
			filters, want = append(filters, fmt.Sprint("e", i)), append(want, fmt.Sprint("e", i))
			p.retain(filters[i+1], filters[i+1])
		}
		s.askAll(filters...).is(w.t, broker.Accepted)
		s.has()
		for n := range testShards { // none is asked any more
			if n != 1 {
				w.depose(n)
			}
		}
		for range len(filters) { // a front calls Resume after Yield
			s.Session.Retained(s.sc, s.Epoch)
		}
		s.has(want...)
	})
}

func TestLargeRetainedMessagesWaitForTheirTurn(t *testing.T) {
	inWorld(t, func(w *world) {
		p, s := w.connect(0, "p"), w.connect(1, "s")
		var filters, want []string
		for i := range 4 {
			filters, want = append(filters, fmt.Sprint("e/", i)), append(want, fmt.Sprint(i, strings.Repeat(".", 2*pageBytes)))
			p.retain(filters[i], want[i])
		}
		s.askAll(append(filters, "e/+")...).is(w.t, broker.Accepted)
		s.Session.Retained(s.sc, s.Epoch)
		got := s.received()
		slices.Sort(got)
		if want = slices.Sorted(slices.Values(slices.Concat(want, want))); !slices.Equal(got, want) {
			t.Errorf("got %.3q, want %.3q", got, want)
		}
	})
}

func TestRetainedMessagesOfAShardThatIsDownComeLater(t *testing.T) {
	inWorld(t, func(w *world) {
		p, s := w.connect(0, "p"), w.connect(2, "s")
		here, away, overtaken := nameIn(0, "r/"), nameIn(1, "r/a"), nameIn(1, "r/b")
		p.retain(here, "here")
		p.retain(away, "away")
		p.retain(overtaken, "old")
		w.connect(2, "other").subscribe("r/#").subscribe(here) // so the routes are known already
		w.depose(1)
		s.askAll("r/#", here).is(w.t, broker.Accepted)
		s.Session.Retained(s.sc, s.Epoch)
		s.has("here", "here")
		p.publish(overtaken, "new").is(w.t, broker.Accepted)
		pass(time.Minute)
		w.lead(1, 0)
		pass(5 * time.Second)
		s.has("here", "here", "new", "away")
	})
}

// The message is retained, but its live copy cannot reach the subscriber's shard until after the query.
func TestRetainedMessageDoesNotComeBesideItsLiveCopy(t *testing.T) {
	inWorld(t, func(w *world) {
		name, behind := nameIn(1, "t"), nameIn(3, "u")
		p, s := w.connect(0, "p"), w.connect(2, "s")
		w.connect(2, "other").subscribe(name)
		w.depose(3)
		p.send(broker.Publish{Message: text(behind, "first", 1, true)})
		p.send(broker.Publish{Message: text(name, "once", 2, true), PacketID: 1})
		synctest.Wait()
		s.subscribe(name).has()
		w.lead(3, 0)
		pass(time.Second)
		s.has("once")
	})
}

func TestFlushFollowsEarlierMessages(t *testing.T) {
	inWorld(t, func(w *world) {
		name := nameIn(1, "t")
		p := w.connect(0, "p").subscribe(name)
		w.depose(1)
		p.send(broker.Publish{Message: text(name, "x", 0, true)})
		flushed := make(outcome, 1)
		p.Session.Flush(func() { flushed <- broker.Accepted })
		flushed.is(w.t, broker.Pending)
		w.lead(1, 1)
		pass(time.Second)
		flushed.is(w.t, broker.Accepted)
		p.has("x")
	})
}
