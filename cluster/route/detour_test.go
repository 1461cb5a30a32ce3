package route

import (
	"fmt"
	"slices"
	"testing"

	"github.com/holdfast-mqtt/holdfast/broker"
)

const testGroup = "$share/g/t"

func (c *client) unsubscribe(filter string) {
	c.t.Helper()
	if _, _, err := c.Session.Unsubscribe(c.sc, c.Epoch, []string{filter}, nil); err != nil {
		c.t.Fatal(err)
	}
}

// sendOnce publishes "x" with QoS 2, or repeats that.
func (c *client) sendOnce(dup bool) outcome {
	return c.send(broker.Publish{Message: text("t", "x", 2, false), PacketID: 7, Dup: dup})
}

// desert makes a group with a member in shard 2, which is away, and one in shard n, which ends. The news of
// its end gets lost on the given way.
func (w *world) desert(n int, way string) {
	w.connect(2, "g").subscribe(testGroup).leave(3600)
	last := w.connect(n, "g").subscribe(testGroup)
	pass(tick)
	w.lose(way, true)
	last.leave(0)
}

func TestHandedOnMessageOutlivesItsLeaderOnce(t *testing.T) {
	for _, way := range []string{"1>2 messages", "2>1 messages"} {
		inWorld(t, func(w *world) {
			w.desert(1, "1>0 routes")
			w.lose(way, true)
			o := w.connect(0, "p").sendOnce(false)
			o.is(w.t, broker.Pending)
			w.replace(1)
			o.is(w.t, broker.Accepted)
			w.connect(2, "g").has("x")
		})
	}
}

func TestHandedOnMessageIsNotRepeatedToANewMember(t *testing.T) {
	for _, home := range []int{1, 3} {
		inWorld(t, func(w *world) {
			w.desert(1, "1>0 routes")
			w.lose("2>1 messages", true)
			o := w.connect(0, "p").sendOnce(false)
			o.is(w.t, broker.Pending)
			w.connect(home, "new").ask(testGroup, false)
			pass(tick)
			w.replace(1)
			o.is(w.t, broker.Accepted)
			w.connect(2, "g").has("x")
			w.connect(home, "new").has()
		})
	}
}

func TestHandedOnMessageComesOnceAfterARefusal(t *testing.T) {
	for _, full := range []int{1, 2} {
		inWorld(t, func(w *world) {
			w.connect(1, "s").subscribe("t").leave(3600)
			w.desert(1, "1>0 routes")
			p := w.connect(0, "p")
			w.stores[full].full.Store(true)
			p.sendOnce(false).is(w.t, broker.QuotaExceeded)
			p.Session.Conclude(7, broker.QuotaExceeded)
			w.stores[full].full.Store(false)
			p.sendOnce(true).is(w.t, broker.Accepted)
			w.connect(1, "s").has("x")
			w.connect(2, "g").has("x")
		})
	}
}

func TestNextMessageWithThePacketIDIsHandedOnToo(t *testing.T) {
	inWorld(t, func(w *world) {
		w.desert(1, "1>0 routes")
		p := w.connect(0, "p")
		p.sendOnce(false).is(w.t, broker.Accepted)
		p.Session.Conclude(7, broker.Accepted)
		p.Session.Release(p.Epoch, 7, nil)
		w.lose("0>1 messages", true)
		o := p.sendOnce(false)
		o.is(w.t, broker.Pending)
		w.replace(1)
		o.is(w.t, broker.Accepted)
		w.connect(2, "g").has("x", "x")
	})
}

func TestWillIsHandedOnFromAFullDisk(t *testing.T) {
	inWorld(t, func(w *world) {
		d := w.spoil()
		w.desert(0, "0>1 routes")
		d.full.Store(true)
		w.die(1, "p", text("t", "gone", 2, false))
		w.connect(2, "g").has("gone")
	})
}

// Shards 1 and 2 each believe that the other has a member, and pass the message to and fro.
func TestRepetitionGoesOnWhereTheHopsRanOut(t *testing.T) {
	inWorld(t, func(w *world) {
		w.connect(3, "g").subscribe(testGroup).leave(3600)
		one, two := w.connect(1, "g").subscribe(testGroup), w.connect(2, "g").subscribe(testGroup)
		pass(tick)
		cut := func(on bool) {
			for _, way := range []string{"1>0", "2>0", "1>2", "2>1"} {
				w.lose(way+" routes", on)
			}
		}
		cut(true)
		one.leave(0)
		two.leave(0)
		p := w.connect(0, "p")
		p.sendOnce(false).is(w.t, broker.QuotaExceeded)
		p.Session.Conclude(7, broker.QuotaExceeded)
		cut(false)
		pass(2 * lease)
		p.sendOnce(true).is(w.t, broker.Accepted)
		w.connect(3, "g").has("x")
	})
}

// crowd makes a client of shard 1 that has no space for another message, so that publishers wait for it.
func (w *world) crowd(prefix, filter string) *client {
	c := w.connect(1, prefix).subscribe(filter).subscribe(prefix)
	for {
		o := w.push(1, text(prefix, string(make([]byte, 1<<20)), 1, false))
		if pass(0); len(o) == 0 {
			return c
		}
	}
}

func TestMessageThatWaitedForTheLastMemberIsHandedOnOnce(t *testing.T) {
	inWorld(t, func(w *world) {
		last := w.crowd("g", testGroup)
		o := w.connect(0, "p").sendOnce(false)
		o.is(w.t, broker.Pending)
		s := w.connect(2, "g").subscribe(testGroup)
		w.lose("2>1 messages", true)
		last.leave(0)
		s.has("x")
		w.replace(1)
		o.is(w.t, broker.Accepted)
		s.has("x")
	})
}

func TestRepetitionSparesAGroupWhoseMemberLeftWithTheMessage(t *testing.T) {
	for _, waits := range []bool{false, true} {
		inWorld(t, func(w *world) {
			w.connect(1, "g").subscribe(testGroup).leave(3600)
			if waits { // after a change of leader, a message waits until the member's record is read
				w.depose(1)
				w.lead(1, 1)
				pass(lease)
			}
			w.crowd("slow", "t")
			o := w.connect(0, "p").sendOnce(false)
			o.is(w.t, broker.Pending)
			first, second := w.connect(1, "g"), w.connect(2, "g").subscribe(testGroup)
			first.has("x")
			first.unsubscribe(testGroup)
			w.replace(1)
			o.is(w.t, broker.Accepted)
			second.has()
		})
	}
}

func TestRepetitionSparesAGroupWhoseMemberTookTheMessageLate(t *testing.T) {
	inWorld(t, func(w *world) {
		first := w.crowd("g", testGroup)
		w.crowd("slow", "t")
		o := w.connect(0, "p").sendOnce(false)
		o.is(w.t, broker.Pending)
		for _, id := range first.ids {
			first.Session.Ack(first.sc, first.Epoch, id)
		}
		if !slices.Contains(first.received(), "x") {
			w.t.Fatal("the member has not got the message after it has made space")
		}
		second := w.connect(2, "g").subscribe(testGroup)
		first.unsubscribe(testGroup)
		w.replace(1)
		o.is(w.t, broker.Accepted)
		second.has()
	})
}

func TestMessageIsHandedOnOnceToEachOfManyGroups(t *testing.T) {
	inWorld(t, func(w *world) {
		const groups = 300 // more than are read at once
		last, s := w.connect(1, "g"), w.connect(2, "g")
		for i := range groups {
			filter := fmt.Sprint("$share/", i, "/t")
			last.subscribe(filter)
			s.subscribe(filter)
		}
		s.leave(3600)
		pass(tick)
		w.lose("1>0 routes", true)
		last.leave(0)
		w.lose("2>1 messages", true)
		o := w.connect(0, "p").sendOnce(false)
		o.is(w.t, broker.Pending)
		w.replace(1)
		o.is(w.t, broker.Accepted)
		if got := len(w.connect(2, "g").received()); got != groups {
			w.t.Errorf("got %d messages, want %d", got, groups)
		}
	})
}

func TestGroupGetsTheRepetitionOfWhatItsMemberCouldNotStore(t *testing.T) {
	inWorld(t, func(w *world) {
		w.connect(1, "s").subscribe("t").leave(3600)
		w.connect(1, "g").subscribe(testGroup).leave(3600)
		p := w.connect(0, "p")
		w.stores[1].failing.Store(true)
		p.sendOnce(false).is(w.t, broker.QuotaExceeded)
		p.Session.Conclude(7, broker.QuotaExceeded)
		w.stores[1].failing.Store(false)
		p.sendOnce(true).is(w.t, broker.Accepted)
		w.connect(1, "s").has("x")
		w.connect(1, "g").has("x")
	})
}

// One member has the message through a subscription of its own, while the group's copy waits for another.
func TestGroupGetsTheRepetitionOfWhatAMemberHasForItself(t *testing.T) {
	inWorld(t, func(w *world) {
		w.connect(1, "both").subscribe("t").subscribe(testGroup).leave(3600)
		slow := w.crowd("g", testGroup)
		o := w.connect(0, "p").sendOnce(false)
		o.is(w.t, broker.Pending)
		slow.unsubscribe(testGroup)
		w.replace(1)
		o.is(w.t, broker.Accepted)
		w.connect(1, "both").has("x", "x")
	})
}

func TestMessageThatFoundNoMemberIsRepeatedToANewOne(t *testing.T) {
	inWorld(t, func(w *world) {
		w.crowd("slow", "t")
		m := w.connect(1, "g").subscribe(testGroup)
		w.lose("1>0 routes", true)
		m.unsubscribe(testGroup)
		pass(tick)
		o := w.connect(0, "p").sendOnce(false)
		o.is(w.t, broker.Pending)
		m.ask(testGroup, false)
		pass(tick)
		w.replace(1)
		o.is(w.t, broker.Accepted)
		w.connect(1, "g").has("x")
	})
}
