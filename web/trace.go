package web

import (
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"
)

// trace is the answer of GET /v1/clients/ID/trace.
type trace struct {
	Since  time.Time `json:"since"`
	Missed uint64    `json:"missed"`
	Events []struct {
		At        time.Time `json:"at"`
		Kind      string    `json:"kind"`
		Topic     string    `json:"topic"`
		QoS       *int      `json:"qos"`
		PacketID  int       `json:"packet_id"`
		MessageID string    `json:"message_id"`
		Bytes     int       `json:"bytes"`
		Payload   string    `json:"payload"`
		Detail    string    `json:"detail"`
	} `json:"events"`
}

// clientPath returns the path of a client in the API. Dots are escaped, because a client may call itself "..".
func clientPath(id string) string {
	return "/v1/clients/" + strings.ReplaceAll(url.PathEscape(id), ".", "%2E")
}

// trace shows what happens to a client, the latest first. The trace lasts while the page loads again.
func (c *console) trace(w http.ResponseWriter, r *http.Request) {
	app, id, query := r.URL.Query().Get("app"), r.URL.Query().Get("id"), make(url.Values)
	if app != "" {
		query.Set("app", app)
	}
	var t trace
	if err := c.ask(r, http.MethodGet, clientPath(id)+"/trace", query, nil, &t); err != nil {
		c.fail(w, r, err)
		return
	}
	slices.Reverse(t.Events)
	c.show(w, r, http.StatusOK, "trace", page{Title: "Trace of " + id, Refresh: 2, Data: map[string]any{"App": app, "ID": id, "Trace": t}})
}
