package route

import (
	"fmt"
	"testing"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker"
)

// replace gives shard n a new leader at node 2.
func (w *world) replace(n int) {
	w.depose(n)
	w.lead(n, 2)
	pass(2 * lease)
}

// wantNothingToSend checks that shard n keeps no messages for other shards.
func (w *world) wantNothingToSend(n int) {
	w.t.Helper()
	w.stores[n].LoadValues("", "send:", "", 10, func(vs []broker.Value, _ bool, err error) {
		if len(vs) > 0 || err != nil {
			w.t.Errorf("shard %d keeps %q, %v, want nothing", n, vs, err)
		}
	})
}

// absentMember makes a member of a group in shard 0, which gets n messages while it is away. Its Session
// ends a second later.
func (w *world) absentMember(n int, qos broker.QoS) (sent []string) {
	w.connect(0, "g").subscribe("$share/g/t").leave(1)
	for i := range n {
		sent = append(sent, fmt.Sprint(i))
		w.push(0, text("t", sent[i], qos, false)).is(w.t, broker.Accepted)
	}
	return sent
}

// losses are the ways in which a message from shard 0 to shard 1 can stay without an answer.
var losses = []struct {
	way string
	qos broker.QoS
}{{"0>1 messages", 1}, {"0>1 messages", 2}, {"1>0 messages", 2}} // QoS 1 whose answer is lost comes twice

func TestLeftoversOutliveTheirLeader(t *testing.T) {
	for _, loss := range losses {
		inWorld(t, func(w *world) {
			sent := w.absentMember(20, loss.qos)
			s := w.connect(1, "g").subscribe("$share/g/t")
			w.lose(loss.way, true)
			pass(2 * time.Second)
			w.replace(0)
			s.has(sent...)
			w.wantNothingToSend(0)
		})
	}
}

func TestWillOutlivesItsLeader(t *testing.T) {
	for _, loss := range losses {
		inWorld(t, func(w *world) {
			s := w.connect(1, "s").subscribe("t")
			w.lose(loss.way, true)
			w.die(0, "p", text("t", "gone", loss.qos, false))
			w.replace(0)
			s.has("gone")
			w.wantNothingToSend(0)
		})
	}
}

func TestLeftoversWaitForAShard(t *testing.T) {
	inWorld(t, func(w *world) {
		sent := w.absentMember(3, 1)
		w.connect(1, "g").subscribe("$share/g/t").leave(3600)
		w.depose(1)
		pass(lastChance + time.Minute)
		w.lead(1, 1)
		pass(2 * lease)
		w.connect(1, "g").has(sent...)
		w.wantNothingToSend(0)
	})
}

func TestLeftoversPreferAConnectedMember(t *testing.T) {
	inWorld(t, func(w *world) {
		sent := w.absentMember(4, 1)
		w.connect(0, "away").subscribe("$share/g/t").leave(3600)
		s := w.connect(1, "g").subscribe("$share/g/t")
		pass(2 * time.Second)
		s.has(sent...)
	})
}

func TestLeftoversEndWithTheirGroup(t *testing.T) {
	inWorld(t, func(w *world) {
		w.absentMember(4, 1)
		pass(2 * time.Second)
		w.wantNothingToSend(0)
	})
}
