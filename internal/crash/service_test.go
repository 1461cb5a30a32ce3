package crash

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
)

func TestService(t *testing.T) {
	for _, tt := range []struct {
		name  string
		again bool   // the publisher sends a0 and b0 twice
		posts string // a request for each: the message and its number
		want  []rule
	}{
		{"all is well", false, "a0=1 b0=2 a1=3", nil},
		{"repeated", false, "a0=1 b0=2 a1=3 a0=1 b0=2", nil},
		{"lost", false, "a0=1 b0=2", []rule{ruleAcked}},
		{"out of order", false, "a1=1 b0=2 a0=3", []rule{ruleOrder}},
		{"repeated under a new number", false, "a0=1 b0=2 a1=3 a0=4", []rule{ruleWebhook}},
		{"QoS 1 sent again", true, "a0=1 b0=2 a1=3 a0=4", nil},
		{"QoS 2 sent again", true, "a0=1 b0=2 a1=3 b0=4", []rule{ruleOnce}},
		{"a number is used again", false, "a0=1 b0=2 a1=1", []rule{ruleWebhook, ruleAcked}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			l := play(t, "cluster")
			s := &service{index: 5, filter: "+", ledger: l, remember: 2}
			post := func(messages ...webhookMessage) {
				body, err := json.Marshal(map[string]any{"messages": messages})
				if err != nil {
					t.Fatal(err)
				}
				s.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, "/", bytes.NewReader(body)))
			}
			post()
			for _, k := range []key{{0, 0, 0}, {0, 1, 0}, {0, 0, 1}} {
				l.note(k, event{kind: sent})
				if tt.again && k.number == 0 {
					l.note(k, event{kind: sent, dup: true})
				}
				l.note(k, event{kind: acked})
			}
			for text := range strings.FieldsSeq(tt.posts) {
				m, k := webhookMessage{Topic: text[:1]}, key{topic: uint16(text[0] - 'a')}
				if _, err := fmt.Sscanf(text[1:], "%d=%d", &k.number, &m.Number); err != nil {
					t.Fatal(err)
				}
				m.Bytes = k.payload()
				post(m)
			}
			if got := rulesOf(l.check()); !slices.Equal(got, tt.want) {
				t.Errorf("got %v, want %v:\n%s", got, tt.want, l.report(l.check()))
			}
		})
	}
}
