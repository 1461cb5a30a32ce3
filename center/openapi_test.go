package center

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"html"
	"log/slog"
	"math"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/center/apikey"
	"github.com/holdfast-mqtt/holdfast/center/openapi"
	"github.com/holdfast-mqtt/holdfast/center/pull"
	"github.com/holdfast-mqtt/holdfast/center/push"
	"github.com/holdfast-mqtt/holdfast/internal/promise"
	"github.com/holdfast-mqtt/holdfast/storage/memory"
)

// Each route has a row in routeTable, and each row a route.
func TestRoutesAreDescribed(t *testing.T) {
	var described []string
	for _, r := range routeTable {
		described = append(described, r.Name())
	}
	served := promise.Routes(t)
	slices.Sort(described)
	slices.Sort(served)
	if !slices.Equal(described, served) {
		t.Errorf("got rows in routeTable for\n%s\nwant one for each route:\n%s", strings.Join(described, "\n"), strings.Join(served, "\n"))
	}
}

// document is what the tests need of /openapi.json.
type document struct {
	OpenAPI string
	Info    struct{ Title, Version string }
	Paths   map[string]map[string]struct {
		OperationID string
		Parameters  []struct {
			Name, In string
			Required bool
			Schema   object
		}
		RequestBody struct {
			Content map[string]struct{ Schema object }
		}
		Responses map[string]struct {
			Description string
			Content     map[string]struct{ Schema object }
		}
		Security []map[string][]string
	}
	Components struct {
		Schemas         map[string]object
		SecuritySchemes map[string]struct{ Type, Scheme string }
	}
}

type object = map[string]any

func readDocument(t *testing.T) *document {
	t.Helper()
	w := httptest.NewRecorder()
	described().ServeDocument(w, nil)
	d := new(document)
	if err := json.Unmarshal(w.Body.Bytes(), d); err != nil {
		t.Fatalf("got %v, want JSON: %.200s", err, w.Body)
	}
	return d
}

// TestDocumentIsValid checks what OpenAPI 3.1 demands and json.Marshal does not ensure.
func TestDocumentIsValid(t *testing.T) {
	d := readDocument(t)
	if !strings.HasPrefix(d.OpenAPI, "3.1.") || d.Info.Title == "" || d.Info.Version == "" {
		t.Errorf("got version %q and info %+v, want 3.1 with a title and a version", d.OpenAPI, d.Info)
	}
	ids := make(map[string]bool)
	for path, operations := range d.Paths {
		for method, o := range operations {
			name := method + " " + path
			if ids[o.OperationID] || !regexp.MustCompile(`^[a-z]\w+$`).MatchString(o.OperationID) {
				t.Errorf("%s: got operationId %q, want a name that no other has", name, o.OperationID)
			}
			ids[o.OperationID] = true
			inPath := 0
			for _, p := range o.Parameters {
				if p.In == "path" {
					inPath++
				}
				if is := strings.Contains(path, "{"+p.Name+"}"); is != (p.In == "path") || is && !p.Required {
					t.Errorf("%s: got parameter %s in %s, required: %v", name, p.Name, p.In, p.Required)
				}
				d.checkSchema(t, name+" "+p.Name, p.Schema)
			}
			if want := strings.Count(path, "{"); inPath != want {
				t.Errorf("%s: got %d parameters of the path, want %d", name, inPath, want)
			}
			for media, c := range o.RequestBody.Content {
				d.checkSchema(t, name+" "+media, c.Schema)
			}
			for status, r := range o.Responses {
				if r.Description == "" {
					t.Errorf("%s: response %s has no description", name, status)
				}
				for media, c := range r.Content {
					d.checkSchema(t, name+" "+status+" "+media, c.Schema)
				}
			}
			for _, s := range o.Security {
				for scheme := range s {
					if d.Components.SecuritySchemes[scheme].Scheme != "bearer" {
						t.Errorf("%s: there is no security scheme %q", name, scheme)
					}
				}
			}
		}
	}
	for name, s := range d.Components.Schemas {
		d.checkSchema(t, name, s)
	}
}

// checkSchema checks that references lead somewhere, and that types and required fields exist.
func (d *document) checkSchema(t *testing.T, at string, s object) {
	t.Helper()
	if ref, ok := s["$ref"].(string); ok && d.resolve(ref) == nil {
		t.Errorf("%s: %s leads nowhere", at, ref)
	}
	if is, ok := s["type"]; ok && !slices.Contains([]any{"string", "integer", "number", "boolean", "array", "object"}, is) {
		t.Errorf("%s: got type %v", at, is)
	}
	properties, _ := s["properties"].(object)
	required, _ := s["required"].([]any)
	for _, name := range required {
		if properties[name.(string)] == nil {
			t.Errorf("%s: %v is required and not described", at, name)
		}
	}
	for name, p := range properties {
		d.checkSchema(t, at+"."+name, p.(object))
	}
	for _, below := range []string{"items", "additionalProperties"} {
		if p, ok := s[below].(object); ok {
			d.checkSchema(t, at+"."+below, p)
		}
	}
}

func (d *document) resolve(ref string) object {
	return d.Components.Schemas[strings.TrimPrefix(ref, "#/components/schemas/")]
}

// misfit says how a value differs from its schema, or returns "". It also refuses fields that the schema
// does not have.
func (d *document) misfit(at string, s object, v any) string {
	if ref, ok := s["$ref"].(string); ok {
		s = d.resolve(ref)
	}
	if enum, ok := s["enum"].([]any); ok && !slices.Contains(enum, v) {
		return fmt.Sprintf("%s: got %v, want one of %v", at, v, enum)
	}
	var fits bool
	switch s["type"] {
	case nil:
		fits = true
	case "string":
		_, fits = v.(string)
	case "boolean":
		_, fits = v.(bool)
	case "number":
		_, fits = v.(float64)
	case "integer":
		n, ok := v.(float64)
		fits = ok && n == math.Trunc(n)
	case "array":
		var list []any
		list, fits = v.([]any)
		for i, e := range list {
			if m := d.misfit(fmt.Sprintf("%s[%d]", at, i), s["items"].(object), e); m != "" {
				return m
			}
		}
	case "object":
		var fields object
		fields, fits = v.(object)
		required, _ := s["required"].([]any)
		for _, name := range required {
			if _, ok := fields[name.(string)]; fits && !ok {
				return fmt.Sprintf("%s.%s is missing", at, name)
			}
		}
		properties, _ := s["properties"].(object)
		for name, f := range fields {
			p, ok := properties[name].(object)
			if !ok {
				p, ok = s["additionalProperties"].(object)
			}
			if !ok {
				return fmt.Sprintf("%s.%s is not described", at, name)
			}
			if m := d.misfit(at+"."+name, p, f); m != "" {
				return m
			}
		}
	}
	if !fits {
		return fmt.Sprintf("%s: got %v, want type %v", at, v, s["type"])
	}
	return ""
}

// newWholeNode returns the API of a node that has all parts.
func newWholeNode(t *testing.T) http.Handler {
	t.Helper()
	disk, log := memory.New(), slog.New(slog.DiscardHandler)
	p := push.New(push.Config{Store: disk, Log: log})
	b := broker.New(broker.Config{Store: disk, Tracker: p})
	p.Start(b)
	keys, err := apikey.Open(disk)
	if err != nil {
		t.Fatal(err)
	}
	s := New(Config{Metrics: prometheus.NewRegistry(), Log: log, LogControl: new(fakeLog)})
	s.SetPush(p)
	s.SetPull(pull.New(b))
	s.SetClients(b)
	s.SetKeys(keys)
	s.SetCluster(fakeCluster{})
	s.SetStore(&fakeStore{stats: StoreStats{CommitLatency: []LatencyBucket{}}})
	s.SetState(Ready)
	t.Cleanup(func() {
		p.Close()
		b.Close()
	})
	return s.Handler()
}

// failing are routes whose example cannot succeed in TestExamples, with the error.
var failing = map[string]Error{
	"POST /v1/clients/kick": errNotConnected, // nobody is connected
	"GET /pull/{key}":       errNoMessage,    // only a device gets the key: see TestPulledBody

	// The message that was pushed is no job.
	"GET /v1/jobs/{id}":         errNoMessage,
	"GET /v1/jobs/{id}/events":  errNoMessage,
	"PATCH /v1/jobs/{id}":       errNoMessage,
	"POST /v1/jobs/{id}/pause":  errNoMessage,
	"POST /v1/jobs/{id}/resume": errNoMessage,
	"POST /v1/jobs/{id}/cancel": errNoMessage,

	"POST /v1/clients/{id}/rpc":            errDeaf,
	"GET /v1/webhooks/{name}/dead-letters": errNoMessage, // there are no webhooks
	"POST /v1/webhooks/{name}/replay":      errNoMessage,
}

// TestExamples tries the example of each route, in the order of routeTable, and compares the response with
// what the document says about it.
func TestExamples(t *testing.T) {
	d, c := readDocument(t), caller{t, newWholeNode(t)}
	var made struct{ ID, Secret string } // the message or key that was made last
	for _, r := range routeTable {
		target := r.Target()
		if made.ID != "" {
			target = strings.NewReplacer(aMessage.Example, made.ID, aKey.Example, made.ID).Replace(target)
		}
		want := http.StatusOK
		if e, ok := failing[r.Name()]; ok {
			want = e.Status
		}
		status, body := c.ask(r.Method, target, r.Example, made.Secret, true)
		if status != want {
			t.Errorf("%s: got %d, %s, want %d", r.Name(), status, body, want)
			continue
		}
		_ = json.Unmarshal([]byte(body), &made) // most have neither
		for media, content := range d.Paths[r.URLPath()][strings.ToLower(r.Method)].Responses[fmt.Sprint(status)].Content {
			if !strings.HasSuffix(media, "json") {
				continue
			}
			for lines := json.NewDecoder(strings.NewReader(body)); lines.More(); {
				var v any
				if err := lines.Decode(&v); err != nil {
					t.Fatalf("%s: got %v, want JSON: %s", r.Name(), err, body)
				}
				if m := d.misfit("answer", content.Schema, v); m != "" {
					t.Errorf("%s: %s, in %s", r.Name(), m, body)
				}
			}
		}
	}
}

// TestKeysAndParametersAreDescribed tries each route with keys of all kinds, and with all its parameters.
func TestKeysAndParametersAreDescribed(t *testing.T) {
	keys, err := apikey.Open(memory.New())
	if err != nil {
		t.Fatal(err)
	}
	s := New(Config{Metrics: prometheus.NewRegistry(), Log: slog.New(slog.DiscardHandler), LogControl: new(fakeLog)})
	s.SetKeys(keys)
	s.SetClients(new(fakeClients))
	s.SetState(Ready)
	c := caller{t, s.Handler()}
	for _, of := range []apikey.Key{
		{Scopes: []apikey.Scope{apikey.Admin}}, // the first one must be this
		{Scopes: []apikey.Scope{apikey.Admin}, App: broker.DefaultApp},
		{Scopes: []apikey.Scope{apikey.Push}},
		{Scopes: []apikey.Scope{apikey.Read}},
	} {
		secret, _, err := keys.Create(t.Context(), of, time.Now())
		if err != nil {
			t.Fatal(err)
		}
		for _, r := range routeTable {
			hasScope := of.Scopes[0] == apikey.Admin || slices.Contains(r.Scopes, string(of.Scopes[0]))
			enough := len(r.Scopes) == 0 || hasScope && (of.App == "" || !r.AllApps)
			path, _, _ := strings.Cut(r.Target(), "?")
			status, body := c.ask(r.Method, path+allOf(&r), "", secret, false)
			if refused := strings.Contains(body, `"code":40303`); refused == enough {
				t.Errorf("%s with a key for %v %s: got %d, %.200s, want it refused: %v", r.Name(), of.Scopes, of.App, status, body, !enough)
			}
			if strings.Contains(body, `"code":40001`) {
				t.Errorf("%s with all its parameters: got %s", r.Name(), body)
			}
			if _, known, ok := strings.Cut(askUnknown(c, &r, path, secret), ": use "); ok && enough {
				known, _, _ = strings.Cut(known, `"`)
				if got, want := queryNames(&r), strings.Split(known, ", "); !slices.Equal(got, slices.Sorted(slices.Values(want))) {
					t.Errorf("%s: got parameters %q in the table, want %q", r.Name(), got, want)
				}
			}
		}
	}
}

func askUnknown(c caller, r *openapi.Route, path, secret string) string {
	_, body := c.ask(r.Method, path+"?nothing=1", "", secret, false)
	return body
}

// queryNames returns the names of the parameters in the query, sorted.
func queryNames(r *openapi.Route) (names []string) {
	for _, p := range r.Params {
		if !strings.Contains(r.Path, "{"+p.Name+"}") {
			names = append(names, p.Name)
		}
	}
	slices.Sort(names)
	return names
}

// allOf returns a query with all parameters of a route.
func allOf(r *openapi.Route) string {
	query := "?"
	for _, p := range r.Params {
		value := p.Example
		switch {
		case strings.Contains(r.Path, "{"+p.Name+"}"):
			continue
		case p.Name == "app":
			value = broker.DefaultApp
		case p.Schema.Type == "integer":
			value = "1"
		case p.Schema.Type == "boolean":
			value = "true"
		case p.Schema.Enum != nil:
			value = p.Schema.Enum[0]
		}
		query += p.Name + "=" + strings.ReplaceAll(value, "+", "%2B") + "&"
	}
	return strings.TrimRight(query, "?&")
}

// TestDocs reads the page as a browser would: without a key, and by a link from another site.
func TestDocs(t *testing.T) {
	w := askFor(t, []string{"node.example"}, publicAddr, "GET", "/docs", http.Header{"Host": {"node.example"}, "Sec-Fetch-Site": {"cross-site"}})
	page := w.Body.String()
	if w.Code != 200 || w.Header().Get("Content-Type") != "text/html; charset=utf-8" {
		t.Fatalf("got %d, %v, want a page", w.Code, w.Header())
	}
	_, rest, _ := strings.Cut(page, "<style>")
	style, _, _ := strings.Cut(rest, "</style>")
	hash := sha256.Sum256([]byte(style))
	want := "default-src 'none'; style-src 'sha256-" + base64.StdEncoding.EncodeToString(hash[:]) + "'; "
	if policy := w.Header().Get("Content-Security-Policy"); style == "" || !strings.HasPrefix(policy, want) {
		t.Errorf("got policy %q, want one that allows this style and nothing else: %q", policy, want)
	}
	for _, tag := range []string{"<script", " src=", "<link", " style=", " onclick="} {
		if strings.Contains(page, tag) {
			t.Errorf("the page has %q, which the policy forbids", tag)
		}
	}
	for _, link := range regexp.MustCompile(`href="#([^"]*)"`).FindAllStringSubmatch(page, -1) {
		if strings.Count(page, `id="`+link[1]+`"`) != 1 {
			t.Errorf("the link to #%s does not lead to one place", link[1])
		}
	}
	text := html.UnescapeString(page)
	for _, want := range []string{
		`curl -d '{"to":{"device":"phone-7"},"payload":"hello"}' http://127.0.0.1:8088/v1/push`,
		`curl -X PUT 'http://127.0.0.1:8088/v1/log-level?level=debug'`,
		`curl -X DELETE http://127.0.0.1:8088/v1/groups/tenants/devices/phone-7`,
		`needs a key with the scope push or read`,
		`40407`,
	} {
		if !strings.Contains(text, want) {
			t.Errorf("the page lacks %s", want)
		}
	}
	if w := askFor(t, []string{"node.example"}, publicAddr, "GET", "/openapi.json", http.Header{"Host": {"evil.example"}}); w.Code != 403 {
		t.Errorf("for a host that is not allowed: got %d, want 403", w.Code)
	}
}
