//go:build system && linux

package crash

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/holdfast-mqtt/holdfast/cluster/overview"
)

// lastRelease is the commit whose clusters must be upgradable node by node.
const lastRelease = "3c131f44da3854fdafd5b33a868ef2fcc240ed45"

// TestChaosUpgrade replaces the nodes of a cluster of lastRelease one by one, under the load of TestChaos and with pushes.
// The first new node is stopped once more, so that old nodes lead the shards whose logs it has written.
func TestChaosUpgrade(t *testing.T) {
	old := buildLastRelease(t) // before the test loses its network: the build may need modules
	if !isolated(t) {
		return
	}
	t.Setenv("HOLDFAST_CLUSTER_SHARDS", "6")
	r := start(t, "", chaosTopics())
	s := newSite(t, os.Getenv("SYSTEM_TEST_BINARY"), 3, false)
	s.began, r.ledger.cluster = r.ledger.began, true
	for _, h := range s.hosts {
		h.binary = old
		s.start(h)
	}
	s.awaitHealth()
	u := &upgrade{site: s, run: r, prober: &prober{ledger: r.ledger, addresses: s.addresses("1883")}}
	stopPushes := u.load()
	defer stopPushes()
	u.awaitWork(3)

	for step, i := range []int{0, 0, 1, 2} {
		h := s.hosts[i]
		s.say("%s stops", h.name)
		if s.end(h, syscall.SIGTERM); !h.cmd.ProcessState.Success() {
			t.Errorf("%s: got %v after SIGTERM, want exit code 0", h.name, h.cmd.ProcessState)
		}
		if step == 1 {
			u.awaitPushes(s.hosts[1:])
		}
		h.binary = ""
		s.start(h)
		s.awaitHealth()
		u.awaitWork(2 - i)
	}
	stopPushes()
	r.drain(t.Context(), 2*patience)
	r.stop()
	r.wg.Wait()
	judge(t, r)
}

// buildLastRelease returns the path of the program of lastRelease. It stays in bin, so that it is built once.
func buildLastRelease(t *testing.T) string {
	t.Helper()
	root, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	program := filepath.Join(root, "bin", "holdfast-"+lastRelease[:7])
	if _, err := os.Stat(program); err == nil {
		return program
	}
	cmd := exec.CommandContext(t.Context(), "sh", "-ec", `git -C "$ROOT" archive -o "$PWD/source.tar" "$COMMIT"; tar -xf source.tar
		go build -trimpath -buildvcs=false -ldflags "-X main.version=$COMMIT" -o "$PROGRAM.$$" ./cmd/holdfast; mv "$PROGRAM.$$" "$PROGRAM"`)
	cmd.Dir = t.TempDir()
	cmd.Env = append(cmd.Environ(), "CGO_ENABLED=0", "ROOT="+root, "COMMIT="+lastRelease, "PROGRAM="+program)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("build the last release, which needs a clone with its history: %v\n%s", err, out)
	}
	return program
}

// upgrade is the load on a cluster that is being upgraded.
type upgrade struct {
	site   *site
	run    *run
	prober *prober
	pushed sync.Map // by *host: an *atomic.Int64 that counts its answers with 200
}

// load starts the clients, and a product for each inbox.
func (u *upgrade) load() (stopPushes func()) {
	s, r := u.site, u.run
	chaosLoad(r, s.addresses("1883"))
	for _, c := range r.clients { // lastRelease may repeat a QoS 2 message when a connection is taken over
		c.temper.leaves = slices.DeleteFunc(slices.Clone(c.temper.leaves), func(l leave) bool { return l == leaveTakeover })
		c.temper.away = span{c.temper.away.least + 500*ms, c.temper.away.most + 500*ms}
	}
	bindGroup(s, r)
	r.live(s.t.Context())
	ctx, cancel := context.WithCancel(s.t.Context())
	var products sync.WaitGroup
	for i, t := range r.ledger.topics {
		if t.inbox >= 0 {
			products.Go(func() { u.push(ctx, key{publisher: uint16(len(r.clients)), topic: uint16(i)}) })
		}
	}
	return func() { cancel(); products.Wait() }
}

func (u *upgrade) pushesOf(h *host) *atomic.Int64 {
	count, _ := u.pushed.LoadOrStore(h, new(atomic.Int64))
	return count.(*atomic.Int64)
}

// push sends k and the messages after it to the device of their topic, each request to the next node. It repeats a push
// until that is stored.
func (u *upgrade) push(ctx context.Context, k key) {
	l, web := u.run.ledger, &http.Client{Timeout: patience, Transport: new(http.Transport)}
	defer web.CloseIdleConnections()
	t := l.topics[k.topic]
	for turn, again := 0, false; ctx.Err() == nil; pause(ctx, 20*ms, nil) {
		h := u.site.hosts[turn%len(u.site.hosts)]
		turn++
		body, _ := json.Marshal(map[string]any{
			"to": map[string]string{"device": clientID(t.inbox)}, "qos": t.qos, "payload_base64": k.payload(), "idempotency_key": k.String(),
		})
		l.note(k, event{kind: sent, client: k.publisher, dup: again})
		again = true
		res, err := web.Post("http://"+h.ip+":8088/v1/push", "application/json", bytes.NewReader(body))
		if err != nil {
			continue
		}
		answer, _ := io.ReadAll(res.Body)
		_ = res.Body.Close()
		switch {
		case res.StatusCode == http.StatusOK:
			l.note(k, event{kind: acked, client: k.publisher})
			u.pushesOf(h).Add(1)
			k.number, again = k.number+1, false
		case res.StatusCode < http.StatusInternalServerError:
			l.fault(ruleProtocol, &k, "%s answers the push %s with %s", h.name, k, answer)
			return
		}
	}
}

// awaitWork waits until each node leads a shard and has taken pushes, messages have arrived, and each retained message has been read.
// oldNodes is how many nodes must still run lastRelease.
func (u *upgrade) awaitWork(oldNodes int) {
	s, l := u.site, u.run.ledger
	var c overview.Cluster
	u.until("each node leads a shard", func() bool {
		return s.hosts[0].call(http.MethodGet, "/v1/cluster", &c) == nil && !slices.ContainsFunc(c.Nodes, func(n overview.Node) bool { return len(n.Leads) == 0 })
	})
	if got := slices.DeleteFunc(c.Nodes, func(n overview.Node) bool { return n.Version != lastRelease }); len(got) != oldNodes {
		s.t.Fatalf("got the old nodes %+v, want %d", got, oldNodes)
	}
	before := l.count(received)
	u.awaitPushes(s.hosts)
	u.until("messages arrive", func() bool { return l.count(received) > before+1000 })
	for i, t := range l.topics {
		if t.retain {
			u.until(fmt.Sprint(t.name, " has a retained message"), func() bool { return u.prober.read(s.t.Context(), i) })
		}
	}
	s.say("%d old nodes: %d messages acknowledged so far", oldNodes, l.count(acked))
}

func (u *upgrade) awaitPushes(hosts []*host) {
	before := make([]int64, len(hosts))
	for i, h := range hosts {
		before[i] = u.pushesOf(h).Load()
	}
	for i, h := range hosts {
		u.until(h.name+" takes pushes", func() bool { return u.pushesOf(h).Load() > before[i]+20 })
	}
}

func (u *upgrade) until(what string, holds func() bool) {
	t := u.site.t
	t.Helper()
	for began := time.Now(); !holds(); pause(t.Context(), 20*ms, nil) {
		if time.Since(began) > 3*patience {
			t.Fatalf("%s: not within %v\n%s", what, 3*patience, u.run.ledger.report(u.run.ledger.checkSoFar()))
		}
	}
}
