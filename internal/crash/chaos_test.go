//go:build system && linux

package crash

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker/mqtt/packet"
)

// TestChaos runs the mixed load and fullLoad on a cluster, with each client connecting to any node. Without CHAOS_MINUTES
// each kind of fault comes once, except those that need root and the special binary of `make chaos`.
func TestChaos(t *testing.T) {
	if !isolated(t) {
		return
	}
	r := start(t, "", chaosTopics())
	minutes := setting(t, "CHAOS_MINUTES", 0)
	s := newSite(t, os.Getenv("SYSTEM_TEST_BINARY"), int(setting(t, "CHAOS_NODES", 3)), minutes > 0)
	s.began, r.ledger.cluster = r.ledger.began, true
	chaosLoad(r, s.addresses("1883"))
	f := newFullLoad(s, r, int(setting(t, "CHAOS_RATE", 150)))
	for _, h := range s.hosts {
		s.start(h)
	}
	s.awaitHealth()
	bindGroup(s, r)
	r.live(t.Context())
	stopLoad, finishChecks := f.start(t.Context())
	defer finishChecks()
	p := &prober{ledger: r.ledger, addresses: s.addresses("1883")}
	stopProbes := p.start(t.Context())
	defer stopProbes()
	began := time.Now()
	pause(t.Context(), settleFor, nil)

	faults := s.rage(rand.New(rand.NewPCG(r.seed, 1<<32)), time.Duration(minutes)*time.Minute)
	s.awaitHealth()
	stopProbes()
	stopLoad()
	lasted := time.Since(began)
	p.dismiss(t.Context())
	r.drain(t.Context(), 2*patience)
	f.receipts.finish(t.Context(), patience)
	finishChecks()
	r.stop()
	r.wg.Wait()
	for i, topic := range r.ledger.topics {
		if topic.retain && !p.read(t.Context(), i) && !p.read(t.Context(), i) && !p.read(t.Context(), i) { // leaders may still move
			t.Errorf("%s has no retained message", topic.name)
		}
	}
	if s.checkLogs(); s.whole { // a check of a store takes too long for the short run
		s.checkStores()
	}
	t.Logf("%d nodes, %d faults, %d takeovers, %d retained messages read", len(s.hosts), faults, r.ledger.takeovers, r.ledger.readings)
	if r.ledger.takeovers == 0 {
		t.Error("no connection was taken over: the run proves nothing")
	}
	f.judge(lasted)
	judge(t, r)
}

func chaosTopics() []topic {
	all := append(topics(), topic{name: "group/chaos", qos: 1, weight: 1, inbox: -1}, topic{name: "broadcast/default", qos: 2, weight: 1, inbox: -1})
	for i := range 6 {
		all = append(all, topic{name: fmt.Sprint("kept/", i), qos: packet.QoS(1 + i%2), retain: true, inbox: -1})
	}
	return all
}

// chaosLoad is the mixed load at a pace that can last, with clients for broadcasts, the deserted group and retained messages.
func chaosLoad(r *run, addresses []string) {
	mixedLoad(r)
	for _, away := range []time.Duration{time.Second, time.Minute} { // the second Session goes to sleep
		r.add(&client{
			wishes: []wish{{filter: "broadcast/default", qos: 2}},
			temper: temper{stay: span{300 * ms, 2 * time.Second}, away: span{0, away}, leaves: []leave{leaveReset}},
		})
	}
	r.add(&client{version: packet.V5, wishes: []wish{{filter: desertedGroup, qos: 1}}})
	keeper := r.add(&client{version: packet.V5, temper: temper{burst: 2, window: 8}, wishes: []wish{{filter: "kept/own", qos: 1}}})
	for i, t := range r.ledger.topics {
		if t.retain {
			keeper.topics = append(keeper.topics, i)
		}
	}
	for _, c := range r.clients {
		c.addresses, c.temper.pause = addresses, span{5 * ms, 80 * ms}
		c.temper.stay.most *= 4 // so that connections also live to see a fault
	}
}

// bindGroup makes some clients the devices of a group, each through another node.
func bindGroup(s *site, r *run) {
	for i, c := range []int{firstReceiver, firstReceiver + 1, firstReceiver + 4, firstReceiver + 5, newcomer} {
		if err := s.hosts[i%len(s.hosts)].call(http.MethodPut, "/v1/groups/chaos/devices/"+clientID(c), new(any)); err != nil {
			s.t.Fatal(err)
		}
		r.ledger.subscribed(c, "group/chaos", 1)
	}
}

// prober makes short connections that test takeovers, retained messages and the end of Sessions.
type prober struct {
	ledger    *ledger
	addresses []string
	work      sync.WaitGroup
}

// probeWait is how long a prober waits before it tries another node.
const probeWait = 3 * time.Second

func (p *prober) start(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	for i := range 12 {
		p.work.Go(func() { p.takeOver(ctx, fmt.Sprint("twin-", i)) })
	}
	for i := range deserters {
		p.work.Go(func() { p.desert(ctx, deserterID(i)) })
	}
	for i, t := range p.ledger.topics {
		p.work.Go(func() {
			for ; t.retain && ctx.Err() == nil; pause(ctx, 500*ms, nil) {
				p.read(ctx, i)
			}
		})
	}
	return func() { cancel(); p.work.Wait() }
}

// connect returns a connection with a transient Session, or nil. Such a Session needs no Store, so only the
// lease keeps a deposed leader from serving it.
func (p *prober) connect(ctx context.Context, id string) *conn {
	return p.connectWith(ctx, &packet.Connect{Version: packet.V311, ClientID: id, CleanStart: true})
}

// connectWith returns a connection that a node has accepted, or nil.
func (p *prober) connectWith(ctx context.Context, connect *packet.Connect) *conn {
	ctx, cancel := context.WithTimeout(ctx, probeWait)
	defer cancel()
	c, err := dial(ctx, p.addresses[rand.IntN(len(p.addresses))], connect.Version)
	if err != nil {
		return nil
	}
	_ = c.write(packet.AppendConnect(nil, connect)) // an error shows in next
	if f, err := c.next(ctx); err == nil {
		if a, err := packet.DecodeConnAck(f, c.version); err == nil && a.Reason == packet.Success {
			return c
		}
	}
	c.close(false)
	return nil
}

// takeOver connects again and again with one Client Identifier, and then asks the older connection something.
func (p *prober) takeOver(ctx context.Context, id string) {
	var last *conn
	for ; ctx.Err() == nil; pause(ctx, 300*ms, nil) {
		old, c := last, p.connect(ctx, id)
		if c == nil {
			continue
		}
		if last = c; old == nil {
			continue
		}
		_ = old.write(packet.AppendUnsubscribe(nil, old.version, &packet.Unsubscribe{PacketID: 1, Filters: []string{"none"}})) // it should be closed
		p.work.Go(func() {
			defer old.close(false)
			f, err := old.next(ctx)
			p.ledger.tookOver(id, err == nil && f.Type == packet.TypeUnsubAck)
		})
	}
	if last != nil {
		last.close(false)
	}
}

// desertedGroup has one member that stays, and so must get all messages in the end.
const desertedGroup = "$share/deserted/crash/1/#"

const deserters = 4

func deserterID(i int) string { return fmt.Sprint("deserter-", i) }

// dismiss ends the last Session of each deserter. One that a new leader has restored would keep its messages
// until the first sweep, and longer if a clock was ahead when its client left.
func (p *prober) dismiss(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for i := 0; i < deserters && ctx.Err() == nil; pause(ctx, 20*ms, nil) {
		if c := p.connect(ctx, deserterID(i)); c != nil {
			c.close(false)
			i++
		}
	}
}

// desert joins desertedGroup again and again, acknowledges nothing, and leaves. Each Session expires, or ends
// with the next Clean Start.
func (p *prober) desert(ctx context.Context, id string) {
	for ; ctx.Err() == nil; pause(ctx, rand.N(3*time.Second), nil) {
		c := p.connectWith(ctx, &packet.Connect{Version: packet.V5, ClientID: id, CleanStart: true, HasSessionExpiry: true, SessionExpiry: 2})
		if c == nil {
			continue
		}
		join := &packet.Subscribe{PacketID: 1, Filters: []packet.Filter{{TopicFilter: desertedGroup, QoS: 1}}}
		_ = c.write(packet.AppendSubscribe(nil, c.version, join)) // without the subscription it takes nothing
		pause(ctx, rand.N(2*time.Second), nil)
		c.close(false)
	}
}

// read subscribes to a topic, and records the first message. It returns false if none comes.
func (p *prober) read(ctx context.Context, topic int) bool {
	c := p.connect(ctx, fmt.Sprint("reader-", rand.Uint64()))
	if c == nil {
		return false
	}
	defer c.close(false)
	ackedEnd := p.ledger.ackedEnd(topic)
	filter := p.ledger.topics[topic].name + []string{"", "/#"}[rand.IntN(2)]
	_ = c.write(packet.AppendSubscribe(nil, c.version, &packet.Subscribe{PacketID: 1, Filters: []packet.Filter{{TopicFilter: filter}}})) // an error shows in next
	for {
		var m packet.Publish
		f, err := c.next(ctx)
		if err != nil {
			return false
		}
		if f.Type == packet.TypePublish && m.DecodeFromServer(f, c.version) == nil {
			k, err := readPayload(m.Payload)
			if err != nil || int(k.topic) != topic {
				p.ledger.fault(ruleProtocol, nil, "%s has the retained message %s: %v", filter, k, err)
			}
			p.ledger.readRetained(k, ackedEnd)
			return true
		}
	}
}
