package broker_test

import (
	"testing"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/storage/badger"
)

// A mailbox with mail stays, so what is handed on is removed from it. That cancels an Append, which then
// counts as done.
func TestHandingOnAcknowledgesNothingEarly(t *testing.T) {
	disk, err := badger.Open(t.Context(), badger.Options{Dir: t.TempDir(), MinFree: 1 << 20})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = disk.Close() })
	r := newTestBroker(t, broker.Config{Store: disk})
	a, b, p := r.connect(t, "a", expiry(60)), r.connect(t, "b", expiry(60)), r.connect(t, "p")
	a.subscribe("$share/g/t", 1)
	p.publish("inbox/a", "mail", 1)

	stall := disk.Begin()
	result := make(chan broker.Result, 1)
	p.publishAs(&publication{post: func(r broker.Result) { result <- r }}, "t", "1", 1)
	b.subscribe("$share/g/t", 1)
	a.leave(broker.Leave{Expiry: new(uint32)})
	if len(result) > 0 {
		t.Error("the publisher has its answer, and the disk has nothing")
	}
	disk.End(stall)
	if got := <-result; got != broker.Accepted {
		t.Errorf("got result %d, want %d", got, broker.Accepted)
	}
	wantPayloads(t, "handed on", b.link.take(), 1, 1)
}
