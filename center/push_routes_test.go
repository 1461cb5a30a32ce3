package center

import (
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/iotest"
	"testing/synctest"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/center/push"
	"github.com/holdfast-mqtt/holdfast/storage/memory"
)

// newPushServer serves an API that pushes to the devices of a broker without fronts.
func newPushServer(t *testing.T) *httptest.Server {
	t.Helper()
	h := httptest.NewServer(newPushNode(t, memory.New()))
	t.Cleanup(h.Close)
	return h
}

// newPushNode returns the API itself.
func newPushNode(t *testing.T, disk broker.ValueStore) http.Handler {
	t.Helper()
	log := slog.New(slog.DiscardHandler)
	p := push.New(push.Config{Store: disk, Log: log})
	b := broker.New(broker.Config{Store: disk, Tracker: p, MaxQueuedMessages: 2})
	p.Start(b)
	s := New(Config{Metrics: prometheus.NewRegistry(), Log: log})
	s.SetPush(p)
	s.SetClients(b)
	s.SetState(Ready)
	t.Cleanup(func() {
		p.Close()
		b.Close()
	})
	return s.Handler()
}

// ask sends a request, and returns the status and the body of the response.
func ask(t *testing.T, method, url, body string) (status int, response string) {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), method, url, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	resp, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatalf("%s %s: got %v, want an answer", method, url, err)
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatalf("%s %s: got %v, want the whole body", method, url, err)
	}
	return resp.StatusCode, string(b)
}

// TestPushRoutes goes once through everything that a product asks of the API.
func TestPushRoutes(t *testing.T) {
	h := newPushServer(t)
	status, body := ask(t, "POST", h.URL+"/v1/push", `{"to":{"device":"phone 7/ü"},"payload":"hello"}`)
	var a push.Answer
	if err := json.Unmarshal([]byte(body), &a); err != nil || status != http.StatusOK || a.Status != push.Stored {
		t.Fatalf("push: got %d, %s, want a message that is stored", status, body)
	}
	for _, tt := range []struct {
		method, path, body string
		status             int
		want               string // a part of the response
	}{
		{"GET", "/v1/messages/" + a.ID, "", 200, `"recipients":[{"device":"phone 7/ü","status":"stored"`},
		{"GET", "/v1/messages/" + a.ID + "?app=other", "", 404, `"code":40406`},
		{"GET", "/v1/messages/..%2f..%2fx", "", 404, `"code":40406`},
		{"DELETE", "/v1/messages/" + a.ID, "", 200, `"withdrawn":1,"too_late":0`},
		{"GET", "/v1/messages/" + a.ID, "", 200, `"status":"withdrawn"`},
		{"PUT", "/v1/groups/g/devices/a", "", 200, `{"app":"default","group":"g","device":"a","member":true}`},
		{"PUT", "/v1/groups/g/devices/b%2fc", "", 200, `"device":"b/c"`},
		{"GET", "/v1/groups/g?limit=1", "", 200, `{"name":"g","devices":["a"],"next":"a"}`},
		{"GET", "/v1/groups/g?after=a", "", 200, `{"name":"g","devices":["b/c"]}`},
		{"GET", "/v1/groups/g?limit=0", "", 400, `"code":40001`},
		{"DELETE", "/v1/groups/g/devices/a", "", 200, `"member":false`},
		{"POST", "/v1/push", `{"to":{"group":"g"},"payload":"x"}`, 200, `"status":"stored"`},
		{"POST", "/v1/push", `{"to":{"group":"empty"},"payload":"x"}`, 404, `"field":"to.group"`},
		{"POST", "/v1/push", ``, 400, `"code":40002`},
		{"POST", "/v1/push", `{"to":{"device":"a"},"payload":"x","tll":3}`, 400, `"code":40003,"http":400,"error":"there is no such field; did you mean ttl?"`},
		{"POST", "/v1/push", `{"to":{"device":"a"}}`, 400, `"code":40004`},
		{"POST", "/v1/push", `{"to":{"device":"a"},"payload":"x","qos":7}`, 400, `"code":40005`},
		{"POST", "/v1/push", `{"to":{"device":"a"},"payload":"` + strings.Repeat("x", 2<<20) + `"}`, 413, `"field":"payload"`},
		{"POST", "/v1/push", strings.Repeat(" ", 17<<20), 413, `"error":"the body has more than 16 MiB"`},
		{"POST", "/v1/push?wait=1h", `{}`, 400, `"code":40001`},
		{"POST", "/v1/push?apps=x", `{}`, 400, `use app, wait`},
		{"POST", "/v1/push?wait=1ms", `{"to":{"device":"a"},"payload":"x"}`, 200, `"status":"stored"`},
		{"POST", "/v1/push", `{"to":{"device":"a"},"payload":"x"}`, 200, `"status":"stored"`},
		{"POST", "/v1/push", `{"to":{"device":"a"},"payload":"x"}`, 429, `"code":42901`},
		{"POST", "/v1/push/batch", `[{"to":{"device":"d"},"payload":"x"},{"to":{"device":"d"},"payload":"x","x":1},{"to":{}},{"to":{"device":"e"},"payload":"x"}]`, 200, `"status":"stored"},{"error":{"code":40003`},
		{"POST", "/v1/push/batch", `[` + strings.Repeat(`{},`, 1000) + `{}]`, 413, `1001 pushes`},
		{"POST", "/v1/push/batch", `[]`, 400, `"code":40004`},
		{"POST", "/v1/push/batch", `{}`, 400, `must be a list`},
		{"GET", "/v1/push", "", 405, `"code":40501`},
	} {
		status, body := ask(t, tt.method, h.URL+tt.path, tt.body)
		if status != tt.status || !strings.Contains(body, tt.want) {
			t.Errorf("%s %s %.80s: got %d, %.300s, want %d with %s", tt.method, tt.path, tt.body, status, body, tt.status, tt.want)
		}
	}
}

// TestPulledBody fetches a part of a body as a device does: from another machine, without an API key.
func TestPulledBody(t *testing.T) {
	n := newWholeNode(t)
	c := caller{t, n}
	c.ask("POST", "/v1/push?app=shop", `{"to":{"device":"d"},"payload":"<b>map</b>","content_type":"text/html","mode":"pull"}`, "", true)
	_, inbox := c.ask("GET", "/v1/clients/d/messages?app=shop", "", "", true)
	path := regexp.MustCompile(`/pull/\w+\?app=shop`).FindString(inbox)
	if status, body := c.ask("GET", path, "", "", false); status != http.StatusOK || body != "<b>map</b>" {
		t.Fatalf("the path in %s: got %d, %s, want the payload", inbox, status, body)
	}
	w, r := httptest.NewRecorder(), httptest.NewRequestWithContext(t.Context(), "GET", path, nil)
	r.Header.Set("Range", "bytes=3-5")
	n.ServeHTTP(w, r)
	if h := w.Header(); w.Body.String() != "map" || h.Get("Content-Type") != "text/html" || !strings.Contains(h.Get("Content-Security-Policy"), "sandbox") {
		t.Errorf("a range: got %s, %v, want map as HTML that cannot run", w.Body, h)
	}
}

// TestBrokenBody sends bodies that do not arrive whole. The caller must not take that for a success.
func TestBrokenBody(t *testing.T) {
	n := newPushNode(t, memory.New())
	for _, tt := range []struct {
		err  error
		want string
	}{{os.ErrDeadlineExceeded, "did not arrive within 10s"}, {io.ErrUnexpectedEOF, "did not arrive whole"}} {
		for _, start := range []string{`{"to":`, strings.Repeat(" ", 1<<20)} {
			body := io.MultiReader(strings.NewReader(start), iotest.ErrReader(tt.err))
			w := httptest.NewRecorder()
			n.ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), "POST", "http://127.0.0.1/v1/push", body))
			if w.Code != http.StatusBadRequest || !strings.Contains(w.Body.String(), tt.want) {
				t.Errorf("%v after %d bytes: got %d, %s, want 400 with %q", tt.err, len(start), w.Code, w.Body, tt.want)
			}
		}
	}
}

// slowDisk is a Store that holds back what it says about messages, until it is told to go on.
type slowDisk struct {
	*memory.Store
	goOn chan struct{}
}

// Append implements broker.Store.
func (d *slowDisk) Append(mb broker.Mailbox, e *broker.Entry, c broker.Commit) {
	d.Store.Append(mb, e, nil)
	go func() {
		<-d.goOn
		c.Committed(nil)
	}()
}

// countingReader counts the bytes that were read.
type countingReader struct {
	io.Reader
	n atomic.Int64
}

func (r *countingReader) Read(p []byte) (int, error) {
	n, err := r.Reader.Read(p)
	r.n.Add(int64(n))
	return n, err
}

// TestLargeBodies sends more large requests than may be in memory at once. The last one is not read
// until another one has ended.
func TestLargeBodies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := &slowDisk{Store: memory.New(), goOn: make(chan struct{})}
		n := newPushNode(t, d)
		text := `[{"to":{"device":"%d"},"payload":"` + strings.Repeat("x", 4*smallBody) + `"}]`
		var all sync.WaitGroup
		var last *countingReader
		for i := range largeBodies + 1 {
			body := &countingReader{Reader: strings.NewReader(fmt.Sprintf(text, i))}
			last = body
			all.Go(func() {
				w := httptest.NewRecorder()
				n.ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), "POST", "http://127.0.0.1/v1/push/batch", body))
				if !strings.Contains(w.Body.String(), `"status":"stored"`) {
					t.Errorf("push %d: got %s, want it stored", i, w.Body)
				}
			})
			synctest.Wait()
		}
		if got := last.n.Load(); got > smallBody {
			t.Errorf("while %d others are sent: got %d bytes read, want at most %d", largeBodies, got, smallBody)
		}
		close(d.goOn)
		all.Wait()
	})
}

// TestNoPush answers while there is nothing that can push.
func TestNoPush(t *testing.T) {
	s := New(Config{Metrics: prometheus.NewRegistry(), Log: slog.New(slog.DiscardHandler)})
	h := httptest.NewServer(s.Handler())
	defer h.Close()
	for _, tt := range []struct {
		state State
		want  string
	}{{Starting, `"code":50301`}, {Ready, `"code":40407`}, {Draining, `"code":50302`}} {
		s.SetState(tt.state)
		if _, body := ask(t, "POST", h.URL+"/v1/push", `{}`); !strings.Contains(body, tt.want) {
			t.Errorf("state %d: got %s, want %s", tt.state, body, tt.want)
		}
	}
}
