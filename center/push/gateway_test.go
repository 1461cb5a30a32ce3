package push_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/center/push"
	"github.com/holdfast-mqtt/holdfast/cluster/call"
	"github.com/holdfast-mqtt/holdfast/cluster/route"
	"github.com/holdfast-mqtt/holdfast/cluster/shard"
	"github.com/holdfast-mqtt/holdfast/storage/memory"
)

// noNetwork is for a node that leads all shards.
type noNetwork struct {
	shard.Network
	net.Listener
}

func (n noNetwork) Listen(string) net.Listener { return n }
func (noNetwork) Accept() (net.Conn, error)    { return nil, net.ErrClosed }
func (noNetwork) Close() error                 { return nil }

// shards is a Gateway with four shards and 40 devices, who are the group "all".
type shards struct {
	*push.Gateway
	t       *testing.T
	nodes   [4]*node
	calls   *call.Exchange
	disks   [4]*disk
	devices crowd
	list    string

	published publishCounter // a hook of all shards

	loses atomic.Bool // the first answer to each part is lost
	dies  atomic.Bool // the last shard goes down when it gets a part
	down  atomic.Bool // the last shard has no leader
}

func inShards(t *testing.T, f func(t *testing.T, s *shards)) {
	synctest.Test(t, func(t *testing.T) {
		s := &shards{t: t}
		nodes, discard := &s.nodes, slog.New(slog.DiscardHandler)
		x := call.Open(call.Config{Shards: len(nodes), Network: noNetwork{}, Leader: func(int) shard.Leader { return shard.Leader{} }, Log: discard})
		defer x.Close()
		s.Gateway, s.calls = push.NewGateway(push.Config{}, x), x
		self := []shard.Node{{Name: "n", Address: "n"}}
		router := route.New(route.Config{Self: "n", Shards: len(nodes), Network: noNetwork{}, Nodes: func() []shard.Node { return self }, Log: discard})
		router.Start()
		defer router.Close()
		for i := range nodes {
			port := router.Open(shard.Tenure{Shard: i, Term: 1, Holds: func() bool { return true }})
			s.disks[i] = &disk{Store: memory.New()}
			nodes[i] = startBroker(t, s.disks[i], broker.Config{Router: port, Hooks: []broker.Hook{&s.published}}, func(c *push.Config) { c.Shard, c.Shards, c.Gateway = i, len(nodes), s.Gateway })
			defer nodes[i].stop()
			defer port.Close(t.Context())
			port.Serve(nodes[i].broker)
			ms, last, lost := make(call.Methods), i == len(nodes)-1, new(atomic.Bool)
			nodes[i].Offer(ms)
			send := ms["push.send"]
			ms["push.send"] = func(ctx context.Context, question []byte) ([]byte, error) {
				if last && s.dies.Swap(false) {
					s.down.Store(true)
					return nil, nil
				}
				lost.Store(s.loses.Load() && !call.AttemptOf(ctx).Repeated)
				return send(ctx, question)
			}
			x.Host(shard.Tenure{Shard: i, Holds: func() bool { return !lost.Swap(false) && (!last || !s.down.Load()) }}, ms)
		}
		time.Sleep(time.Second) // until the shards have each other's routes
		var ids []string
		for i := range 40 {
			ids = append(ids, fmt.Sprint("d", i))
			s.devices = append(s.devices, s.home(ids[i]).connect(ids[i], false, "broadcast/"+app, "news"))
			if err := s.Bind(t.Context(), app, "all", ids[i], true); err != nil {
				t.Fatal(err)
			}
		}
		list, _ := json.Marshal(ids)
		s.list = string(list)
		defer s.devices.leave()
		f(t, s)
	})
}

func (s *shards) home(device string) *node { return s.nodes[shard.Of(device, len(s.nodes))] }

func (s *shards) send(fields string) push.Outcome {
	r, err := push.DecodeRequest([]byte(`{"payload":"x",` + strings.ReplaceAll(fields, "LIST", s.list) + `}`))
	if err != nil {
		s.t.Error(err)
	}
	return s.Send(s.t.Context(), app, 0, r)[0]
}

// arrivals returns how many messages have come since the last call, after some time.
func (s *shards) arrivals(after time.Duration) (n int) {
	time.Sleep(after)
	for _, d := range s.devices {
		n += len(d.take())
	}
	return n
}

var toAllShards = []string{
	`"to":{"devices":LIST}`, `"to":{"group":"all"},"mode":"pull"`, `"to":{"broadcast":true}`, `"to":{"devices":LIST},"rate":1000`,
	`"to":{"broadcast":true},"rate":1000`, `"to":{"group":"all"},"not_before":"2000-01-01T00:00:05Z"`,
	`"to":{"topic":"news"}`, `"to":{"topic":"news"},"qos":0`, `"to":{"broadcast":true},"not_before":"2000-01-01T00:00:05Z"`,
}

func TestLostAnswersDoubleNothing(t *testing.T) {
	for _, fields := range toAllShards {
		inShards(t, func(t *testing.T, s *shards) {
			s.loses.Store(true)
			if o, got := s.send(fields), s.arrivals(time.Minute); o.Fault != nil || got != len(s.devices) {
				t.Errorf("%s: got %v and %d messages, want one for each device", fields, o.Fault, got)
			}
		})
	}
}

func TestPushDoesNotBeginWithoutAShard(t *testing.T) {
	for _, fields := range toAllShards {
		inShards(t, func(t *testing.T, s *shards) {
			s.down.Store(true)
			if o, got := s.send(fields), s.arrivals(time.Minute); o.Fault == nil || o.Fault.Code != push.Unavailable || got > 0 {
				t.Errorf("%s: got %v and %d messages, want a Fault and none", fields, o.Fault, got)
			}
		})
	}
}

func TestRepetitionCompletesAPush(t *testing.T) {
	for _, fields := range toAllShards {
		begun := !strings.Contains(fields, "topic") && (!strings.Contains(fields, "broadcast") || strings.Contains(fields, "rate"))
		inShards(t, func(t *testing.T, s *shards) {
			fields += `,"idempotency_key":"k"`
			s.dies.Store(true)
			first := s.send(fields).Fault
			if first == nil {
				t.Fatalf("%s: got no Fault, want one", fields)
			}
			s.down.Store(false)
			var again sync.WaitGroup
			for range 3 {
				again.Go(func() {
					if o := s.send(fields); o.Fault != nil || begun && (!o.Answer.Repeated || !strings.Contains(first.Reason, o.Answer.ID)) {
						t.Errorf("%s: got %+v, %v, want the ID in %q", fields, o.Answer, o.Fault, first)
					}
				})
			}
			again.Wait()
			if got := s.arrivals(time.Minute); got != len(s.devices) {
				t.Errorf("%s: got %d messages, want one for each device", fields, got)
			}
		})
	}
}

func TestHalfScheduledPushIsWithdrawn(t *testing.T) {
	inShards(t, func(t *testing.T, s *shards) {
		s.dies.Store(true)
		if o, got := s.send(`"to":{"group":"all"},"not_before":"2000-01-01T00:00:50Z"`), s.arrivals(time.Minute); o.Fault == nil || got > 0 {
			t.Errorf("got %v and %d messages, want a Fault and none", o.Fault, got)
		}
	})
}

func TestShardsShareTheRate(t *testing.T) {
	inShards(t, func(t *testing.T, s *shards) {
		id := s.send(`"to":{"group":"all"},"rate":1`).Answer.ID
		first, next := s.arrivals(time.Second/2), s.arrivals(20*time.Second)
		if first != 1 || next < 18 || next > 22 {
			t.Errorf("got %d messages at once and %d in 20 s, want 1 and about 20", first, next)
		}
		if _, err := s.ChangeJob(t.Context(), app, id, &push.JobChange{Rate: 100}); err != nil {
			t.Fatal(err)
		}
		if got := first + next + s.arrivals(time.Second/2); got != len(s.devices) {
			t.Errorf("got %d messages, want all at the new rate", got)
		}
	})
}

// halfDisk fails to store every second message.
type halfDisk struct {
	*memory.Store
	appends atomic.Int64
}

func (d *halfDisk) Append(mb broker.Mailbox, e *broker.Entry, c broker.Commit) {
	if d.appends.Add(1)%2 == 0 {
		go c.Committed(errors.New("no longer the leader"))
		return
	}
	d.Store.Append(mb, e, c)
}

func TestGroupMessageFailsWithTheStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startNode(t, &halfDisk{Store: memory.New()})
		defer n.stop()
		n.group("g", 2)
		o := &outcome{broker.Pending}
		n.Relay(n.broker.App(app), "g", &broker.Message{QoS: 1}, o)
		if synctest.Wait(); o.Result != broker.StoreFailed {
			t.Errorf("got result %d, want StoreFailed: one device lacks the message", o.Result)
		}
	})
}

// deafDisk never answers when a Session is to wake.
type deafDisk struct{ *memory.Store }

func (deafDisk) LoadSession(broker.SessionKey, func(*broker.SessionRecord, error)) {}

// A Session that subscribes with a wildcard does not read the log of broadcasts. Here its leader dies
// while the log has the message, and its mailbox has not.
func TestBroadcastGoesOnAtTheNextLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := call.Open(call.Config{Shards: 1, Network: noNetwork{}, Leader: func(int) shard.Leader { return shard.Leader{} }, Log: slog.New(slog.DiscardHandler)})
		defer x.Close()
		lead := func(disk broker.ValueStore) (n *node, depose func()) {
			n = startNode(t, disk, func(c *push.Config) { c.Shards = 1 })
			ms, lost := make(call.Methods), new(atomic.Bool)
			n.Offer(ms)
			h := x.Host(shard.Tenure{Holds: func() bool { return !lost.Load() }}, ms)
			return n, func() { lost.Store(true); h.Stop(); n.stop() }
		}
		disk := memory.New()
		n, depose := lead(disk)
		n.connect("exact", false, "broadcast/"+app).leave()
		n.connect("wildcard", false, "broadcast/#").leave()
		n.connect("both", false, "broadcast/"+app, "broadcast/#").leave()
		depose()

		_, depose = lead(deafDisk{disk})
		outcome := make(chan push.Outcome)
		go func() {
			outcome <- (&shards{Gateway: push.NewGateway(push.Config{}, x), t: t}).send(`"to":{"broadcast":true}`)
		}()
		synctest.Wait()
		depose()

		n, depose = lead(disk)
		defer depose()
		if o := <-outcome; o.Fault != nil {
			t.Fatalf("got %v, want no error", o.Fault)
		}
		for _, id := range []string{"exact", "wildcard", "both"} {
			d := n.connect(id, false)
			if got := d.take(); len(got) != 1 {
				t.Errorf("%s: got %q, want the broadcast once", id, got)
			}
			d.leave()
		}
	})
}
