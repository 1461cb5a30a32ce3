package center

import (
	"bytes"
	"cmp"
	"errors"
	"io"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/center/apikey"
	"github.com/holdfast-mqtt/holdfast/center/push"
)

// Limits of requests that push.
const (
	maxBatch    = 1000     // pushes in one request
	maxBody     = 16 << 20 // bytes
	smallBody   = 64 << 10 // any number of requests may have that many bytes
	largeBodies = 4        // and that many may have more at the same time
	waitingBody = 2 << 20  // bytes that a request may have and not count as large while it waits for devices
	maxWait     = time.Minute
)

// Pushed is the entry of one push in the response of /v1/push/batch: an Answer or an Error.
type Pushed struct {
	*push.Answer
	Error *Error `json:"error,omitempty"`
}

// SetPush sets what carries out pushes. Call it before the state becomes Ready. Without it, the paths
// for pushing answer that the node's Store does not support them.
func (s *Server) SetPush(p *push.Service) { s.pushes.Store(p) }

func (s *Server) pushRoutes(mux *http.ServeMux) {
	mux.Handle("POST /v1/push", s.allow(apikey.Push, forApp, s.push))
	refuseMethod(mux, "/v1/push", "POST")
	mux.Handle("POST /v1/push/batch", s.allow(apikey.Push, forApp, s.pushBatch))
	refuseMethod(mux, "/v1/push/batch", "POST")
	mux.Handle("GET /v1/messages/{id}", s.allowPushOrRead(s.message))
	mux.Handle("DELETE /v1/messages/{id}", s.allow(apikey.Push, forApp, s.withdraw))
	refuseMethod(mux, "/v1/messages/{id}", "GET, HEAD, DELETE")
	mux.HandleFunc("GET /pull/{key}", s.pulledBody)
	refuseMethod(mux, "/pull/{key}", "GET, HEAD")
	mux.Handle("GET /v1/groups/{name}", s.allowPushOrRead(s.group))
	refuseMethod(mux, "/v1/groups/{name}", "GET, HEAD")
	mux.Handle("PUT /v1/groups/{name}/devices/{id}", s.allow(apikey.Push, forApp, s.bind(true)))
	mux.Handle("DELETE /v1/groups/{name}/devices/{id}", s.allow(apikey.Push, forApp, s.bind(false)))
	refuseMethod(mux, "/v1/groups/{name}/devices/{id}", "PUT, DELETE")
}

// allowPushOrRead returns h for callers whose key has one of these scopes: whoever pushes may see whom
// that reaches, and what has become of it.
func (s *Server) allowPushOrRead(h http.HandlerFunc) http.Handler {
	push, read := s.allow(apikey.Push, forApp, h), s.allow(apikey.Read, forApp, h)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		secret, _ := strings.CutPrefix(r.Header.Get("Authorization"), "Bearer ")
		if keys := s.keys.Load(); keys != nil {
			if key := keys.Find(strings.TrimSpace(secret)); key != nil && key.May(apikey.Push) {
				push.ServeHTTP(w, r)
				return
			}
		}
		read.ServeHTTP(w, r)
	})
}

// pushing returns what carries out pushes, or nil after it has answered the request with an error.
func (s *Server) pushing(w http.ResponseWriter) pusher {
	if !s.isReady(w) {
		return nil
	}
	if g := s.gateway.Load(); g != nil {
		return g.pushes
	}
	p := s.pushes.Load()
	if p == nil {
		writeError(w, errNoPush)
		return nil
	}
	return p
}

// push sends one message.
func (s *Server) push(w http.ResponseWriter, r *http.Request) {
	q, ok := queryOf(w, r, "app", "wait")
	if !ok {
		return
	}
	var wait time.Duration
	if text := q.Get("wait"); text != "" {
		var err error
		if wait, err = time.ParseDuration(text); err != nil || wait < 0 || wait > maxWait {
			writeParameterError(w, "wait is a duration of at most 60s, as in wait=5s")
			return
		}
	}
	p := s.pushing(w)
	if p == nil {
		return
	}
	body, free, ok := s.hold(w, r)
	defer free()
	if !ok {
		return
	}
	request, err := push.DecodeRequest(body)
	if err != nil {
		writeFault(w, err)
		return
	}
	if wait > 0 && len(body) <= waitingBody {
		free()
	}
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(wait + writeTimeout)) // an error: the server's own deadline stays
	o := p.Send(r.Context(), appOf(q), wait, request)[0]
	if o.Fault != nil {
		writeFault(w, o.Fault)
		return
	}
	writeJSON(w, http.StatusOK, o.Answer)
}

// pushBatch sends several messages. Those that are wrong do not keep the others from being sent.
func (s *Server) pushBatch(w http.ResponseWriter, r *http.Request) {
	q, ok := queryOf(w, r, "app")
	if !ok {
		return
	}
	p := s.pushing(w)
	if p == nil {
		return
	}
	body, free, ok := s.hold(w, r)
	defer free()
	if !ok {
		return
	}
	parts, wrong, err := push.DecodeRequests(body, maxBatch)
	if err != nil {
		writeFault(w, err)
		return
	}
	answers := make([]Pushed, len(parts))
	requests, at := make([]*push.Request, 0, len(parts)), make([]int, 0, len(parts))
	for i, request := range parts {
		if request == nil {
			answers[i].Error = errorOf(wrong[i])
			continue
		}
		requests, at = append(requests, request), append(at, i)
	}
	for i, o := range p.Send(r.Context(), appOf(q), 0, requests...) {
		if o.Fault != nil {
			answers[at[i]].Error = errorOf(o.Fault)
			continue
		}
		answers[at[i]].Answer = o.Answer
	}
	writeJSON(w, http.StatusOK, answers)
}

// message says what has become of a push.
func (s *Server) message(w http.ResponseWriter, r *http.Request) {
	q, ok := queryOf(w, r, "app", "after")
	if !ok {
		return
	}
	if p := s.pushing(w); p != nil {
		answer(w)(p.Message(r.Context(), appOf(q), r.PathValue("id"), q.Get("after")))
	}
}

// pulledBody gives a device the payload of a push with the mode pull. Devices have no API key: the key
// in the path is their permission.
func (s *Server) pulledBody(w http.ResponseWriter, r *http.Request) {
	q, ok := queryOf(w, r, "app")
	if !ok {
		return
	}
	p := s.pushing(w)
	if p == nil {
		return
	}
	payload, properties, err := p.Body(r.Context(), appOf(q), r.PathValue("key"))
	if err != nil {
		writeFault(w, err)
		return
	}
	h := w.Header()
	h.Set("Content-Type", cmp.Or(properties.ContentType, "application/octet-stream"))
	h.Set("Cache-Control", "no-store")
	// The console has the same origin, so a browser must neither show nor run what a product has written.
	h.Set("Content-Disposition", "attachment")
	h.Set("Content-Security-Policy", "default-src 'none'; sandbox")
	h.Set("X-Content-Type-Options", "nosniff")
	http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(payload))
}

// withdraw takes a push back.
func (s *Server) withdraw(w http.ResponseWriter, r *http.Request) {
	q, ok := queryOf(w, r, "app")
	if !ok {
		return
	}
	if p := s.pushing(w); p != nil {
		answer(w)(p.Withdraw(r.Context(), appOf(q), r.PathValue("id")))
	}
}

// group lists the devices of a group.
func (s *Server) group(w http.ResponseWriter, r *http.Request) {
	q, ok := queryOf(w, r, "app", "after", "limit")
	if !ok {
		return
	}
	limit, ok := limitOf(w, q)
	if !ok {
		return
	}
	if p := s.pushing(w); p != nil {
		answer(w)(p.Group(r.Context(), appOf(q), r.PathValue("name"), q.Get("after"), limit))
	}
}

// Membership is the response when a device was added to a group, or removed from it.
type Membership struct {
	App    string `json:"app"`
	Group  string `json:"group"`
	Device string `json:"device"`
	Member bool   `json:"member"`
}

// bind adds devices to groups, or removes them.
func (s *Server) bind(member bool) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		q, ok := queryOf(w, r, "app")
		if !ok {
			return
		}
		p := s.pushing(w)
		if p == nil {
			return
		}
		m := &Membership{App: appOf(q), Group: r.PathValue("name"), Device: r.PathValue("id"), Member: member}
		answer(w)(m, p.Bind(r.Context(), m.App, m.Group, m.Device, member))
	}
}

// answer returns a function that answers a request with a value, or with the error if there is one.
func answer(w http.ResponseWriter) func(v any, err error) {
	return func(v any, err error) {
		if err != nil {
			writeFault(w, err)
			return
		}
		writeJSON(w, http.StatusOK, v)
	}
}

// queryOf returns the parameters of a request. If one is unknown or repeated, it answers the request
// with an error, and returns false.
func queryOf(w http.ResponseWriter, r *http.Request, known ...string) (url.Values, bool) {
	q, err := url.ParseQuery(r.URL.RawQuery)
	if err == nil {
		err = checkQuery(q, known)
	}
	if err != nil {
		writeParameterError(w, err.Error())
		return nil, false
	}
	return q, true
}

// limitOf returns how many elements of a list a request wants. If that is no such number, it answers the
// request with an error, and returns false.
func limitOf(w http.ResponseWriter, q url.Values) (limit int, ok bool) {
	text := q.Get("limit")
	if text == "" {
		return defaultPage, true
	}
	limit, err := strconv.Atoi(text)
	if err != nil || limit < 1 || limit > maxPage {
		writeParameterError(w, "limit is a number from 1 to "+strconv.Itoa(maxPage))
		return 0, false
	}
	return limit, true
}

func writeParameterError(w http.ResponseWriter, reason string) {
	e := errParameter
	e.Message = reason
	writeError(w, e)
}

// appOf returns the App that a request names.
func appOf(q url.Values) string {
	if app := q.Get("app"); app != "" {
		return app
	}
	return broker.DefaultApp
}

// body reads the body of a request that takes little memory afterwards. If that fails, it answers the
// request, and returns false.
func (s *Server) body(w http.ResponseWriter, r *http.Request) ([]byte, bool) {
	body, free, ok := s.hold(w, r)
	free()
	return body, ok
}

// hold reads the body of a request. If it is large, it counts as one of largeBodies until free is
// called, once or more often. If reading fails, hold answers the request, and ok is false.
func (s *Server) hold(w http.ResponseWriter, r *http.Request) (body []byte, free func(), ok bool) {
	free = func() {}
	in := http.MaxBytesReader(w, r.Body, maxBody)
	first := bytes.NewBuffer(make([]byte, 0, min(max(r.ContentLength, 0), smallBody)+bytes.MinRead))
	_, err := first.ReadFrom(io.LimitReader(in, smallBody))
	body = first.Bytes()
	if err == nil && len(body) == smallBody {
		select {
		case s.large <- struct{}{}:
			free = sync.OnceFunc(func() { <-s.large })
		case <-r.Context().Done():
			return nil, free, false // the caller has gone
		}
		// The caller could not go on sending while it waited. Errors: the server's own deadlines stay.
		c, now := http.NewResponseController(w), time.Now()
		_ = c.SetReadDeadline(now.Add(readTimeout))
		_ = c.SetWriteDeadline(now.Add(readTimeout + writeTimeout))
		var rest []byte
		rest, err = io.ReadAll(in)
		body = append(body, rest...)
	}
	if err != nil {
		writeError(w, unread(err))
		return nil, free, false
	}
	return body, free, true
}

// unread returns the Error for a body that could not be read.
func unread(err error) Error {
	e := errMalformed
	tooLarge := (*http.MaxBytesError)(nil)
	switch {
	case errors.As(err, &tooLarge):
		e = errTooLarge
		e.Message = "the body has more than " + strconv.Itoa(maxBody>>20) + " MiB"
	case errors.Is(err, os.ErrDeadlineExceeded):
		e.Message = "the body did not arrive within " + readTimeout.String()
	default:
		e.Message = "the body did not arrive whole: " + err.Error()
	}
	return e
}

// faults says which Error stands for which Fault.
var faults = map[push.Code]Error{
	push.Malformed:   errMalformed,
	push.Unknown:     errUnknownField,
	push.Missing:     errMissingField,
	push.Wrong:       errWrongField,
	push.TooLarge:    errTooLarge,
	push.NotFound:    errNoMessage,
	push.Conflict:    errConflict,
	push.Full:        errFull,
	push.Rejected:    errRejected,
	push.Failed:      errStore,
	push.Closing:     errDraining,
	push.Unavailable: errNoMajority,
}

// errorOf returns the Error for a *push.Fault.
func errorOf(err error) *Error {
	f := (*push.Fault)(nil)
	if !errors.As(err, &f) {
		f = &push.Fault{Code: push.Failed, Reason: err.Error()}
	}
	e := faults[f.Code]
	e.Field, e.Message = f.Field, f.Reason
	return &e
}

func writeFault(w http.ResponseWriter, err error) { writeError(w, *errorOf(err)) }

// checkQuery reports the first parameter that is not known, or is there more than once.
func checkQuery(q url.Values, known []string) error {
	for name, values := range q {
		if len(values) > 1 {
			return errors.New("parameter " + strconv.Quote(name) + " is there more than once")
		}
		if !slices.Contains(known, name) {
			return errors.New("unknown parameter " + strconv.Quote(name) + ": use " + strings.Join(known, ", "))
		}
	}
	return nil
}
