package push_test

import (
	"context"
	"reflect"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/center/push"
	"github.com/holdfast-mqtt/holdfast/storage/memory"
)

// lateDisk takes time to read a Session. With lateValues, it also takes time to write values, but answers for messages
// at once, as a Store does when the device has acknowledged them.
type lateDisk struct {
	*memory.Store
	lateValues bool

	mu      sync.Mutex
	waiting []func()
	prompt  atomic.Bool // Sessions are read at once
}

func (d *lateDisk) LoadSession(key broker.SessionKey, done func(*broker.SessionRecord, error)) {
	if d.prompt.Load() {
		d.Store.LoadSession(key, done)
		return
	}
	time.AfterFunc(time.Second, func() { d.Store.LoadSession(key, done) })
}

func (d *lateDisk) SetValue(app, key string, value []byte, until time.Time, c broker.Commit) {
	if !d.lateValues {
		d.Store.SetValue(app, key, value, until, c)
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.waiting = append(d.waiting, func() { d.Store.SetValue(app, key, value, until, c) }); len(d.waiting) > 1 {
		return
	}
	time.AfterFunc(time.Millisecond, func() {
		d.mu.Lock()
		writes := d.waiting
		d.waiting = nil
		d.mu.Unlock()
		for _, write := range writes {
			write()
		}
	})
}

// connectLate connects a device to a node with a lateDisk.
func (n *node) connectLate(id string) *device {
	n.disk.(*lateDisk).prompt.Store(true)
	return n.connect(id, false)
}

func TestReceiptIsOnDiskBeforeTheAnswer(t *testing.T) {
	for name, c := range map[string]struct {
		fields   string
		receipts int
	}{
		"acknowledged at once": {`"to":{"device":"online"}`, 1},
		"QoS 0":                {`"to":{"device":"online"},"qos":0`, 1},
		"Session is loaded":    {`"to":{"device":"unknown"}`, 1},
		"one is refused":       {`"to":{"devices":["online","full"]}`, 2},
	} {
		synctest.Test(t, func(t *testing.T) {
			d := &lateDisk{Store: memory.New(), lateValues: true}
			n := startNode(t, d)
			defer n.stop()
			defer n.connectLate("online").leave()
			for range 100 {
				n.push(`{"to":{"device":"full"},"payload":"x"}`)
			}
			d.prompt.Store(false)
			id := n.push(`{"payload":"x",` + c.fields + `}`).ID
			crashed := push.New(push.Config{Store: d.Store})
			if m, err := crashed.Message(t.Context(), app, id, ""); err != nil || len(m.Recipients) != c.receipts {
				t.Errorf("%s: got %+v, error %v, want %d receipts", name, m, err, c.receipts)
			}
		})
	}
}

func TestRepetitionGetsTheFirstAnswer(t *testing.T) {
	check := func(t *testing.T, s sender, fields string) {
		send := func(key string) push.Outcome {
			r, err := push.DecodeRequest([]byte(`{"payload":"x","idempotency_key":"` + key + `",` + fields + `}`))
			if err != nil {
				t.Fatal(err)
			}
			return s.Send(t.Context(), app, 0, r)[0]
		}
		first := send("k")
		if first.Fault != nil {
			t.Fatalf("%s: got %v, want an answer", fields, first.Fault)
		}
		time.Sleep(10 * time.Minute)
		first.Answer.Repeated = true
		if again := send("k"); !reflect.DeepEqual(again, first) {
			t.Errorf("%s: got %+v, %v, want %+v", fields, again.Answer, again.Fault, first.Answer)
		}
		for i := 0; i < 2 && strings.Contains(fields, "not_before"); i++ {
			if f := send("new").Fault; f == nil || f.Field != "not_before" {
				t.Errorf("%s, with a new key: got %v, want that the time is in the past", fields, f)
			}
		}
	}
	for _, fields := range []string{
		`"to":{"device":"a"},"not_before":"2000-01-01T00:01:00Z"`, `"to":{"devices":["a","b"]},"rate":10,"not_before":"2000-01-01T00:01:00Z"`,
		`"to":{"topic":"nobody"}`, `"to":{"device":"a"},"qos":0`,
	} {
		inBubble(t, func(t *testing.T, n *node) {
			defer n.stop()
			check(t, n, fields)
		})
		inShards(t, func(t *testing.T, s *shards) { check(t, s, fields) })
	}
}

// forgetfulDisk does not take pushes out of the schedule, as if the node crashed right before that.
type forgetfulDisk struct{ *memory.Store }

func (d forgetfulDisk) SetValue(app, key string, value []byte, until time.Time, c broker.Commit) {
	if value != nil || c != nil || !strings.HasPrefix(key, "s/") {
		d.Store.SetValue(app, key, value, until, c)
	}
}

func TestScheduledPushIsCountedOnce(t *testing.T) {
	for _, to := range []string{`{"topic":"news"}`, `{"broadcast":true}`, `{"topic":"news"},"qos":0`} {
		synctest.Test(t, func(t *testing.T) {
			disk := memory.New()
			n := startNode(t, forgetfulDisk{disk})
			d := n.connect("a", false, "news", "broadcast/"+app)
			id := n.push(`{"payload":"x","not_before":"2000-01-01T00:00:05Z","to":` + to + `}`).ID
			time.Sleep(time.Minute)
			d.leave()
			n.stop()
			n = startNode(t, disk)
			defer n.stop()
			synctest.Wait()
			defer n.connect("a", false).leave()
			time.Sleep(time.Minute)
			if m, err := n.Message(t.Context(), app, id, ""); err != nil || m.Counts.Sent != 1 || m.Counts.Stored > 1 || m.Counts.Failed > 0 {
				t.Errorf("%s: got %+v, error %v, want it sent once", to, m.Counts, err)
			}
		})
	}
}

// The shard that publishes loses its answer, and has not stored that it is done.
func TestTopicPushIsTakenOnce(t *testing.T) {
	for _, fields := range []string{`"to":{"topic":"news"}`, `"to":{"topic":"news"},"qos":0`, `"to":{"broadcast":true}`} {
		inShards(t, func(t *testing.T, s *shards) {
			s.disks[0].refuse = "o/"
			s.loses.Store(true)
			o := s.send(fields)
			if got := s.arrivals(time.Minute); o.Fault != nil || got != len(s.devices) {
				t.Fatalf("%s: got %v and %d messages, want one for each device", fields, o.Fault, got)
			}
			if m, err := s.Message(t.Context(), app, o.Answer.ID, ""); err != nil || m.Counts.Sent != int64(len(s.devices)) {
				t.Errorf("%s: got %+v, error %v, want each device counted once", fields, m.Counts, err)
			}
		})
	}
}

// publishCounter is a hook that counts messages.
type publishCounter struct{ atomic.Int64 }

func (*publishCounter) ID() string                                       { return "counter" }
func (c *publishCounter) OnPublished(context.Context, *broker.Published) { c.Add(1) }

func TestBroadcastReachesAGroupAndAHookOnce(t *testing.T) {
	for _, fields := range []string{`"qos":1`, `"qos":0`, `"rate":1000`, `"rate":1000,"qos":0`, `"not_before":"2000-01-01T00:00:05Z"`} {
		inShards(t, func(t *testing.T, s *shards) {
			var members crowd
			for _, id := range []string{"m0", "m1", "m2", "m3", "m4", "m5", "m6", "m7"} {
				members = append(members, s.home(id).connect(id, false, "$share/g/broadcast/"+app))
			}
			defer members.leave()
			s.send(`"to":{"broadcast":true},` + fields)
			others, got := s.arrivals(time.Minute), 0
			for _, d := range members {
				got += len(d.take())
			}
			if got != 1 || others != len(s.devices) || s.published.Load() != 1 {
				t.Errorf("%s: the group got it %d times, a hook %d, and %d others, want 1, 1 and %d", fields, got, s.published.Load(), others, len(s.devices))
			}
		})
	}
}

func TestScheduledBroadcastIsWithdrawn(t *testing.T) {
	inShards(t, func(t *testing.T, s *shards) {
		id := s.send(`"to":{"broadcast":true},"not_before":"2000-01-01T00:00:50Z"`).Answer.ID
		if r, err := s.Withdraw(t.Context(), app, id); err != nil || *r != (push.Recalled{ID: id, Withdrawn: 1}) || s.arrivals(time.Minute) > 0 {
			t.Errorf("got %+v, error %v, want it withdrawn as on a single node", r, err)
		}
	})
}
