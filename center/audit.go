package center

import (
	"net/http"

	"github.com/holdfast-mqtt/holdfast/broker/refusal"
)

// unaudited lists the routes that get no line api_changed although they are no GET. Every other one does,
// so that a new route cannot be forgotten.
var unaudited = map[string]bool{
	// These send messages, or change nothing.
	"POST /v1/push": true, "POST /v1/push/batch": true, "POST /v1/clients/{id}/rpc": true, "POST /v1/store/check": true,
	// These have a line of their own.
	"POST /v1/keys": true, "DELETE /v1/keys/{id}": true, "POST /v1/clients/kick": true, "PUT /v1/log-level": true, "POST /v1/webhooks/{name}/replay": true,
}

// audited returns h, and logs who has changed something with it.
func (s *Server) audited(h http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet || r.Method == http.MethodHead || unaudited[r.Pattern] {
			h(w, r)
			return
		}
		answer := &statusWriter{ResponseWriter: w}
		if h(answer, r); answer.status < http.StatusBadRequest {
			s.log.Info("api_changed", "request", r.Method+" "+headOf(r.URL.EscapedPath()), "app", refusal.Printable(headOf(appOf(r.URL.Query()))), "caller", callerOf(r))
		}
	}
}

// statusWriter remembers the status of an answer.
type statusWriter struct {
	http.ResponseWriter
	status int // 0 means 200
}

func (w *statusWriter) WriteHeader(status int) {
	w.status = status
	w.ResponseWriter.WriteHeader(status)
}

// Unwrap is for http.ResponseController.
func (w *statusWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }
