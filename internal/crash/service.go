package crash

import (
	"encoding/json"
	"net/http"
	"sync"

	"github.com/holdfast-mqtt/holdfast/broker/mqtt/packet"
)

// service is the web service behind a webhook. For the ledger it is a subscriber that ignores a message whose
// number it has seen, as docs/webhooks.md tells it to.
type service struct {
	// static
	index     int    // as a client
	filter    string // of the webhook
	ledger    *ledger
	failEvery int // each such request fails, in two ways by turns; 0 means never
	remember  int // it knows at least this many of the latest numbers

	mu          sync.Mutex
	requests    int
	seen, older map[uint64]key // by number
	messages    int
	repetitions int
}

func (s *service) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var body struct{ Messages []webhookMessage }
	if json.NewDecoder(r.Body).Decode(&body) != nil { // a fault has cut it short
		w.WriteHeader(http.StatusServiceUnavailable)
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.requests++; s.requests == 1 { // only now is the subscription certain
		s.ledger.subscribed(s.index, s.filter, packet.ExactlyOnce)
	}
	fails := s.failEvery > 0 && s.requests%s.failEvery == 0
	if !fails || s.requests/s.failEvery%2 == 1 { // the answer may be lost after the work is done
		for _, m := range body.Messages {
			s.takeLocked(m)
		}
	}
	if fails {
		w.WriteHeader(http.StatusServiceUnavailable) // makes no dead letters
	}
}

type webhookMessage struct {
	Number  uint64
	Topic   string
	Payload string
	Bytes   []byte `json:"payload_base64"`
}

// takeLocked applies the rule webhook.
func (s *service) takeLocked(m webhookMessage) {
	l := s.ledger
	k, err := readPayload(append(m.Bytes, m.Payload...))
	if err != nil || int(k.topic) >= len(l.topics) || l.topics[k.topic].name != m.Topic {
		l.fault(ruleProtocol, nil, "the webhook got %s on %q under the number %d: %v", k, m.Topic, m.Number, err)
		return
	}
	first, known := s.seen[m.Number]
	if !known {
		first, known = s.older[m.Number]
	}
	if known {
		s.repetitions++
		l.note(k, event{kind: repeated, client: uint16(s.index)})
		if first != k {
			l.fault(ruleWebhook, &k, "%s has the number %d, which %s had", k, m.Number, first)
		}
		return
	}
	if s.seen == nil || len(s.seen) >= s.remember {
		s.older, s.seen = s.seen, make(map[uint64]key)
	}
	s.seen[m.Number] = k
	s.messages++
	twice := l.arrived(s.index, k)
	l.note(k, event{kind: received, client: uint16(s.index)})
	// A QoS 1 message that its publisher sends again is a new one. For QoS 2 there is the rule once.
	if twice && l.topics[k.topic].qos == packet.AtLeastOnce && !l.sentAgain(k) {
		l.fault(ruleWebhook, &k, "%s was published once, and came again under the new number %d", k, m.Number)
	}
}

// counts returns how many messages came under a new number, and under a known one.
func (s *service) counts() (messages, repetitions int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.messages, s.repetitions
}
