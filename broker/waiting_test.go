package broker_test

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/holdfast-mqtt/holdfast/broker"
)

func TestWaitingMailDoesNotOvertakeRefusedMail(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t, broker.Config{MaxQueuedBytes: 10_000})
		s, p := n.connect(t, "s", expiry(never)), n.connect(t, "p")
		s.subscribe("t", 1)
		large := strings.Repeat("x", 6000)
		p.publishWait("inbox/s", large, 1, broker.Accepted)
		first, other, second := p.publish("inbox/s", large, 1), p.publish("t", "small", 1), p.publish("inbox/s", "small", 1)
		s.detach()
		synctest.Wait()
		wantOutcome(t, "mail", []*publication{first, second}, broker.QuotaExceeded)
		wantOutcome(t, "a message of a topic", []*publication{other}, broker.Accepted)
	})
}
