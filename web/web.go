// Package web serves the console: pages on which people see a node, its clients and what became of
// their messages.
//
// The console is a client of the HTTP API like any other. For each page it sends requests to the
// API's handler, with the key that the visitor has given. So it shows and does only what that key may,
// and there is no second way to the broker. The pages need no scripts.
package web

import (
	"bytes"
	"embed"
	"encoding/json"
	"errors"
	"fmt"
	"html/template"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"
)

//go:embed pages
var files embed.FS

// maxForm is the largest form in bytes. It has space for a message of 64 KiB in which every byte is
// written as %XX.
const maxForm = 256 << 10

// console is the handler.
type console struct {
	api   http.Handler
	pages map[string]*template.Template
	rates sampler
	keys  keyring
}

// New returns the handler of the console: of "/" and everything below "/console/". api handles the
// requests that the pages are made of. It gets them with the context and the Host of the visitor's own
// request, since the API's protection depends on them.
func New(api http.Handler) http.Handler {
	c := &console{api: api, pages: make(map[string]*template.Template)}
	for _, name := range []string{"overview", "clients", "client", "trace", "push", "message", "jobs", "cluster", "login", "error"} {
		c.pages[name] = template.Must(template.New("layout.html").Funcs(functions).ParseFS(files, "pages/layout.html", "pages/"+name+".html"))
	}
	mux := http.NewServeMux()
	mux.HandleFunc("GET /{$}", c.overview)
	mux.HandleFunc("GET /console/clients", c.clients)
	mux.HandleFunc("GET /console/client", c.client)
	mux.HandleFunc("GET /console/trace", c.trace)
	mux.HandleFunc("POST /console/kick", c.kick)
	mux.HandleFunc("GET /console/push", c.pushForm)
	mux.HandleFunc("POST /console/push", c.push)
	mux.HandleFunc("GET /console/message", c.message)
	mux.HandleFunc("POST /console/withdraw", c.withdraw)
	mux.HandleFunc("GET /console/jobs", c.jobs)
	mux.HandleFunc("POST /console/job", c.changeJob)
	mux.HandleFunc("GET /console/cluster", c.cluster)
	mux.HandleFunc("GET /console/login", c.loginForm)
	mux.HandleFunc("POST /console/login", c.login)
	mux.HandleFunc("POST /console/logout", c.logout)
	mux.HandleFunc("GET /console/style.css", style)
	mux.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		c.fail(w, r, &apiError{Status: http.StatusNotFound, Message: "There is no such page."})
	})
	own := http.NewCrossOriginProtection()
	own.SetDenyHandler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		c.fail(w, r, &apiError{Status: http.StatusForbidden, Message: "The form is on another site."})
	}))
	return own.Handler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost {
			if err := readForm(w, r); err != nil {
				c.fail(w, r, err)
				return
			}
		}
		mux.ServeHTTP(w, r)
	}))
}

// readForm reads the form of a request. Only small ones are read, and none with files: nobody has had to
// show a key yet.
func readForm(w http.ResponseWriter, r *http.Request) error {
	if kind, _, _ := strings.Cut(r.Header.Get("Content-Type"), ";"); kind != "application/x-www-form-urlencoded" {
		return &apiError{Status: http.StatusUnsupportedMediaType, Message: "This is no form of the console."}
	}
	r.Body = http.MaxBytesReader(w, r.Body, maxForm)
	err := r.ParseForm()
	if tooLarge := (*http.MaxBytesError)(nil); errors.As(err, &tooLarge) {
		return &apiError{Status: http.StatusRequestEntityTooLarge, Message: "The form is too large. Send long messages with holdfast push."}
	}
	if err != nil {
		return &apiError{Status: http.StatusBadRequest, Message: "The form can't be read: " + err.Error()}
	}
	return nil
}

// protect sets the headers that keep what clients have written from doing harm.
func protect(h http.Header) {
	h.Set("Content-Security-Policy", "default-src 'none'; style-src 'self'; form-action 'self'; frame-ancestors 'none'; base-uri 'none'")
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Referrer-Policy", "same-origin")
	h.Set("Cache-Control", "no-store")
}

func style(w http.ResponseWriter, _ *http.Request) {
	text, err := files.ReadFile("pages/style.css")
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	protect(w.Header())
	w.Header().Set("Content-Type", "text/css; charset=utf-8")
	w.Header().Set("Cache-Control", "max-age=3600")
	_, _ = w.Write(text) // an error: the visitor has gone
}

// page is what every template gets.
type page struct {
	Title   string
	Path    string // of the request, for the menu
	Refresh int    // seconds after which the browser loads the page again; 0 means never
	Toggle  string // URL of the same page with Refresh switched; empty if it never changes. Set by show
	Keyed   bool   // the visitor has given a key
	Data    any
}

// show answers with a page.
func (c *console) show(w http.ResponseWriter, r *http.Request, status int, name string, p page) {
	p.Path, p.Keyed = r.URL.Path, c.keys.of(r) != ""
	if q := r.URL.Query(); p.Refresh > 0 { // each load takes the keyboard's focus away, so it can be stopped
		if q.Get("live") == "off" {
			q.Del("live")
			p.Refresh = 0
		} else {
			q.Set("live", "off")
		}
		p.Toggle = p.Path + "?" + q.Encode()
	}
	var b bytes.Buffer
	if err := c.pages[name].Execute(&b, p); err != nil {
		http.Error(w, "the page can't be made: "+err.Error(), http.StatusInternalServerError)
		return
	}
	protect(w.Header())
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.WriteHeader(status)
	_, _ = w.Write(b.Bytes()) // an error: the visitor has gone
}

// apiError is the API's answer to a request that it has refused.
type apiError struct {
	Code    int    `json:"code"`
	Status  int    `json:"http"`
	Message string `json:"error"`
	Link    string `json:"link"`
	Field   string `json:"field"`
}

func (e *apiError) Error() string { return e.Message }

// fail answers with the page for an error. Without the right key, that is the one that asks for it.
func (c *console) fail(w http.ResponseWriter, r *http.Request, err error) {
	e := new(apiError)
	if !errors.As(err, &e) {
		e = &apiError{Status: http.StatusBadGateway, Message: err.Error()}
	}
	if e.Status == http.StatusUnauthorized {
		back := "/"
		if r.Method == http.MethodGet {
			back = r.URL.RequestURI()
		}
		c.show(w, r, e.Status, "login", page{Title: "API key", Data: map[string]string{"Why": e.Message, "Back": back}})
		return
	}
	c.show(w, r, e.Status, "error", page{Title: http.StatusText(e.Status), Data: e})
}

// ask sends a request to the API in the name of the visitor, and decodes the answer into out, unless
// that is nil. The error may be an *apiError.
func (c *console) ask(r *http.Request, method, path string, query url.Values, in, out any) error {
	body, err := c.send(r, method, path+"?"+query.Encode(), in)
	if err != nil || out == nil {
		return err
	}
	return json.Unmarshal(body, out)
}

// send sends a request to the API in the name of the visitor, and returns the body of the answer.
func (c *console) send(r *http.Request, method, target string, in any) ([]byte, error) {
	var body io.Reader = http.NoBody
	if in != nil {
		text, err := json.Marshal(in)
		if err != nil {
			return nil, err
		}
		body = bytes.NewReader(text)
	}
	q, err := http.NewRequestWithContext(r.Context(), method, target, body)
	if err != nil {
		return nil, err
	}
	q.Host, q.RemoteAddr, q.TLS = r.Host, r.RemoteAddr, r.TLS
	if r.Header.Get("Sec-Fetch-Mode") != "navigate" { // a page of another site may lead here, but not have work done behind its back
		for _, name := range []string{"Origin", "Sec-Fetch-Site"} {
			q.Header[name] = r.Header[name]
		}
	}
	if key := c.keys.of(r); key != "" {
		q.Header.Set("Authorization", "Bearer "+key)
	}
	a := answer{header: make(http.Header), status: http.StatusOK}
	c.api.ServeHTTP(&a, q)
	switch {
	case a.status >= http.StatusBadRequest:
		e := &apiError{Status: a.status}
		if err := json.Unmarshal(a.body.Bytes(), e); err != nil {
			e.Message = strings.TrimSpace(a.body.String())
		}
		return nil, e
	case a.status >= http.StatusMultipleChoices: // the path was not that of the API
		return nil, &apiError{Status: http.StatusNotFound, Message: "There is nothing with this name."}
	}
	return a.body.Bytes(), nil
}

// answer is a ResponseWriter that keeps the answer.
type answer struct {
	header http.Header
	status int
	body   bytes.Buffer
}

func (a *answer) Header() http.Header         { return a.header }
func (a *answer) WriteHeader(status int)      { a.status = status }
func (a *answer) Write(b []byte) (int, error) { return a.body.Write(b) }

// functions are those of the templates.
var functions = template.FuncMap{
	"time":   func(t time.Time) string { return t.UTC().Format("2006-01-02 15:04:05") },
	"number": number,
	"bytes":  byteSize,
	"share":  func(f float64) string { return fmt.Sprintf("%.0f %%", 100*f) },
	"query": func(pairs ...string) template.URL {
		q := make(url.Values)
		for i := 0; i+1 < len(pairs); i += 2 {
			if pairs[i+1] != "" {
				q.Set(pairs[i], pairs[i+1])
			}
		}
		return template.URL("?" + q.Encode()) //nolint:gosec // all values are encoded
	},
}

// number returns n with a comma after each thousand.
func number(v any) string {
	s := fmt.Sprint(v)
	if f, ok := v.(float64); ok {
		s = fmt.Sprintf("%.0f", f)
	}
	for i := len(s) - 3; i > 0 && s[i-1] != '-'; i -= 3 {
		s = s[:i] + "," + s[i:]
	}
	return s
}

// byteSize returns a number of bytes with a unit.
func byteSize(v any) string {
	var f float64
	if _, err := fmt.Sscan(fmt.Sprint(v), &f); err != nil {
		return fmt.Sprint(v)
	}
	for _, unit := range []string{"B", "KiB", "MiB", "GiB"} {
		if f < 1024 {
			return strings.TrimSuffix(fmt.Sprintf("%.1f", f), ".0") + " " + unit
		}
		f /= 1024
	}
	return fmt.Sprintf("%.1f TiB", f)
}
