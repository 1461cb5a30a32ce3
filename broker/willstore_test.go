package broker_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/storage/storetest"
)

// TestWillStoreFails makes the Store fail to keep a Will. The broker tries again until that
// succeeds, even while the node shuts down. Each client gets the Will once, or once more after a
// restart.
func TestWillStoreFails(t *testing.T) {
	for name, after := range map[string]time.Duration{"soon": 0, "later": 10 * time.Minute, "at the end": -1} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := newNode(t, broker.Config{})
				away, here := n.connect(t, "away", expiry(never)), n.connect(t, "here", expiry(never))
				away.subscribe("will", 2)
				here.subscribe("will", 1)
				away.detach()
				w := aWill(0)
				w.Message.Retain = true
				c := n.connect(t, "c", will(w))
				synctest.Wait()
				n.st.Fail(storetest.FailOn(errBadSector, storetest.OpAppend, storetest.OpSetRetained))
				c.detach()
				synctest.Wait()
				got := here.receive()
				advance(max(after, 0))
				n.st.Fail(nil)
				if after < 0 {
					n.Close()
					synctest.Wait()
					n = n.crash(t)
				}
				advance(time.Minute)
				if got := n.Stats().Retained; got != 1 {
					t.Errorf("retained: got %d messages, want the Will", got)
				}
				missed := n.connect(t, "away", expiry(never)).receive()
				if after < 0 && len(missed) == 2 { // the record of the client, which has the Will, could not be deleted
					missed = missed[:1]
				}
				wantPayloads(t, "who was away", missed, 1, 1)
				if after >= 0 {
					wantPayloads(t, "who was here", append(got, here.receive()...), 1, 1)
				}
			})
		})
	}
}

// TestWillComesTooLate checks that a Will that could not be retained at first does not replace a
// newer message.
func TestWillComesTooLate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t, broker.Config{})
		w := aWill(0)
		w.Message.Retain = true
		c := n.connect(t, "c", will(w))
		n.st.Fail(storetest.FailOn(errBadSector, storetest.OpSetRetained))
		c.detach()
		synctest.Wait()
		n.st.Fail(nil)
		c = n.connect(t, "c")
		c.publishWait("will", "2", 1, broker.NoSubscribers, retained)
		advance(time.Hour)
		c.subscribe("will", 1)
		wantPayloads(t, "retained", c.receive(), 2, 2)
	})
}

func TestConnectWaitsUntilTheWillIsStored(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t, broker.Config{})
		n.connect(t, "heir", expiry(never)).subscribe("will", 1)
		n.connect(t, "c") // so that no record has to be loaded
		synctest.Wait()
		n.st.Hold(true)
		w, done := aWill(0), make(chan broker.Connected, 1)
		n.Connect(n.NewScratch(nil), &broker.Connect{App: n.app, ClientID: "c", Link: newLink(), Will: &w}, func(r broker.Connected) { done <- r })
		if synctest.Wait(); len(done) > 0 {
			t.Error("connected before the Will is stored")
		}
		n.st.Hold(false)
		if r := <-done; r.Err != nil {
			t.Fatal(r.Err)
		}
		n = n.crash(t)
		advance(time.Minute)
		wantPayloads(t, "after a crash", n.connect(t, "heir", expiry(never)).receive(), 1, 1)
	})
}

func TestFullDiskLetsATransientClientWithAWillIn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t, broker.Config{})
		n.st.Fail(storetest.FailOn(broker.ErrStoreFull, storetest.OpSaveSession))
		n.connect(t, "c", will(aWill(0))).detach()
	})
}
