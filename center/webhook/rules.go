package webhook

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/broker/topic"
	"github.com/holdfast-mqtt/holdfast/cluster/shard"
)

// storeTimeout is how long Start and SetRules wait for the Store.
const storeTimeout = 30 * time.Second

// SetRules replaces the rules. One that keeps its name and App keeps the messages that wait for it, its
// dead letters and its counters. The messages of the others are dropped. A rule whose URL or topics
// change breaks off its request and tries again at once; the others are not disturbed.
//
// SetRules blocks while it uses the Store. If it returns an error, nothing has changed.
func (s *Service) SetRules(rules []Rule) error {
	s.changing.Lock()
	defer s.changing.Unlock()
	if s.closed {
		return broker.ErrClosed
	}
	ctx, cancel := context.WithTimeout(context.Background(), storeTimeout)
	defer cancel()
	rules = slices.DeleteFunc(slices.Clone(rules), func(r Rule) bool { return !s.broker.IsHome(shard.Webhook + r.Name) })
	left, err := s.ledger.enter(ctx, rules)
	if err != nil {
		return err
	}
	next := make([]*sender, len(rules))
	for i, r := range rules {
		next[i] = s.follow(ctx, &r)
	}
	slices.SortFunc(next, func(a, b *sender) int { return strings.Compare(a.rule().Name, b.rule().Name) })
	for _, old := range *s.senders.Swap(&next) {
		if !slices.Contains(next, old) {
			old.stop()
		}
	}
	s.end(ctx, left)
	return nil
}

// Posts reports whether one of the rules that run here may post messages with that Topic Name. It does not block.
func (s *Service) Posts(app, topicName string) bool {
	for _, own := range *s.senders.Load() {
		if r := own.rule(); r.App == app && slices.ContainsFunc(r.Topics, func(filter string) bool { return topic.Match(filter, topicName) }) {
			return true
		}
	}
	return false
}

// follow returns a running sender for r.
func (s *Service) follow(ctx context.Context, r *Rule) *sender {
	own := s.find(r.App, r.Name)
	switch {
	case own == nil:
		s.broker.App(r.App).NamePublishers()
		own = &sender{Service: s, clientID: s.ledger.entries[r.Name].ClientID, letters: newLetters(s.store, r.App, r.Name)}
	case own.rule().URL == r.URL && slices.Equal(own.rule().Topics, r.Topics):
		own.current.Store(r) // for its secrets
		return own
	default:
		own.stop()
	}
	own.current.Store(r)
	own.start(ctx)
	return own
}

// start subscribes, and then posts messages until stop is called. ctx bounds only the first.
func (s *sender) start(ctx context.Context) {
	s.pace, s.listener = pace{}, nil
	if err := s.open(ctx); err != nil {
		s.fails(err) // run tries again
	}
	s.listen(ctx)
	running, cancel := context.WithCancel(context.Background())
	s.cancel = cancel
	s.work.Go(func() { s.run(running) })
}

// stop returns when the sender posts nothing more.
func (s *sender) stop() {
	s.cancel()
	s.work.Wait()
}

// end ends the Sessions of rules that are no longer there.
func (s *Service) end(ctx context.Context, left []entry) {
	for _, e := range left {
		s.broker.App(e.App) // it may have had no client yet
		err := s.broker.EndSession(ctx, e.App, e.ClientID)
		if err != nil && !errors.Is(err, broker.ErrNoSession) {
			s.cfg.Log.Debug("webhook_not_ended", "error", err) // it expires
		}
	}
}
