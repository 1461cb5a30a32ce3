package push

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"

	jsonv2 "github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"
)

// Requests are read with the second version of Go's JSON package, which is several times faster. It is
// stricter than the first. So whatever it refuses is read again by decode, which has the last word and
// explains what is wrong.

var knownFieldsOnly = jsonv2.RejectUnknownMembers(true)

// decodeFlawless reports whether it has read body into v. If not, v may be filled in part.
func decodeFlawless(body []byte, v any) bool {
	return jsonv2.Unmarshal(body, v, knownFieldsOnly) == nil
}

// decodeFlawed reads a request that decodeFlawless has refused. Package json mends half a surrogate pair,
// which would make a name that of somebody else.
func decodeFlawed(body []byte, r *Request) *Fault {
	if f := decode(body, r); f != nil {
		return f
	}
	var raw struct{ To json.RawMessage }
	if json.Unmarshal(body, &raw) == nil && raw.To != nil && !jsontext.Value(raw.To).IsValid(jsontext.AllowDuplicateNames(true)) {
		return fault(Wrong, "to", "a name is not valid Unicode: it has half a surrogate pair")
	}
	return nil
}

// DecodeRequests reads a list of at most most requests. Each one that is wrong is nil, and has an error in
// wrong under its index. err is about the list itself. All errors are a *Fault.
func DecodeRequests(body []byte, most int) (all []*Request, wrong map[int]error, err error) {
	if all = flawlessRequests(body, most); all != nil {
		return all, nil, nil
	}
	var parts []json.RawMessage
	if err := DecodeBatch(body, &parts, most); err != nil {
		return nil, nil, err
	}
	all, wrong = make([]*Request, len(parts)), make(map[int]error)
	for i, part := range parts {
		if all[i], err = DecodeRequest(part); err != nil {
			wrong[i] = err
		}
	}
	return all, wrong, nil
}

// flawlessRequests returns nil unless body is a list of 1 to most requests.
func flawlessRequests(body []byte, most int) (all []*Request) {
	d := jsontext.NewDecoder(bytes.NewBuffer(body), knownFieldsOnly) // reads a Buffer in place
	if t, err := d.ReadToken(); err != nil || t.Kind() != '[' {
		return nil
	}
	for d.PeekKind() != ']' {
		r := new(Request)
		if len(all) == most || jsonv2.UnmarshalDecode(d, r) != nil {
			return nil
		}
		all = append(all, r)
	}
	if _, err := d.ReadToken(); err != nil {
		return nil
	}
	if _, err := d.ReadToken(); !errors.Is(err, io.EOF) {
		return nil
	}
	return all
}
