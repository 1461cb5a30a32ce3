package webhook

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/center/pull"
	"github.com/holdfast-mqtt/holdfast/storage/memory"
)

// product is a web service that gets messages. It answers with answer, or takes everything if that is
// nil.
type product struct {
	mu       sync.Mutex
	answer   func(r *http.Request, texts []string) (*http.Response, error)
	got      []string // what it has taken
	requests int
	ids      []string
}

// respond returns an answer with a status.
func respond(status int) (*http.Response, error) {
	return &http.Response{StatusCode: status, Header: http.Header{}, Body: http.NoBody}, nil
}

func (p *product) RoundTrip(r *http.Request) (*http.Response, error) {
	var body struct {
		Messages []struct{ Payload string }
	}
	if err := json.NewDecoder(r.Body).Decode(&body); err != nil {
		return nil, err
	}
	var texts []string
	for _, m := range body.Messages {
		texts = append(texts, m.Payload)
	}
	p.mu.Lock()
	answer := p.answer
	p.requests++
	p.ids = append(p.ids, r.Header.Get("webhook-id"))
	p.mu.Unlock()
	response, err := respond(200)
	if answer != nil {
		response, err = answer(r, texts)
	}
	if err == nil && response.StatusCode/100 == 2 {
		p.mu.Lock()
		p.got = append(p.got, texts...)
		p.mu.Unlock()
	}
	return response, err
}

func (p *product) set(answer func(r *http.Request, texts []string) (*http.Response, error)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.answer = answer
}

// asked returns how many requests there were.
func (p *product) asked() int {
	synctest.Wait()
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.requests
}

// taken returns what the product has taken, and forgets it.
func (p *product) taken() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	got := strings.Join(p.got, " ")
	p.got = nil
	return got
}

// harness is a broker with webhooks. It must be used in a synctest bubble.
type harness struct {
	t       *testing.T
	store   *memory.Store
	config  broker.Config
	broker  *broker.Broker
	service *Service
	product *product
	log     bytes.Buffer
}

var secret = func() []Secret { return []Secret{{key: make([]byte, minSecret)}} }

func rule(topics ...string) Rule {
	return Rule{Name: "orders", App: "shop", URL: "https://shop.example/mqtt?key=1", Topics: topics, Secrets: secret}
}

func start(t *testing.T, rules ...Rule) *harness {
	h := &harness{t: t, store: memory.New(), product: new(product)}
	h.run(rules...)
	t.Cleanup(func() {
		h.service.Close()
		h.broker.Close()
	})
	return h
}

// run starts broker and webhooks with what is in the Store.
func (h *harness) run(rules ...Rule) {
	h.t.Helper()
	h.config.Store = h.store
	h.broker = broker.New(h.config)
	if err := h.broker.Restore(nil); err != nil {
		h.t.Fatal(err)
	}
	var err error
	h.service, err = Start(h.broker, Config{
		Store: h.store, Log: slog.New(slog.NewTextHandler(&h.log, nil)), Rules: rules, Transport: h.product,
		Encode: func(m *pull.Message) any { return map[string]string{"payload": string(m.Payload)} },
	})
	if err != nil {
		h.t.Fatal(err)
	}
}

func (h *harness) publish(topic string, qos broker.QoS, texts ...string) {
	h.t.Helper()
	for _, text := range texts {
		r := h.broker.Send(&broker.Publish{App: h.broker.App("shop"), Message: &broker.Message{TopicName: topic, Payload: []byte(text), QoS: qos}})
		if !r.OK() && r != broker.Pending {
			h.t.Fatalf("publish %q: got %v, want it accepted", text, r)
		}
	}
	synctest.Wait()
}

// numbers returns texts that count.
func numbers(from, to int) (list []string) {
	for n := from; n <= to; n++ {
		list = append(list, fmt.Sprint(n))
	}
	return list
}

// TestPost checks that messages of all QoS are posted, in order, and only those of the rule.
func TestPost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := start(t, rule("orders/+", "up"))
		h.publish("orders/1", 1, "a", "b")
		h.publish("else", 1, "x")
		h.publish("up", 2, "c")
		h.publish("up", 0, "d")
		if got := h.product.taken(); got != "a b c d" {
			t.Errorf("got %q, want a b c d", got)
		}
		if s := h.service.List("shop"); len(s) != 1 || !s[0].Working || s[0].Taken != 4 || s[0].URL != "https://shop.example" {
			t.Errorf("got %+v, want a webhook that works", s)
		}
		if s := h.service.List("else"); len(s) != 0 {
			t.Errorf("got %+v for another App, want nothing", s)
		}
	})
}

// TestTrouble checks that a product that cannot take messages gets all of them later, in order.
func TestTrouble(t *testing.T) {
	for name, answer := range map[string]func(r *http.Request, _ []string) (*http.Response, error){
		"dead": func(*http.Request, []string) (*http.Response, error) {
			return nil, &net.OpError{Op: "dial", Err: errors.New("refused")}
		},
		"hangs": func(r *http.Request, _ []string) (*http.Response, error) {
			<-r.Context().Done()
			return nil, r.Context().Err()
		},
		"has a fault":  func(*http.Request, []string) (*http.Response, error) { return respond(500) },
		"is too busy":  func(*http.Request, []string) (*http.Response, error) { return respond(429) },
		"has no right": func(*http.Request, []string) (*http.Response, error) { return respond(401) },
		"redirects": func(r *http.Request, _ []string) (*http.Response, error) {
			if r.URL.Host != "shop.example" {
				t.Errorf("asks %s, want the redirect not followed", r.URL.Host)
			}
			response, _ := respond(307)
			response.Header.Set("Location", "https://else.example/")
			return response, nil
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h := start(t, rule("up"))
				h.product.set(answer)
				h.publish("up", 1, numbers(1, 250)...)
				time.Sleep(time.Minute)
				if s := h.service.List("shop")[0]; s.Working || s.Error == "" || strings.Contains(s.Error, "key=") || s.DeadLetters > 0 {
					t.Errorf("got %+v, want the error and no dead letters", s)
				}
				if n := h.product.asked(); n < 2 || n > 20 {
					t.Errorf("got %d requests in a minute, want a few", n)
				}
				h.product.set(nil)
				time.Sleep(maxPause)
				if got, want := h.product.taken(), strings.Join(numbers(1, 250), " "); got != want {
					t.Errorf("got %q, want 1 to 250 in order", got)
				}
				log := h.log.String()
				if strings.Count(log, "webhook_fails") != 1 || strings.Count(log, "webhook_works_again") != 1 {
					t.Errorf("got the log\n%s\nwant a line for the begin and one for the end of the trouble", log)
				}
			})
		})
	}
}

// TestSameID checks that a request that is repeated has the same ID, so that the product can tell.
func TestSameID(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := start(t, rule("up"))
		h.product.set(func(*http.Request, []string) (*http.Response, error) { return respond(503) })
		h.publish("up", 1, "a", "b")
		time.Sleep(time.Minute)
		n := h.product.asked()
		if ids := slices.Compact(h.product.ids); len(ids) != 1 || n < 3 {
			t.Errorf("got the IDs %q in %d requests, want one ID in all", ids, n)
		}
	})
}

// TestDeadLetters checks that a message that the product never takes holds up no others, and can be
// posted again.
func TestDeadLetters(t *testing.T) {
	for _, status := range []int{422, 500} {
		t.Run(fmt.Sprint(status), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h := start(t, rule("up"))
				h.product.set(func(_ *http.Request, texts []string) (*http.Response, error) {
					if slices.Contains(texts, "17") || slices.Contains(texts, "60") {
						return respond(status)
					}
					return respond(200)
				})
				h.publish("up", 1, numbers(1, 250)...)
				time.Sleep(time.Hour)
				rest := slices.DeleteFunc(numbers(1, 250), func(s string) bool { return s == "17" || s == "60" })
				if got, want := h.product.taken(), strings.Join(rest, " "); got != want {
					t.Errorf("got %q, want all but two, in order", got)
				}
				first, more, err := h.service.Letters(t.Context(), "shop", "orders", 0, 1)
				if err != nil || len(first) != 1 || !more || string(first[0].Message) != `{"payload":"17"}` || !strings.Contains(first[0].Reason, fmt.Sprint(status)) {
					t.Fatalf("got %+v, %v, %v, want 17 and that there is more", first, more, err)
				}
				second, more, err := h.service.Letters(t.Context(), "shop", "orders", first[0].Number, 9)
				if err != nil || len(second) != 1 || more {
					t.Errorf("got %+v, %v, %v, want the other one", second, more, err)
				}

				h.product.set(func(_ *http.Request, texts []string) (*http.Response, error) {
					if slices.Contains(texts, "17") {
						return respond(status)
					}
					return respond(200)
				})
				r, err := h.service.Replay(t.Context(), "shop", "orders")
				if got := h.product.taken(); err != nil || r.Taken != 1 || r.Left != 1 || r.Error == "" || got != "60" {
					t.Errorf("replay: got %+v, %v and %q, want one taken and one left", r, err, got)
				}
				h.service.Close()
				h.broker.Close()
				h.run(rule("up"))
				time.Sleep(time.Second)
				h.product.set(nil)
				r, err = h.service.Replay(t.Context(), "shop", "orders")
				if got := h.product.taken(); err != nil || r != (Replayed{Taken: 1}) || got != "17" {
					t.Errorf("replay after a restart: got %+v, %v and %q, want the last one taken", r, err, got)
				}
			})
		})
	}
}

// TestAllRefused checks that messages stay in the mailbox if the product refuses all, as with a wrong
// secret.
func TestAllRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := start(t, rule("up"))
		h.product.set(func(*http.Request, []string) (*http.Response, error) { return respond(400) })
		h.publish("up", 1, numbers(1, 250)...)
		time.Sleep(time.Minute)
		if s := h.service.List("shop")[0]; s.DeadLetters < freeDeaths || s.DeadLetters > 15 || s.Working {
			t.Errorf("got %+v after a minute, want a few dead letters, and that it does not work", s)
		}
	})
}

// TestRestart checks that nothing is missed when the node stops while the product is away.
func TestRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := start(t, rule("up"))
		h.publish("up", 1, "a")
		h.product.set(func(*http.Request, []string) (*http.Response, error) { return respond(503) })
		h.publish("up", 1, "b", "c")
		h.service.Close()
		h.publish("up", 1, "d")
		h.broker.Close()
		h.product.set(nil)
		h.run(rule("up"))
		time.Sleep(time.Minute)
		if got := h.product.taken(); got != "a b c d" {
			t.Errorf("got %q, want each once", got)
		}
	})
}

// TestChangedRules checks that a rule gets only what its present topics say, and that a rule that is
// gone leaves no Session.
func TestChangedRules(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		other := rule("b")
		other.Name = "other"
		h := start(t, rule("a", "b"), other)
		restart := func(rules ...Rule) {
			h.service.Close()
			h.broker.Close()
			h.run(rules...)
			time.Sleep(time.Minute)
		}
		restart(rule("b", "c"))
		h.publish("a", 1, "a")
		h.publish("b", 1, "b")
		h.publish("c", 1, "c")
		if got := h.product.taken(); got != "b c" {
			t.Errorf("got %q, want b once and c", got)
		}
		restart()
		if st := h.broker.Stats(); st.Sessions+st.StoredSessions != 0 {
			t.Errorf("got %d and %d Sessions without rules, want none", st.Sessions, st.StoredSessions)
		}
	})
}

// endless is a body without an end.
type endless struct{ read int }

func (e *endless) Read(b []byte) (int, error) {
	e.read += len(b)
	return len(b), nil
}

func (*endless) Close() error { return nil }

// TestEndlessAnswer checks that only the beginning of an answer is read.
func TestEndlessAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h, body := start(t, rule("up")), new(endless)
		h.product.set(func(*http.Request, []string) (*http.Response, error) {
			return &http.Response{StatusCode: 200, Header: http.Header{}, Body: body}, nil
		})
		h.publish("up", 1, "a")
		if got := h.product.taken(); got != "a" || body.read > 2*maxAnswer {
			t.Errorf("got %q and %d bytes read, want a, and about %d", got, body.read, maxAnswer)
		}
	})
}

// TestSignature checks the example of the specification of Standard Webhooks.
func TestSignature(t *testing.T) {
	secrets, err := ParseSecrets([]byte("# old\nwhsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw\n\nwhsec_AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA\n"))
	if err != nil {
		t.Fatal(err)
	}
	got, second, _ := strings.Cut(sign(*secrets, "msg_p5jXN8AQM9LWM0D4loKWxJek", time.Unix(1614265330, 0), []byte(`{"test": 2432232314}`)), " ")
	if want := "v1,g0hM9SsE+OTPJTGt/tmIKtSyZlE3uFJELVlNIOLJ1OE="; got != want || !strings.HasPrefix(second, "v1,") {
		t.Errorf("got %s and %s, want %s and one more", got, second, want)
	}
	for _, text := range []string{"", "# none", "whsec_", "whsec_AAAA", "MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw", "whsec_!" + strings.Repeat("A", 32), "whsec_" + strings.Repeat("A", 100)} {
		if _, err := ParseSecrets([]byte(text)); err == nil || strings.Contains(err.Error(), "AAAA") {
			t.Errorf("%q: got %v, want an error without the secret", text, err)
		}
	}
	if text := fmt.Sprintf("%v %+v %#v", (*secrets)[0], *secrets, *secrets); strings.Contains(text, "49") {
		t.Errorf("got %s, want no secret", text)
	}
}

// TestRealConnection posts to a server over a socket.
func TestRealConnection(t *testing.T) {
	bodies := make(chan string, 1)
	server := httptest.NewTLSServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		bodies <- string(body)
	}))
	defer server.Close()
	store := memory.New()
	b := broker.New(broker.Config{Store: store})
	defer b.Close()
	transport := newTransport()
	transport.TLSClientConfig = server.Client().Transport.(*http.Transport).TLSClientConfig
	r := rule("up")
	r.URL = server.URL
	s, err := Start(b, Config{
		Store: store, Log: slog.New(slog.DiscardHandler), Rules: []Rule{r}, Transport: transport,
		Encode: func(m *pull.Message) any { return string(m.Payload) },
	})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	b.Send(&broker.Publish{App: b.App("shop"), Message: &broker.Message{TopicName: "up", Payload: []byte("hi"), QoS: 1}})
	if got, want := <-bodies, `{"webhook":"orders","app":"shop","messages":["hi"]}`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
