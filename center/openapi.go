package center

import (
	"net/http"
	"slices"
	"sync"

	"github.com/holdfast-mqtt/holdfast/center/apikey"
	"github.com/holdfast-mqtt/holdfast/center/openapi"
	"github.com/holdfast-mqtt/holdfast/center/push"
	"github.com/holdfast-mqtt/holdfast/center/webhook"
	"github.com/holdfast-mqtt/holdfast/cluster/overview"
)

// documentRoutes adds the description of the API. It is the same for all nodes and says nothing about
// this one, so it needs no key, and other sites may link to it.
func documentRoutes(mux *http.ServeMux) {
	mux.HandleFunc("GET /openapi.json", func(w http.ResponseWriter, r *http.Request) { described().ServeDocument(w, r) })
	refuseMethod(mux, "/openapi.json", "GET, HEAD")
	mux.HandleFunc("GET /docs", func(w http.ResponseWriter, r *http.Request) { described().ServePage(w, r) })
	refuseMethod(mux, "/docs", "GET, HEAD")
}

// described returns the description of the API.
var described = sync.OnceValue(func() *openapi.API {
	api := &openapi.API{
		Title:   "HTTP API of holdfast",
		Version: "1",
		About: "Send messages to devices, see what has become of them, and look after the node. Objects in answers may get more fields in later versions. " +
			"Times are those of RFC 3339.",
		KeyHelp: "As long as the node has no key, callers on the same machine need none. Then each request below /v1/ needs the header Authorization: Bearer SECRET. " +
			"The scope admin includes all others. holdfast apikey create makes a key.",
		Help:   errorLink,
		Server: "http://127.0.0.1:8088",
		Routes: slices.Clone(routeTable),
		Error:  Error{},
		Enums: []any{
			apikey.Scopes,
			[]push.Status{
				push.Scheduled, push.Stored, push.Sent, push.Acknowledged, push.Expired, push.Collapsed, push.Withdrawn, push.Refused, push.Dropped,
			},
			[]push.JobStatus{push.JobQueued, push.JobRunning, push.JobWaiting, push.JobPaused, push.JobDone, push.JobCancelled, push.JobFailed},
		},
	}
	for i := range api.Routes {
		r := &api.Routes[i]
		r.Errors = append(problems(errForeign), r.Errors...)
		if len(r.Scopes) > 0 {
			r.Errors = append(r.Errors, problems(errNoKey, errWrongKey, errKeyBusy, errStarting, errDraining, errNoMajority)...)
		}
	}
	return api
})

// problems returns errors of the catalogue for a row of routeTable.
func problems(all ...Error) []openapi.Problem {
	out := make([]openapi.Problem, len(all))
	for i, e := range all {
		out[i] = openapi.Problem{Status: e.Status, Code: e.Code, Message: e.Message}
	}
	return out
}

// alive is the response of /healthz.
type alive struct {
	Status string `json:"status" doc:"Always ok."`
}

// revoked is the response of DELETE /v1/keys/ID.
type revoked struct {
	ID     string `json:"id"`
	Status string `json:"status" doc:"Always revoked."`
}

// Parameters of several routes.
var (
	ofApp    = openapi.Param{Name: "app", Doc: "The App. Without it, the App of the key, or else default."}
	ofPage   = openapi.Param{Name: "limit", Doc: "The most elements to answer with.", Schema: openapi.Schema{Type: "integer", Minimum: 1, Maximum: maxPage, Default: defaultPage}}
	afterOne = openapi.Param{Name: "after", Doc: "The value of next in the answer before."}
	aMessage = openapi.Param{Name: "id", Doc: "The ID that the push was answered with.", Example: "01JEQ7Z3T9K3V9S0W3C6M4X2AB"}
	aJob     = openapi.Param{Name: "id", Doc: "ID of the job, which is that of its message.", Example: aMessage.Example}
	aGroup   = openapi.Param{Name: "name", Doc: "Name of the group.", Example: "tenants"}
	aHook    = openapi.Param{Name: "name", Doc: "Name of the webhook.", Example: "orders"}
	aKey     = openapi.Param{Name: "id", Doc: "ID of the key.", Example: "k7"}
	aDevice  = openapi.Param{Name: "id", Doc: "Client Identifier of the device.", Example: "phone-7"}
)

// routeTable has a row for each route of the API, for /openapi.json and /docs. Errors are those that the
// handler itself answers with: described adds what the guard and the keys refuse.
var routeTable = []openapi.Route{
	{
		Method: "POST", Path: "/v1/push", Doc: "Sends a message to a device, several ones, a group, a topic, or everybody.",
		Scopes: []string{"push"},
		Params: []openapi.Param{ofApp, {Name: "wait", Doc: "Answer when the device has acknowledged the message, or after this time: 60s at most.", Example: "5s"}},
		Body:   push.Request{}, Example: `{"to":{"device":"phone-7"},"payload":"hello"}`,
		Answer: push.Answer{},
		Errors: problems(errParameter, errMalformed, errUnknownField, errMissingField, errWrongField, errRejected, errNoMessage, errNoPush, errConflict, errTooLarge, errFull, errStore),
	},
	{
		Method: "POST", Path: "/v1/push/batch", Doc: "Sends up to 1,000 messages. The answer has an entry for each: what /v1/push answers, or an error.",
		Scopes: []string{"push"}, Params: []openapi.Param{ofApp},
		Body: []push.Request{}, Example: `[{"to":{"device":"phone-7"},"payload":"hello"},{"to":{"device":"phone-8"},"payload":"hi"}]`,
		Answer: []Pushed{},
		Errors: problems(errParameter, errMalformed, errMissingField, errWrongField, errNoPush, errTooLarge),
	},
	{
		Method: "GET", Path: "/v1/messages/{id}", Doc: "Says what has become of a message.",
		Scopes: []string{"push", "read"}, Params: []openapi.Param{aMessage, ofApp, afterOne},
		Answer: push.Message{}, Errors: problems(errParameter, errNoMessage, errNoPush, errStore),
	},
	{
		Method: "DELETE", Path: "/v1/messages/{id}", Doc: "Takes a message back from all devices that it was not sent to.",
		Scopes: []string{"push"}, Params: []openapi.Param{aMessage, ofApp},
		Answer: push.Recalled{}, Errors: problems(errParameter, errNoMessage, errNoPush, errConflict, errStore),
	},
	{
		Method: "GET", Path: "/pull/{key}", Doc: "Gives a device the payload of a push with the mode pull, or the part that the header Range names.",
		Params: []openapi.Param{{Name: "key", Doc: "The key in the doorbell.", Example: aMessage.Example + "Q7ZK3VXS2W3C6M4X2ABT5RJHNE"}, {Name: "app", Doc: "The App, unless it is default."}},
		Answer: "", Media: "application/octet-stream", Errors: problems(errParameter, errNoMessage, errNoPush, errStore, errStarting, errDraining, errNoMajority),
	},
	{
		Method: "PUT", Path: "/v1/groups/{name}/devices/{id}", Doc: "Adds a device to a group. Neither need be known yet.",
		Scopes: []string{"push"}, Params: []openapi.Param{aGroup, aDevice, ofApp},
		Answer: Membership{}, Errors: problems(errParameter, errMissingField, errWrongField, errNoPush, errStore),
	},
	{
		Method: "DELETE", Path: "/v1/groups/{name}/devices/{id}", Doc: "Removes a device from a group.",
		Scopes: []string{"push"}, Params: []openapi.Param{aGroup, aDevice, ofApp},
		Answer: Membership{}, Errors: problems(errParameter, errMissingField, errWrongField, errNoPush, errStore),
	},
	{
		Method: "GET", Path: "/v1/groups/{name}", Doc: "Lists the devices of a group.",
		Scopes: []string{"push", "read"}, Params: []openapi.Param{aGroup, ofApp, ofPage, afterOne},
		Answer: push.Group{}, Errors: problems(errParameter, errWrongField, errNoPush, errStore),
	},
	{
		Method: "GET", Path: "/v1/jobs", Doc: "Lists jobs: pushes with a rate or a window.",
		Scopes: []string{"push", "read"}, Params: []openapi.Param{ofApp, ofPage, afterOne},
		Answer: push.JobList{}, Errors: problems(errParameter, errNoPush, errStore),
	},
	{
		Method: "GET", Path: "/v1/jobs/{id}", Doc: "Says how far a job has come.",
		Scopes: []string{"push", "read"}, Params: []openapi.Param{aJob, ofApp},
		Answer: push.Job{}, Errors: problems(errParameter, errNoMessage, errNoPush, errStore),
	},
	{
		Method: "GET", Path: "/v1/jobs/{id}/events", Doc: "Sends the same as server-sent events, until the job has ended.",
		Scopes: []string{"push", "read"}, Params: []openapi.Param{aJob, ofApp}, Curl: "-N",
		Answer: "", Media: "text/event-stream", Errors: problems(errParameter, errNoMessage, errNoPush, errFetches, errStore),
	},
	{
		Method: "PATCH", Path: "/v1/jobs/{id}", Doc: "Gives a job another rate.",
		Scopes: []string{"push"}, Params: []openapi.Param{aJob, ofApp},
		Body: push.JobChange{}, Example: `{"rate":500}`,
		Answer: push.Job{}, Errors: problems(errParameter, errMalformed, errUnknownField, errWrongField, errNoMessage, errNoPush, errConflict, errStore),
	},
	{
		Method: "POST", Path: "/v1/jobs/{id}/pause", Doc: "Keeps a job from sending.",
		Scopes: []string{"push"}, Params: []openapi.Param{aJob, ofApp},
		Answer: push.Job{}, Errors: problems(errParameter, errNoMessage, errNoPush, errConflict, errStore),
	},
	{
		Method: "POST", Path: "/v1/jobs/{id}/resume", Doc: "Lets a paused job go on.",
		Scopes: []string{"push"}, Params: []openapi.Param{aJob, ofApp},
		Answer: push.Job{}, Errors: problems(errParameter, errNoMessage, errNoPush, errConflict, errStore),
	},
	{
		Method: "POST", Path: "/v1/jobs/{id}/cancel", Doc: "Ends a job. The other devices do not get the message.",
		Scopes: []string{"push"}, Params: []openapi.Param{aJob, ofApp},
		Answer: push.Job{}, Errors: problems(errParameter, errNoMessage, errNoPush, errConflict, errStore),
	},
	{
		Method: "GET", Path: "/v1/clients/{id}/messages", Doc: "Gives a program the messages of a client, which is not a device but the program itself.",
		Scopes: []string{"push"},
		Params: []openapi.Param{
			{Name: "id", Doc: "Client Identifier of the program.", Example: "orders"},
			ofApp,
			{Name: "after", Doc: "The value of next in the answer before. It acknowledges the messages up to there.", Schema: openapi.Schema{Type: "integer", Minimum: 0}},
			{Name: "limit", Doc: "The most messages to answer with.", Schema: openapi.Schema{Type: "integer", Minimum: 1, Maximum: maxFetched, Default: usuallyGets}},
			{Name: "subscribe", Doc: "A Topic Filter to subscribe to. It may be there up to 16 times.", Example: "orders/+"},
			{Name: "wait", Doc: "How long to wait for a message if there is none: 60s at most.", Example: "30s"},
		},
		Answer: Fetched{}, Errors: problems(errParameter, errRejected, errNotFound, errBusy, errOccupied, errFull, errFetches, errStore),
	},
	{
		Method: "POST", Path: "/v1/clients/{id}/rpc", Doc: "Sends a request to a device, and gives its answer. The device subscribes to rpc/ID/request/+.",
		Scopes: []string{"push"},
		Params: []openapi.Param{aDevice, ofApp, {Name: "wait", Doc: "How long to wait for the answer: 30s if it is left out, and 60s at most.", Example: "5s"}},
		Body:   deviceRequest{}, Example: `{"payload":"switch on"}`,
		Answer: FetchedMessage{},
		Errors: problems(errParameter, errMalformed, errUnknownField, errMissingField, errWrongField, errRejected, errNotFound, errDeaf, errTooLarge, errFull, errFetches, errStore, errNoAnswer),
	},
	{
		Method: "GET", Path: "/v1/webhooks", Doc: "Lists the webhooks of an App, and says whether they work.",
		Scopes: []string{"read"}, Params: []openapi.Param{ofApp},
		Answer: []webhook.Status{}, Errors: problems(errParameter),
	},
	{
		Method: "GET", Path: "/v1/webhooks/{name}/dead-letters", Doc: "Lists messages that a product has not taken.",
		Scopes: []string{"push"},
		Params: []openapi.Param{
			aHook, ofApp,
			{Name: "after", Doc: "The value of next in the answer before.", Schema: openapi.Schema{Type: "integer", Minimum: 0}},
			{Name: "limit", Doc: "The most messages to answer with.", Schema: openapi.Schema{Type: "integer", Minimum: 1, Maximum: maxFetched, Default: usuallyGets}},
		},
		Answer: DeadLetters{}, Errors: problems(errParameter, errNoMessage, errStore),
	},
	{
		Method: "POST", Path: "/v1/webhooks/{name}/replay", Doc: "Posts the dead letters of a webhook again, for some 25 s.",
		Scopes: []string{"push"}, Params: []openapi.Param{aHook, ofApp},
		Answer: webhook.Replayed{}, Errors: problems(errParameter, errNoMessage, errBusy, errStore),
	},
	{
		Method: "GET", Path: "/v1/clients", Doc: "Lists clients, and what they were refused. They are sorted by App and Client Identifier.",
		Scopes: []string{"read"},
		Params: []openapi.Param{
			{Name: "app", Doc: "Only clients of this App."},
			{Name: "client_id", Doc: "Only Client Identifiers that begin with this.", Example: "phone"},
			{Name: "state", Doc: "Only clients in this state.", Schema: openapi.Schema{Enum: []string{"connected", "away", "filling", "refused"}}},
			ofPage, afterOne,
		},
		Answer: ClientList{}, Errors: problems(errParameter, errNotFound),
	},
	{
		Method: "GET", Path: "/v1/clients/{id}/subscriptions", Doc: "Lists the subscriptions of a client.",
		Scopes: []string{"read"}, Params: []openapi.Param{aDevice, ofApp},
		Answer: subscriptionList{}, Errors: problems(errParameter, errNotFound, errStore),
	},
	{
		Method: "GET", Path: "/v1/clients/{id}/trace", Doc: "Says what happens to a client. The trace begins with the first request, and ends a minute after the last.",
		Scopes: []string{"read"},
		Params: []openapi.Param{
			aDevice, ofApp,
			{Name: "after", Doc: "The value of next in the answer before.", Schema: openapi.Schema{Type: "integer", Minimum: 0}},
			{Name: "wait", Doc: "How long to wait for an event if there is none: 60s at most.", Example: "30s"},
		},
		Answer: Trace{}, Errors: problems(errParameter, errNotFound, errFetches, errTraces),
	},
	{
		Method: "POST", Path: "/v1/clients/kick", Doc: "Ends the connection of a client.",
		Scopes: []string{"admin"},
		Params: []openapi.Param{
			{Name: "client_id", Doc: "Client Identifier.", Example: "phone-7", Required: true},
			ofApp,
			{Name: "end_session", Doc: "Also end its Session, even if the client is not connected.", Schema: openapi.Schema{Type: "boolean", Default: false}},
		},
		Answer: Kicked{}, Errors: problems(errParameter, errNotConnected, errNoApp, errNoSession, errStore),
	},
	{
		Method: "GET", Path: "/v1/keys", Doc: "Lists the keys, without their secrets.",
		Scopes: []string{"admin"}, AllApps: true,
		Answer: []apikey.Key{}, Errors: problems(errNoPush),
	},
	{
		Method: "POST", Path: "/v1/keys", Doc: "Makes a key. The first one can only be made on the same machine, and needs the scope admin for all Apps.",
		Scopes: []string{"admin"}, AllApps: true,
		Body: apikey.Key{}, Example: `{"scopes":["admin"],"note":"operators"}`,
		Answer: NewKey{}, Errors: problems(errMalformed, errUnknownField, errWrongField, errNoPush, errTooLarge, errStore),
	},
	{
		Method: "DELETE", Path: "/v1/keys/{id}", Doc: "Revokes a key.",
		Scopes: []string{"admin"}, AllApps: true, Params: []openapi.Param{aKey},
		Answer: revoked{}, Errors: problems(errNoMessage, errNoPush, errConflict, errStore),
	},
	{
		Method: "GET", Path: "/v1/cluster", Doc: "Lists the nodes and shards of the cluster, and says what is wrong.",
		Scopes: []string{"read"}, AllApps: true,
		Answer: overview.Cluster{}, Errors: problems(errParameter, errNoCluster),
	},
	{
		Method: "DELETE", Path: "/v1/cluster/nodes/{name}", Doc: "Moves a node's shards to the others, and then removes it from the cluster.",
		Scopes: []string{"admin"}, AllApps: true,
		Params: []openapi.Param{
			{Name: "name", Doc: "Name of the node.", Example: "n4"},
			{Name: "force", Doc: "Also if fewer than three nodes stay. The data of a node that is down is given up at once.", Schema: openapi.Schema{Type: "boolean"}},
		},
		Answer: leaving{}, Errors: problems(errParameter, errNoCluster, errNoNode, errNodeNeeded),
	},
	{
		Method: "GET", Path: "/v1/log-level", Doc: "Says which messages the log gets.",
		Scopes: []string{"read"}, AllApps: true,
		Answer: LogLevel{},
	},
	{
		Method: "PUT", Path: "/v1/log-level", Doc: "Changes which messages the log gets, until the node stops. In a cluster, it does so on all nodes that run.",
		Scopes: []string{"admin"}, AllApps: true,
		Params: []openapi.Param{{Name: "level", Doc: "The least important messages that the log gets.", Example: "debug", Required: true, Schema: openapi.Schema{Enum: []string{"debug", "info", "warn", "error"}}}},
		Answer: LogLevel{}, Errors: problems(errParameter),
	},
	{
		Method: "GET", Path: "/v1/store/stats", Doc: "Gives the counters of the store.",
		Scopes: []string{"read"}, AllApps: true,
		Params: []openapi.Param{{Name: "usage", Doc: "Also count what is stored, which reads all keys.", Schema: openapi.Schema{Type: "boolean", Default: false}}},
		Answer: StoreReport{}, Errors: problems(errParameter, errNoStore, errBusy, errStore),
	},
	{
		Method: "POST", Path: "/v1/store/check", Doc: "Reads and verifies everything stored. Each line of the answer is an object, and the last one has result or error.",
		Scopes: []string{"admin"}, AllApps: true, Curl: "-N",
		Answer: CheckLine{}, Media: "application/x-ndjson", Errors: problems(errNoStore, errBusy),
	},
	{
		Method: "GET", Path: "/v1/store/backup", Doc: "Gives a backup. If it cannot be completed, the connection breaks off.",
		Scopes: []string{"admin"}, AllApps: true, Curl: "-o holdfast.backup",
		Media: "application/octet-stream", Errors: problems(errNoStore, errBusy, errStore),
	},
	{Method: "GET", Path: "/{$}", Doc: "Shows the console, for people.", Answer: "", Media: "text/html"},
	{Method: "GET", Path: "/healthz", Doc: "Answers as long as the process is alive.", Answer: alive{}},
	{
		Method: "GET", Path: "/readyz", Doc: "Says whether the node accepts clients.",
		Answer: readiness{}, Errors: problems(errStarting, errDraining, errOverload, errNoMajority),
	},
	{Method: "GET", Path: "/metrics", Doc: "Gives the metrics in Prometheus' text format.", Answer: "", Media: "text/plain"},
	{Method: "GET", Path: "/openapi.json", Doc: "Gives this description as OpenAPI 3.1.", Answer: map[string]any{}},
	{Method: "GET", Path: "/docs", Doc: "Shows this description.", Answer: "", Media: "text/html"},
}
