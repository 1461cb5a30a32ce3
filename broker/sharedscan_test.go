package broker_test

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/storage/memory"
)

// onePage is a Store that reads only the first page of a mailbox. It answers for further ones with err, or
// never if that is nil.
type onePage struct {
	*memory.Store
	err error
}

func (st onePage) Load(mb broker.Mailbox, after uint64, limit, maxBytes int, done func([]broker.Entry, bool, error)) {
	st.Store.Load(mb, after, limit, maxBytes, func(es []broker.Entry, more bool, err error) {
		if len(es) == 0 || string(es[0].Message.Payload) == "1" {
			done(es, more, err)
		} else if st.err != nil {
			done(nil, false, st.err)
		}
	})
}

// leftover is more messages than a scan reads at once.
const leftover = 200

// leaveToGroup makes two members that are away. "a" expires in a minute, and has all messages of the group and some
// for its device.
func leaveToGroup(t *testing.T, st broker.Store, mail int) *testBroker {
	r := newTestBroker(t, broker.Config{Store: st})
	a, b, p := r.connect(t, "a", expiry(60)), r.connect(t, "b", expiry(never)), r.connect(t, "p")
	a.subscribe("$share/g/t", 1)
	a.detach()
	p.publishAll("t", 1, 1, leftover, broker.Accepted)
	p.publishAll("inbox/a", 1, 1, mail, broker.Accepted)
	b.subscribe("$share/g/t", 1)
	b.detach()
	return r
}

// wantHandedOn starts a node on the disk of leaveToGroup.
func wantHandedOn(t *testing.T, disk *memory.Store, mail int) {
	t.Helper()
	r := newTestBroker(t, broker.Config{Store: disk})
	if err := r.Restore(nil); err != nil {
		t.Fatal(err)
	}
	wantPayloads(t, "handed on", r.connect(t, "b", expiry(never)).receive(), 1, leftover)
	wantPayloads(t, "mail", r.connect(t, "a", expiry(60)).receive(), 1, mail)
	disk.LoadValues("", "", "", 10, func(vs []broker.Value, _ bool, _ error) {
		if len(vs) > 0 {
			t.Errorf("the Store keeps %q, want nothing", vs)
		}
	})
}

func TestScanGoesOnAfterARestart(t *testing.T) {
	for mail := range 2 {
		for _, err := range []error{nil, errors.New("bad sector")} {
			synctest.Test(t, func(t *testing.T) {
				disk := memory.New()
				r := leaveToGroup(t, onePage{disk, err}, mail)
				advance(2 * time.Minute)
				r.Close()
				wantHandedOn(t, disk, mail)
			})
		}
	}
}

func TestMemberExpiresWhileTheNodeIsDown(t *testing.T) {
	for mail := range 2 {
		synctest.Test(t, func(t *testing.T) {
			disk := memory.New()
			leaveToGroup(t, disk, mail).Close()
			advance(2 * time.Minute)
			wantHandedOn(t, disk, mail)
		})
	}
}

func restored(t *testing.T, st broker.Store) *testBroker {
	t.Helper()
	r := newTestBroker(t, broker.Config{Store: st})
	if err := r.Restore(nil); err != nil {
		t.Fatal(err)
	}
	return r
}

func TestScanOutlivesTheNextSessionOfItsMailbox(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := memory.New()
		r := leaveToGroup(t, onePage{Store: disk}, 1)
		heir := r.connect(t, "a", clean)
		heir.subscribe("$share/g/t", 1)
		heir.detach()
		r.Close()
		wantHandedOn(t, disk, 1)
	})
}

func TestResumedScanSparesTheNextSession(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := memory.New()
		leaveToGroup(t, disk, 1).Close()
		advance(2 * time.Minute)
		r := restored(t, onePage{disk, errors.New("bad sector")})
		a := r.dial(t, "a", expiry(never))
		a.subscribe("$share/other/u", 2)
		a.detach()
		r.connect(t, "p").publishAll("u", 2, 2, 3, broker.Accepted)
		c := r.connect(t, "c", expiry(never))
		c.subscribe("$share/other/u", 2)
		c.detach()
		r.Close()

		r = restored(t, disk)
		wantPayloads(t, "taken from a living member", r.connect(t, "c", expiry(never)).link.take(), 1, 0)
		wantPayloads(t, "handed on", r.connect(t, "b", expiry(never)).receive(), 1, leftover)
	})
}

// A subscription stays in force if the Store refuses it.
func TestMemberWhoseSubscriptionWasRefusedHandsOnAfterACrash(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := &moodyDisk{Store: memory.New()}
		r := newTestBroker(t, broker.Config{Store: disk})
		a, b := r.connect(t, "a", expiry(60)), r.connect(t, "b", expiry(never))
		disk.full.Store(true)
		a.subscribe("$share/g/t", 1)
		disk.full.Store(false)
		r.connect(t, "p").publishAll("t", 1, 1, 3, broker.Accepted)
		b.subscribe("$share/g/t", 1)

		r = restored(t, disk)
		advance(2 * time.Minute)
		wantPayloads(t, "handed on", r.connect(t, "b", expiry(never)).receive(), 1, 3)
	})
}

func (c *client) quitGroup(t *testing.T) {
	t.Helper()
	if _, _, err := c.s.Unsubscribe(c.sc, c.epoch, []string{"$share/g/t"}, nil); err != nil {
		t.Fatal(err)
	}
}

func TestFormerMemberHandsOnItsMailbox(t *testing.T) {
	const messages = 600 // more than a Session has in RAM
	for name, end := range map[string]func(*testing.T, *testBroker, *client){
		"DISCONNECT":  func(_ *testing.T, _ *testBroker, a *client) { a.leave(broker.Leave{Expiry: new(uint32)}) },
		"Clean Start": func(t *testing.T, r *testBroker, _ *client) { r.connect(t, "a", clean) },
		"Clean Start in its sleep": func(t *testing.T, r *testBroker, a *client) {
			a.detach()
			advance(45 * time.Second)
			r.connect(t, "a", clean)
		},
		"expiry": func(_ *testing.T, _ *testBroker, a *client) {
			a.detach()
			advance(2 * time.Minute)
		},
	} {
		for qos := broker.QoS(1); qos <= 2; qos++ {
			t.Run(name, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					disk := memory.New()
					r := restored(t, disk)
					a := r.connect(t, "a", expiry(60))
					a.subscribe("$share/g/t", 2)
					a.detach()
					r.connect(t, "p").publishAll("t", qos, 1, messages, broker.Accepted)
					advance(45 * time.Second)
					r.Close()

					r = restored(t, disk)
					a, b := r.connect(t, "a", expiry(60), receiveMaximum(1)), r.connect(t, "b", expiry(never))
					b.subscribe("$share/g/t", 1)
					a.quitGroup(t)
					end(t, r, a)
					first := int(qos) // with QoS 2, the one in flight goes to nobody else: v5 [MQTT-4.8.2-5]
					wantPayloads(t, "handed on", b.receive(), first, messages)
				})
			})
		}
	}
}

// The member's mailbox is empty when it unsubscribes, but a publisher has picked it just before.
func TestFormerMemberHandsOnWhatCameAfterItLeft(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := restored(t, memory.New())
		a, b := r.connect(t, "a", expiry(60)), r.connect(t, "b", expiry(never))
		a.subscribe("$share/g/t", 1)
		offer := r.app.PickForTest("$share/g/t", &broker.Message{TopicName: "t", Payload: []byte("1"), QoS: 1})
		b.subscribe("$share/g/t", 1)
		a.quitGroup(t)
		a.detach()
		if got := offer(a.sc); got != broker.Accepted {
			t.Fatalf("offer: got result %d, want %d", got, broker.Accepted)
		}
		advance(2 * time.Minute)
		wantPayloads(t, "handed on", b.receive(), 1, 1)
	})
}

// This is a limit, which docs/reference/topics.md states: no record says that a Session has left a group.
func TestFormerMemberHandsOnNothingAfterARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := memory.New()
		r := leaveToGroup(t, disk, 0)
		a := r.connect(t, "a", expiry(60), receiveMaximum(1))
		a.quitGroup(t)
		a.detach()
		r.Close()

		r = restored(t, disk)
		advance(2 * time.Minute)
		wantPayloads(t, "handed on", r.connect(t, "b", expiry(never)).receive(), 1, 0)
	})
}
