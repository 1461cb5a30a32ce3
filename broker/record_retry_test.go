package broker_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/storage/storetest"
)

// TestRecordIsSavedWhenThereIsSpace lets a client connect while the disk is full. A crash long after must find
// that it was connected, which its Will shows.
func TestRecordIsSavedWhenThereIsSpace(t *testing.T) {
	for name, seconds := range map[string]uint32{"transient": 0, "persistent": never} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := newNode(t, broker.Config{})
				n.connect(t, "heir", expiry(never)).subscribe("will", 1)
				n.connect(t, "c", expiry(seconds)).detach()
				advance(time.Hour)
				n.st.Fail(storetest.FailOn(broker.ErrStoreFull, storetest.OpSaveSession))
				n.connect(t, "c", expiry(seconds), will(aWill(0)))
				advance(time.Minute)
				n.st.Fail(nil)
				advance(time.Minute)
				n = n.crash(t)
				advance(time.Minute)
				wantPayloads(t, "after a crash", n.connect(t, "heir", expiry(never)).receive(), 1, 1)
			})
		})
	}
}
