package center

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/holdfast-mqtt/holdfast/center/apikey"
	"github.com/holdfast-mqtt/holdfast/internal/suggest"
)

// decodeKey reads the body of POST /v1/keys. It refuses unknown fields: with a misspelled "app", the key
// would be for all Apps.
func decodeKey(body []byte) (of apikey.Key, _ *Error) {
	fail := func(e Error, field, message string) (apikey.Key, *Error) {
		e.Field, e.Message = field, message
		return of, &e
	}
	var fields map[string]json.RawMessage
	if json.Unmarshal(body, &fields) != nil {
		return fail(errMalformed, "", "the body must be a JSON object with scopes, and maybe app and note")
	}
	known := map[string]any{"scopes": &of.Scopes, "app": &of.App, "note": &of.Note, "id": new(any), "created": new(any)} // the last two are ignored
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		into := known[strings.ToLower(name)]
		if into == nil {
			message := errUnknownField.Message
			if near := suggest.Nearest(headOf(name), []string{"app", "note", "scopes"}); near != "" {
				message += "; did you mean " + near + "?"
			}
			return fail(errUnknownField, headOf(name), message)
		}
		if json.Unmarshal(fields[name], into) != nil {
			return fail(errWrongField, name, "scopes is a list of strings; app and note are strings")
		}
	}
	return of, nil
}
