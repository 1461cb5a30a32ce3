package webhook

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"net/http"
	"net/url"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/center/pull"
	"github.com/holdfast-mqtt/holdfast/center/push"
)

// Errors for callers.
var (
	// ErrNoRule means that there is no rule of that name in the App.
	ErrNoRule = errors.New("there is no such webhook in this App")
	// ErrReplaying means that another caller is having the same dead letters posted.
	ErrReplaying = errors.New("the dead letters of this webhook are being posted already")
)

// Rule says which messages are posted where.
type Rule struct {
	Name   string   // unique in the node; letters, digits, - and _
	App    string   // not empty
	URL    string   // https:// or http://
	Topics []string // valid Topic Filters
	// Secrets returns what each request is signed with. It must not block.
	Secrets func() []Secret
}

// Config configures a Service.
type Config struct {
	Store broker.ValueStore // for dead letters; must not be nil
	Log   *slog.Logger      // must not be nil
	Rules []Rule
	// Encode returns what stands for a message in the JSON of a request.
	Encode func(*pull.Message) any
	// Push sends the messages for devices that are in a product's answer. nil ignores them.
	Push *push.Service
	// Gateway takes the place of Push in a cluster. There, a Service runs only the rules whose Sessions its shard has.
	Gateway *push.Gateway
	// Transport makes the requests. nil means connections of the Service's own.
	Transport http.RoundTripper
}

// Service posts messages. Its methods are safe for concurrent use.
type Service struct {
	cfg     Config
	store   values
	broker  *broker.Broker
	reader  *pull.Reader
	client  *http.Client
	senders atomic.Pointer[[]*sender] // in the order of their names; replaced under changing

	changing sync.Mutex // guards the rest
	ledger   ledger
	closed   bool
}

// Start begins to post what is published in b. When it returns, nothing is missed any more. It blocks
// while it reads the Store. Call Close before b is closed.
func Start(b *broker.Broker, c Config) (*Service, error) {
	if c.Transport == nil {
		c.Transport = newTransport()
	}
	s := &Service{
		cfg: c, store: values{c.Store}, broker: b, reader: pull.New(b),
		client: &http.Client{Transport: c.Transport, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }},
	}
	starting, cancel := context.WithTimeout(context.Background(), storeTimeout)
	defer cancel()
	if err := s.ledger.load(starting, s.store); err != nil {
		return nil, err
	}
	s.senders.Store(new([]*sender))
	if err := s.SetRules(c.Rules); err != nil {
		return nil, err
	}
	return s, nil
}

// Close stops posting. A request under way is broken off, and made again after the next start.
func (s *Service) Close() {
	s.changing.Lock()
	defer s.changing.Unlock()
	s.closed = true
	var all sync.WaitGroup
	for _, own := range *s.senders.Load() {
		all.Go(own.stop)
	}
	all.Wait()
	s.client.CloseIdleConnections()
}

// find returns the sender of a rule, or nil.
func (s *Service) find(app, name string) *sender {
	for _, own := range *s.senders.Load() {
		if own.rule().Name == name && own.rule().App == app {
			return own
		}
	}
	return nil
}

// Status describes a rule for people.
type Status struct {
	Name   string   `json:"name"`
	App    string   `json:"app"`
	URL    string   `json:"url"` // without what may be secret
	Topics []string `json:"topics"`
	// Working is false from a failed request on, until the product takes something.
	Working     bool       `json:"working"`
	Error       string     `json:"error,omitempty"`        // why not
	FailedSince *time.Time `json:"failed_since,omitempty"` // since when not
	LastTaken   *time.Time `json:"last_taken,omitempty"`   // when the product took something; since the start of the node
	Taken       uint64     `json:"taken"`                  // messages since the start of the node
	DeadLetters int        `json:"dead_letters"`
}

// List describes the rules of an App.
func (s *Service) List(app string) []Status {
	list := []Status{}
	for _, own := range *s.senders.Load() {
		if own.rule().App == app {
			list = append(list, own.status())
		}
	}
	return list
}

// Letters returns at most limit dead letters of a rule, after the one with a number. more means that
// others follow. It blocks.
func (s *Service) Letters(ctx context.Context, app, name string, after broker.Seq, limit int) (page []Letter, more bool, err error) {
	own := s.find(app, name)
	if own == nil {
		return nil, false, ErrNoRule
	}
	return own.letters.page(ctx, after, limit)
}

// Replayed is the result of Replay.
type Replayed struct {
	Taken int `json:"taken"` // dead letters that the product has now taken
	Left  int `json:"left"`  // those that are still there
	// Error is why not all were taken. Empty if they were, or time was up.
	Error string `json:"error,omitempty"`
}

// Replay posts the dead letters of a rule again, until ctx ends. Those that the product takes are gone
// then.
func (s *Service) Replay(ctx context.Context, app, name string) (Replayed, error) {
	own := s.find(app, name)
	if own == nil {
		return Replayed{}, ErrNoRule
	}
	return own.replay(ctx)
}

// request is the body of a request to a product.
type request struct {
	Webhook  string `json:"webhook"`
	App      string `json:"app"`
	Messages []any  `json:"messages"`
}

// encode returns the body for messages.
func (s *Service) encode(r *Rule, messages []pull.Message) ([]byte, error) {
	all := make([]any, len(messages))
	for i := range messages {
		all[i] = s.cfg.Encode(&messages[i])
	}
	return json.Marshal(request{r.Name, r.App, all})
}

// shown returns the scheme and the host of a URL. All else may be secret: many products have a secret in
// the path.
func shown(text string) string {
	u, err := url.Parse(text)
	if err != nil {
		return ""
	}
	return (&url.URL{Scheme: u.Scheme, Host: u.Host}).String()
}
