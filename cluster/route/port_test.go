package route

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker"
)

func TestMessagesReachAllShards(t *testing.T) {
	inWorld(t, func(w *world) {
		p := w.connect(0, "p")
		p.ask("t/1", true).is(w.t, broker.Accepted)
		near, exact, wide := w.connect(0, "s").subscribe("t/1"), w.connect(1, "s").subscribe("t/1"), w.connect(3, "s").subscribe("t/#")
		w.connect(2, "s").subscribe("broadcast/a").leave(3600)
		pass(time.Minute) // it sleeps, and has no route

		before := w.routers[0].counts.sent.Load()
		p.publish("t/1", "one").is(w.t, broker.Accepted)
		if got := w.routers[0].counts.sent.Load() - before; got != 2 {
			t.Errorf("three shards on two nodes got %d copies, want 2", got)
		}
		p.publish("t/2", "two").is(w.t, broker.Accepted)
		p.publish("u", "nobody").is(w.t, broker.NoSubscribers)
		p.publish("inbox/"+nameIn(2, "new"), "mail").is(w.t, broker.Accepted)
		p.publish("broadcast/a", "all").is(w.t, broker.Accepted)
		p.has()
		near.has("one")
		exact.has("one")
		wide.has("one", "two")
		w.connect(2, "new").has("mail")
		w.connect(2, "s").has("all")
	})
}

func TestSessionOnlyAtHome(t *testing.T) {
	inWorld(t, func(w *world) {
		b := w.homes[0].broker
		var err error
		b.Connect(b.NewScratch(nil), &broker.Connect{App: b.App("a"), ClientID: nameIn(1, "c")}, func(r broker.Connected) { err = r.Err })
		if !errors.Is(err, broker.ErrNotHome) {
			t.Errorf("got %v, want ErrNotHome", err)
		}
	})
}

func TestElectionDelaysOnlyItsShard(t *testing.T) {
	inWorld(t, func(w *world) {
		p, other := w.connect(0, "p"), w.connect(2, "s").subscribe("other")
		w.connect(1, "s").subscribe("t")
		w.depose(1)
		first, second := p.publish("t", "1"), p.publish("t", "2")
		pass(3 * time.Second)
		p.publish("other", "x").is(w.t, broker.Accepted)
		other.has("x")
		first.is(w.t, broker.Pending)
		w.lead(1, 2)
		first.is(w.t, broker.Accepted)
		second.is(w.t, broker.Accepted)
		w.connect(1, "s").has("1", "2")
	})
}

func TestRefusedMessageReachesEachShardOnce(t *testing.T) {
	for qos := broker.QoS(1); qos <= 2; qos++ {
		inWorld(t, func(w *world) {
			p, other := w.connect(0, "p"), w.connect(2, "s").subscribe("t")
			w.connect(1, "s").subscribe("t")
			w.depose(1)
			publish := broker.Publish{Message: text("t", "x", qos, false), PacketID: broker.PacketID(qos - 1)}
			o := p.send(publish)
			pass(patience + tick)
			o.is(w.t, broker.StoreFailed)
			p.Session.Conclude(1, broker.StoreFailed)
			w.lead(1, 1)
			pass(tick)
			publish.Dup = true
			p.send(publish).is(w.t, broker.Accepted)
			other.has("x")
			w.connect(1, "s").has("x")
		})
	}
}

// The answers get lost, and the publisher's shard, those of the subscribers, or all get new leaders.
func TestExactlyOnce(t *testing.T) {
	for _, moved := range [][]int{nil, {0}, {1, 2}, {0, 1, 2}} {
		inWorld(t, func(w *world) {
			w.connect(1, "s").subscribe("t").leave(3600)
			w.connect(1, "g").subscribe("$share/g/t").leave(3600)
			w.connect(2, "g").subscribe("$share/g/t").leave(3600)
			p := w.connect(0, "p")
			p.publish("t", "turn").is(w.t, broker.Accepted) // so that a new leader would pick the other member
			w.lose("1>0 messages", true)
			w.lose("2>0 messages", true)
			o := p.send(broker.Publish{Message: text("t", "x", 2, false), PacketID: 7})
			o.is(w.t, broker.Pending)
			w.lose("1>0 messages", false)
			w.lose("2>0 messages", false)
			for _, n := range moved {
				w.depose(n)
				w.lead(n, (n+1)%3)
			}
			if slices.Contains(moved, 0) {
				p = w.connect(0, "p")
				o = p.send(broker.Publish{Message: text("t", "x", 2, false), PacketID: 7, Dup: true})
			}
			pass(2 * silence)
			o.is(w.t, broker.Accepted)
			if got := append(w.connect(1, "g").received(), w.connect(2, "g").received()...); len(got) != 2 {
				t.Errorf("new leaders for %v: the group got %q, want each message once", moved, got)
			}

			p.Session.Conclude(7, broker.Accepted)
			p.Session.Release(p.Epoch, 7, nil)
			p.send(broker.Publish{Message: text("t", "x", 2, false), PacketID: 7, Dup: true}).is(w.t, broker.Accepted)
			w.connect(1, "s").has("turn", "x", "x") // after the release it is a new message
		})
	}
}

func TestRetained(t *testing.T) {
	inWorld(t, func(w *world) {
		p := w.connect(0, "p")
		var want []string
		for i := range 700 { // more than a page in each shard, some of them only in the Store
			want = append(want, fmt.Sprint(i, strings.Repeat(".", i%2*5000)))
			p.send(broker.Publish{Message: text(fmt.Sprint("r/", i), want[i], 1, true)}).is(w.t, broker.NoSubscribers)
		}
		p.send(broker.Publish{Message: text("r/0", "", 1, true)}).is(w.t, broker.NoSubscribers)
		w.depose(1)
		w.lead(1, 0)
		w.connect(2, "one").subscribe("r/8").has("8")
		got := w.connect(3, "all").subscribe("r/+").received()
		slices.Sort(got)
		if slices.Sort(want); !slices.Equal(got, want[1:]) {
			t.Errorf("got %d retained messages, want each of %d once", len(got), len(want)-1)
		}
		p.ask("r/#", true).is(w.t, broker.Accepted)
		p.has()
	})
}

func TestRetainedKeepsOrder(t *testing.T) {
	inWorld(t, func(w *world) {
		name := nameIn(1, "t")
		p, s := w.connect(0, "p"), w.connect(2, "s").subscribe("#")
		w.depose(1)
		p.send(broker.Publish{Message: text(name, "1", 1, true)})
		p.publish(name, "2")
		w.connect(0, "q").publish(name, "0").is(w.t, broker.Accepted) // others do not wait
		w.lead(1, 1)
		s.has("0", "1", "2")
	})
}

func TestRetainedPageIsSuperseded(t *testing.T) {
	inWorld(t, func(w *world) {
		name := nameIn(1, "t")
		w.lose("1>2 messages", true)
		s := w.connect(2, "s").subscribe(name)
		w.connect(0, "p").send(broker.Publish{Message: text(name, "new", 1, true)}).is(w.t, broker.Accepted)
		w.lose("1>2 messages", false)
		pass(2 * silence)
		s.has("new")
	})
}

func TestSharedSubscription(t *testing.T) {
	inWorld(t, func(w *world) {
		const filter = "$share/g/t/+"
		members := []*client{w.connect(1, "a").subscribe(filter), w.connect(1, "b").subscribe(filter), w.connect(2, "a").subscribe(filter)}
		w.connect(3, "away").subscribe(filter).leave(3600)
		pass(tick)
		p := w.connect(0, "p")
		for range 6 {
			p.publish("t/1", "x").is(w.t, broker.Accepted)
		}
		for _, m := range members {
			m.has("x", "x")
		}

		w.lose("2>0 routes", true) // the publisher's node does not hear that the member leaves
		members[2].leave(0)
		for range 6 {
			p.publish("t/1", "x").is(w.t, broker.Accepted)
		}
		if got := len(members[0].received()) + len(members[1].received()); got != 12 {
			t.Errorf("the other members got %d messages, want all 12", got)
		}
	})
}

func TestSubscribeWaitsForTheLeaseOfACutNode(t *testing.T) {
	inWorld(t, func(w *world) {
		p, s := w.connect(0, "p"), w.connect(1, "s")
		w.lose("1>0 routes", true)
		o := s.ask("$share/g/t", false)
		pass(lease)
		o.is(w.t, broker.Pending)
		pass(time.Second)
		o.is(w.t, broker.Accepted)
		o = p.publish("t", "x")
		o.is(w.t, broker.Pending)
		w.lose("1>0 routes", false)
		pass(2 * time.Second)
		o.is(w.t, broker.Accepted)
		s.has("x")
	})
}

func TestFullLaneHarmsNoOther(t *testing.T) {
	inWorld(t, func(w *world) {
		p, large := w.connect(0, "p"), strings.Repeat("x", maxLane/2)
		w.depose(1)
		p.publish("inbox/"+nameIn(1, "s"), large).is(w.t, broker.Pending)
		p.publish("inbox/"+nameIn(1, "s"), large).is(w.t, broker.QuotaExceeded)
		p.publish("inbox/"+nameIn(2, "s"), large).is(w.t, broker.Accepted)
	})
}

func TestLyingPeerHarmsOnlyItself(t *testing.T) {
	inWorld(t, func(w *world) {
		s := w.connect(1, "s").subscribe("t")
		for what, frame := range map[string]string{
			"no length":      "\x00\x00\x00\x00",
			"huge length":    "\xff\xff\xff\xff",
			"no such shard":  "\x00\x00\x00\x04\x09\x40\x01\x01",
			"endless string": "\x00\x00\x00\x0b\x09\x00\x01\x01\x00\x00\x00\x00\xff\xff\x7f",
		} {
			c, err := pipes{w, "liar"}.Dial(w.t.Context(), "1", serviceMessages)
			if err != nil {
				t.Fatal(err)
			}
			began := time.Now()
			_, _ = c.Write([]byte(frame))
			if _, err := c.Read(make([]byte, 1)); err == nil || time.Since(began) > 0 {
				t.Errorf("%s: got %v after %v, want the connection closed at once", what, err, time.Since(began))
			}
		}
		w.connect(0, "p").publish("t", "x").is(w.t, broker.Accepted)
		s.has("x")
	})
}

// slowTap takes as long over each message as a fan-out to very many Sessions may.
type slowTap struct{}

func (slowTap) Passes(*broker.App, *broker.Message) { <-time.After(3 * silence) }

func TestLongFanOutKeepsTheLink(t *testing.T) {
	inWorld(t, func(w *world) {
		s := w.connect(1, "s").subscribe("t")
		w.homes[1].broker.Tap("t", slowTap{})
		o := w.connect(0, "p").publish("t", "x")
		pass(10 * silence)
		o.is(w.t, broker.Accepted)
		s.has("x")
	})
}

// After a change of leader, both copies wait until the Session's record is read.
func TestWaitingMessageComesForEachSubscription(t *testing.T) {
	for _, other := range []string{"t", "$share/other/t"} {
		inWorld(t, func(w *world) {
			w.connect(1, "g").subscribe(testGroup).subscribe(other).leave(3600)
			w.depose(1)
			w.lead(1, 1)
			pass(lease)
			w.connect(0, "p").sendOnce(false).is(w.t, broker.Accepted)
			w.connect(1, "g").has("x", "x")
		})
	}
}

func TestFullSessionGetsAMessageForEachSubscription(t *testing.T) {
	inWorld(t, func(w *world) {
		c := w.crowd("g", testGroup).subscribe("t")
		o := w.connect(0, "p").sendOnce(false)
		o.is(w.t, broker.Pending)
		for _, id := range c.ids {
			c.Session.Ack(c.sc, c.Epoch, id)
		}
		o.is(w.t, broker.Accepted)
		if got := len(slices.DeleteFunc(c.received(), func(s string) bool { return s != "x" })); got != 2 {
			w.t.Errorf("got %d copies, want 2", got)
		}
	})
}
