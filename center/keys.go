package center

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/holdfast-mqtt/holdfast/center/apikey"
)

// SetKeys sets the keys that callers need. Call it before the state becomes Ready. Without it, callers
// need none, unless [Config.NeedKeys] is set.
func (s *Server) SetKeys(k *apikey.Keys) { s.keys.Store(k) }

// forNode and forApp say whether a key for one App is enough for a route.
const (
	forNode = false
	forApp  = true
)

// allow returns h for callers whose key has the scope. As long as there are no keys, it lets in
// everybody who may reach the API without one.
func (s *Server) allow(scope apikey.Scope, app bool, h http.HandlerFunc) http.Handler {
	h = s.audited(s.acrossShards(app, h))
	return s.door.local(func(w http.ResponseWriter, r *http.Request) {
		starting := State(s.state.Load()) == Starting // read before the keys, which are set before the state changes
		keys, open := s.keys.Load(), s.anonymous || !cameFromElsewhere(r)
		switch {
		case keys == nil && !s.needKeys:
			h(w, r)
			return
		case keys == nil && starting && (!open || scope != apikey.Read):
			writeError(w, errStarting) // nobody knows yet whether there are keys
			return
		case keys != nil && !keys.Known() && (app || scope != apikey.Read || cameFromElsewhere(r)): // the operator may ask why
			writeUnavailable(w, "this node has not joined its cluster, so it does not know the API keys: 'holdfast nodes' on its machine says why")
			return
		case open && (keys == nil || !keys.Any()):
			h(w, r)
			return
		case keys == nil:
			e := errNoKey
			e.Message = "the Store of this node can't keep keys, so only callers on the same machine are let in: see allow_anonymous"
			writeError(w, e)
			return
		}
		secret, ok := strings.CutPrefix(r.Header.Get("Authorization"), "Bearer ")
		key := keys.Find(strings.TrimSpace(secret))
		if !ok || key == nil {
			e := errNoKey
			if ok {
				e.Message = "there is no such key: it may have been revoked"
			}
			w.Header().Set("WWW-Authenticate", "Bearer")
			writeError(w, e)
			return
		}
		if e := confine(key, scope, app, r); e != nil {
			writeError(w, *e)
			return
		}
		s.limited(key, h, w, r.WithContext(context.WithValue(r.Context(), keyOf{}, key)))
	})
}

// confine returns an Error if the key is not enough for a request. A request that names no App is for
// that of the key.
func confine(key *apikey.Key, scope apikey.Scope, app bool, r *http.Request) *Error {
	e := errWrongKey
	if !key.May(scope) {
		e.Message = "the key does not have the scope " + string(scope)
		return &e
	}
	if key.App == "" {
		return nil
	}
	if !app {
		e.Message = "this is about the whole node, and the key is for the App " + key.App
		return &e
	}
	q, err := url.ParseQuery(r.URL.RawQuery)
	if err != nil {
		return nil // the handler says so
	}
	if q.Has("app") && q.Get("app") != key.App {
		e.Message = "the key is for the App " + key.App
		return &e
	}
	q.Set("app", key.App)
	r.URL.RawQuery = q.Encode()
	return nil
}

// keyOf is the key of a request's context for its *apikey.Key.
type keyOf struct{}

// keyFrom returns the key of a request, or nil if it was let in without one.
func keyFrom(r *http.Request) *apikey.Key {
	k, _ := r.Context().Value(keyOf{}).(*apikey.Key)
	return k
}

// callerOf names the caller of a request in the log: its key, if it has one, and its address.
func callerOf(r *http.Request) string {
	if k := keyFrom(r); k != nil {
		return "key " + k.ID + " from " + r.RemoteAddr
	}
	return r.RemoteAddr
}

// NewKey is the response when a key was created.
type NewKey struct {
	apikey.Key
	Secret string `json:"secret" doc:"Send it as the header Authorization: Bearer SECRET. It is shown only now."`
}

func (s *Server) keyRoutes(mux *http.ServeMux) {
	mux.Handle("GET /v1/keys", s.allow(apikey.Admin, forNode, s.listKeys))
	mux.Handle("POST /v1/keys", s.allow(apikey.Admin, forNode, s.createKey))
	refuseMethod(mux, "/v1/keys", "GET, HEAD, POST")
	mux.Handle("DELETE /v1/keys/{id}", s.allow(apikey.Admin, forNode, s.revokeKey))
	refuseMethod(mux, "/v1/keys/{id}", "DELETE")
}

// usable returns the keys, or nil after it has answered the request with an error.
func (s *Server) usableKeys(w http.ResponseWriter) *apikey.Keys {
	if !s.isReady(w) {
		return nil
	}
	k := s.keys.Load()
	if k == nil {
		writeError(w, errNoPush)
	}
	return k
}

func (s *Server) listKeys(w http.ResponseWriter, _ *http.Request) {
	if k := s.usableKeys(w); k != nil {
		writeJSON(w, http.StatusOK, k.List())
	}
}

func (s *Server) createKey(w http.ResponseWriter, r *http.Request) {
	k := s.usableKeys(w)
	if k == nil {
		return
	}
	if keyFrom(r) == nil && cameFromElsewhere(r) {
		e := errNoKey // otherwise a stranger could lock out the operator
		e.Message = "the first key can only be made on the same machine, at a loopback address"
		writeError(w, e)
		return
	}
	body, ok := s.body(w, r)
	if !ok {
		return
	}
	of, wrong := decodeKey(body)
	if wrong != nil {
		writeError(w, *wrong)
		return
	}
	secret, key, err := k.CreateBy(r.Context(), keyFrom(r), of, time.Now())
	if err != nil {
		e := errStore
		switch {
		case errors.Is(err, apikey.ErrCaller):
			e = errNoKey
		case errors.Is(err, apikey.ErrNoScope), errors.Is(err, apikey.ErrFirst):
			e = errWrongField
			e.Field = "scopes"
		case errors.Is(err, apikey.ErrNote):
			e = errWrongField
			e.Field = "note"
		case errors.Is(err, apikey.ErrTooMany):
			e = errWrongField
		}
		e.Message = err.Error()
		writeError(w, e)
		return
	}
	s.log.Info("api_key_created", "id", key.ID, "app", key.App, "scopes", key.Scopes, "note", key.Note, "caller", callerOf(r))
	writeJSON(w, http.StatusOK, NewKey{Key: key, Secret: secret})
}

func (s *Server) revokeKey(w http.ResponseWriter, r *http.Request) {
	k := s.usableKeys(w)
	if k == nil {
		return
	}
	id := r.PathValue("id")
	if err := k.Revoke(r.Context(), id); err != nil {
		e := errStore
		switch {
		case errors.Is(err, apikey.ErrNotFound):
			e = errNoMessage
		case errors.Is(err, apikey.ErrLast):
			e = errConflict
		}
		e.Message = err.Error()
		writeError(w, e)
		return
	}
	s.log.Info("api_key_revoked", "id", id, "caller", callerOf(r))
	writeJSON(w, http.StatusOK, map[string]string{"id": id, "status": "revoked"})
}
