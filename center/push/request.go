package push

import (
	"encoding/base64"
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/broker/mqtt/packet"
	"github.com/holdfast-mqtt/holdfast/broker/topic"
)

// Request is a push as products write it in JSON.
type Request struct {
	To To `json:"to" doc:"Who gets the message: exactly one of the fields must be set."`

	Payload       json.RawMessage `json:"payload,omitempty" doc:"The message. A string is sent as it is, any other value as JSON."`
	PayloadBase64 *string         `json:"payload_base64,omitempty" doc:"The message in base64, in place of payload, for bytes that are no text."`

	QoS            *int              `json:"qos,omitempty" minimum:"0" maximum:"2" default:"1" doc:"0: at most once, and only if the device is connected. 1: at least once. 2: exactly once."`
	TTL            int64             `json:"ttl,omitempty" minimum:"0" maximum:"4294967295" doc:"Seconds after which a message that still waits expires. 0 means as late as the mailbox allows."`
	Retain         bool              `json:"retain,omitempty" doc:"For a topic: keep the message for later subscribers."`
	Priority       string            `json:"priority,omitempty" doc:"normal, the default, or high. For devices and groups: a message with high goes before all others that wait for the device."`
	Mode           string            `json:"mode,omitempty" doc:"push, the default, or pull. With pull, devices get a doorbell with a key in place of the payload, and fetch that when they want."`
	CollapseKey    string            `json:"collapse_key,omitempty" maxLength:"256" doc:"For devices: takes the place of the older message with the same key that still waits."`
	Rate           int               `json:"rate,omitempty" minimum:"1" maximum:"100000" doc:"For a broadcast, a group or a list of devices: makes the push a job, which sends to that many devices a second."`
	Window         string            `json:"window,omitempty" doc:"For a broadcast, a group or a list of devices: makes the push a job, which sends only in this part of the day, as in 09:00-20:00 Europe/Berlin."`
	NotBefore      string            `json:"not_before,omitempty" format:"date-time" doc:"Send the message at this time, at most 30 days ahead."`
	ContentType    string            `json:"content_type,omitempty" maxLength:"256" doc:"MIME type of the payload, which clients with MQTT 5 get."`
	Properties     map[string]string `json:"properties,omitempty" doc:"User Properties, which clients with MQTT 5 get."`
	IdempotencyKey string            `json:"idempotency_key,omitempty" maxLength:"256" doc:"Makes it safe to repeat the request: within 24 hours, a second one with the same key sends nothing, and gets the answer of the first."`
}

// To says who gets a push. Exactly one field is set.
type To struct {
	Device    string   `json:"device,omitempty" doc:"Client Identifier of the device."`
	Devices   []string `json:"devices,omitempty" maxItems:"10000" doc:"Client Identifiers of several devices."`
	Group     string   `json:"group,omitempty" doc:"Name of a group of devices."`
	Topic     string   `json:"topic,omitempty" doc:"Topic Name. Everybody gets the message who subscribes to it."`
	Broadcast bool     `json:"broadcast,omitempty" doc:"Everybody who subscribes to broadcast/APP."`
}

// Limits of a Request.
const (
	MaxDevices    = 10_000
	maxKey        = 256 // bytes of a key or Content Type
	maxProperties = 64
	maxTTL        = 1<<32 - 1 // seconds, as the Message Expiry Interval of MQTT
	maxAhead      = 30 * 24 * time.Hour
)

// push is a Request that has been checked.
type push struct {
	app       string
	to        To
	devices   []string // without repeats; of To.Device, too
	group     string
	topic     string // for everybody who subscribes; else empty
	message   broker.Message
	pull      bool // the devices get a doorbell
	collapse  string
	key       string    // for idempotency
	notBefore time.Time // zero means now
	pace      *pace     // nil if it is no job
	overdue   *Fault    // not_before has passed, so the request is valid only as a repetition; else nil

	// Only in a cluster.
	secret  string // of the body, the same in all shards
	partial bool   // other shards may have more devices
	local   bool   // each shard publishes it to its own subscribers
}

// several reports whether the push is for a group, or for more than one device.
func (p *push) several() bool { return len(p.devices) > 1 || p.group != "" || p.partial }

// DecodeRequest reads a Request from JSON. The error is a *Fault.
func DecodeRequest(body []byte) (*Request, error) {
	r := new(Request)
	if decodeFlawless(body, r) {
		return r, nil
	}
	*r = Request{}
	if f := decodeFlawed(body, r); f != nil {
		return nil, f
	}
	return r, nil
}

// check returns the push that r asks for, at now. largest is the most bytes that a message may take.
func (r *Request) check(app string, now time.Time, largest int) (*push, *Fault) {
	p := &push{app: app, to: r.To, collapse: r.CollapseKey, key: r.IdempotencyKey}
	for _, step := range []func(*push) *Fault{r.checkRecipients, r.checkPayload, r.checkProperties, r.checkKeys, r.checkManner, r.checkPace} {
		if f := step(p); f != nil {
			return nil, f
		}
	}
	if f := r.checkTimes(p, now); f != nil {
		return nil, f
	}
	longest := len(p.topic)
	if p.pull {
		longest = max(longest, fetchTopicLength)
	}
	for _, id := range p.devices {
		longest = max(longest, len(inbox)+len(id))
	}
	if size := longest + len(p.message.Payload) + len(p.message.Properties) + messageOverhead; size > largest {
		return nil, fault(TooLarge, "payload", "the message takes %d bytes, and this node allows %d (broker.max_packet_size)", size, largest)
	}
	return p, nil
}

// messageOverhead is the largest size of a PUBLISH packet without Topic Name, payload and properties,
// in bytes.
const messageOverhead = 13

// inbox begins the Topic Name under which a device gets what is addressed to it.
const inbox = "inbox/"

func (r *Request) checkRecipients(p *push) *Fault {
	to, set := &r.To, make([]string, 0, 5)
	for _, field := range [...]struct {
		name string
		set  bool
	}{{"broadcast", to.Broadcast}, {"device", to.Device != ""}, {"devices", to.Devices != nil}, {"group", to.Group != ""}, {"topic", to.Topic != ""}} {
		if field.set {
			set = append(set, field.name)
		}
	}
	switch {
	case len(set) == 0:
		return fault(Missing, "to", "say who gets the message: one of device, devices, group, topic, broadcast")
	case len(set) > 1:
		return fault(Wrong, "to", "only one of these can be set: %s", strings.Join(set, ", "))
	case r.Retain && to.Topic == "":
		return fault(Wrong, "retain", "only messages to a topic can be retained")
	}
	switch set[0] {
	case "device":
		p.devices = []string{to.Device}
		return checkDevice("to.device", to.Device)
	case "devices":
		return p.addDevices(to.Devices)
	case "group":
		p.group = to.Group
		return checkGroup("to.group", to.Group)
	case "broadcast":
		p.topic = "broadcast/" + p.app
	default:
		p.topic = to.Topic
		if err := topic.ValidateName(to.Topic); err != nil {
			return fault(Wrong, "to.topic", "%v", err)
		}
		if strings.HasPrefix(to.Topic, inbox) {
			return fault(Wrong, "to.topic", "use to.device for a message to one device")
		}
		if strings.HasPrefix(to.Topic, "$") {
			return fault(Wrong, "to.topic", "topics that begin with $ belong to the server")
		}
	}
	return nil
}

// addDevices takes each device once.
func (p *push) addDevices(ids []string) *Fault {
	switch {
	case len(ids) == 0:
		return fault(Missing, "to.devices", "the list is empty")
	case len(ids) > MaxDevices:
		return fault(TooLarge, "to.devices", "%d devices, and %d are allowed: use several requests, or a group", len(ids), MaxDevices)
	}
	seen := make(map[string]bool, len(ids))
	for i, id := range ids {
		if seen[id] {
			continue
		}
		if f := checkDevice("", id); f != nil {
			return fault(f.Code, element("to.devices", i), "%s", f.Reason)
		}
		seen[id] = true
		p.devices = append(p.devices, id)
	}
	return nil
}

func checkDevice(field, id string) *Fault {
	if id == "" {
		return fault(Missing, field, "a Client Identifier is missing")
	}
	if err := topic.ValidateName(inbox + id); err != nil {
		return fault(Wrong, field, "%q is not a Client Identifier that can be pushed to: %v", id, err)
	}
	return nil
}

func (r *Request) checkPayload(p *push) *Fault {
	p.message.QoS, p.message.Retain = 1, r.Retain
	if r.QoS != nil {
		if *r.QoS < 0 || *r.QoS > 2 {
			return fault(Wrong, "qos", "%d is not 0, 1 or 2", *r.QoS)
		}
		p.message.QoS = broker.QoS(*r.QoS) //nolint:gosec // checked above
	}
	switch {
	case r.Payload != nil && r.PayloadBase64 != nil:
		return fault(Wrong, "payload_base64", "payload is set, too")
	case r.PayloadBase64 != nil:
		data, err := base64.StdEncoding.DecodeString(*r.PayloadBase64)
		if err != nil {
			return fault(Wrong, "payload_base64", "not base64: %v", err)
		}
		p.message.Payload = data
	case len(r.Payload) > 0 && r.Payload[0] == '"':
		var text string
		if !decodeFlawless(r.Payload, &text) {
			if err := json.Unmarshal(r.Payload, &text); err != nil {
				return fault(Wrong, "payload", "%v", err)
			}
		}
		p.message.Payload = []byte(text)
	case r.Payload != nil:
		p.message.Payload = r.Payload
	case !r.Retain: // an empty payload removes a retained message
		return fault(Missing, "payload", `there is no payload; "" sends an empty one`)
	}
	return nil
}

func (r *Request) checkProperties(p *push) *Fault {
	switch {
	case r.ContentType == "" && len(r.Properties) == 0:
		return nil
	case len(r.ContentType) > maxKey || !isText(r.ContentType):
		return fault(Wrong, "content_type", "must be text of at most %d bytes", maxKey)
	case len(r.Properties) > maxProperties:
		return fault(TooLarge, "properties", "%d properties, and %d are allowed", len(r.Properties), maxProperties)
	}
	of := packet.MessageProperties{ContentType: r.ContentType}
	for _, name := range slices.Sorted(maps.Keys(r.Properties)) {
		v := r.Properties[name]
		if !isText(name) || !isText(v) || len(name) > packet.MaxStringLength || len(v) > packet.MaxStringLength {
			return fault(Wrong, "properties."+name, "names and values are text of at most %d bytes, without control characters", packet.MaxStringLength)
		}
		of.User = append(of.User, packet.UserProperty{Key: name, Value: v})
	}
	p.message.Properties = of.Append(nil)
	return nil
}

func (r *Request) checkKeys(p *push) *Fault {
	switch {
	case len(r.CollapseKey) > maxKey || !isText(r.CollapseKey):
		return fault(Wrong, "collapse_key", "must be text of at most %d bytes", maxKey)
	case r.CollapseKey != "" && p.devices == nil:
		return fault(Wrong, "collapse_key", "only for a device or a list of devices")
	case r.CollapseKey != "" && p.message.QoS != 1:
		return fault(Wrong, "collapse_key", "only for QoS 1: at QoS 0 nothing waits, and at QoS 2 a device may have begun to receive what waits")
	case len(r.IdempotencyKey) > maxKey || !isText(r.IdempotencyKey):
		return fault(Wrong, "idempotency_key", "must be text of at most %d bytes", maxKey)
	}
	return nil
}

// checkManner checks priority and mode.
func (r *Request) checkManner(p *push) *Fault {
	p.message.Urgent, p.pull = r.Priority == "high", r.Mode == "pull"
	switch urgent := p.message.Urgent; {
	case !urgent && r.Priority != "" && r.Priority != "normal":
		return fault(Wrong, "priority", "%.40q is neither normal nor high", r.Priority)
	case urgent && p.topic != "":
		return fault(Wrong, "priority", "high is only for devices and groups: the messages of a topic keep their order")
	case urgent && p.message.QoS == 2:
		return fault(Wrong, "priority", "high is only for QoS 0 and 1: messages with QoS 2 keep their order")
	case !p.pull && r.Mode != "" && r.Mode != "push":
		return fault(Wrong, "mode", "%.40q is neither push nor pull", r.Mode)
	case p.pull && r.Retain:
		return fault(Wrong, "mode", "a doorbell can't be retained: it would outlive its body")
	}
	return nil
}

func (r *Request) checkTimes(p *push, now time.Time) *Fault {
	if r.TTL < 0 || r.TTL > maxTTL {
		return fault(Wrong, "ttl", "must be between 0 and %d seconds", int64(maxTTL))
	}
	from := now
	if r.NotBefore != "" {
		at, err := time.Parse(time.RFC3339, r.NotBefore)
		switch {
		case err != nil:
			return fault(Wrong, "not_before", "%q is not a time with a zone, as in %s", r.NotBefore, now.UTC().Add(time.Hour).Format(time.RFC3339))
		case at.Before(now.Add(-time.Minute)): // clocks differ a little
			if p.overdue, from = fault(Wrong, "not_before", "%s is in the past", r.NotBefore), at; p.key == "" {
				return p.overdue
			}
		case at.After(now.Add(maxAhead)):
			return fault(Wrong, "not_before", "%s is more than 30 days ahead", r.NotBefore)
		case at.After(now):
			p.notBefore, from = at, at
		}
	}
	if r.TTL > 0 {
		p.message.Expires = from.Add(time.Duration(r.TTL) * time.Second)
	}
	return nil
}

// isText reports whether s may be a string of MQTT: UTF-8 without control characters.
func isText(s string) bool {
	return utf8.ValidString(s) && !strings.ContainsFunc(s, func(r rune) bool { return r < ' ' || r >= 0x7f && r < 0xa0 })
}

// SetPayload sets the payload: as text if it is UTF-8, and otherwise in base64.
func (r *Request) SetPayload(payload []byte) error {
	if !utf8.Valid(payload) {
		text := base64.StdEncoding.EncodeToString(payload)
		r.Payload, r.PayloadBase64 = nil, &text
		return nil
	}
	text, err := json.Marshal(string(payload))
	r.Payload, r.PayloadBase64 = text, nil
	return err
}
