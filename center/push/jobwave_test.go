package push_test

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/center/push"
	"github.com/holdfast-mqtt/holdfast/storage/memory"
)

const everybody = "broadcast/" + app

// crowd is several connected devices.
type crowd []*device

// crowd connects the devices name-0, name-1 and so on.
func (n *node) crowd(name string, size int, topics ...string) (c crowd) {
	for i := range size {
		c = append(c, n.connect(fmt.Sprintf("%s-%d", name, i), false, topics...))
	}
	return c
}

func (c crowd) leave() {
	synctest.Wait()
	for _, d := range c {
		d.leave()
	}
}

// have returns how many devices have got the payload. None may have got it twice.
func (c crowd) have(t *testing.T, payload string) (n int) {
	t.Helper()
	synctest.Wait()
	for i, d := range c {
		d.mu.Lock()
		if at := slices.Index(d.got, payload); at >= 0 {
			if n++; slices.Contains(d.got[at+1:], payload) {
				t.Errorf("device %d: got %q, want %q once", i, d.got, payload)
			}
		}
		d.mu.Unlock()
	}
	return n
}

func (c crowd) want(t *testing.T, payload string, want int) {
	t.Helper()
	if got := c.have(t, payload); got != want {
		t.Errorf("devices with %q: got %d, want %d", payload, got, want)
	}
}

// must fails the test if a job could not be changed.
func (n *node) must(_ *push.Job, err error) {
	n.t.Helper()
	if err != nil {
		n.t.Fatalf("change of a job: got %v, want no error", err)
	}
}

// TestBroadcastRate paces, pauses, speeds up and cancels a broadcast, while others pass it.
func TestBroadcastRate(t *testing.T) {
	inBubble(t, func(t *testing.T, n *node) {
		defer n.stop()
		c := n.crowd("d", 200, everybody)
		defer c.leave()
		id := n.push(`{"to":{"broadcast":true},"payload":"slow","rate":50}`).ID
		time.Sleep(time.Second - time.Millisecond)
		c.want(t, "slow", 50)
		if j := n.job(id); j.Devices != 200 || j.Done != 50 || time.Until(j.Expected) != 3*time.Second {
			t.Errorf("job: got %+v, want 50 of 200 and the end in 3 s", j)
		}
		n.must(n.PauseJob(t.Context(), app, id))
		n.push(`{"to":{"broadcast":true},"payload":"now"}`)
		time.Sleep(time.Minute)
		c.want(t, "now", 200)
		c.want(t, "slow", 50)
		n.must(n.ChangeJob(t.Context(), app, id, &push.JobChange{Rate: 100}))
		n.must(n.ResumeJob(t.Context(), app, id))
		time.Sleep(time.Second - time.Millisecond)
		n.must(n.CancelJob(t.Context(), app, id))
		time.Sleep(time.Minute)
		c.want(t, "slow", 150)
		if m, err := n.Message(t.Context(), app, id, ""); err != nil || m.Counts.Acknowledged != 150 || m.Status != "" {
			t.Errorf("receipt: got %+v, %v, want 150 acknowledged", m, err)
		}
		c.leave()
		again := n.crowd("d", 200)
		defer again.leave()
		again.want(t, "slow", 0)
	})
}

// TestBroadcastSleepers counts devices that are away, and gives each the message once, whenever it comes,
// however often the node restarts.
func TestBroadcastSleepers(t *testing.T) {
	for _, topics := range [][]string{{everybody}, {everybody, "other"}, {"broadcast/#"}} {
		t.Run(strings.Join(topics, ","), func(t *testing.T) {
			inBubble(t, func(t *testing.T, n *node) {
				n.crowd("d", 100, topics...).leave()
				n.crowd("deaf", 10).leave()
				time.Sleep(10 * time.Minute)
				id := n.push(`{"to":{"broadcast":true},"payload":"x","rate":10}`).ID
				time.Sleep(3*time.Second - time.Millisecond)
				if j := n.job(id); j.Devices != 100 || j.Done != 30 {
					t.Errorf("job: got %d of %d, want 30 of 100", j.Done, j.Devices)
				}
				got := make([][]string, 100)
				for round := 0; n.job(id).Status != push.JobDone; round++ {
					if n = n.restart(); round%2 == 1 {
						n.push(`{"to":{"broadcast":true},"payload":""}`)
					}
					time.Sleep(time.Second)
					c := n.crowd("d", 100)
					if has := c.have(t, "x"); round == 0 && (has == 0 || has == 100) {
						t.Errorf("after 4 of 10 seconds: got %d devices with the message, want some", has)
					}
					time.Sleep(time.Second)
					for i, d := range c {
						got[i] = append(got[i], d.take()...)
					}
					c.leave()
				}
				for i := range got {
					if strings.Join(got[i], "") != "x" {
						t.Errorf("device %d: got %q, want x once", i, got[i])
					}
				}
				n.stop()
			})
		})
	}
}

// TestBroadcastAwaitsTransient skips no device that has lost its Session with the node, and is soon back.
func TestBroadcastAwaitsTransient(t *testing.T) {
	inBubble(t, func(t *testing.T, n *node) {
		n.transient = true
		before := n.crowd("d", 100, everybody)
		id := n.push(`{"to":{"broadcast":true},"payload":"x","rate":10}`).ID
		time.Sleep(3*time.Second - time.Millisecond)
		before.want(t, "x", 30)
		before.leave()
		n = n.restart()
		defer n.stop()
		time.Sleep(20 * time.Second)
		n.transient = true
		after := n.crowd("d", 100, everybody)
		defer after.leave()
		time.Sleep(2 * time.Minute)
		after.want(t, "x", 70)
		n.wantJob(id, push.JobDone, 100)
	})
}

// TestBroadcastNewcomers sends to those who subscribe before their turn, also if they are very many, and
// counts the time to live from then.
func TestBroadcastNewcomers(t *testing.T) {
	inBubble(t, func(t *testing.T, n *node) {
		defer n.stop()
		n.disk.(*memory.Store).BoundLogs(5, 1<<20)
		old, members := n.crowd("d", 100, everybody), n.crowd("member", 2, "$share/g/"+everybody)
		id := n.push(`{"to":{"broadcast":true},"payload":"x","rate":10,"ttl":4}`).ID
		late := n.crowd("late", 1300, everybody)
		time.Sleep(3 * time.Minute)
		old.want(t, "x", 100)
		members.want(t, "x", 1)
		j := n.job(id)
		if late.want(t, "x", j.Done-100); j.Status != push.JobDone || j.Done < 1000 {
			t.Errorf("job: got %+v, want it done for most of 1400", j)
		}
		slices.Concat(old, members, late).leave()
		n.disk.LoadValues("", "wave:", "", 100, func(vs []broker.Value, _ bool, _ error) {
			if len(vs) > 30 {
				t.Errorf("got %d shares, want those of entries that have left the log gone", len(vs))
			}
		})
	})
}

// badLog is a Store that can fail to keep broadcasts.
type badLog struct {
	broker.ValueStore
	fails atomic.Bool
}

func (b *badLog) AppendLog(app string, m *broker.Message, c broker.Commit) uint64 {
	if !b.fails.Load() {
		return b.ValueStore.AppendLog(app, m, c)
	}
	go c.Committed(broker.ErrStoreFull)
	return b.ValueStore.AppendLog(app, &broker.Message{Body: new(broker.Body), Expires: time.Now()}, nil) // an empty place
}

// TestBroadcastStoreFails skips nobody whose turn came while the Store failed.
func TestBroadcastStoreFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := &badLog{ValueStore: memory.New()}
		n := startNode(t, disk)
		defer n.stop()
		n.crowd("d", 50, everybody).leave()
		disk.fails.Store(true)
		id := n.push(`{"to":{"broadcast":true},"payload":"x","rate":1000}`).ID
		time.Sleep(time.Minute)
		n.wantJob(id, push.JobRunning, 0)
		disk.fails.Store(false)
		time.Sleep(time.Minute)
		n.wantJob(id, push.JobDone, 50)
		c := n.crowd("d", 50)
		defer c.leave()
		c.want(t, "x", 50)
	})
}

// censor is a hook that rejects the payload "bad", and signs all others.
type censor struct{}

func (censor) ID() string { return "censor" }

func (censor) OnPublish(p *broker.Publication) broker.Interception {
	if string(p.Payload) == "bad" {
		return broker.Reject
	}
	p.Payload = []byte(string(p.Payload) + ", seen")
	return broker.Pass
}

// TestBroadcastHooks lets no job go round the hooks. The second one has QoS 0, and waits for its window.
func TestBroadcastHooks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := memory.New()
		n := &node{t: t, Service: push.New(push.Config{Store: disk, Log: slog.New(slog.DiscardHandler)})}
		n.broker = broker.New(broker.Config{Store: disk, Tracker: n, Hooks: []broker.Hook{censor{}}})
		n.Start(n.broker)
		defer n.stop()
		c := n.crowd("d", 30, everybody)
		defer c.leave()
		n.wantJob(n.push(`{"to":{"broadcast":true},"payload":"bad","rate":10}`).ID, push.JobFailed, 0)
		n.wantJob(n.push(`{"to":{"broadcast":true},"payload":"good","qos":0,"window":"00:10-01:00 UTC"}`).ID, push.JobWaiting, 0)
		time.Sleep(11 * time.Minute)
		c.want(t, "bad", 0)
		c.want(t, "good, seen", 30)
	})
}
