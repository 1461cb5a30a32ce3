package auth

import (
	"fmt"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/internal/usage"
	"github.com/holdfast-mqtt/holdfast/internal/usage/usagetest"
)

func TestFailuresInCluster(t *testing.T) {
	for _, from := range []string{"203.0.113.7:1", "[2001:db8::7]:1"} {
		synctest.Test(t, func(t *testing.T) {
			var nodes []*Failures
			tables := usagetest.Tables(t, 3)
			for _, table := range tables {
				nodes = append(nodes, NewFailures(FailuresConfig{Burst: 4, Every: time.Hour, Usage: table}))
			}
			try := func(node int, user string, password int) (blocked bool) {
				f := nodes[node%len(nodes)]
				a := f.attemptOf(&broker.ConnectRequest{Remote: netip.MustParseAddrPort(from), User: user, Password: fmt.Append(nil, password)})
				if blocked = f.blocks(a); !blocked {
					f.failed(a, false)
				}
				time.Sleep(5 * time.Millisecond)
				return blocked
			}
			tables[0].Spend(usage.Key{Kind: usage.WrongPassword, Item: "short"}, 1, 1)
			for i := range 7 {
				if got, want := try(i, "guesser", i), i >= 4; got != want {
					t.Errorf("%s, attempt %d: got blocked %v, want %v", from, i, got, want)
				}
			}
			for range 10 {
				try(0, "forgetful", 1)
			}
			if try(1, "forgetful", 2) {
				t.Errorf("%s: got blocked, want one old password to count once", from)
			}
		})
	}
}
