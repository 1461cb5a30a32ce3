//go:build system && linux

package crash

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"runtime/metrics"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker/mqtt/packet"
	"github.com/holdfast-mqtt/holdfast/cluster/shard"
)

// Those who are no client of the mixed load have these numbers in histories.
const (
	firstPusher     = 100
	firstWillClient = 200
	webhookClient   = 300
)

// fullLoad is what TestChaos adds to chaosLoad: many more messages, pushes, a webhook and Wills.
type fullLoad struct {
	site *site
	run  *run
	rate int // messages a second that the bulk publishers offer

	service  *service
	receipts *receipts
	pushers  []*pusher
	wills    []*willClient
}

// newFullLoad must be called before the nodes start, because it gives them their webhook.
func newFullLoad(s *site, r *run, rate int) *fullLoad {
	f := &fullLoad{site: s, run: r, rate: rate}
	s.disks.ledger = r.ledger
	f.addBulk()
	f.addWebhook()
	f.addPushers()
	f.addWills()
	for _, c := range r.clients {
		c.addresses = s.addresses("1883")
		// A publisher with MQTT 5 may have missed a refusal that came with a Reason Code.
		r.ledger.keepsOrder[uint16(c.index)] = c.version != packet.V5
	}
	return f
}

// addTopic returns the index of a new topic.
func (f *fullLoad) addTopic(t topic) int {
	f.run.ledger.topics = append(f.run.ledger.topics, t)
	return len(f.run.ledger.topics) - 1
}

func (f *fullLoad) rng(index int) *rand.Rand {
	return rand.New(rand.NewPCG(f.run.seed, uint64(index)+1))
}

// addPublisher adds a client that offers about rate messages a second. Every other one also reconnects by itself.
func (f *fullLoad) addPublisher(version packet.Version, rate int, topics ...int) {
	const burst = 19 // 10 on average
	index := len(f.run.clients)
	t := temper{burst: burst, window: lastID - 1, pause: span{0, (burst + 1) * time.Second / time.Duration(max(rate, 1))}}
	if index%2 == 0 {
		t.stay, t.leaves = span{time.Second, 20 * time.Second}, []leave{leaveClose, leaveReset, leaveTakeover, leaveDisconnect}
	}
	f.run.add(&client{version: version, temper: t, topics: topics, wishes: []wish{{filter: fmt.Sprint("own/", index), qos: 1}}})
}

// addBulk adds topics that have three publishers and a subscriber each. The last one has QoS 2.
func (f *fullLoad) addBulk() {
	const topics = 5
	versions := []packet.Version{packet.V311, packet.V311, packet.V5}
	for i := range topics {
		t := topic{name: fmt.Sprint("bulk/", i), qos: packet.QoS(1 + i/(topics-1)), inbox: -1}
		index := f.addTopic(t)
		for _, version := range versions {
			f.addPublisher(version, f.rate/topics/len(versions), index)
		}
		c := f.run.add(&client{version: versions[i%len(versions)], wishes: []wish{{filter: t.name, qos: t.qos}}})
		if i%2 == 0 {
			c.temper = temper{stay: span{2 * time.Second, 20 * time.Second}, away: span{0, 2 * time.Second}, leaves: []leave{leaveReset, leaveTakeover}}
		}
	}
}

// addWebhook starts the web service on an address of the test's own namespace, which all nodes reach.
func (f *fullLoad) addWebhook() {
	s := f.site
	topics := []int{f.addTopic(topic{name: "hook/1", qos: 1, inbox: -1}), f.addTopic(topic{name: "hook/2", qos: 2, inbox: -1})}
	for _, version := range []packet.Version{packet.V311, packet.V311, packet.V5} {
		f.addPublisher(version, max(f.rate/60, 20), topics...)
	}
	f.service = &service{index: webhookClient, filter: "hook/+", ledger: f.run.ledger, failEvery: 100, remember: 50_000}
	ln, err := net.Listen("tcp", "10.77.1.1:0")
	if err == nil {
		err = os.WriteFile(filepath.Join(s.dir, "secret"), []byte("whsec_"+strings.Repeat("A", 32)), 0o600)
	}
	if err != nil {
		s.t.Fatal(err)
	}
	server := &http.Server{Handler: f.service}
	var serving sync.WaitGroup
	serving.Go(func() { _ = server.Serve(ln) }) // ends with Close
	s.t.Cleanup(func() { _ = server.Close(); serving.Wait() })
	s.env = append(s.env, fmt.Sprintf("HOLDFAST_WEBHOOKS={up: {url: 'http://%s', plain: true, topics: [%q], secret_file: secret}}", ln.Addr(), f.service.filter))
}

// pushedDevices are clients of the mixed load: one stays, one leaves abruptly, and one is often away.
var pushedDevices = []int{firstReceiver, firstReceiver + 3, firstReceiver + 4}

func (f *fullLoad) addPushers() {
	l := f.run.ledger
	var targets []pushTarget
	var ids []string
	for _, device := range pushedDevices {
		ids = append(ids, fmt.Sprintf("%q", clientID(device)))
		for _, q := range []packet.QoS{1, 2} {
			t := f.addTopic(topic{name: "inbox/" + clientID(device), qos: q, inbox: device})
			targets = append(targets, pushTarget{topic: t, to: fmt.Sprintf(`{"device":%q}`, clientID(device)), devices: []int{device}})
		}
		l.subscribed(device, "group/listed", 2) // only a name for the pushes to the list
	}
	subscriber := f.run.add(&client{wishes: []wish{{filter: "pushed", qos: 2}}})
	targets = append(targets,
		pushTarget{topic: f.addTopic(topic{name: "group/listed", qos: 2, inbox: -1}), to: `{"devices":[` + strings.Join(ids, ",") + `]}`, devices: pushedDevices},
		pushTarget{topic: f.addTopic(topic{name: "pushed", qos: 2, inbox: -1}), to: `{"topic":"pushed"}`, devices: []int{subscriber.index}, counted: true})
	f.receipts = &receipts{api: newAPI(f.site.addresses("8088")), ledger: l, disks: &f.site.disks}
	f.pushers = []*pusher{{batch: 12, repeats: true}, {batch: 1, repeats: true}, {batch: 6}, {batch: 1}}
	for i, p := range f.pushers {
		p.index, p.targets, p.api, p.ledger, p.receipts = firstPusher+i, targets, f.receipts.api, l, f.receipts
		p.rng, p.numbers, p.pause = f.rng(p.index), make(map[int]uint32), span{0, 800 * ms / time.Duration(p.batch+5) * time.Duration(p.batch)}
		l.keepsOrder[uint16(p.index)] = true
	}
}

func (f *fullLoad) addWills() {
	topics := []int{f.addTopic(topic{name: "will/1", qos: 1, inbox: -1, will: true}), f.addTopic(topic{name: "will/2", qos: 2, inbox: -1, will: true})}
	f.run.add(&client{version: packet.V5, wishes: []wish{{filter: "will/+", qos: 2}}})
	for i := range 18 {
		w := &willClient{
			index: firstWillClient + i, topic: topics[i%2], version: packet.V311, clean: i%3 == 0, stay: span{0, 2 * time.Second},
			leaves: []leave{leaveClose, leaveReset, leaveTakeover}, addresses: f.site.addresses("1883"),
			ledger: f.run.ledger, disks: &f.site.disks, rng: f.rng(firstWillClient + i),
		}
		if i%3 == 2 {
			w.version, w.leaves = packet.V5, append(w.leaves, slices.Repeat([]leave{leaveDisconnect}, 6)...)
		}
		f.wills = append(f.wills, w)
	}
}

// start starts those that are no clients of the run. stop ends them, except for the checks of receipts, which
// finish ends. Both may be called again.
func (f *fullLoad) start(ctx context.Context) (stop, finish func()) {
	f.sayShards()
	if err := f.run.await(ctx, "subscribe", func(l *ledger) bool { // a receipt waits for this subscriber
		return slices.ContainsFunc(l.subscriptions, func(s subscription) bool { return s.filter == "pushed" })
	}); err != nil {
		f.site.t.Fatal(err)
	}
	var load, checks sync.WaitGroup
	checking, endChecks := context.WithCancel(ctx)
	loading, endLoad := context.WithCancel(ctx)
	for _, p := range f.pushers {
		load.Go(func() { p.live(loading) })
	}
	for _, w := range f.wills {
		load.Go(func() { w.live(loading) })
	}
	for range 16 { // a request may wait for a leader
		checks.Go(func() { f.receipts.live(checking) })
	}
	checks.Go(func() { f.watch(checking) })
	stop = func() { endLoad(); load.Wait() }
	return stop, func() { stop(); endChecks(); checks.Wait() }
}

// sayShards says where the Sessions are, so that a history can be compared with the nodes' logs.
func (f *fullLoad) sayShards() {
	shards := len(f.site.overview().Shards)
	var b strings.Builder
	for _, c := range f.run.clients {
		fmt.Fprintf(&b, " %d:%d", c.index, shard.Of(c.id, shards))
	}
	for _, w := range f.wills {
		fmt.Fprintf(&b, " %d:%d", w.index, shard.Of(w.id(), shards))
	}
	f.site.say("client:shard%s %d:%d", b.String(), webhookClient, shard.Of("webhook:up", shards))
}

// watch fails the test at the first broken promise, which ends the faults. It also adds the load to the timeline.
func (f *fullLoad) watch(ctx context.Context) {
	l := f.run.ledger
	heap := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	for broken, since, before := false, time.Now(), 0; ctx.Err() == nil; pause(ctx, 500*ms, nil) {
		if !broken {
			if text := l.report(l.checkSoFar()); text != "" {
				broken = true
				f.site.say("A PROMISE IS BROKEN\n%s", text)
				f.site.t.Fail()
			}
		}
		if d := time.Since(since); d >= 30*time.Second {
			now := l.count(acked)
			metrics.Read(heap)
			f.site.say("%.0f messages acknowledged a second, %d on their way, %d receipts to check; the test's heap has %d MiB",
				float64(now-before)/d.Seconds(), l.missing(), f.receipts.waiting(), heap[0].Value.Uint64()>>20)
			since, before = time.Now(), now
		}
	}
}

// judge reports the new parts of the load, which lasted for d. They must have ended.
func (f *fullLoad) judge(d time.Duration) {
	t, l := f.site.t, f.run.ledger
	posts, repetitions := f.service.counts()
	wills := l.count(connected) - l.count(disconnecting)
	t.Logf("%.0f messages acknowledged a second, during faults too; %d receipts; %d messages to the webhook, %d repetitions; %d Wills, %d deleted by DISCONNECT",
		float64(l.count(acked))/d.Seconds(), f.receipts.complete, posts, repetitions, wills, l.count(cancelled))
	if !t.Failed() && min(f.receipts.complete, posts, wills, l.count(cancelled)) == 0 {
		t.Error("a part of the load is missing: the run proves nothing about it")
	}
}
