package center

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"time"

	"github.com/holdfast-mqtt/holdfast/center/apikey"
	"github.com/holdfast-mqtt/holdfast/center/push"
)

func (s *Server) jobRoutes(mux *http.ServeMux) {
	mux.Handle("GET /v1/jobs", s.allowPushOrRead(s.jobs))
	refuseMethod(mux, "/v1/jobs", "GET, HEAD")
	mux.Handle("GET /v1/jobs/{id}", s.allowPushOrRead(s.onJob(pusher.Job)))
	mux.Handle("PATCH /v1/jobs/{id}", s.allow(apikey.Push, forApp, s.changeJob))
	refuseMethod(mux, "/v1/jobs/{id}", "GET, HEAD, PATCH")
	mux.Handle("GET /v1/jobs/{id}/events", s.allowPushOrRead(s.jobEvents))
	refuseMethod(mux, "/v1/jobs/{id}/events", "GET, HEAD")
	mux.Handle("POST /v1/jobs/{id}/pause", s.allow(apikey.Push, forApp, s.onJob(pusher.PauseJob)))
	refuseMethod(mux, "/v1/jobs/{id}/pause", "POST")
	mux.Handle("POST /v1/jobs/{id}/resume", s.allow(apikey.Push, forApp, s.onJob(pusher.ResumeJob)))
	refuseMethod(mux, "/v1/jobs/{id}/resume", "POST")
	mux.Handle("POST /v1/jobs/{id}/cancel", s.allow(apikey.Push, forApp, s.onJob(pusher.CancelJob)))
	refuseMethod(mux, "/v1/jobs/{id}/cancel", "POST")
}

// jobs lists the jobs of an App.
func (s *Server) jobs(w http.ResponseWriter, r *http.Request) {
	q, ok := queryOf(w, r, "app", "after", "limit")
	if !ok {
		return
	}
	limit, ok := limitOf(w, q)
	if !ok {
		return
	}
	if p := s.pushing(w); p != nil {
		answer(w)(p.Jobs(r.Context(), appOf(q), q.Get("after"), limit))
	}
}

// onJob returns a handler that calls do for a job, and answers how far that has come.
func (s *Server) onJob(do func(p pusher, ctx context.Context, app, id string) (*push.Job, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		q, ok := queryOf(w, r, "app")
		if !ok {
			return
		}
		if p := s.pushing(w); p != nil {
			answer(w)(do(p, r.Context(), appOf(q), r.PathValue("id")))
		}
	}
}

// changeJob gives a job another rate.
func (s *Server) changeJob(w http.ResponseWriter, r *http.Request) {
	q, ok := queryOf(w, r, "app")
	if !ok {
		return
	}
	p := s.pushing(w)
	if p == nil {
		return
	}
	body, ok := s.body(w, r)
	if !ok {
		return
	}
	c, err := push.DecodeJobChange(body)
	if err != nil {
		writeFault(w, err)
		return
	}
	answer(w)(p.ChangeJob(r.Context(), appOf(q), r.PathValue("id"), c))
}

// Server-sent events of a job.
const (
	jobTick  = time.Second
	quiet    = 15              // ticks without news after which a comment shows that the connection lives
	overName = "job-has-ended" // ID of the last event
)

// jobEvents sends the progress of a job as server-sent events, until it has ended.
func (s *Server) jobEvents(w http.ResponseWriter, r *http.Request) {
	q, ok := queryOf(w, r, "app")
	if !ok {
		return
	}
	p := s.pushing(w)
	if p == nil {
		return
	}
	if r.Header.Get("Last-Event-ID") == overName {
		w.WriteHeader(http.StatusNoContent) // this keeps a browser from coming back again and again
		return
	}
	job, err := p.Job(r.Context(), appOf(q), r.PathValue("id"))
	if err != nil {
		writeFault(w, err)
		return
	}
	select {
	case s.pulling <- struct{}{}:
		defer func() { <-s.pulling }()
	default:
		writeError(w, errFetches)
		return
	}
	h := w.Header()
	h.Set("Content-Type", "text/event-stream")
	h.Set("Cache-Control", "no-store")
	h.Set("X-Content-Type-Options", "nosniff")
	if r.Method == http.MethodHead {
		return
	}
	tick := time.NewTicker(jobTick)
	defer tick.Stop()
	c := http.NewResponseController(w)
	var last []byte
	for same := 0; err == nil; job, err = p.Job(r.Context(), appOf(q), r.PathValue("id")) {
		text, _ := json.Marshal(job)                         // it is strings, numbers and times
		_ = c.SetWriteDeadline(time.Now().Add(writeTimeout)) // an error: the server's own deadline stays
		switch same++; {
		case !job.Ended.IsZero():
			fmt.Fprintf(w, "id: %s\ndata: %s\n\n", overName, text)
			return
		case !bytes.Equal(text, last):
			_, err = fmt.Fprintf(w, "data: %s\n\n", text)
			last, same = text, 0
		case same == quiet:
			_, err = fmt.Fprint(w, ": the job has not changed\n\n")
			same = 0
		}
		if err != nil || c.Flush() != nil {
			return
		}
		select {
		case <-tick.C:
		case <-r.Context().Done():
			return
		case <-s.stores.draining.Done(): // the job goes on when the node is back
			return
		}
	}
}
