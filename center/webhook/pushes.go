package webhook

import (
	"context"
	"encoding/json"
	"errors"
	"time"

	"github.com/holdfast-mqtt/holdfast/center/push"
)

// maxPushes is how many messages for devices an answer may have.
const maxPushes = 100

// heed carries out the answer of a product that has taken messages.
func (s *sender) heed(ctx context.Context, a *answer) {
	if a.lost != "" {
		s.complain(errors.New(a.lost))
		return
	}
	s.carryOut(ctx, a.body)
}

// carryOut sends the messages for devices that a product's answer has. Products answer all sorts of
// things, so an answer without any is no fault.
func (s *sender) carryOut(ctx context.Context, answer []byte) {
	var a struct {
		Push json.RawMessage `json:"push"`
	}
	if s.cfg.Push == nil || len(answer) == 0 || json.Unmarshal(answer, &a) != nil || len(a.Push) == 0 || string(a.Push) == "null" {
		return
	}
	var parts []json.RawMessage
	err := push.DecodeBatch(a.Push, &parts, maxPushes)
	if err != nil {
		s.complain(err)
		return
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
		for _, o := range s.cfg.Push.Send(ctx, s.rule().App, 0, requests...) {
			if o.Fault != nil {
				err = errors.Join(err, o.Fault)
			}
		}
	}
	if err != nil {
		s.complain(err)
	}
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
