package route

import (
	"testing"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker"
)

// leadDeduplicating replaces the leader of shard n with one that takes messages to "t" only once.
func (w *world) leadDeduplicating(n, node int) {
	w.depose(n)
	w.lead(n, node)
	in := &w.homes[n].port.intake
	in.using.Lock()
	w.homes[n].port.Deduplicate(func(_, topicName string) bool { return topicName == "t" })
	in.using.Unlock()
}

func TestDeduplicatedMessageIsTakenOnce(t *testing.T) {
	inWorld(t, func(w *world) {
		w.leadDeduplicating(1, 1)
		pass(2 * lease)
		w.connect(1, "s").subscribe("t").subscribe("other").leave(3600)
		p := w.connect(0, "p")
		w.lose("1>0 messages", true)
		all := []outcome{p.publish("t", "same"), p.publish("t", "same"), p.publish("other", "twice")}
		pass(time.Second / 10)
		w.lose("0>2 messages", true) // until the next leader knows what to take once
		w.leadDeduplicating(1, 2)
		w.lose("0>2 messages", false)
		pass(2 * lease)
		for _, o := range all {
			o.is(t, broker.Accepted)
		}
		w.connect(1, "s").has("same", "same", "twice", "twice")
	})
}

func TestRepeatedWillIsTakenOnce(t *testing.T) {
	inWorld(t, func(w *world) {
		s := w.connect(1, "s").subscribe("t")
		w.lose("1>0 messages", true)
		w.die(0, "p", text("t", "gone", 1, false))
		w.replace(0)
		s.has("gone")
	})
}
