package web

import (
	"net/http"
	"net/url"
	"time"
)

// client is a client as GET /v1/clients describes it.
type client struct {
	App            string    `json:"app"`
	ClientID       string    `json:"client_id"`
	State          string    `json:"state"`
	User           string    `json:"user"`
	Address        string    `json:"address"`
	Protocol       string    `json:"protocol"`
	Version        uint8     `json:"version"`
	AwaySince      time.Time `json:"away_since"`
	SessionExpiry  int64     `json:"session_expiry"`
	Subscriptions  int       `json:"subscriptions"`
	QueuedMessages int       `json:"queued_messages"`
	QueuedBytes    int       `json:"queued_bytes"`
	QueueFill      float64   `json:"queue_fill"`
	Dropped        uint64    `json:"dropped_messages"`
	Waiting        int       `json:"waiting"`
	Inflight       int       `json:"inflight"`
	Refused        []struct {
		Kind    string    `json:"kind"`
		Reason  string    `json:"reason"`
		Topic   string    `json:"topic"`
		User    string    `json:"user"`
		Address string    `json:"address"`
		At      time.Time `json:"at"`
		Count   uint64    `json:"count"`
	} `json:"refused"`
}

// clientList is the answer of GET /v1/clients.
type clientList struct {
	Clients []client `json:"clients"`
	Next    string   `json:"next"`
}

// clients lists clients.
func (c *console) clients(w http.ResponseWriter, r *http.Request) {
	asked, query := r.URL.Query(), url.Values{"limit": {"50"}}
	for _, name := range []string{"app", "client_id", "state", "after"} {
		if v := asked.Get(name); v != "" {
			query.Set(name, v)
		}
	}
	var list clientList
	if err := c.ask(r, http.MethodGet, "/v1/clients", query, nil, &list); err != nil {
		c.fail(w, r, err)
		return
	}
	c.show(w, r, http.StatusOK, "clients", page{Title: "Clients", Data: map[string]any{
		"List": list, "App": asked.Get("app"), "Prefix": asked.Get("client_id"), "State": asked.Get("state"),
		"States": []string{"connected", "away", "filling", "refused"},
	}})
}

// client shows one client.
func (c *console) client(w http.ResponseWriter, r *http.Request) {
	app, id := r.URL.Query().Get("app"), r.URL.Query().Get("id")
	query := url.Values{"client_id": {id}, "limit": {"100"}}
	if app != "" {
		query.Set("app", app)
	}
	var list clientList
	if err := c.ask(r, http.MethodGet, "/v1/clients", query, nil, &list); err != nil {
		c.fail(w, r, err)
		return
	}
	for i := range list.Clients {
		if k := &list.Clients[i]; k.ClientID == id && (app == "" || k.App == app) {
			c.showClient(w, r, k)
			return
		}
	}
	c.fail(w, r, &apiError{Status: http.StatusNotFound, Message: "No client has the Client Identifier " + id + "."})
}

// showClient shows a client with its subscriptions. If they can't be read, the rest is still of use.
func (c *console) showClient(w http.ResponseWriter, r *http.Request, k *client) {
	var list struct {
		Subscriptions []struct {
			TopicFilter string `json:"topic_filter"`
			QoS         int    `json:"qos"`
		} `json:"subscriptions"`
	}
	err := c.ask(r, http.MethodGet, clientPath(k.ClientID)+"/subscriptions", url.Values{"app": {k.App}}, nil, &list)
	c.show(w, r, http.StatusOK, "client", page{Title: "Client " + k.ClientID, Data: map[string]any{"Client": k, "Subscriptions": list.Subscriptions, "Error": err}})
}

// kick ends the connection of a client, and maybe its Session.
func (c *console) kick(w http.ResponseWriter, r *http.Request) {
	query := url.Values{"client_id": {r.PostFormValue("id")}, "app": {r.PostFormValue("app")}}
	if r.PostFormValue("end_session") != "" {
		query.Set("end_session", "true")
	}
	if err := c.ask(r, http.MethodPost, "/v1/clients/kick", query, nil, nil); err != nil {
		c.fail(w, r, err)
		return
	}
	http.Redirect(w, r, "/console/clients", http.StatusSeeOther)
}
