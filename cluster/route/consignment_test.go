package route

import (
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/cluster/shard"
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

// badValues is a disk that can be too full for values.
type badValues struct {
	*disk
	full atomic.Bool
}

func (d *badValues) SetValue(app, key string, value []byte, until time.Time, c broker.Commit) {
	if value == nil || !d.full.Load() {
		d.disk.SetValue(app, key, value, until, c)
	} else if c != nil {
		go c.Committed(broker.ErrStoreFull)
	}
}

// spoil gives shard 0, which must be empty, a leader with such a disk.
func (w *world) spoil() *badValues {
	w.depose(0)
	w.terms++
	h, d := new(testHome), &badValues{disk: w.stores[0]}
	h.port = w.routers[0].Open(shard.Tenure{Term: w.terms, Holds: func() bool { return !h.lost.Load() }})
	h.broker = broker.New(broker.Config{Store: d, Router: h.port})
	h.port.Serve(h.broker)
	w.homes[0] = h
	pass(time.Second)
	return d
}

func TestTicketThatTheDiskRefusesBringsNoDuplicate(t *testing.T) {
	inWorld(t, func(w *world) {
		d := w.spoil()
		s := w.connect(1, "s").subscribe("t")
		w.depose(2)
		pass(2 * lease) // the Will is stored, and gets its ticket when the table is fresh again
		w.die(0, "p", text("t", "gone", 2, false))
		d.full.Store(true)
		w.lose("1>0 messages", true)
		w.lead(2, 2)
		pass(time.Second)
		s.has("gone")
		w.replace(0)
		s.has("gone")
	})
}

func TestRepeatedWillDoesNotReplaceWhatItsClientRetainedSince(t *testing.T) {
	inWorld(t, func(w *world) {
		name := nameIn(2, "t")
		w.connect(1, "s").subscribe(name)
		w.lose("1>0 messages", true)
		w.die(0, "p", text(name, "offline", 1, true))
		w.connect(0, "p").send(broker.Publish{Message: text(name, "online", 0, true)}).is(t, broker.Accepted)
		w.replace(0)
		w.connect(2, "late").subscribe(name).has("online")
	})
}
