package push_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/center/push"
	"github.com/holdfast-mqtt/holdfast/cluster/shard"
	"github.com/holdfast-mqtt/holdfast/storage/memory"
)

// sender is a Service or a Gateway.
type sender interface {
	Send(ctx context.Context, app string, wait time.Duration, requests ...*push.Request) []push.Outcome
}

// sendBatch sends pushes, each given by its fields, and returns which were taken.
func sendBatch(t *testing.T, s sender, pushes ...string) (taken []bool) {
	t.Helper()
	var requests []*push.Request
	for _, fields := range pushes {
		r, err := push.DecodeRequest([]byte("{" + fields + "}"))
		if err != nil {
			t.Fatal(err)
		}
		requests = append(requests, r)
	}
	for _, o := range s.Send(t.Context(), app, 0, requests...) {
		taken = append(taken, o.Fault == nil)
	}
	return taken
}

// faultyDisk fails once in a chosen way.
type faultyDisk struct {
	*memory.Store
	fault atomic.Value // "append", "key" or "body"
}

var errDisk = errors.New("the disk has failed")

func (d *faultyDisk) Append(mb broker.Mailbox, e *broker.Entry, c broker.Commit) {
	if d.fault.CompareAndSwap("append", "") {
		time.AfterFunc(time.Second, func() { c.Committed(errDisk) })
		return
	}
	d.Store.Append(mb, e, c)
}

func (d *faultyDisk) LoadValue(app, key string, done func([]byte, error)) {
	if strings.HasPrefix(key, "i/") && d.fault.CompareAndSwap("key", "") {
		done(nil, errDisk)
		return
	}
	d.Store.LoadValue(app, key, done)
}

func (d *faultyDisk) SetValue(app, key string, value []byte, until time.Time, c broker.Commit) {
	if strings.HasPrefix(key, "p/") && d.fault.CompareAndSwap("body", "") {
		c.Committed(errDisk)
		return
	}
	d.Store.SetValue(app, key, value, until, c)
}

func TestFailedPushIsNotOvertaken(t *testing.T) {
	for _, c := range []struct{ fault, fields string }{{"append", `"qos":1`}, {"append", `"qos":2`}, {"key", `"qos":1`}, {"body", `"mode":"pull"`}} {
		synctest.Test(t, func(t *testing.T) {
			d := &faultyDisk{Store: memory.New()}
			n := startNode(t, d)
			defer n.stop()
			batch := []string{
				`"to":{"device":"a"},"payload":"first","idempotency_key":"1",` + c.fields,
				`"to":{"device":"b"},"payload":"other","idempotency_key":"2"`,
				`"to":{"device":"a"},"payload":"second","idempotency_key":"3"`,
			}
			d.fault.Store(c.fault)
			if got := sendBatch(t, n, batch...); !slices.Equal(got, []bool{false, true, false}) {
				t.Errorf("%v: got %v taken, want only the push to the other device", c, got)
			}
			sendBatch(t, n, batch...)
			a := n.connect("a", true)
			defer a.leave()
			if got := a.take(); len(got) != 2 || got[1] != "second" {
				t.Errorf("%v: got %q, want both in their order", c, got)
			}
		})
	}
}

// A small message fits where a large one did not. The broker says so at once if the Session is awake, and else later.
func TestFullMailboxKeepsTheOrder(t *testing.T) {
	for _, asleep := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			n := startBroker(t, &lateDisk{Store: memory.New()}, broker.Config{MaxQueuedBytes: 2000})
			defer n.stop()
			large := fmt.Sprintf(`"to":{"device":"a"},"payload":"%01200d"`, 0)
			if sendBatch(t, n, large); asleep {
				time.Sleep(time.Hour)
			}
			got := sendBatch(t, n, large, `"to":{"device":"a"},"payload":"small"`, `"to":{"devices":["a","b"]},"payload":"both"`,
				`"to":{"device":"a"},"payload":"alarm","priority":"high"`)
			if !slices.Equal(got, []bool{false, false, true, true}) {
				t.Errorf("asleep %t: got %v taken, want the push to two devices and the urgent one", asleep, got)
			}
			a, b := n.connectLate("a"), n.connectLate("b")
			defer crowd{a, b}.leave()
			if forA, forB := a.take(), b.take(); len(forA) != 2 || forA[0] != "alarm" || len(forB) != 1 {
				t.Errorf("asleep %t: got %.9q and %q, want the alarm and the first message, and one for b", asleep, forA, forB)
			}
		})
	}
}

// nameIn returns a name for which of returns the shard n of four.
func nameIn(n int, of func(string, int) int) string {
	for i := 0; ; i++ {
		if name := fmt.Sprint("d", i); of(name, 4) == n {
			return name
		}
	}
}

func TestPushThatLacksAShardIsNotOvertaken(t *testing.T) {
	here, beside, away := nameIn(0, shard.Of), nameIn(1, shard.Of), nameIn(3, shard.Of)
	for _, first := range []string{
		fmt.Sprintf(`"to":{"device":%q},"idempotency_key":%q`, here, nameIn(3, shard.OfTopic)),
		fmt.Sprintf(`"to":{"devices":[%q,%q]}`, here, away),
		`"to":{"group":"all"}`,
	} {
		inShards(t, func(t *testing.T, s *shards) {
			batch := []string{
				first + `,"payload":"first"`,
				fmt.Sprintf(`"to":{"devices":[%q,%q]},"payload":"second"`, here, beside),
				fmt.Sprintf(`"to":{"device":%q},"payload":"third"`, beside),
			}
			s.down.Store(true)
			if got := sendBatch(t, s, batch...); slices.Contains(got, true) || s.arrivals(time.Second) > 0 {
				t.Errorf("%s: got %v taken, want none", first, got)
			}
			s.down.Store(false)
			if got := sendBatch(t, s, batch...); slices.Contains(got, false) {
				t.Errorf("%s, repeated: got %v taken, want all", first, got)
			}
		})
	}
}

func TestBatchKeepsItsOrderAcrossKinds(t *testing.T) {
	inShards(t, func(t *testing.T, s *shards) {
		var batch, want []string
		for i, to := range []string{`"topic":"news"`, `"group":"all"`, `"broadcast":true`, `"topic":"news"`, `"broadcast":true`, `"group":"all"`} {
			batch, want = append(batch, fmt.Sprintf(`"to":{%s},"payload":"%d"`, to, i)), append(want, fmt.Sprint(i))
		}
		sendBatch(t, s, batch...)
		for _, d := range s.devices {
			if got := d.take(); !slices.Equal(got, want) {
				t.Fatalf("got %q, want %q", got, want)
			}
		}
	})
}

func TestCollapseDoesNotDependOnClocks(t *testing.T) {
	inShards(t, func(t *testing.T, s *shards) {
		ahead := push.NewGateway(push.Config{Now: func() time.Time { return time.Now().Add(time.Minute) }}, s.calls)
		sendBatch(t, ahead, `"to":{"device":"away"},"payload":"old","collapse_key":"k"`)
		sendBatch(t, s, `"to":{"device":"away"},"payload":"new","collapse_key":"k"`)
		d := s.home("away").connect("away", false)
		defer d.leave()
		if got := d.take(); !slices.Equal(got, []string{"new"}) {
			t.Errorf("got %q, want the later push", got)
		}
	})
}
