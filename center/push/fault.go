package push

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"reflect"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/holdfast-mqtt/holdfast/internal/suggest"
)

// Fault says what is wrong with a request, or why it was refused. It is an error.
type Fault struct {
	Code   Code
	Field  string // path of the field, as in to.devices[3]; empty if it is about no single one
	Reason string // for people
}

// Code says what kind of Fault it is.
type Code uint8

// Codes.
const (
	Malformed   Code = iota // not JSON, or not UTF-8
	Unknown                 // there is no such field
	Missing                 // a field is missing
	Wrong                   // the field cannot have this value
	TooLarge                // too many bytes or elements
	NotFound                // there is no such message or group
	Conflict                // the idempotency key belongs to another request
	Full                    // the device's mailbox, or the node, has no room
	Rejected                // a hook has refused the message
	Failed                  // the store has failed
	Closing                 // the node is shutting down
	Unavailable             // a shard of the cluster does not answer
)

// Error implements error.
func (f *Fault) Error() string {
	if f.Field == "" {
		return f.Reason
	}
	return f.Field + ": " + f.Reason
}

func fault(c Code, field, format string, args ...any) *Fault {
	return &Fault{Code: c, Field: field, Reason: fmt.Sprintf(format, args...)}
}

// element names an element of a list.
func element(list string, i int) string { return list + "[" + strconv.Itoa(i) + "]" }

// decode reads one JSON value from body into v, which points to a struct or a list. Unlike package
// json, it refuses unknown fields and invalid UTF-8.
func decode(body []byte, v any) *Fault {
	if len(bytes.TrimSpace(body)) == 0 {
		return fault(Malformed, "", "the request has no body")
	}
	if !utf8.Valid(body) {
		return fault(Malformed, "", "the body is not valid UTF-8")
	}
	d := json.NewDecoder(bytes.NewReader(body))
	d.DisallowUnknownFields()
	if err := d.Decode(v); err != nil {
		return faultOf(err, v)
	}
	if _, err := d.Token(); !errors.Is(err, io.EOF) {
		return fault(Malformed, "", "something follows the JSON value")
	}
	return nil
}

// DecodeBatch reads a list of at most most requests, each for DecodeRequest. The error is a *Fault.
func DecodeBatch(body []byte, into *[]json.RawMessage, most int) error {
	if f := decode(body, into); f != nil {
		return f
	}
	switch n := len(*into); {
	case n == 0:
		return fault(Missing, "", "the list is empty")
	case n > most:
		return fault(TooLarge, "", "%d pushes, and %d are allowed in one request", n, most)
	}
	return nil
}

// faultOf explains an error of package json.
func faultOf(err error, v any) *Fault {
	if errors.Is(err, io.ErrUnexpectedEOF) {
		return fault(Malformed, "", "not JSON: the end is missing")
	}
	if e := (*json.SyntaxError)(nil); errors.As(err, &e) {
		return fault(Malformed, "", "not JSON, at byte %d: %v", e.Offset, e)
	}
	if e := (*json.UnmarshalTypeError)(nil); errors.As(err, &e) {
		return fault(Wrong, e.Field, "is a JSON %s, but must be %s", e.Value, describe(e.Type))
	}
	if quoted, ok := strings.CutPrefix(err.Error(), "json: unknown field "); ok { // package json has no type for it
		if name, err := strconv.Unquote(quoted); err == nil {
			hint := ""
			if near := suggest.Nearest(name, fieldNames(reflect.TypeOf(v))); near != "" {
				hint = "; did you mean " + near + "?"
			}
			return fault(Unknown, name, "there is no such field%s", hint)
		}
	}
	return fault(Malformed, "", "%v", err)
}

// describe returns what a field of type t must be in JSON.
func describe(t reflect.Type) string {
	switch t.Kind() {
	case reflect.String:
		return "a string"
	case reflect.Bool:
		return "true or false"
	case reflect.Slice, reflect.Array:
		return "a list"
	case reflect.Struct, reflect.Map:
		return "an object"
	default:
		return "a whole number"
	}
}

// fieldNames returns the names of all fields in t and in the structs below it, as JSON has them.
func fieldNames(t reflect.Type) (names []string) {
	for t.Kind() == reflect.Pointer || t.Kind() == reflect.Slice {
		t = t.Elem()
	}
	if t.Kind() != reflect.Struct {
		return nil
	}
	for f := range t.Fields() {
		name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		names = append(append(names, name), fieldNames(f.Type)...)
	}
	return names
}
