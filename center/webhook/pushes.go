package webhook

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/holdfast-mqtt/holdfast/center/push"
)

// maxPushes is how many messages for devices an answer may have.
const maxPushes = 100

// heed carries out the answer of a product that has taken messages. It returns an error if a cluster could not
// take a push for now: then the messages must be posted again, or the push is lost.
func (s *sender) heed(ctx context.Context, a *answer) error {
	if a.lost != "" {
		s.complain(errors.New(a.lost))
		return nil
	}
	return s.carryOut(ctx, a.body)
}

// carryOut sends the messages for devices that a product's answer has. Products answer all sorts of
// things, so an answer without any is no fault.
func (s *sender) carryOut(ctx context.Context, answer []byte) (unavailable error) {
	var a struct {
		Push json.RawMessage `json:"push"`
	}
	if s.cfg.Push == nil && s.cfg.Gateway == nil || len(answer) == 0 || json.Unmarshal(answer, &a) != nil || len(a.Push) == 0 || string(a.Push) == "null" {
		return nil
	}
	var parts []json.RawMessage
	err := push.DecodeBatch(a.Push, &parts, maxPushes)
	if err != nil {
		s.complain(err)
		return nil
	}
	var requests []*push.Request
	for _, part := range parts {
		r, wrong := push.DecodeRequest(part)
		if wrong != nil {
			err = errors.Join(err, wrong)
			continue
		}
		requests = append(requests, r)
	}
	if len(requests) > 0 {
		send := s.cfg.Push.Send
		if s.cfg.Gateway != nil {
			send = s.cfg.Gateway.Send
		}
		for _, o := range send(ctx, s.rule().App, 0, requests...) {
			if o.Fault != nil && o.Fault.Code == push.Unavailable {
				unavailable = fmt.Errorf("send the pushes of the answer: %w", o.Fault)
			} else if o.Fault != nil {
				err = errors.Join(err, o.Fault)
			}
		}
	}
	if err != nil {
		s.complain(err)
	}
	return unavailable
}

// complain logs what is wrong with an answer, once a minute.
func (s *sender) complain(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if now := time.Now(); now.Sub(s.state.complained) >= time.Minute {
		s.state.complained = now
		s.cfg.Log.Warn("webhook_answer_refused", "webhook", s.rule().Name, "error", err)
	}
}
