package push

import (
	"encoding/json"
	"reflect"
	"strings"
	"testing"
	"time"
)

// TestBadRequest names the field and the reason for everything that can be wrong with a request.
func TestBadRequest(t *testing.T) {
	now := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	many, _ := json.Marshal(make([]string, MaxDevices+1))
	for _, tt := range []struct {
		body   string
		code   Code
		field  string
		reason string // a part of it
	}{
		{``, Malformed, "", "no body"},
		{"  \n", Malformed, "", "no body"},
		{`{`, Malformed, "", "the end is missing"},
		{`{"to" 1}`, Malformed, "", "at byte 7"},
		{`{"to":{"device":"a"},"payload":"x"} {}`, Malformed, "", "something follows"},
		{"{\"to\":{\"device\":\"\xff\"},\"payload\":\"x\"}", Malformed, "", "UTF-8"},
		{`[]`, Wrong, "", "must be an object"},
		{`{"to":{"device":"a"},"paylod":"x"}`, Unknown, "paylod", "did you mean payload?"},
		{`{"to":{"devise":"a"},"payload":"x"}`, Unknown, "devise", "did you mean device?"},
		{`{"to":{"device":"a"},"payload":"x","zzzzzzzz":1}`, Unknown, "zzzzzzzz", "no such field"},
		{`{"payload":"x"}`, Missing, "to", "say who"},
		{`{"to":{"device":"a","topic":"t"},"payload":"x"}`, Wrong, "to", "device, topic"},
		{`{"to":{"device":7},"payload":"x"}`, Wrong, "to.device", "is a JSON number, but must be a string"},
		{`{"to":{"device":"\ud800"},"payload":"x"}`, Wrong, "to", "not valid Unicode"},
		{`{"to":{"devices":"a"},"payload":"x"}`, Wrong, "to.devices", "must be a list"},
		{`{"to":{"devices":[]},"payload":"x"}`, Missing, "to.devices", "empty"},
		{`{"to":{"devices":["a","b#"]},"payload":"x"}`, Wrong, "to.devices[1]", "b#"},
		{`{"to":{"devices":["a",""]},"payload":"x"}`, Missing, "to.devices[1]", "missing"},
		{`{"to":{"devices":` + string(many) + `},"payload":"x"}`, TooLarge, "to.devices", "10001"},
		{`{"to":{"device":"a\u0000"},"payload":"x"}`, Wrong, "to.device", "Client Identifier"},
		{`{"to":{"group":"a/#"},"payload":"x"}`, Wrong, "to.group", "name for a group"},
		{`{"to":{"topic":"a/+"},"payload":"x"}`, Wrong, "to.topic", ""},
		{`{"to":{"topic":"inbox/a"},"payload":"x"}`, Wrong, "to.topic", "to.device"},
		{`{"to":{"topic":"$SYS/x"},"payload":"x"}`, Wrong, "to.topic", "server"},
		{`{"to":{"device":"a"}}`, Missing, "payload", "no payload"},
		{`{"to":{"device":"a"},"payload":"x","payload_base64":"eA=="}`, Wrong, "payload_base64", "payload is set"},
		{`{"to":{"device":"a"},"payload_base64":"%"}`, Wrong, "payload_base64", "not base64"},
		{`{"to":{"device":"a"},"payload":"` + strings.Repeat("x", 1000) + `"}`, TooLarge, "payload", "allows 1000"},
		{`{"to":{"device":"a"},"payload":"x","qos":3}`, Wrong, "qos", "0, 1 or 2"},
		{`{"to":{"device":"a"},"payload":"x","qos":"1"}`, Wrong, "qos", "must be a whole number"},
		{`{"to":{"device":"a"},"payload":"x","qos":1.5}`, Wrong, "qos", "must be a whole number"},
		{`{"to":{"device":"a"},"payload":"x","ttl":-1}`, Wrong, "ttl", "between"},
		{`{"to":{"device":"a"},"payload":"x","retain":true}`, Wrong, "retain", "topic"},
		{`{"to":{"topic":"a"},"payload":"x","collapse_key":"k"}`, Wrong, "collapse_key", "device"},
		{`{"to":{"device":"a"},"payload":"x","qos":2,"collapse_key":"k"}`, Wrong, "collapse_key", "QoS 1"},
		{`{"to":{"device":"a"},"payload":"x","not_before":"2026-03-01T13:00:00"}`, Wrong, "not_before", "with a zone, as in 2026-03-01T13:00:00Z"},
		{`{"to":{"device":"a"},"payload":"x","not_before":"2026-03-01T11:00:00Z"}`, Wrong, "not_before", "in the past"},
		{`{"to":{"device":"a"},"payload":"x","not_before":"2026-04-01T11:00:00Z"}`, Wrong, "not_before", "30 days"},
		{`{"to":{"device":"a"},"payload":"x","content_type":"a\nb"}`, Wrong, "content_type", "text"},
		{`{"to":{"device":"a"},"payload":"x","properties":{"k":"\u0000"}}`, Wrong, "properties.k", "control characters"},
		{`{"to":{"device":"a"},"payload":"x","properties":{"k":1}}`, Wrong, "properties", "must be a string"},
		{`{"to":{"device":"a"},"payload":"x","idempotency_key":"` + strings.Repeat("k", 257) + `"}`, Wrong, "idempotency_key", "256"},
	} {
		var f *Fault
		if r, err := DecodeRequest([]byte(tt.body)); err != nil {
			f = err.(*Fault) //nolint:errorlint,forcetypeassert // as documented
		} else {
			_, f = r.check("default", now, 1000)
		}
		if f == nil || f.Code != tt.code || f.Field != tt.field || !strings.Contains(f.Reason, tt.reason) {
			t.Errorf("%.80q: got %#v, want code %d, field %q, reason with %q", tt.body, f, tt.code, tt.field, tt.reason)
		}
	}
}

// TestRequest checks what a push becomes.
func TestRequest(t *testing.T) {
	now := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	r, err := DecodeRequest([]byte(`{"to":{"devices":["a","b","a"]},"payload":"ü","ttl":60,"not_before":"2026-03-01T14:00:00+01:00","content_type":"text/plain","properties":{"b":"2","a":"1"}}`))
	if err != nil {
		t.Fatalf("DecodeRequest: got %v, want no error", err)
	}
	p, f := r.check("default", now, 1000)
	if f != nil {
		t.Fatalf("check: got %v, want no fault", f)
	}
	if len(p.devices) != 2 || string(p.message.Payload) != "ü" || p.message.QoS != 1 {
		t.Errorf("check: got %+v, want 2 devices, payload ü, QoS 1", p)
	}
	if due := now.Add(time.Hour); !p.notBefore.Equal(due) || !p.message.Expires.Equal(due.Add(time.Minute)) {
		t.Errorf("times: got %v and %v, want an hour ahead and a minute more", p.notBefore, p.message.Expires)
	}
	if got, want := string(p.message.Properties), "\x03\x00\x0atext/plain&\x00\x01a\x00\x011&\x00\x01b\x00\x012"; got != want {
		t.Errorf("properties: got %q, want %q", got, want)
	}
}

// FuzzRequest looks for requests that make the server panic, and for faults without a reason.
func FuzzRequest(f *testing.F) {
	f.Add([]byte(`{"to":{"device":"a"},"payload":"x","ttl":60,"properties":{"a":"b"}}`))
	f.Add([]byte(`{"to":{"topic":"a/b"},"payload":[1,{"a":null}],"retain":true,"not_before":"2026-03-01T14:00:00+01:00"}`))
	f.Add([]byte(`{"to":{"devices":[null]},"payload":null,"qos":null,"properties":{}}`))
	f.Add([]byte(`{"TO":{"device":"\ud800"},"payload": 1 ,"ttl":1,"ttl":2}`))
	f.Fuzz(func(t *testing.T, body []byte) {
		r, err := DecodeRequest(body)
		if want := new(Request); (decodeFlawed(body, want) == nil) != (err == nil) || err == nil && !reflect.DeepEqual(r, want) {
			t.Errorf("got %+v, %v, want %+v as package json reads it", r, err, want)
		}
		if all := flawlessRequests([]byte("["+string(body)+"]"), 1); all != nil && !reflect.DeepEqual(all[0], r) {
			t.Errorf("in a batch: got %+v, want %+v, %v", all[0], r, err)
		}
		if err != nil {
			if err.Error() == "" {
				t.Error("the fault has no reason")
			}
			return
		}
		p, fault := r.check("default", time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC), 1000)
		if fault != nil && fault.Reason == "" {
			t.Errorf("fault %+v has no reason", fault)
		}
		if fault == nil && len(p.message.Payload)+len(p.message.Properties) > 1000 {
			t.Errorf("a message of %d bytes passed", len(p.message.Payload)+len(p.message.Properties))
		}
	})
}
