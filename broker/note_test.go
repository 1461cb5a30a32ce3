package broker_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/storage/memory"
)

// noWaking is a Store that never answers when a Session is to wake.
type noWaking struct{ *memory.Store }

func (noWaking) LoadSession(broker.SessionKey, func(*broker.SessionRecord, error)) {}

// A Note lists the log as mailbox 0, which is also the mailbox of a Session that has none.
func TestRepeatedBroadcastReachesAGroupWithATransientMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		broadcast := func(r *testBroker) {
			n := &broker.Note{Key: "k", Ticket: 1, Keep: time.Hour}
			r.LoadNote(n, func(error) {})
			m := &broker.Message{TopicName: "broadcast/" + broker.DefaultApp, Payload: []byte("1"), QoS: 1}
			r.Send(&broker.Publish{App: r.app, Message: m, Local: true, Note: n, Deferrer: new(publication)})
			synctest.Wait()
		}
		disk := memory.New()
		restored(t, disk).connect(t, "away", expiry(never)).subscribe("$share/g/broadcast/#", 1)
		broadcast(restored(t, noWaking{disk}))

		r := restored(t, disk)
		transient := r.connect(t, "transient")
		transient.subscribe("$share/g/broadcast/#", 1)
		broadcast(r)
		wantPayloads(t, "the group", transient.link.take(), 1, 1)
	})
}
