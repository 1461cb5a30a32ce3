//go:build system

package crash

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/holdfast-mqtt/holdfast/broker/mqtt/packet"
)

// product is the web service of a webhook. It refuses the payload poison until it is mended.
type product struct {
	t *testing.T

	mu      sync.Mutex
	trouble []int // statuses of the next answers, of which the last stays; 0 is no answer
	asked   int   // requests since the trouble began
	mended  bool
	numbers map[string]uint64 // by payload
	taken   []string          // payloads, without repetitions
}

func (p *product) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var body struct{ Messages []posted }
	if text, err := io.ReadAll(r.Body); err != nil || json.Unmarshal(text, &body) != nil {
		w.WriteHeader(http.StatusServiceUnavailable) // the kill has cut it short
		return
	}
	if status := p.answer(body.Messages); status != 0 {
		w.WriteHeader(status)
		return
	}
	<-r.Context().Done()
}

type posted struct {
	Number  uint64
	Payload string
}

func (p *product) answer(messages []posted) (status int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, m := range messages {
		if n, ok := p.numbers[m.Payload]; ok && n != m.Number {
			p.t.Errorf("message %s: got the number %d, want %d as before", m.Payload, m.Number, n)
		}
		p.numbers[m.Payload] = m.Number
	}
	if p.asked++; len(p.trouble) > 0 {
		return p.trouble[min(p.asked, len(p.trouble))-1]
	}
	if !p.mended && slices.ContainsFunc(messages, func(m posted) bool { return m.Payload == "poison" }) {
		return http.StatusUnprocessableEntity
	}
	for _, m := range messages {
		if !slices.Contains(p.taken, m.Payload) {
			p.taken = append(p.taken, m.Payload)
		}
	}
	return http.StatusOK
}

func (p *product) set(mended bool, trouble ...int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.mended, p.trouble, p.asked = mended, trouble, 0
}

func (p *product) state() (asked int, taken []string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.asked, slices.Clone(p.taken)
}

// TestKillWebhook kills the server in the pause before a retry, and while a retry waits for its answer.
// The product must get all messages in order, and a dead letter must survive.
func TestKillWebhook(t *testing.T) {
	t.Parallel()
	p := &product{t: t, numbers: make(map[string]uint64)}
	service := httptest.NewServer(p)
	t.Cleanup(service.Close)
	secret := filepath.Join(t.TempDir(), "secret")
	if err := os.WriteFile(secret, []byte("whsec_"+strings.Repeat("A", 32)), 0o600); err != nil {
		t.Fatal(err)
	}
	s := newAPIRun(t, fmt.Sprintf("HOLDFAST_WEBHOOKS={up: {url: %q, plain: true, topics: [up], secret_file: %q}}", service.URL, secret))
	want := []string{"first"}
	caughtUp := func() bool {
		_, taken := p.state()
		return slices.Contains(taken, want[len(want)-1])
	}
	s.publish("poison", "first")
	s.until("the message behind the dead letter", caughtUp)
	for round := range s.kills {
		trouble := [][]int{{http.StatusInternalServerError, 0}, {http.StatusServiceUnavailable}}[round%2]
		p.set(false, trouble...)
		first := len(want)
		for range 1 + s.rng.IntN(150) {
			want = append(want, strconv.Itoa(len(want)))
		}
		s.publish(want[first:]...)
		s.until("the retry", func() bool {
			asked, _ := p.state()
			return asked >= len(trouble)
		})
		s.started(s.crash(func() error {
			p.set(false)
			return nil
		}))
		s.until("the messages from before the kill", caughtUp)
	}
	p.set(true)
	s.call("POST", "/v1/webhooks/up/replay", "")
	if _, got := p.state(); !slices.Equal(got, append(want, "poison")) {
		t.Errorf("got %v, want %v and the dead letter", got, want)
	}
}

// publish publishes messages as a device, and returns when all are acknowledged.
func (s *apiRun) publish(payloads ...string) {
	c, err := login(s.ctx, s.server.address(), "meter")
	s.must(err)
	defer c.close(false)
	for _, text := range payloads {
		m := &packet.PublishOut{Topic: "up", QoS: 1, PacketID: 1, Payload: []byte(text)}
		s.must(c.exchange(s.ctx, packet.AppendPublish(nil, c.version, m), packet.TypePubAck))
	}
}
