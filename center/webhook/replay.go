package webhook

import (
	"context"
	"encoding/json"

	"github.com/holdfast-mqtt/holdfast/broker"
)

// mostFailures is how many requests of a replay may fail before it gives up.
const mostFailures = 3

// replay posts the dead letters again. Those that are refused stay.
func (s *sender) replay(ctx context.Context) (r Replayed, err error) {
	if !s.replaying.TryLock() {
		return r, ErrReplaying
	}
	defer s.replaying.Unlock()
	defer func() { r.Left = s.letters.count() }()
	size, failures := maxBatch, 0
	for after := broker.Seq(0); ctx.Err() == nil; {
		page, _, err := s.letters.page(ctx, after, size)
		if err != nil || len(page) == 0 {
			return r, err
		}
		a, n := s.postLetters(ctx, page), len(page)
		switch {
		case a.verdict == taken:
			r.Taken += n
			s.works(n)
			if err := s.heed(ctx, &a); err != nil {
				return r, err
			}
			if err := s.letters.remove(ctx, page); err != nil {
				return r, err
			}
			size = min(2*n, maxBatch)
			continue
		case ctx.Err() != nil:
			return r, nil
		}
		r.Error = a.err.Error()
		if a.verdict == failed {
			failures++
		}
		switch {
		case a.verdict == away:
			return r, nil
		case a.verdict == failed && failures == mostFailures:
			return r, nil
		case n > 1:
			size = n / 2
		default:
			after = page[0].Number
		}
	}
	return r, nil
}

// postLetters posts dead letters. They get a new ID, because the product may remember the old one.
func (s *sender) postLetters(ctx context.Context, page []Letter) answer {
	all := make([]any, len(page))
	for i := range page {
		all[i] = page[i].Message
	}
	body, err := json.Marshal(request{s.rule().Name, s.rule().App, all})
	if err != nil {
		return answer{verdict: refused, err: err}
	}
	return s.post(ctx, s.rule(), s.newName(), body)
}
