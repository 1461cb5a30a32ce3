package route

import (
	"fmt"
	"strings"
	"testing"

	"github.com/holdfast-mqtt/holdfast/broker"
)

// pipelined sends messages as a front does whose client waits for no answer.
type pipelined struct {
	*client
	broker.Pipeline
}

func (c *client) pipelined(stops bool) *pipelined {
	return &pipelined{c, broker.Pipeline{ID: c.Epoch, Stops: stops}}
}

func (p *pipelined) next(m *broker.Message) outcome {
	publish := broker.Publish{Message: m, Pipeline: p.Pipeline}
	if m.QoS == 2 {
		publish.PacketID = broker.PacketID(p.Number + 1)
	}
	if m.QoS > 0 {
		p.Number++
	}
	return p.send(publish)
}

// answered records that the client has got all answers.
func (p *pipelined) answered() { p.Oldest = p.Number }

func TestWhatWaitsForALostShardIsRefusedTogether(t *testing.T) {
	retainedThere := nameIn(1, "r")
	for what, first := range map[string]*broker.Message{
		"QoS 1": text("t", "1", 1, false), "QoS 2": text("t", "1", 2, false), "retained": text(retainedThere, "1", 1, true),
	} {
		t.Run(what, func(t *testing.T) {
			inWorld(t, func(w *world) {
				w.connect(1, "s").subscribe("t").subscribe("u").subscribe(retainedThere)
				p := w.connect(0, "p").pipelined(false)
				w.depose(1)
				waiting := []outcome{p.next(first)}
				pass(patience / 2)
				waiting = append(waiting, p.next(text("u", "2", 1, false)), p.next(text("t", "3", 2, false)))
				p = w.connect(0, "p").pipelined(false) // the client has lost patience
				waiting = append(waiting, p.next(text("t", "4", 1, false)), p.next(text(retainedThere, "5", 1, true)))
				other := w.connect(0, "q").publish("t", "other")
				pass(patience/2 + tick)
				waiting = append(waiting, p.next(text("t", "6", 1, false))) // before the front has heard of it
				w.lead(1, 1)
				for _, o := range waiting {
					o.is(t, broker.StoreFailed)
				}
				other.is(t, broker.Accepted)
				p.answered()
				p.next(text("t", "1", 1, false)).after(tick).is(t, broker.Accepted)
				w.connect(1, "s").has("other", "1")
			})
		})
	}
}

func TestWhatWaitsForTheTableIsRefusedTogether(t *testing.T) {
	inWorld(t, func(w *world) {
		s, p := w.connect(1, "s").subscribe("t"), w.connect(0, "p")
		w.split(0)
		pass(lease)
		first := p.publish("t", "1")
		pass(patience / 2)
		second := p.publish("t", "2")
		first.after(patience/2+tick).is(w.t, broker.StoreFailed)
		w.split()
		second.after(silence).is(w.t, broker.StoreFailed)
		s.has()
	})
}

func TestNothingOvertakesWhatDidNotFitIntoALane(t *testing.T) {
	inWorld(t, func(w *world) {
		inbox, large := "inbox/"+nameIn(1, "s"), strings.Repeat("x", maxLane/2)
		p := w.connect(0, "p").pipelined(false)
		w.depose(1)
		p.next(text(inbox, large, 1, false)).is(w.t, broker.Pending)
		p.next(text(inbox, large, 1, false)).is(w.t, broker.QuotaExceeded)
		p.next(text(inbox, "small", 1, false)).is(w.t, broker.QuotaExceeded)
		p.next(text("inbox/"+nameIn(1, "other"), "small", 1, false)).is(w.t, broker.Pending)
	})
}

// The refusal does not reach the publisher's shard before the next messages have left.
func TestShardRefusesWhatFollowsItsRefusal(t *testing.T) {
	for _, stops := range []bool{false, true} {
		t.Run(fmt.Sprint("stops=", stops), func(t *testing.T) {
			inWorld(t, func(w *world) {
				w.connect(1, "s").subscribe("t").subscribe("u").leave(3600)
				p := w.connect(0, "p").pipelined(stops)
				w.lose("1>0 messages", true)
				w.stores[1].full.Store(true)
				p.next(text("t", "1", 1, false)).is(t, broker.Pending)
				w.stores[1].full.Store(false)
				p.next(text("t", "2", 1, false))
				p.next(text("t", "3", 2, false))
				p.next(text("u", "other name", 1, false))
				w.connect(0, "q").publish("t", "other client").is(t, broker.Pending)
				p.answered()
				p.next(text("t", "1", 1, false)).is(t, broker.Pending)
				if s := w.connect(1, "s"); stops {
					s.has("other client", "1")
				} else {
					s.has("other name", "other client", "1")
				}
			})
		})
	}
}

// The next leader knows nothing of the refusal.
func TestWhatFollowsARefusalIsNotSentAgain(t *testing.T) {
	inWorld(t, func(w *world) {
		w.connect(1, "s").subscribe("t").leave(3600)
		w.connect(2, "s").subscribe("t").leave(3600)
		p := w.connect(0, "p").pipelined(false)
		w.lose("0>1 messages", true)
		w.stores[2].full.Store(true)
		w.depose(2)
		first, second := p.next(text("t", "1", 1, false)), p.next(text("t", "2", 1, false))
		w.lead(2, 2)
		pass(tick)
		w.depose(1)
		w.lead(1, 2)
		first.is(w.t, broker.QuotaExceeded)
		second.is(w.t, broker.QuotaExceeded)
		w.connect(1, "s").has("1")
	})
}

func TestWhatWaitsToBeRetainedInALostShardDelaysOnlyItsTopic(t *testing.T) {
	inWorld(t, func(w *world) {
		status, state := nameIn(1, "status"), nameIn(1, "state")
		s := w.connect(2, "s").subscribe("#")
		w.depose(1)
		w.die(0, "p", text(status, "gone", 1, true))
		p := w.connect(0, "p")
		pass(patience / 2)
		o := p.publish("t", "1")
		o.is(w.t, broker.Pending)
		o.after(patience/2+tick).is(w.t, broker.Accepted)

		first, second := p.send(broker.Publish{Message: text(state, "a", 1, true)}), p.publish(state, "b")
		p.publish("t", "2").is(w.t, broker.Accepted)
		s.has("1", "2")
		first.after(patience+tick).is(w.t, broker.StoreFailed)
		second.is(w.t, broker.StoreFailed)
		o = p.publish(status, "back")
		w.lead(1, 1)
		o.is(w.t, broker.Accepted)
		s.has("1", "2", "gone", "back")
	})
}

func TestRefusalsEnd(t *testing.T) {
	at := func(id, number, oldest uint64) place {
		return placeOf(broker.Pipeline{ID: id, Number: number, Oldest: oldest}, text("t", "", 1, false))
	}
	var rs refusals
	check := func(what string, p place, want broker.Result) {
		t.Helper()
		if got := rs.check(p); got != want {
			t.Errorf("%s: got result %d, want %d", what, got, want)
		}
	}
	rs.add(at(1, 5, 3), broker.QuotaExceeded)
	rs.add(at(1, 6, 3), broker.QuotaExceeded)
	check("before it", at(1, 4, 3), broker.Accepted)
	check("behind it", at(1, 7, 5), broker.QuotaExceeded)
	check("only behind one that followed it", at(1, 8, 6), broker.Accepted)
	rs.age(keepRefusals)
	check("a while later", at(1, 7, 5), broker.QuotaExceeded)
	rs.age(2 * keepRefusals)
	check("much later", at(1, 7, 5), broker.Accepted)
	for id := range uint64(3 * maxRefusals) {
		rs.add(at(id+1, 0, 0), broker.StoreFailed)
	}
	if got := len(rs.newer) + len(rs.older); got > 2*maxRefusals {
		t.Errorf("got %d refusals, want at most %d", got, 2*maxRefusals)
	}
}
