package webhook

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/center/pull"
)

// maxPage is the size of the messages after which a request takes no more, in bytes.
const maxPage = 4 << 20

// flushKey never has a value.
const flushKey = "webhooks:flush"

// owner keeps others away from the Sessions of rules.
const owner = "webhook"

// sender posts the messages of one rule.
type sender struct {
	*Service
	current  atomic.Pointer[Rule]
	clientID string
	letters  *letters
	passing  passing

	cancel context.CancelFunc // ends run; guarded by Service.changing
	work   sync.WaitGroup

	// Only for run, and for start before it.
	pace     pace       // of the mailbox
	after    broker.Seq // the product has all up to this message
	settled  broker.Seq // and the broker knows that it has these
	listener *pull.Listener

	replaying sync.Mutex // held while dead letters are posted

	mu    sync.Mutex
	state state
}

// state is what a sender counts.
type state struct {
	err        error // why the latest request failed; nil if it did not
	since      time.Time
	lastTaken  time.Time
	told       time.Time // when the log got the latest line about a dead letter
	complained time.Time // when it got the latest one about an answer
	taken      uint64    // messages
	died       uint64    // messages that have become dead letters
	lost       uint64    // messages with QoS 0 that the product did not take
	failures   uint64    // requests
}

// rule returns the rule as it is now. Its name and App never change.
func (s *sender) rule() *Rule { return s.current.Load() }

// request returns a request for one message of the mailbox.
func (s *sender) request() *pull.Request {
	return &pull.Request{App: s.rule().App, ClientID: s.clientID, Owner: owner, Internal: true, Limit: 1, Topics: s.rule().Topics}
}

// open makes the Session, and brings its subscriptions up to date.
func (s *sender) open(ctx context.Context) error {
	q := s.request()
	q.Limit = 0 // or it would wait for retained messages, which a shard cannot read before it serves
	has, err := s.broker.SubscriptionsOf(ctx, broker.SessionKey{App: q.App, ClientID: q.ClientID})
	if err != nil {
		return fmt.Errorf("read the subscriptions: %w", err)
	}
	for _, sub := range has {
		if !slices.Contains(q.Topics, sub.TopicFilter) {
			q.Leave = append(q.Leave, sub.TopicFilter)
		}
	}
	_, _, err = s.reader.Fetch(ctx, q)
	return err
}

// run posts messages until ctx ends.
func (s *sender) run(ctx context.Context) {
	for ctx.Err() == nil {
		err := s.letters.load(ctx)
		if err == nil {
			err = s.open(ctx)
		}
		if err == nil || ctx.Err() != nil {
			break
		}
		s.fails(err)
		s.pause(ctx, maxPause/10)
	}
	for ctx.Err() == nil {
		s.listen(ctx)
		messages, err := s.fetch(ctx)
		switch {
		case err != nil && ctx.Err() == nil:
			s.fails(err)
			s.pause(ctx, minPause)
		case len(messages) > 0:
			s.deliver(ctx, messages)
		}
		if passing := s.passing.next(s.pace.inTime()); len(passing) > 0 && ctx.Err() == nil {
			s.pass(ctx, passing)
		}
	}
	if s.listener != nil {
		s.listener.Close()
	}
	s.settle(ctx)
}

// settle acknowledges what the product has, at the end.
func (s *sender) settle(ctx context.Context) {
	if s.after == s.settled {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
	defer cancel()
	q := s.request()
	q.After = s.after
	_, _, _ = s.reader.Fetch(ctx, q) // an error: the product gets the messages again
}

// pause waits before the next request.
func (s *sender) pause(ctx context.Context, d time.Duration) {
	if d <= 0 {
		return
	}
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
	case <-ctx.Done():
	}
}

// listen subscribes to messages with QoS 0, unless that is in force.
func (s *sender) listen(ctx context.Context) {
	if s.listener != nil {
		select {
		case <-s.listener.Ended():
		default:
			return
		}
	}
	l, err := s.reader.Listen(ctx, s.rule().App, s.clientID+":0", s.rule().Topics, s.passing.take)
	if err != nil {
		l = nil // the next round tries again
	}
	s.listener = l
}

// fetch returns the next messages of the mailbox. It blocks until there are some, or others with QoS 0.
func (s *sender) fetch(ctx context.Context) ([]pull.Message, error) {
	q := s.request()
	q.Limit, q.After = s.pace.batch(), s.after
	waiting, cancel := context.WithCancel(ctx)
	defer cancel()
	if s.passing.notify(cancel) {
		q.Wait = time.Hour
	} else {
		waiting = ctx
	}
	defer s.passing.notify(nil)
	messages, _, err := s.reader.Fetch(waiting, q)
	switch {
	case errors.Is(err, pull.ErrAhead): // an operator has ended the Session
		s.after, s.settled = 0, 0
		return nil, nil
	case err != nil && waiting.Err() != nil:
		return nil, nil
	case err != nil:
		return nil, fmt.Errorf("read the mailbox: %w", err)
	}
	s.settled = s.after
	// The broker offers a message before it is stored. If it never is, the next leader gets it again, and gives it
	// another number. The Store keeps the order, so any write tells when the messages are safe.
	if s.cfg.Gateway != nil && len(messages) > 0 {
		if err := s.store.set(ctx, ledgerApp, flushKey, nil, time.Time{}); err != nil {
			return nil, fmt.Errorf("store the messages: %w", err)
		}
	}
	kept := messages[:0]
	for _, m := range messages {
		if m.QoS > 0 || m.Retained { // s.passing has the others
			kept = append(kept, m)
		}
	}
	return kept, nil
}

// deliver posts messages of the mailbox, and waits if the product needs time.
func (s *sender) deliver(ctx context.Context, messages []pull.Message) {
	id, last := s.name(messages)
	a := s.try(ctx, id, messages)
	if a.err != nil && ctx.Err() != nil {
		return
	}
	next, wait := s.pace.judge(&a, len(messages))
	switch next {
	case goOn:
		s.after = max(s.after, last)
	case bury:
		if err := s.bury(ctx, &messages[0], a.err); err != nil {
			s.fails(err)
			wait = max(wait, minPause)
			break
		}
		s.after = max(s.after, last)
	case repeat:
	}
	s.pause(ctx, max(wait, a.after))
}

// name returns an ID for a request with messages, and the number of the last one. The same messages have
// the same ID when they are posted again.
func (s *sender) name(messages []pull.Message) (id string, last broker.Seq) {
	var first broker.Seq
	for i := range messages { // retained messages with QoS 0 have no number
		if n := messages[i].Number; n != 0 {
			first, last = cmp.Or(first, n), n
		}
	}
	if last == 0 {
		return s.newName(), 0
	}
	return fmt.Sprintf("%s_%d_%d", s.rule().Name, first, last), last
}

// newName returns an ID that no other request has.
func (s *sender) newName() string { return s.rule().Name + "_" + rand.Text() }

// pass posts messages with QoS 0, once.
func (s *sender) pass(ctx context.Context, messages []pull.Message) {
	a := s.try(ctx, s.newName(), messages)
	if a.err == nil {
		return
	}
	s.mu.Lock()
	s.state.lost += uint64(len(messages))
	s.mu.Unlock()
	if a.verdict != refused {
		s.pause(ctx, max(minPause, a.after))
	}
}

// try posts messages, and counts the result.
func (s *sender) try(ctx context.Context, id string, messages []pull.Message) answer {
	body, err := s.encode(s.rule(), messages)
	if err != nil {
		return answer{verdict: refused, err: fmt.Errorf("encode messages: %w", err)}
	}
	began := time.Now()
	a := s.post(ctx, s.rule(), id, body)
	a.took = time.Since(began)
	if a.err == nil {
		if a.err = s.heed(ctx, &a); a.err != nil {
			a.verdict = away
		}
	}
	switch {
	case a.err == nil:
		s.works(len(messages))
	case a.verdict != refused && ctx.Err() == nil: // a product that refuses something works
		s.fails(a.err)
	}
	return a
}

// bury puts a message to the dead letters.
func (s *sender) bury(ctx context.Context, m *pull.Message, why error) error {
	if m.Number == 0 {
		return nil // a retained message with QoS 0
	}
	text, err := json.Marshal(s.cfg.Encode(m))
	if err != nil {
		return err
	}
	if err := s.letters.add(ctx, &Letter{Number: m.Number, Died: time.Now().UTC(), Reason: why.Error(), Message: text}); err != nil {
		return err
	}
	if s.pace.deaths > freeDeaths {
		s.fails(fmt.Errorf("all messages are refused: %w", why))
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.state.died++
	if now := time.Now(); now.Sub(s.state.told) >= time.Minute {
		s.state.told = now
		s.cfg.Log.Warn("webhook_dead_letter", "webhook", s.rule().Name, "topic", m.Topic, "error", why)
	}
	return nil
}

// fails notes why nothing can be posted.
func (s *sender) fails(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.state.err == nil {
		s.state.since = time.Now()
		s.cfg.Log.Warn("webhook_fails", "webhook", s.rule().Name, "error", err)
	}
	s.state.err = err
	s.state.failures++
}

// works notes that the product has taken n messages.
func (s *sender) works(n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.state.err != nil {
		s.cfg.Log.Info("webhook_works_again", "webhook", s.rule().Name, "took", time.Since(s.state.since))
	}
	s.state.err, s.state.lastTaken = nil, time.Now()
	s.state.taken += uint64(n)
}

// status describes the rule.
func (s *sender) status() Status {
	s.mu.Lock()
	defer s.mu.Unlock()
	st := Status{
		Name: s.rule().Name, App: s.rule().App, URL: shown(s.rule().URL), Topics: s.rule().Topics,
		Working: s.state.err == nil, Taken: s.state.taken, DeadLetters: s.letters.count(),
	}
	if err := s.state.err; err != nil {
		since := s.state.since.UTC()
		st.Error, st.FailedSince = err.Error(), &since
	}
	if at := s.state.lastTaken.UTC(); !at.IsZero() {
		st.LastTaken = &at
	}
	return st
}
