package web

import (
	"net/http"
	"net/url"
	"strconv"
	"time"
)

// pushForm asks for a message.
func (c *console) pushForm(w http.ResponseWriter, r *http.Request) {
	c.show(w, r, http.StatusOK, "push", page{Title: "Push", Data: map[string]string{
		"App": r.URL.Query().Get("app"), "Device": r.URL.Query().Get("device"),
	}})
}

// push sends the message of the form, and shows what becomes of it.
func (c *console) push(w http.ResponseWriter, r *http.Request) {
	to := map[string]any{r.PostFormValue("kind"): r.PostFormValue("name")}
	if r.PostFormValue("kind") == "broadcast" {
		to = map[string]any{"broadcast": true}
	}
	request := map[string]any{"to": to, "payload": r.PostFormValue("payload")}
	if text := r.PostFormValue("ttl"); text != "" {
		ttl, err := strconv.ParseInt(text, 10, 64)
		if err != nil {
			c.fail(w, r, &apiError{Status: http.StatusBadRequest, Message: "The time to live is a number of seconds."})
			return
		}
		request["ttl"] = ttl
	}
	if text := r.PostFormValue("rate"); text != "" {
		rate, err := strconv.Atoi(text)
		if err != nil {
			c.fail(w, r, &apiError{Status: http.StatusBadRequest, Message: "The rate is a number of devices a second."})
			return
		}
		request["rate"] = rate
	}
	query := make(url.Values)
	if app := r.PostFormValue("app"); app != "" {
		query.Set("app", app)
	}
	var sent struct{ ID string }
	if err := c.ask(r, http.MethodPost, "/v1/push", query, request, &sent); err != nil {
		c.fail(w, r, err)
		return
	}
	if request["rate"] != nil {
		http.Redirect(w, r, "/console/jobs?"+query.Encode(), http.StatusSeeOther)
		return
	}
	query.Set("id", sent.ID)
	http.Redirect(w, r, "/console/message?"+query.Encode(), http.StatusSeeOther)
}

// message is a push as GET /v1/messages/ID describes it.
type message struct {
	ID      string    `json:"id"`
	App     string    `json:"app"`
	Created time.Time `json:"created"`
	Due     time.Time `json:"due"`
	To      struct {
		Device    string   `json:"device"`
		Devices   []string `json:"devices"`
		Group     string   `json:"group"`
		Topic     string   `json:"topic"`
		Broadcast bool     `json:"broadcast"`
	} `json:"to"`
	Status  string `json:"status"`
	Devices int    `json:"devices"`
	Counts  *struct {
		Stored       int64 `json:"stored"`
		Sent         int64 `json:"sent"`
		Acknowledged int64 `json:"acknowledged"`
		Failed       int64 `json:"failed"`
	} `json:"counts"`
	Recipients []struct {
		Device       string    `json:"device"`
		Status       string    `json:"status"`
		Reason       string    `json:"reason"`
		Stored       time.Time `json:"stored"`
		Sent         time.Time `json:"sent"`
		Acknowledged time.Time `json:"acknowledged"`
		Ended        time.Time `json:"ended"`
	} `json:"recipients"`
	Next string `json:"next"`
}

// waits reports whether the message may still go on.
func (m *message) waits() bool {
	for i := range m.Recipients {
		if r := &m.Recipients[i]; r.Acknowledged.IsZero() && r.Ended.IsZero() {
			return true
		}
	}
	return m.Counts != nil || !m.Due.IsZero() && len(m.Recipients) == 0
}

// message shows what has become of a push.
func (c *console) message(w http.ResponseWriter, r *http.Request) {
	asked, query := r.URL.Query(), make(url.Values)
	for _, name := range []string{"app", "after"} {
		if v := asked.Get(name); v != "" {
			query.Set(name, v)
		}
	}
	var m message
	if err := c.ask(r, http.MethodGet, "/v1/messages/"+url.PathEscape(asked.Get("id")), query, nil, &m); err != nil {
		c.fail(w, r, err)
		return
	}
	p := page{Title: "Message", Data: &m}
	if m.waits() {
		p.Refresh = 5
	}
	c.show(w, r, http.StatusOK, "message", p)
}

// withdraw takes a message back from those who do not have it.
func (c *console) withdraw(w http.ResponseWriter, r *http.Request) {
	query := url.Values{"app": {r.PostFormValue("app")}}
	id := r.PostFormValue("id")
	if err := c.ask(r, http.MethodDelete, "/v1/messages/"+url.PathEscape(id), query, nil, nil); err != nil {
		c.fail(w, r, err)
		return
	}
	query.Set("id", id)
	http.Redirect(w, r, "/console/message?"+query.Encode(), http.StatusSeeOther)
}
