package mqtt

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/holdfast-mqtt/holdfast/broker/mqtt/packet"
	"github.com/holdfast-mqtt/holdfast/internal/reference"
)

//go:generate go test -count=1 -run ^TestReasonsAreDocumented$ -update .

// explanations says when the server sends a Reason Code, and what to do about it, for the manual.
var explanations = map[packet.ReasonCode]struct{ when, remedy string }{
	packet.UnspecifiedError:           {"the store has failed, or the connection ends for a reason that has no code", "look at the [log](log.md#stored-data)"},
	packet.MalformedPacket:            {"a packet cannot be decoded", "look for a fault in the client's MQTT library"},
	packet.ProtocolError:              {"a packet breaks a rule of MQTT, or comes at the wrong time", "look for a fault in the client's MQTT library"},
	packet.UnsupportedProtocolVersion: {"the client asks for a version other than 3.1, 3.1.1 and 5", "have it use one of these"},
	packet.ClientIdentifierNotValid:   {"an MQTT 3 client without a Client Identifier asks for a Session that lasts", "give it a Client Identifier, or set Clean Session"},
	packet.BadUserNameOrPassword:      {"User Name, password or token is wrong", "see [who may connect](../security.md#who-may-connect)"},
	packet.NotAuthorized:              {"the client must authenticate, or the rules forbid what it wants", "see [what clients may do](../security.md#what-clients-may-do)"},
	packet.ServerUnavailable:          {"the client could not be authenticated, its Session could not be read, or no node of the cluster serves its shard", "try again later. Look at the [log](log.md)"},
	packet.ServerBusy:                 {"the node is overloaded, or too many clients are logging in", "try again later. See [overload](../operations.md#overload)"},
	packet.Banned:                     {"the client or its address is [banned](../security.md#bans)", "remove it from the list of bans"},
	packet.ServerShuttingDown:         {"the node is stopping", "connect again after a short random time"},
	packet.BadAuthenticationMethod:    {"the server does not know the client's authentication method", "use a password, or SCRAM-SHA-256 with `auth.scram_file`"},
	packet.KeepAliveTimeout:           {"nothing has come from the client for 1.5 times its Keep Alive", "look at its network, or have it send PINGREQ in time"},
	packet.SessionTakenOver:           {"another connection uses the same Client Identifier", "give each client a Client Identifier of its own"},
	packet.TopicFilterInvalid:         {"a Topic Filter is malformed, or has too many levels", "correct the Topic Filter"},
	packet.TopicNameInvalid:           {"a Topic Name is malformed, or has too many levels", "correct the Topic Name"},
	packet.PacketIdentifierNotFound:   {"the client acknowledges a message that the server does not know", "nothing: this happens after a Session has ended"},
	packet.ReceiveMaximumExceeded:     {"the client has more unacknowledged publishes than the server's Receive Maximum, which CONNACK contains", "have the client respect Receive Maximum"},
	packet.TopicAliasInvalid:          {"a Topic Alias is 0, unknown, or larger than the Topic Alias Maximum in CONNACK", "look for a fault in the client's MQTT library"},
	packet.PacketTooLarge:             {"a packet is larger than the receiver accepts", "send less at once, or raise `broker.max_packet_size`"},
	packet.QuotaExceeded:              {"a limit is reached: a full mailbox or disk, the limits of an App, or of one client", "see [mailboxes](../operations.md#mailboxes), [a full disk](../operations.md#a-full-disk) and [limits](../security.md#how-many-how-fast)"},
	packet.AdministrativeAction:       {"an operator has [kicked](../operations.md#to-end-a-clients-connection) the client", "nothing"},
	packet.UseAnotherServer:           {"the client has asked for [redirects](../cluster-clients.md#redirects), and another node has its Session", "connect to the Server Reference"},
}

// Every Reason Code that the server can send for a failure is explained in the manual.
func TestReasonsAreDocumented(t *testing.T) {
	var codes []packet.ReasonCode
	for code := range explanations {
		codes = append(codes, code)
	}
	slices.Sort(codes)
	sent := codesInSource(t)
	if !slices.Equal(codes, sent) {
		t.Errorf("explanations has %v, want those in the sources: %v", codes, sent)
	}
	var b strings.Builder
	b.WriteString("| MQTT 5 | MQTT 3 | when | what to do |\n|---|---|---|---|\n")
	for _, code := range codes {
		fmt.Fprintf(&b, "| %v | %s | %s | %s |\n", code, returnCode(code), explanations[code].when, explanations[code].remedy)
	}
	reference.Check(t, "errors.md", "reasons", b.String(), *update)
}

// returnCode returns what an MQTT 3 client finds in CONNACK, or "" if it is not told.
func returnCode(code packet.ReasonCode) string {
	switch n, ok := code.V3ReturnCode(); {
	case code == packet.ServerShuttingDown, code == packet.BadAuthenticationMethod, code == packet.UseAnotherServer: // not in answer to its CONNECT
		return ""
	case code == packet.BadUserNameOrPassword: // see conn.deny
		return "5"
	case ok:
		return strconv.Itoa(int(n))
	}
	return ""
}

// codesInSource returns the Reason Codes for failures that appear in the code of the server and of
// the codec, in ascending order.
func codesInSource(t *testing.T) (codes []packet.ReasonCode) {
	t.Helper()
	named := make(map[string]packet.ReasonCode)
	const declared = "packet/reason.go"
	inspect(t, declared, func(n ast.Node) {
		if spec, ok := n.(*ast.ValueSpec); ok && len(spec.Values) == 1 {
			if lit, ok := spec.Values[0].(*ast.BasicLit); ok {
				if code, err := strconv.ParseUint(lit.Value, 0, 8); err == nil {
					named[spec.Names[0].Name] = packet.ReasonCode(code)
				}
			}
		}
	})
	files, err := filepath.Glob("*.go")
	if err != nil {
		t.Fatal(err)
	}
	codec, err := filepath.Glob("packet/*.go")
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range append(files, codec...) {
		if strings.HasSuffix(file, "_test.go") || strings.HasPrefix(file, "packet/reason") || file == "packet/mochi.go" {
			continue
		}
		inspect(t, file, func(n ast.Node) {
			if id, ok := n.(*ast.Ident); ok && named[id.Name].Failed() && !slices.Contains(codes, named[id.Name]) {
				codes = append(codes, named[id.Name])
			}
		})
	}
	slices.Sort(codes)
	return codes
}

func inspect(t *testing.T, file string, visit func(ast.Node)) {
	t.Helper()
	parsed, err := parser.ParseFile(token.NewFileSet(), file, nil, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	ast.Inspect(parsed, func(n ast.Node) bool {
		visit(n)
		return true
	})
}
