package center

import (
	"encoding/json"
	"net/http"
)

// Error is the body of every response with status 400 or above.
type Error struct {
	Code    int    `json:"code" doc:"The HTTP status and two more digits. An error keeps its code for ever."`
	Status  int    `json:"http" doc:"The HTTP status."`
	Message string `json:"error" doc:"What is wrong, for people. The words may change."`
	Link    string `json:"link" doc:"Page that explains the code."`
	Field   string `json:"field,omitempty" doc:"Path of the field that is wrong, as in to.devices[3]. Missing if it is about none."`
}

const errorLink = "https://github.com/holdfast-mqtt/holdfast/blob/main/docs/reference/errors.md#http-api"

// The catalogue of errors. errors_test.go explains each code for docs/reference/errors.md.
var (
	errParameter    = Error{40001, http.StatusBadRequest, "unknown parameter, or not a value of it", errorLink, ""}
	errMalformed    = Error{40002, http.StatusBadRequest, "the body is not JSON", errorLink, ""}
	errUnknownField = Error{40003, http.StatusBadRequest, "there is no such field", errorLink, ""}
	errMissingField = Error{40004, http.StatusBadRequest, "a field is missing", errorLink, ""}
	errWrongField   = Error{40005, http.StatusBadRequest, "the field cannot have this value", errorLink, ""}
	errNoKey        = Error{40101, http.StatusUnauthorized, "a key is needed: send the header Authorization: Bearer SECRET", errorLink, ""}
	errForeign      = Error{40301, http.StatusForbidden, "not for web pages, or for this name of a host: see api_hosts", errorLink, ""}
	errRejected     = Error{40302, http.StatusForbidden, "a hook has rejected the message", errorLink, ""}
	errWrongKey     = Error{40303, http.StatusForbidden, "the key is not enough for this", errorLink, ""}
	errNotFound     = Error{40401, http.StatusNotFound, "no such path", errorLink, ""}
	errNoStore      = Error{40402, http.StatusNotFound, "this node keeps its data in memory: it has no durable store", errorLink, ""}
	errNotConnected = Error{40403, http.StatusNotFound, "no client of that Client Identifier is connected in the App", errorLink, ""}
	errNoApp        = Error{40404, http.StatusNotFound, "no App of that name has had a client since the node started", errorLink, ""}
	errNoSession    = Error{40405, http.StatusNotFound, "no client of that Client Identifier is connected or has a Session in the App", errorLink, ""}
	errNoMessage    = Error{40406, http.StatusNotFound, "there is no such message or group", errorLink, ""}
	errNoPush       = Error{40407, http.StatusNotFound, "the Store of this node can't keep receipts, so nothing can be pushed", errorLink, ""}
	errDeaf         = Error{40408, http.StatusNotFound, "the device does not subscribe to requests", errorLink, ""}
	errNoCluster    = Error{40420, http.StatusNotFound, "this node is not part of a cluster: it runs without --cluster", errorLink, ""}
	errNoNode       = Error{40421, http.StatusNotFound, "the cluster has no such node", errorLink, ""}
	errMethod       = Error{40501, http.StatusMethodNotAllowed, "method not allowed on this path", errorLink, ""}
	errBusy         = Error{40901, http.StatusConflict, "the same is being done for another caller", errorLink, ""}
	errConflict     = Error{40902, http.StatusConflict, "the request contradicts an earlier one", errorLink, ""}
	errOccupied     = Error{40903, http.StatusConflict, "the Client Identifier belongs to a device", errorLink, ""}
	errNodeNeeded   = Error{40920, http.StatusConflict, "the cluster needs this node", errorLink, ""}
	errTooLarge     = Error{41301, http.StatusRequestEntityTooLarge, "the request is too large", errorLink, ""}
	errFull         = Error{42901, http.StatusTooManyRequests, "there is no room for the message", errorLink, ""}
	errFetches      = Error{42902, http.StatusTooManyRequests, "too many requests are waiting for messages", errorLink, ""}
	errKeyBusy      = Error{42903, http.StatusTooManyRequests, "the key makes too many requests", errorLink, ""}
	errTraces       = Error{42904, http.StatusTooManyRequests, "too many clients are traced: a trace ends a minute after its last request", errorLink, ""}
	errStore        = Error{50001, http.StatusInternalServerError, "the store has failed", errorLink, ""}
	errStarting     = Error{50301, http.StatusServiceUnavailable, "starting: listeners are not up yet", errorLink, ""}
	errDraining     = Error{50302, http.StatusServiceUnavailable, "draining: the process is about to end", errorLink, ""}
	errOverload     = Error{50303, http.StatusServiceUnavailable, "overloaded: new clients had better go elsewhere", errorLink, ""}
	errNoMajority   = Error{50320, http.StatusServiceUnavailable, "the cluster has no coordinator, or a shard has no leader", errorLink, ""}
	errNoAnswer     = Error{50401, http.StatusGatewayTimeout, "the device has not answered in time", errorLink, ""}
)

// catalogue lists every Error that this package sends.
var catalogue = []Error{
	errParameter, errMalformed, errUnknownField, errMissingField, errWrongField, errNoKey, errForeign, errRejected, errWrongKey, errNotFound, errNoStore, errNotConnected,
	errNoApp, errNoSession, errNoMessage, errNoPush, errDeaf, errNoCluster, errNoNode, errMethod, errBusy, errConflict, errOccupied, errNodeNeeded, errTooLarge, errFull, errFetches, errKeyBusy, errTraces, errStore, errStarting, errDraining, errOverload, errNoMajority, errNoAnswer,
}

func writeError(w http.ResponseWriter, e Error) { writeJSON(w, e.Status, e) }

// writeJSON sends v. It ignores write errors, because then the caller's connection is gone.
func writeJSON(w http.ResponseWriter, status int, v any) {
	h := w.Header()
	h.Set("Content-Type", "application/json")
	h.Set("Cache-Control", "no-store")
	h.Set("X-Content-Type-Options", "nosniff")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(v)
}
