package broker_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/storage/memory"
)

// TestSpareMailbox keeps one mailbox for a transient Session that gets much mail, but not for long.
func TestSpareMailbox(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		st := memory.New()
		b := newTestBroker(t, broker.Config{Store: st})
		from, c := b.connect(t, "from"), b.connect(t, "c")
		for _, end := range []func(){func() { advance(time.Minute) }, c.detach} {
			before := st.NewMailbox()
			for range 20 {
				from.publish("inbox/c", "x", 1)
				c.ack(ids(c.link.take())...)
			}
			end()
			if made := st.NewMailbox() - before - 1; made != 2 || records(st) != 0 {
				t.Errorf("got %d mailboxes and %d records left, want 2 and none", made, records(st))
			}
		}
	})
}
