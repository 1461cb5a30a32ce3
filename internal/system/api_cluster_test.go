//go:build system

package system

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// apiUser is a product behind a load balancer: each request goes to the next node.
type apiUser struct {
	t     *testing.T
	nodes []*node
	key   string
	turn  atomic.Int64
}

func startAPICluster(t *testing.T, size int, args ...string) *apiUser {
	t.Setenv("HOLDFAST_CLUSTER_SHARDS", "4")
	u, join := &apiUser{t: t}, clusterAddresses(size)
	for i, address := range join {
		u.nodes = append(u.nodes, startNode(t, append([]string{"--node", fmt.Sprint("n", i), "--cluster", address, "--join", strings.Join(join, ",")}, args...)...))
		if i == 0 && size > 1 {
			for _, request := range []string{"GET /readyz", "GET /v1/clients", "GET /v1/keys"} {
				u.want(request, "50320")
			}
		}
	}
	for _, n := range u.nodes {
		(&apiUser{t: t, nodes: []*node{n}}).await("GET /readyz", `"ready"`)
	}
	return u
}

// do sends "METHOD PATH BODY", and returns the body of the response.
func (u *apiUser) do(request string) string {
	words := append(strings.SplitN(request, " ", 3), "")
	r, err := http.NewRequestWithContext(u.t.Context(), words[0], "http://"+u.nodes[int(u.turn.Add(1))%len(u.nodes)].api+words[1], strings.NewReader(words[2]))
	if err != nil {
		return err.Error()
	}
	r.Header.Set("Authorization", "Bearer "+u.key)
	response, err := http.DefaultClient.Do(r)
	if err != nil {
		return err.Error()
	}
	defer response.Body.Close()
	body, _ := io.ReadAll(response.Body)
	return string(body)
}

// want returns the last group of pattern in the response.
func (u *apiUser) want(request, pattern string) string {
	u.t.Helper()
	got := u.do(request)
	found := regexp.MustCompile(pattern).FindStringSubmatch(got)
	if found == nil {
		u.t.Fatalf("%.200s: got %s, want %s", request, got, pattern)
	}
	return found[len(found)-1]
}

func (u *apiUser) await(request, pattern string) {
	u.t.Helper()
	for end, tick := time.Now().Add(2*deadline), time.Tick(50*time.Millisecond); (<-tick).Before(end); {
		if regexp.MustCompile(pattern).MatchString(u.do(request)) {
			return
		}
	}
	u.want(request, pattern)
}

func (u *apiUser) push(body string) string {
	u.t.Helper()
	return u.want("POST /v1/push "+body, `"id":"(\w+)"`)
}

// wantEach checks how many messages wait for each of the devices of deviceList.
func (u *apiUser) wantEach(devices, messages int) {
	u.t.Helper()
	if got := u.do("GET /v1/clients?client_id=d&limit=1000"); strings.Count(got, fmt.Sprintf(`"queued_messages":%d,`, messages)) != devices {
		u.t.Errorf("got %.3000s, want %d devices with %d messages each", got, devices, messages)
	}
}

func deviceList(count int) string {
	ids := make([]string, count)
	for i := range ids {
		ids[i] = fmt.Sprint("d", i)
	}
	text, _ := json.Marshal(ids)
	return `"to":{"devices":` + string(text) + `}`
}

var (
	apiVaries = regexp.MustCompile(`\b[0-9A-Z]{26,52}\b|20\d\d-[\d\-T:.]+Z|"(number|next|queued_bytes)":\d+`)
	apiNames  = map[string]*regexp.Regexp{"$ID": regexp.MustCompile(`"id":"(\w{26})"`), "$BODY": regexp.MustCompile(`/pull/(\w+)`)}
)

// play returns the responses to the requests of a script, without IDs and times.
func (u *apiUser) play(script []string) (responses []string) {
	names := map[string]string{"$LIST": deviceList(8), "$LATER": time.Now().Add(time.Hour).Format(time.RFC3339)}
	for _, line := range script {
		for name, value := range names {
			line = strings.ReplaceAll(line, name, value)
		}
		request, pattern, waits := strings.Cut(line, " until ")
		if waits {
			u.await(request, pattern)
		}
		got := u.do(request)
		for name, pattern := range apiNames {
			if found := pattern.FindStringSubmatch(got); found != nil {
				names[name] = found[1]
			}
		}
		responses = append(responses, apiVaries.ReplaceAllString(got, "_"))
	}
	return responses
}

func TestClusterAnswersLikeOneNode(t *testing.T) {
	text, err := os.ReadFile("testdata/api_requests.http")
	if err != nil {
		t.Fatal(err)
	}
	script := slices.DeleteFunc(strings.Split(string(text), "\n"), func(line string) bool { return line == "" || line[0] == '#' })
	want := (&apiUser{t: t, nodes: []*node{startNode(t)}}).play(script)
	u := startAPICluster(t, 3)
	u.await("GET /v1/cluster", `"healthy"`) // counters of topics may miss a moment when a shard moves
	u.key = u.want(`POST /v1/keys {"scopes":["admin"]}`, `"secret":"(.*)"`)
	for i, got := range u.play(script) {
		if got != want[i] {
			t.Errorf("%s:\ngot  %swant %s", script[i], got, want[i])
		}
	}
	reader := &apiUser{t: t, nodes: u.nodes, key: u.want(`POST /v1/keys {"scopes":["read"],"app":"other"}`, `"secret":"(.*)"`)}
	for range u.nodes {
		reader.want("GET /v1/clients", `"clients":\[\]`)
	}
	u.want("DELETE /v1/keys/"+u.want("GET /v1/keys", `"id":"(\w+)","app":"other"`), "revoked")
	for range u.nodes {
		reader.want("GET /v1/clients", "40101")
	}

	answered := make(chan string, 1)
	u.want("GET /v1/clients/lamp/messages?subscribe=rpc/lamp/request/%2B", "messages")
	go func() { answered <- u.do(`POST /v1/clients/lamp/rpc {"payload":"on?"}`) }()
	u.push(`{"to":{"topic":"rpc/lamp/response/` + u.want("GET /v1/clients/lamp/messages?wait=30s", `request/(\d+)`) + `"},"payload":"yes"}`)
	if got := <-answered; !strings.Contains(got, `"payload":"yes"`) {
		t.Errorf("rpc: got %s, want the answer", got)
	}
}

// startHookProduct returns settings with a webhook. While up is true, its service answers each request with a push to
// the device "echo".
func startHookProduct(t *testing.T, up *atomic.Bool) string {
	product := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		if !up.Load() {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
		fmt.Fprintf(w, `{"push":[{"to":{"device":"echo"},"payload":%s}]}`, body)
	}))
	t.Cleanup(product.Close)
	secret := filepath.Join(t.TempDir(), "secret")
	if err := os.WriteFile(secret, []byte("whsec_"+strings.Repeat("abcd", 10)), 0o600); err != nil {
		t.Fatal(err)
	}
	return writeConfig(t, fmt.Sprintf("broker: {presence: 1s}\nwebhooks:\n  orders: {url: %q, plain: true, topics: [orders, presence/+], secret_file: %q}\n", product.URL, secret))
}

// The node with the webhook's shard is killed in the middle of a job, while products push to the same devices.
func TestClusterPushesOutliveALeader(t *testing.T) {
	need(t, "mosquitto_sub", "stdbuf")
	const devices = 200
	var up, enough atomic.Bool
	u := startAPICluster(t, 3, "--config", startHookProduct(t, &up))
	u.await("GET /v1/cluster", `"healthy"`)
	u.push(`{"to":{"topic":"orders"},"payload":"pizza"}`)
	u.await("GET /v1/webhooks", `^\[\{[^{]*"working":false[^{]*$`)
	at := slices.IndexFunc(u.nodes, func(n *node) bool { return strings.Contains(n.answer(t, "/metrics"), `webhook="orders"`) })
	victim := u.nodes[at]
	u.nodes = slices.Delete(u.nodes, at, at+1)

	job := "/v1/jobs/" + u.push(`{`+deviceList(devices)+`,"payload":"job","rate":10}`)
	u.await("GET "+job, `"done":([5-9]|\d\d)`)
	later := u.push(`{` + deviceList(devices) + `,"payload":"later","not_before":"` + time.Now().Add(2*time.Second).Format(time.RFC3339) + `"}`)
	var pushed atomic.Int64
	var products sync.WaitGroup
	busy := make(chan struct{})
	for range 4 {
		products.Go(func() {
			for i := 0; i < 200 && !enough.Load(); i++ {
				if got := u.do(`POST /v1/push {` + deviceList(devices) + `,"payload":"now"}`); !strings.Contains(got, `"stored"}`) {
					t.Errorf("got %s, want the push stored", got)
				}
				if pushed.Add(1) == 10 {
					close(busy)
				}
			}
		})
	}
	<-busy
	victim.kill(t)
	enough.Store(true)
	up.Store(true)
	products.Wait()
	u.do("PATCH " + job + ` {"rate":1000}`) // on a slow machine it has ended
	u.await("GET "+job, `"status":"done".*"devices":200,"done":200,"refused":0`)
	u.await("GET /v1/messages/"+later, `(\{"device"[^{]*){200}`)
	u.wantEach(devices, int(pushed.Load())+2)

	echo := commandsAt(u.nodes[0].port).subscribe(t, "-i", "echo", "-c", "-q", "1", "-t", "inbox/echo")
	echo.waitForLine(t, "presence/echo")
	u.want(`POST /v1/push?wait=30s {"to":{"device":"echo"},"payload":"x"}`, "acknowledged")
	u.await("GET /v1/webhooks", `"taken":2,`)
	for _, page := range []string{"clients?client_id=d199", "client?app=default&id=d199", "message?id=" + later} {
		u.want("GET /console/"+page, `>(Client )?d199<`)
	}
	u.want("GET /console/trace?id=d199", `content="2"`)
}

func TestClusterGoesOnWithTheDataOfOneNode(t *testing.T) {
	const devices = 40
	var up atomic.Bool
	settings, dir := startHookProduct(t, &up), t.TempDir()
	old, backup, restored := filepath.Join(dir, "old"), filepath.Join(dir, "backup"), filepath.Join(dir, "new")
	n := startNode(t, "--config", settings, "--data", old)
	u := &apiUser{t: t, nodes: []*node{n}}
	u.key = u.want(`POST /v1/keys {"scopes":["admin"]}`, `"secret":"(.*)"`)
	keyed := `{` + deviceList(devices) + `,"payload":"x","idempotency_key":"k"}`
	onSheet := u.want(`POST /v1/push/batch [{"to":{"device":"a"},"payload":"x"},{"to":{"device":"b"},"payload":"x"}]`, `"id":"(\w+)"`)
	u.want("PUT /v1/groups/g/devices/a", "member")
	u.push(`{"to":{"topic":"orders"},"payload":"pizza"}`)
	job := "/v1/jobs/" + u.push(`{`+deviceList(devices)+`,"payload":"job","rate":1}`)
	u.await("GET "+job, `"done":[1-9]`)
	script := []string{"GET /v1/messages/" + u.push(keyed), "POST /v1/push " + keyed, "GET /v1/messages/" + onSheet, "GET /v1/groups/g", "GET /v1/keys"}
	want, key := u.play(script), u.key
	later := u.push(`{` + deviceList(devices) + `,"payload":"later","not_before":"` + time.Now().Add(2*time.Second).Format(time.RFC3339) + `"}`)
	if _, err := n.stop(t); err != nil {
		t.Fatal(err)
	}
	t.Setenv("HOLDFAST_CLUSTER_SHARDS", "4")
	n.mustRun(t, "store", "backup", "--data", old, backup)
	n.mustRun(t, "store", "restore", "--cluster", "--data", restored, backup)

	up.Store(true)
	u = startAPICluster(t, 1, "--config", settings, "--data", restored)
	u.want("GET /v1/jobs", "40101")
	u.key = key
	if got := u.play(script); !slices.Equal(got, want) {
		t.Errorf("got %s, want %s", got, want)
	}
	u.want("DELETE /v1/messages/"+onSheet, `"withdrawn":1,"too_late":0`)
	u.want("PATCH "+job+` {"rate":1000}`, `"rate":1000`)
	u.await("GET "+job, `"status":"done".*"devices":40,"done":40,`)
	u.await("GET /v1/messages/"+later, `"devices":40,.*(\{"device"[^{]*){40}`)
	u.wantEach(devices, 3)
	u.want("GET /v1/clients/echo/messages?wait=30s", "pizza")

	n, u.key = u.nodes[0], "lost"
	n.kill(t)
	n.mustRun(t, "apikey", "reset", "--data", restored)
	u.nodes[0] = startNode(t, n.cmd.Args[slices.Index(n.cmd.Args, "--node"):]...)
	u.await("GET /v1/keys", `^\[\]`)
}
