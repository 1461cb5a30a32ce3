package center

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/broker/refusal"
)

// Number of clients on a page.
const (
	defaultPage = 100
	maxPage     = 1000
)

// Lister is implemented by a Clients that can list clients. Without it there is no GET /v1/clients.
type Lister interface {
	// Clients and ClientsOf are methods of broker.Broker.
	Clients(ctx context.Context, q broker.ClientQuery) []broker.ClientInfo
	ClientsOf(ctx context.Context, keys []broker.SessionKey) []broker.ClientInfo
}

// ClientList is the response of GET /v1/clients. Its clients are sorted by App and Client
// Identifier.
type ClientList struct {
	Clients []Client `json:"clients"` // never null
	Next    string   `json:"next" doc:"Value of the parameter after for the next page; empty on the last page."`
}

// Client describes a client.
type Client struct {
	App      string `json:"app"`
	ClientID string `json:"client_id" doc:"Empty for refusals that are remembered only by address, of any clients there."`
	State    string `json:"state" doc:"One of connected, away and none. With none it has no Session, but refusals or an inbox."`
	User     string `json:"user,omitempty"`
	Address  string `json:"address,omitempty"`
	Protocol string `json:"protocol,omitempty" doc:"One of mqtt, ximp and miop."`
	Version  uint8  `json:"version,omitempty" doc:"Protocol version; 3, 4 or 5 for MQTT."`

	AwaySince     time.Time `json:"away_since,omitzero"`
	SessionExpiry int64     `json:"session_expiry" doc:"Seconds for which the Session outlives its connection; -1 means for ever."`

	Subscriptions  int     `json:"subscriptions"`
	QueuedMessages int     `json:"queued_messages" doc:"Messages in its queue or mailbox."`
	QueuedBytes    int     `json:"queued_bytes"`
	QueueFill      float64 `json:"queue_fill" doc:"1 when the queue is full."`
	Dropped        uint64  `json:"dropped_messages" doc:"Messages removed from its full mailbox since it last caught up."`
	Waiting        int     `json:"waiting" doc:"Publishes that wait until the client accepts them."`
	Inflight       int     `json:"inflight" doc:"Messages sent and not acknowledged."`

	Refused []Refused `json:"refused" doc:"Recent refusals, the latest first."` // never null
}

// Refused is the latest refusal of one kind.
type Refused struct {
	Kind    string    `json:"kind"`
	Reason  string    `json:"reason"`
	Topic   string    `json:"topic,omitempty"`
	User    string    `json:"user,omitempty"`
	Address string    `json:"address,omitempty"`
	At      time.Time `json:"at"`
	Count   uint64    `json:"count" doc:"Refusals of this kind since the node began to remember the client."`
}

// place is the position of a client in the list.
type place struct{ app, clientID, address string }

func placeOf(c *Client) place {
	p := place{app: c.App, clientID: c.ClientID}
	if c.ClientID == "" {
		p.address = c.Address
	}
	return p
}

func (p place) compare(o place) int {
	return cmp.Or(cmp.Compare(p.app, o.app), cmp.Compare(p.clientID, o.clientID), cmp.Compare(p.address, o.address))
}

// String returns the value of the parameter after. Names are encoded because they may hold any
// bytes.
func (p place) String() string {
	e := base64.RawURLEncoding
	return e.EncodeToString([]byte(p.app)) + "." + e.EncodeToString([]byte(p.clientID)) + "." + e.EncodeToString([]byte(p.address))
}

var errAfter = errors.New("after must be the value of next from an earlier answer")

func parsePlace(s string) (p place, err error) {
	parts := strings.Split(s, ".")
	if len(parts) != 3 {
		return p, errAfter
	}
	for i, to := range []*string{&p.app, &p.clientID, &p.address} {
		b, err := base64.RawURLEncoding.DecodeString(parts[i])
		if err != nil {
			return p, errAfter
		}
		*to = string(b)
	}
	return p, nil
}

// clientQuery holds the parameters of GET /v1/clients.
type clientQuery struct {
	broker.ClientQuery
	refused bool // only clients with refusals
	after   place
}

func clientQueryOf(r *http.Request) (q clientQuery, err error) {
	q.Limit = defaultPage
	query, err := url.ParseQuery(r.URL.RawQuery)
	if err != nil {
		return q, errors.New("malformed query: " + err.Error())
	}
	for name, values := range query {
		if len(values) > 1 {
			return q, errors.New("parameter " + strconv.Quote(name) + " is given more than once")
		}
		if err := q.set(name, values[0]); err != nil {
			return q, err
		}
	}
	return q, nil
}

func (q *clientQuery) set(name, v string) (err error) {
	switch name {
	case "app":
		q.App = v
	case "client_id":
		q.Prefix = v
	case "state":
		states := map[string]broker.ClientState{
			"": broker.ClientAny, "connected": broker.ClientConnected, "away": broker.ClientAway, "filling": broker.ClientFilling, "refused": broker.ClientAny,
		}
		state, ok := states[v]
		if !ok {
			return errors.New("state must be connected, away, filling or refused")
		}
		q.State, q.refused = state, v == "refused"
	case "limit":
		if q.Limit, err = strconv.Atoi(v); err != nil || q.Limit < 1 || q.Limit > maxPage {
			return errors.New("limit must be a number from 1 to " + strconv.Itoa(maxPage))
		}
	case "after":
		if v != "" {
			q.after, err = parsePlace(v)
			q.After = broker.SessionKey{App: q.after.app, ClientID: q.after.clientID}
		}
	default:
		return errors.New("unknown parameter " + strconv.Quote(name))
	}
	return err
}

// SetRefusals sets the source of refusals. It may be nil.
func (s *Server) SetRefusals(r *refusal.Recorder) { s.refusals.Store(r) }

// listClients answers GET /v1/clients.
func (s *Server) listClients(w http.ResponseWriter, r *http.Request) {
	q, err := clientQueryOf(r)
	if err != nil {
		e := errParameter
		e.Message = err.Error()
		writeError(w, e)
		return
	}
	if !s.isReady(w) {
		return
	}
	l, ok := (*s.clients.Load()).(Lister)
	if !ok {
		writeError(w, errNotFound)
		return
	}
	select { // each request reads every Session, so only one runs at a time
	case s.listing <- struct{}{}:
	case <-r.Context().Done():
		return
	}
	list := func() ClientList {
		defer func() { <-s.listing }() // frees the slot before the answer is written, so that a slow reader blocks nobody
		return listOf(r.Context(), l, s.refusals.Load(), &q)
	}()
	writeJSON(w, http.StatusOK, list)
}

// listOf returns a page of the list.
func listOf(ctx context.Context, l Lister, refusals *refusal.Recorder, q *clientQuery) ClientList {
	var all []Client
	if !q.refused {
		for _, c := range l.Clients(ctx, q.ClientQuery) {
			all = append(all, clientOf(&c, refusals.Client(c.App, c.ClientID)))
		}
	}
	if q.State == broker.ClientAny {
		all = addRefused(ctx, all, l, refusals, q)
	}
	return pageOf(all, q.Limit)
}

// pageOf returns the first page of a sorted list.
func pageOf(all []Client, limit int) ClientList {
	list := ClientList{Clients: all}
	if len(all) >= limit {
		list.Clients = all[:limit]
		list.Next = placeOf(&all[limit-1]).String()
	}
	if all == nil {
		list.Clients = []Client{}
	}
	return list
}

// addRefused adds clients with refusals to a page of Sessions, as far as they belong on that page.
func addRefused(ctx context.Context, all []Client, l Lister, refusals *refusal.Recorder, q *clientQuery) []Client {
	var last *place // later clients belong on the next page
	if len(all) >= q.Limit {
		p := placeOf(&all[len(all)-1])
		last = &p
	}
	listed := make(map[place]bool, len(all))
	for i := range all {
		listed[placeOf(&all[i])] = true
	}
	var others []Client
	for _, c := range refusals.Clients() {
		row := refusedClient(&c)
		p := placeOf(&row)
		if p.compare(q.after) > 0 && (last == nil || p.compare(*last) < 0) && !listed[p] &&
			(q.App == "" || c.App == q.App) && strings.HasPrefix(c.ClientID, q.Prefix) {
			others = append(others, row)
		}
	}
	byPlace := func(x, y Client) int { return placeOf(&x).compare(placeOf(&y)) }
	slices.SortFunc(others, byPlace)
	others = others[:min(len(others), q.Limit)]
	addSessions(ctx, others, l)
	all = append(all, others...)
	slices.SortFunc(all, byPlace)
	return all
}

// addSessions adds information about the Sessions of clients with refusals.
func addSessions(ctx context.Context, all []Client, l Lister) {
	at := make(map[broker.SessionKey]int, len(all))
	var keys []broker.SessionKey
	for i := range all {
		if k := (broker.SessionKey{App: all[i].App, ClientID: all[i].ClientID}); k.ClientID != "" {
			at[k] = i
			keys = append(keys, k)
		}
	}
	for _, c := range l.ClientsOf(ctx, keys) {
		row := &all[at[c.SessionKey]]
		refused := row.Refused
		*row = clientOf(&c, nil)
		row.Refused = refused
	}
}

// refusedClient describes a client for which only refusals are known.
func refusedClient(c *refusal.Client) Client {
	return Client{App: c.App, ClientID: c.ClientID, State: "none", Address: c.Addr, User: c.Latest[0].User, Refused: refusedOf(c.Latest)}
}

func refusedOf(latest []refusal.Latest) []Refused {
	all := make([]Refused, len(latest))
	for i, l := range latest {
		all[i] = Refused{Kind: l.Kind.String(), Reason: l.Reason, Topic: l.Topic, User: l.User, Address: l.Addr, At: l.At, Count: l.Count}
	}
	return all
}

func clientOf(c *broker.ClientInfo, latest []refusal.Latest) Client {
	row := Client{
		App: c.App, ClientID: c.ClientID, State: "away", User: refusal.WithoutToken(c.Peer.User), Protocol: c.Peer.Protocol, Version: c.Peer.Version,
		AwaySince: c.AwaySince, SessionExpiry: int64(c.Expiry / time.Second),
		Subscriptions: c.Subscriptions, QueuedMessages: c.Queued, QueuedBytes: c.QueuedBytes, Waiting: c.Waiting, Inflight: c.Inflight,
		QueueFill: float64(int(c.Fill*1000)) / 1000, Dropped: c.Overflowed,
		Refused: refusedOf(latest),
	}
	switch {
	case c.Connected:
		row.State = "connected"
	case c.InboxOnly:
		row.State = "none"
	}
	if c.Expiry < 0 {
		row.SessionExpiry = -1
	}
	if c.Peer.Remote.IsValid() {
		row.Address = c.Peer.Remote.String()
	}
	return row
}
