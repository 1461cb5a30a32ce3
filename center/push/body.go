package push

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/subtle"
	"encoding/json"
	"net/url"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/broker/mqtt/packet"
)

// With the mode pull, the payload is stored once, and the devices get a doorbell in its place. The key in
// the doorbell is the ID of the message and a secret. Whoever has it may fetch the payload.

// doorbell is what a device gets in place of the payload.
type doorbell struct {
	Key         string `json:"key"`
	Topic       string `json:"topic"`
	Path        string `json:"path"`
	Size        int    `json:"size"`
	ContentType string `json:"content_type,omitempty"`
}

// doorbellType is the Content Type of a doorbell.
const doorbellType = "application/vnd.holdfast.doorbell+json"

// storedBody is the payload of a push with the mode pull.
type storedBody struct {
	Secret     string `json:"secret"`
	Payload    []byte `json:"payload"`
	Properties []byte `json:"properties,omitempty"`
	Expires    int64  `json:"expires,omitempty"` // ms since 1970; 0 while its job goes on
	Life       int64  `json:"life"`              // how long a doorbell waits for its device, in ms
}

func newSecret() string { return rand.Text()[:ulid.EncodedSize] }

func bodyKey(id string) string { return "p/" + id }

// fetchTopicLength is the length of the Topic Name under which a body is sent.
const fetchTopicLength = len(broker.FetchPrefix) + 2*ulid.EncodedSize

// shelveBody stores the payload of sg, and puts a doorbell in its place. It does not block. No
// doorbell may ring before sg.shelved says that the payload is on disk. That of a job is left to storeJob:
// it does not expire, so it must not be stored without the job.
func (s *Service) shelveBody(sg *sending) {
	m, from := &sg.message, s.cfg.Now()
	if !sg.notBefore.IsZero() {
		from = sg.notBefore
	}
	life := s.cfg.MailboxAge
	if !m.Expires.IsZero() {
		life = min(life, m.Expires.Sub(from))
	}
	b := storedBody{Secret: cmp.Or(sg.secret, newSecret()), Payload: m.Payload, Properties: m.Properties, Life: life.Milliseconds()}
	if sg.shelved = make(written, 1); sg.pace != nil {
		sg.jobBody = encode(&b)
		sg.shelved.Committed(nil)
	} else {
		b.Expires = from.Add(life).UnixMilli()
		s.cfg.Store.SetValue(sg.app, bodyKey(sg.id), encode(&b), timeOf(b.Expires), sg.shelved)
	}

	key, properties := sg.id+b.Secret, packet.ParseMessageProperties(m.Properties)
	bell := doorbell{Key: key, Topic: broker.FetchPrefix + key, Path: "/pull/" + key, Size: len(m.Payload), ContentType: properties.ContentType}
	if sg.app != broker.DefaultApp {
		bell.Path += "?app=" + url.QueryEscape(sg.app)
	}
	properties.ContentType = doorbellType
	m.Payload, m.Properties = encode(&bell), properties.Append(nil)
}

// dropBody deletes the body of a message.
func (s *Service) dropBody(of pushKey, c broker.Commit) {
	s.cfg.Store.SetValue(of.app, bodyKey(of.id), nil, time.Time{}, c)
}

// loadBody returns nil if there is none. It blocks.
func (s *Service) loadBody(ctx context.Context, of pushKey) (*storedBody, *Fault) {
	text, f := s.load(ctx, of.app, bodyKey(of.id))
	if f != nil || text == nil {
		return nil, f
	}
	b := new(storedBody)
	if err := json.Unmarshal(text, b); err != nil {
		return nil, fault(Failed, "", "the disk has damaged the body of %s: %v", of.id, err)
	}
	return b, nil
}

// expireBody lets the body of a job expire with the last doorbell, which rang at ended, in ms since 1970.
// It blocks while it reads the body.
func (s *Service) expireBody(of pushKey, ended int64) *Fault {
	b, f := s.loadBody(context.Background(), of)
	if b != nil {
		b.Expires = ended + b.Life
		s.cfg.Store.SetValue(of.app, bodyKey(of.id), encode(b), timeOf(b.Expires), nil)
	}
	return f
}

// Body returns the payload and the properties that the key of a doorbell stands for, and counts that in
// the receipt. It blocks. The error is a *Fault.
func (s *Service) Body(ctx context.Context, app, key string) ([]byte, packet.MessageProperties, error) {
	b, f := s.body(ctx, app, key)
	if f != nil {
		return nil, packet.MessageProperties{}, f
	}
	return b.Payload, packet.ParseMessageProperties(b.Properties), nil
}

func (s *Service) body(ctx context.Context, app, key string) (*storedBody, *Fault) {
	b, f := s.findBody(ctx, app, key)
	if f == nil {
		s.counts.change(pushKey{app, key[:ulid.EncodedSize]}, func(n *Counts) { n.Fetched++ })
	}
	return b, f
}

// findBody is body without counting.
func (s *Service) findBody(ctx context.Context, app, key string) (*storedBody, *Fault) {
	none := fault(NotFound, "", "there is no body with this key: it may have expired, or been withdrawn")
	if len(key) != 2*ulid.EncodedSize || !isID(key[:ulid.EncodedSize]) {
		return nil, none
	}
	of := pushKey{app, key[:ulid.EncodedSize]}
	b, f := s.loadBody(ctx, of)
	switch {
	case f != nil:
		return nil, f
	case b == nil, subtle.ConstantTimeCompare([]byte(b.Secret), []byte(key[ulid.EncodedSize:])) == 0,
		b.Expires != 0 && b.Expires <= s.cfg.Now().UnixMilli():
		return nil, none
	}
	return b, nil
}

// answerFetch sends a client the body that it has asked for. If there is none, the answer is empty, and a
// User Property says why. It blocks while it reads the body.
func (s *Service) answerFetch(ctx context.Context, q *fetch) {
	answer := &broker.Message{QoS: min(q.request.QoS, 1)}
	var properties packet.MessageProperties
	switch b, f := s.body(ctx, q.app.Name(), q.key); {
	case f == nil:
		answer.Payload, properties = b.Payload, packet.ParseMessageProperties(b.Properties)
	case f.Code == NotFound:
		properties.User = []packet.UserProperty{{Key: "error", Value: f.Reason}}
	default:
		q.done.Published(broker.StoreFailed)
		return
	}
	asked := packet.ParseMessageProperties(q.request.Properties)
	properties.CorrelationData = asked.CorrelationData
	answer.TopicName, answer.Properties = cmp.Or(asked.ResponseTopic, q.request.TopicName), properties.Append(nil)
	if s.withBroker(func(b *broker.Broker) { b.Reply(q.app, q.clientID, answer, q.done) }) != nil {
		q.done.Published(broker.StoreFailed)
	}
}
