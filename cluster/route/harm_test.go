package route

import (
	"strings"
	"testing"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker"
)

// die connects a client of shard n with a Will, and loses it.
func (w *world) die(n int, prefix string, will *broker.Message) {
	b := w.homes[n].broker
	c := &client{t: w.t, broker: b, sc: b.NewScratch(nil)}
	b.Connect(c.sc, &broker.Connect{App: b.App("a"), ClientID: nameIn(n, prefix), Link: c, Will: &broker.Will{Message: will}}, func(r broker.Connected) { c.Connected = r })
	pass(0)
	c.leave(0)
}

// push publishes as the server of shard n.
func (w *world) push(n int, m *broker.Message) outcome {
	b, o := w.homes[n].broker, make(outcome, 1)
	if r := b.Send(&broker.Publish{App: b.App("a"), Message: m, Deferrer: o}); r != broker.Pending {
		o <- r
	}
	return o
}

func TestWillOutlastsAFullDisk(t *testing.T) {
	for _, retain := range []bool{false, true} {
		for qos := broker.QoS(1); qos <= 2; qos++ {
			inWorld(t, func(w *world) {
				name := nameIn(1, "t")
				w.connect(1, "s").subscribe(name).leave(3600)
				w.connect(1, "z").subscribe(name).leave(3600)
				other := w.connect(2, "s").subscribe(name)
				w.stores[1].full.Store(true)
				w.die(0, "p", text(name, "gone", qos, retain))
				other.has("gone")
				w.stores[1].full.Store(false)
				pass(time.Minute)
				w.connect(1, "s").has("gone")
				other.has("gone")
				if retain {
					w.connect(3, "late").subscribe(name).has("gone")
				}
			})
		}
	}
}

// fillLane lets one client use up the way from shard 0 to shard 1, whose answers get lost.
func (w *world) fillLane() {
	w.lose("1>0 messages", true)
	hog, name := w.connect(0, "hog"), "inbox/"+nameIn(1, "slow")
	hog.publish(name, strings.Repeat("x", maxLane-parcelOverhead-100)).is(w.t, broker.Pending)
	hog.publish(name, "more").is(w.t, broker.QuotaExceeded)
}

func TestFullLaneTakesOtherPublishers(t *testing.T) {
	inWorld(t, func(w *world) {
		s := w.connect(1, "s").subscribe("t")
		w.fillLane()
		w.connect(0, "p").publish("t", "x").is(w.t, broker.Pending)
		s.has("x")
	})
}

func TestFullLaneTakesWhatNobodyRepeats(t *testing.T) {
	inWorld(t, func(w *world) {
		first := w.connect(0, "g").subscribe("$share/g/job")
		w.connect(0, "p").publish("job", "acknowledged").is(w.t, broker.Accepted)
		s := w.connect(1, "g").subscribe("$share/g/job").subscribe("t")
		w.fillLane()
		first.leave(0)
		s.has("acknowledged")
		w.die(0, "hog", text("t", "gone", 1, false))
		s.has("acknowledged", "gone")
	})
}

func TestHeldPushDelaysOnlyItsTopic(t *testing.T) {
	inWorld(t, func(w *world) {
		name := nameIn(1, "t")
		s := w.connect(2, "s").subscribe(name)
		w.depose(1)
		w.push(0, text(name, "1", 1, true)).is(w.t, broker.Pending)
		w.push(0, text(name, "2", 1, false)).is(w.t, broker.Pending)
		w.push(0, text("inbox/"+nameIn(2, "s"), "mail", 1, false)).is(w.t, broker.Accepted)
		w.lead(1, 1)
		s.has("mail", "1", "2")
	})
}

func TestGroupAvoidsAShardWithoutLeader(t *testing.T) {
	inWorld(t, func(w *world) {
		w.connect(1, "g").subscribe("$share/g/t")
		p, s := w.connect(0, "p"), w.connect(2, "g").subscribe("$share/g/t")
		w.depose(1)
		p.publish("t", "1").is(w.t, broker.Accepted)
		p.publish("t", "2").is(w.t, broker.Accepted)
		s.has("1", "2")
	})
}

// The Broker leaves it to its callers to check names, and other nodes end a link that brings a bad one.
func TestBadNameBreaksNoLink(t *testing.T) {
	inWorld(t, func(w *world) {
		w.connect(1, "s").subscribe("#")
		w.push(0, text("a+b", "x", 1, false)).is(w.t, broker.Rejected)
	})
}

func TestBadFilterBreaksNoLink(t *testing.T) {
	inWorld(t, func(w *world) {
		s := w.connect(1, "s").subscribe("t")
		s.ask("a+b", false)
		pass(2 * lease)
		w.connect(0, "p").publish("t", "x").is(w.t, broker.Accepted)
		s.has("x")
		if n := w.routers[1].counts.repeated.Load(); n > 0 {
			t.Errorf("%d queries were sent again, want none", n)
		}
	})
}

func TestGroupPrefersWaitingToAMemberThatIsAway(t *testing.T) {
	inWorld(t, func(w *world) {
		w.connect(1, "g").subscribe("$share/g/t")
		w.connect(2, "g").subscribe("$share/g/t").leave(3600)
		pass(tick)
		w.depose(1)
		p := w.connect(0, "p")
		p.publish("t", "1")
		p.publish("t", "2")
		w.lead(1, 1)
		w.connect(1, "g").has("1", "2")
	})
}

func TestLeftoverWaitsForSpace(t *testing.T) {
	inWorld(t, func(w *world) {
		first := w.connect(0, "g").subscribe("$share/g/t")
		w.connect(0, "p").publish("t", "acknowledged").is(w.t, broker.Accepted)
		s := w.connect(1, "g").subscribe("$share/g/t")
		w.homes[1].broker.SetAppLimits(func(string) broker.AppLimits { return broker.AppLimits{MaxQueuedBytes: 1} })
		first.leave(0)
		pass(time.Minute)
		w.homes[1].broker.SetAppLimits(nil)
		pass(time.Minute)
		s.has("acknowledged")
	})
}

func TestNewMemberGetsItsTurnsAtOnce(t *testing.T) {
	inWorld(t, func(w *world) {
		members := []*client{w.connect(1, "a"), w.connect(1, "b"), w.connect(1, "c"), w.connect(2, "a")}
		for _, m := range members {
			m.subscribe(testGroup)
		}
		p := w.connect(0, "p")
		for range members {
			p.publish("t", "x").is(w.t, broker.Accepted)
		}
		members[0].unsubscribe(testGroup)
		members[0].has("x")
		for range 3 {
			p.publish("t", "y").is(w.t, broker.Accepted)
		}
		for _, m := range members[1:] {
			m.has("x", "y")
		}
	})
}
