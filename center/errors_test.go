package center

import (
	"fmt"
	"strings"
	"testing"

	"github.com/holdfast-mqtt/holdfast/internal/reference"
)

//go:generate go test -count=1 -run ^TestErrorsAreDocumented$ -update .

// explanations says for each code what it means and what to do, for the manual.
var explanations = map[int]struct{ meaning, remedy string }{
	40001: {"a parameter is unknown, or has an invalid value", "use the parameters of the [HTTP API](api.md)"},
	40002: {"the body is not JSON, or not UTF-8. The message names the place", "check the body, for example with `jq . FILE`"},
	40003: {"the request has a field that does not exist. The answer names it, and the nearest one", "use the fields of [the push API](../push.md#fields)"},
	40004: {"a field is missing", "add it"},
	40005: {"a field has an invalid value. The answer names the field and the reason", "correct the value"},
	40101: {"the node has [keys](../push.md#keys), or the caller is on another machine, and the request has no valid one", "send the header `Authorization: Bearer SECRET`. For `holdfast` commands, set `HOLDFAST_API_KEY`"},
	40301: {"the request comes from a web page, or its Host header names a host that is not in `api_hosts`", "use the address itself, as in `http://127.0.0.1:8088`, or add the name to `api_hosts`"},
	40302: {"a hook of this node has rejected the message", "ask those who run the node"},
	40303: {"the key has another scope, or is for another App", "use a key for this: `holdfast apikey` makes one"},
	40401: {"there is no such path", "use a path of the [HTTP API](api.md)"},
	40402: {"the node runs with `--data memory`", "nothing: there is no store to look at or to save"},
	40403: {"no client with this Client Identifier is connected in the App", "check the Client Identifier (XIMP and MIOP have [their own](../native.md#what-is-what)) and the App"},
	40404: {"no client of this App has connected since the node started", "check the App's name"},
	40405: {"no client with this Client Identifier is connected or has a Session in the App", "check the Client Identifier and the App"},
	40406: {"there is no message with this ID, its receipt is no longer kept, or the group has no devices", "check the ID, and the App"},
	40407: {"the node was started by a program that brought its own Store, which is no `broker.ValueStore`", "use another Store"},
	40408: {"the device does not subscribe to its [requests](../push.md#ask-a-device)", "have it subscribe, or check the Client Identifier and the App"},
	40420: {"the node runs without `--cluster`", "ask a node of a [cluster](../cluster.md)"},
	40421: {"the cluster has no node of this name", "`holdfast nodes` lists them"},
	40501: {"the path exists, but not with this method", "use a method that the header `Allow` names"},
	40901: {"the node is doing the same for another caller", "wait until that has finished"},
	40902: {"the idempotency key was used for a different request, or the message can no longer be withdrawn", "use a key for one request only"},
	40903: {"the Client Identifier belongs to a device, which gets its messages itself", "choose a Client Identifier for the program that no device has"},
	40920: {"without this node, fewer than three would stay", "add another node first, or use `force`"},
	41301: {"the message, a list or the body is too large. The message of the error says what is allowed", "send less at once"},
	42901: {"the device's mailbox is full, or the node has no room", "try again later. A device that never comes back keeps its mailbox full: give messages a `ttl`"},
	42902: {"64 requests are waiting for messages of clients", "wait for less than a minute, or fetch the messages of several topics with one request"},
	42903: {"the [key](../push.md#keys) makes too many requests a second, or at a time", "try again after the seconds in the header `Retry-After`, and send several pushes in one request"},
	42904: {"16 clients of the App, or 64 of the node, are [traced](../operations.md#to-trace-a-client)", "close a trace, and wait for a minute"},
	50001: {"the store has failed. The message says why", "look at the [log](log.md#stored-data)"},
	50301: {"the node is starting: it is still reading what is stored, or its listeners are not open yet", "ask again"},
	50302: {"the process is about to end", "use another node"},
	50303: {"the node has too much to do. The message names the cause", "use another node. See [overload](../operations.md#overload)"},
	50320: {"this node reaches no majority of the cluster, or no leader of a shard that the request needs", "`holdfast nodes` shows who is down"},
	50401: {"the device has got the request and not answered in time, or it is away", "try again later, or push a message, which waits for the device"},
}

func TestErrorsAreDocumented(t *testing.T) {
	var b strings.Builder
	b.WriteString("| code | meaning | what to do |\n|---|---|---|\n")
	for i, e := range catalogue {
		if i > 0 && e.Code <= catalogue[i-1].Code {
			t.Errorf("code %d: got it after %d, want every code once and in order", e.Code, catalogue[i-1].Code)
		}
		if e.Code/100 != e.Status {
			t.Errorf("code %d: got HTTP status %d, want its first three digits", e.Code, e.Status)
		}
		x, ok := explanations[e.Code]
		if !ok {
			t.Errorf("code %d: say in explanations what it means and what to do", e.Code)
		}
		fmt.Fprintf(&b, "| %d | %s | %s |\n", e.Code, x.meaning, x.remedy)
	}
	if len(explanations) != len(catalogue) {
		t.Errorf("got %d explanations for %d errors", len(explanations), len(catalogue))
	}
	reference.Check(t, "errors.md", "http", b.String(), *update)
}
