package crash

import (
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// answers is an API that gives these answers in turn. Each is a status, a space and a body.
type answers []string

func (a *answers) RoundTrip(*http.Request) (*http.Response, error) {
	status, body, _ := strings.Cut((*a)[0], " ")
	*a = (*a)[1:]
	code, err := strconv.Atoi(status)
	return &http.Response{StatusCode: code, Body: io.NopCloser(strings.NewReader(body))}, err
}

func (a answers) api() *api { return &api{[]string{"node"}, &http.Client{Transport: &a}} }

// TestPusher sends one batch of two pushes to the inbox of client 9.
func TestPusher(t *testing.T) {
	const both, first = `200 [{"id":"A"},{"id":"B"}]`, `200 [{"id":"A"},{"error":{"http":503}}]`
	for _, tt := range []struct {
		name     string
		repeats  bool
		answers  answers
		arrivals []uint32
		receipts int
		want     []rule
	}{
		{"all is well", false, answers{both}, []uint32{0, 1}, 2, nil},
		{"lost", false, answers{both}, []uint32{0}, 2, []rule{ruleAcked}},
		{"out of order", false, answers{both}, []uint32{1, 0}, 2, []rule{ruleOrder}},
		{"refused", false, answers{first}, []uint32{0}, 1, nil},
		{"refused for a device", false, answers{`200 [{"id":"A"},{"id":"B","refused":[{}]}]`}, []uint32{0}, 1, nil},
		{"no answer", false, answers{"timeout"}, []uint32{1, 0}, 0, nil},
		{"repeated", true, answers{"503", first, both}, []uint32{0, 1}, 2, nil},
		{"repeated and out of order", true, answers{"503", both}, []uint32{1, 0}, 2, []rule{ruleOrder}},
		{"repeated and twice", true, answers{first, both}, []uint32{0, 1, 0}, 2, []rule{ruleOnce}},
		{"another ID", true, answers{first, `200 [{"id":"C"},{"id":"B"}]`}, []uint32{0, 1}, 2, []rule{ruleReceipt}},
		{"its own key is in use", true, answers{`200 [{"id":"A"},{"error":{"http":409}}]`}, []uint32{0}, 1, []rule{ruleProtocol}},
		{"an answer is missing", false, answers{`200 [{"id":"A"}]`}, nil, 0, []rule{ruleProtocol}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			l := play(t, "cluster; strict")
			p := &pusher{batch: 2, repeats: tt.repeats, api: tt.answers.api(), ledger: l, receipts: new(receipts)}
			batch := []pushRequest{{key: key{0, 2, 0}}, {key: key{0, 2, 1}}}
			for i := range tt.answers {
				if done := p.send(t.Context(), batch, i > 0); done != (i == len(tt.answers)-1) {
					t.Fatalf("after answer %d: got done %v", i, done)
				}
			}
			for _, n := range tt.arrivals {
				l.note(key{0, 2, n}, event{kind: received, client: 9})
			}
			if got := rulesOf(l.check()); !slices.Equal(got, tt.want) || p.receipts.waiting() != tt.receipts {
				t.Errorf("got %v and %d receipts to check, want %v and %d", got, p.receipts.waiting(), tt.want, tt.receipts)
			}
		})
	}
}
