package web

import (
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// fakeAPI answers like the API for fixed requests, and records what it was asked.
type fakeAPI struct {
	answers map[string]string // by method, path and query
	key     string            // that requests need; empty for none
	asked   []string
	bodies  []string
}

func (a *fakeAPI) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	what := strings.TrimSuffix(r.Method+" "+r.URL.String(), "?")
	a.asked, a.bodies = append(a.asked, what), append(a.bodies, string(body))
	text, ok := a.answers[what]
	switch {
	case a.key != "" && r.Header.Get("Authorization") != "Bearer "+a.key:
		w.WriteHeader(http.StatusUnauthorized)
		_, _ = w.Write([]byte(`{"code":40101,"http":401,"error":"a key is needed"}`))
	case !ok:
		w.WriteHeader(http.StatusNotFound)
		_, _ = w.Write([]byte(`{"code":40406,"http":404,"error":"there is no such message","link":"https://example.com/e"}`))
	default:
		_, _ = w.Write([]byte(text))
	}
}

// testConsole is a console that is used more than once.
type testConsole struct{ http.Handler }

// visit asks the console for a page, or sends it a form, and returns the answer.
func visit(t *testing.T, api http.Handler, method, target string, form url.Values, change ...func(*http.Request)) (*http.Response, string) {
	t.Helper()
	r := httptest.NewRequest(method, target, strings.NewReader(form.Encode()))
	if form != nil {
		r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	}
	for _, f := range change {
		f(r)
	}
	w := httptest.NewRecorder()
	console, ok := api.(*testConsole)
	if !ok {
		console = &testConsole{New(api)}
	}
	console.ServeHTTP(w, r)
	body := w.Body.String()
	if w.Code < 300 || w.Code >= 400 {
		if got := w.Header().Get("Content-Security-Policy"); !strings.HasPrefix(got, "default-src 'none'") {
			t.Errorf("%s: got the policy %q, want one that forbids scripts", target, got)
		}
	}
	return w.Result(), body
}

const oneClient = `{"clients":[{"app":"default","client_id":"<b>x</b>&id=y","state":"away","away_since":"2026-01-02T03:04:05Z","queued_messages":1234,
	"queued_bytes":2048,"queue_fill":0.5,"refused":[{"kind":"acl","reason":"<script>alert(1)</script>","at":"2026-01-02T03:04:05Z","count":3}]}],"next":"n x"}`

// TestPages checks what the pages show, and that nothing that a client has written becomes HTML.
func TestPages(t *testing.T) {
	api := &fakeAPI{answers: map[string]string{
		"GET /readyz":  `{"status":"ready","warning":"store full"}`,
		"GET /metrics": "# HELP x\nholdfast_sessions_connected 12345\nholdfast_messages_total{direction=\"received\",qos=\"0\"} 1000\nholdfast_messages_total{direction=\"received\",qos=\"1\"} 2000\nholdfast_overload_level 2\n",
		"GET /v1/clients?client_id=%3Cb&limit=50":                                     oneClient,
		"GET /v1/clients?app=default&client_id=%3Cb%3Ex%3C%2Fb%3E%26id%3Dy&limit=100": oneClient,
		"GET /v1/messages/01A": `{"id":"01A","app":"default","to":{"device":"d"},"status":"sent","recipients":[{"device":"d<i>","status":"sent","stored":"2026-01-02T03:04:05Z"}]}`,
	}}
	api.answers["GET /v1/jobs?app=shop&limit=50"] = `{"jobs":[{"id":"01J","app":"shop","status":"paused","to":{"group":"<i>g"},"rate":1000,"devices":4000,"done":1000},` +
		`{"id":"01K","app":"shop","status":"done","to":{"devices":["a"]},"devices":2,"done":2,"ended":"2026-01-02T03:04:05Z"}]}`
	api.answers["GET /v1/clients/%3Cb%3Ex%3C%2Fb%3E&id=y/subscriptions?app=default"] = `{"subscriptions":[{"topic_filter":"<i>/#","qos":1}]}`
	api.answers["GET /v1/clients/%2E%2E/trace"] = `{"missed":1200,"events":[{"kind":"sent","topic":"<i>","qos":0,"payload":"<script>","detail":"<b>","message_id":"01A"}]}`
	client := "/console/client?" + url.Values{"app": {"default"}, "id": {"<b>x</b>&id=y"}}.Encode()
	for _, tt := range []struct {
		target string
		status int
		want   []string
	}{
		{"/", 200, []string{"ready: store full", "Load is high", "12,345", "3,000", `content="5"`}},
		{"/?live=off", 200, []string{"Load this page again"}},
		{"/console/clients?client_id=%3Cb", 200, []string{"&lt;b&gt;x&lt;/b&gt;&amp;id=y", "1,234", "50 %", `after=n&#43;x`, "id=%3Cb%3Ex%3C%2Fb%3E%26id%3Dy"}},
		{client, 200, []string{"2 KiB", "&lt;i&gt;/#", "&lt;script&gt;", "2026-01-02 03:04:05", "End its connection"}},
		{"/console/client?app=default&id=z", 404, []string{"there is no such"}},
		{"/console/message?id=01A", 200, []string{"d&lt;i&gt;", `content="5"`}},
		{"/console/message?id=..%2f..%2fx", 404, []string{"there is no such message", "40406", "https://example.com/e"}},
		{"/console/push?device=d%22", 200, []string{`value="d&#34;"`}},
		{"/console/jobs?app=shop", 200, []string{"the group &lt;i&gt;g", "1,000 of 4,000", `value="resume"`, "2 devices", `content="5"`}},
		{"/console/trace?id=..", 200, []string{"QoS 0", "&lt;script&gt;", "1,200 earlier", "/console/message?id=01A", `content="2"`}},
		{"/console/trace?id=..&live=off", 200, []string{`href="/console/trace?id=..">Load this page again`}},
		{"/console/nowhere", 404, []string{"There is no such page"}},
	} {
		resp, body := visit(t, api, "GET", tt.target, nil)
		if resp.StatusCode != tt.status {
			t.Errorf("%s: got %d, want %d", tt.target, resp.StatusCode, tt.status)
		}
		for _, want := range tt.want {
			if !strings.Contains(body, want) {
				t.Errorf("%s: got no %q in %s", tt.target, want, body)
			}
		}
		if regexp.MustCompile(`<script|<b>|<i>`).MatchString(body) {
			t.Errorf("%s: got HTML that a client has written: %s", tt.target, body)
		}
	}
}

// TestForms checks what the forms ask of the API, and where they lead.
func TestForms(t *testing.T) {
	api := &fakeAPI{answers: map[string]string{
		"POST /v1/push":                 `{"id":"01A","status":"stored"}`,
		"POST /v1/push?app=shop":        `{"id":"01B","status":"stored"}`,
		"POST /v1/jobs/01J/pause?app=a": `{}`,
		"DELETE /v1/messages/01A?app=a": `{}`,
		"POST /v1/clients/kick?app=a&client_id=x%26y&end_session=true": `{}`,
	}}
	for _, tt := range []struct {
		target         string
		form           url.Values
		leads, request string
	}{
		{"/console/push", url.Values{"kind": {"device"}, "name": {"d"}, "payload": {"hé\"llo"}}, "/console/message?id=01A", `{"payload":"hé\"llo","to":{"device":"d"}}`},
		{"/console/push", url.Values{"kind": {"broadcast"}, "app": {"shop"}, "ttl": {"60"}}, "/console/message?app=shop&id=01B", `{"payload":"","to":{"broadcast":true},"ttl":60}`},
		{"/console/withdraw", url.Values{"id": {"01A"}, "app": {"a"}}, "/console/message?app=a&id=01A", ""},
		{"/console/job", url.Values{"id": {"01J"}, "app": {"a"}, "do": {"pause"}}, "/console/jobs?app=a", ""},
		{"/console/kick", url.Values{"id": {"x&y"}, "app": {"a"}, "end_session": {"1"}}, "/console/clients", ""},
	} {
		resp, body := visit(t, api, "POST", tt.target, tt.form)
		if got := resp.Header.Get("Location"); resp.StatusCode != http.StatusSeeOther || got != tt.leads {
			t.Errorf("%s: got %d and %q, %s, want %q", tt.target, resp.StatusCode, got, body, tt.leads)
		}
		if got := api.bodies[len(api.bodies)-1]; got != tt.request {
			t.Errorf("%s: got the request %s, want %s", tt.target, got, tt.request)
		}
	}
	asked := len(api.asked)
	foreign := func(r *http.Request) { r.Header.Set("Sec-Fetch-Site", "cross-site") }
	if resp, _ := visit(t, api, "POST", "/console/kick", url.Values{"id": {"x"}}, foreign); resp.StatusCode != http.StatusForbidden || len(api.asked) != asked {
		t.Errorf("a form on another site: got %d, want 403 and no request to the API", resp.StatusCode)
	}
}

// TestKey checks how a visitor gives a key, and that it is sent to the API only.
func TestKey(t *testing.T) {
	api := &testConsole{New(&fakeAPI{key: "s3cret", answers: map[string]string{"GET /v1/clients?limit=50": `{"clients":[]}`}})}
	resp, body := visit(t, api, "GET", "/console/clients", nil)
	if resp.StatusCode != http.StatusUnauthorized || !strings.Contains(body, `name="back" value="/console/clients"`) {
		t.Fatalf("without a key: got %d, %s, want the form for it", resp.StatusCode, body)
	}
	resp, _ = visit(t, api, "POST", "http://127.0.0.1:8088/console/login", url.Values{"key": {" s3cret\n"}, "back": {"/console/clients"}})
	cookies := resp.Cookies()
	if len(cookies) != 1 || !cookies[0].HttpOnly || cookies[0].SameSite != http.SameSiteStrictMode || resp.Header.Get("Location") != "/console/clients" {
		t.Fatalf("login: got %+v and %q, want a cookie that no script can read, and the page", cookies, resp.Header.Get("Location"))
	}
	if cookies[0].Name != "holdfast_8088" || strings.Contains(cookies[0].Value, "s3cret") {
		t.Errorf("login: got the cookie %s, want one for this port, without the key", cookies[0])
	}
	known := func(r *http.Request) { r.AddCookie(cookies[0]) }
	resp, body = visit(t, api, "GET", "http://127.0.0.1:8088/console/clients", nil, known)
	if resp.StatusCode != http.StatusOK || strings.Contains(body, "s3cret") {
		t.Errorf("with the key: got %d, %s, want the page without the key", resp.StatusCode, body)
	}
	visit(t, api, "POST", "http://127.0.0.1:8088/console/logout", url.Values{}, known)
	if resp, _ = visit(t, api, "GET", "http://127.0.0.1:8088/console/clients", nil, known); resp.StatusCode != http.StatusUnauthorized {
		t.Errorf("after logout: got %d, want 401", resp.StatusCode)
	}
	for _, back := range []string{"https://example.com/", "//example.com/", "/\\example.com", "/console/\\x", ""} {
		resp, _ := visit(t, api, "POST", "/console/login", url.Values{"key": {"k"}, "back": {back}})
		if got := resp.Header.Get("Location"); got != "/" {
			t.Errorf("back to %q: got %q, want the first page", back, got)
		}
	}
}

// TestRates checks the figures for a second.
func TestRates(t *testing.T) {
	var s sampler
	now := time.Unix(1_700_000_000, 0)
	for i, tt := range []struct {
		after time.Duration
		count float64
		want  float64 // -1: none
	}{
		{0, 100, -1}, {time.Second, 200, -1}, {4 * time.Second, 600, 100}, {5 * time.Second, 1100, 100}, {time.Second, 1100, 500.0 / 6}, {time.Hour, 9000, -1},
	} {
		now = now.Add(tt.after)
		r := s.rates(now, figures{"x": tt.count})
		if got := r["x"]; r == nil && tt.want >= 0 || r != nil && (got < tt.want-0.01 || got > tt.want+0.01) {
			t.Errorf("step %d: got %v, want %v", i, r, tt.want)
		}
	}
}

// TestKeyring checks that the console does not remember keys without end.
func TestKeyring(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var k keyring
		with := func(name string) *http.Request {
			r := httptest.NewRequest("GET", "http://h:1/", nil)
			r.AddCookie(&http.Cookie{Name: "holdfast_1", Value: name})
			return r
		}
		first := k.add("first")
		for range mostKeys {
			time.Sleep(time.Second)
			k.add("another")
		}
		last := k.add("last")
		if k.of(with(first)) != "" || k.of(with(last)) != "last" || len(k.keys) != mostKeys {
			t.Errorf("got %d keys, want the latest %d", len(k.keys), mostKeys)
		}
		time.Sleep(keyExpires + time.Second)
		if got := k.of(with(last)); got != "" {
			t.Errorf("after half a day: got %q, want no key", got)
		}
	})
}

// TestLargeForms checks that nobody can fill the memory with forms.
func TestLargeForms(t *testing.T) {
	api := new(fakeAPI)
	large := url.Values{"key": {strings.Repeat("x", maxForm)}}
	if resp, _ := visit(t, api, "POST", "/console/login", large); resp.StatusCode != http.StatusRequestEntityTooLarge {
		t.Errorf("a large form: got %d, want 413", resp.StatusCode)
	}
	files := func(r *http.Request) { r.Header.Set("Content-Type", "multipart/form-data; boundary=x") }
	if resp, _ := visit(t, api, "POST", "/console/login", url.Values{"key": {"x"}}, files); resp.StatusCode != http.StatusUnsupportedMediaType {
		t.Errorf("a form with files: got %d, want 415", resp.StatusCode)
	}
}
