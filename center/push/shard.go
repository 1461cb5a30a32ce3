package push

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/cluster/call"
	"github.com/holdfast-mqtt/holdfast/cluster/shard"
)

// What a Gateway asks the Services of the shards. The types are a wire format: see package call.
const (
	callSurvey    call.Method[survey, reply[surveyed]]         = "push.survey"
	callReserve   call.Method[reservations, reply[[]reserved]] = "push.reserve"
	callSend      call.Method[parts, reply[[]partOutcome]]     = "push.send"
	callMessage   call.Method[query, reply[messagePart]]       = "push.message"
	callWithdraw  call.Method[query, reply[Recalled]]          = "push.withdraw"
	callFindBody  call.Method[query, reply[int]]               = "push.find-body"
	callBody      call.Method[query, reply[storedBody]]        = "push.body"
	callGroup     call.Method[query, reply[Group]]             = "push.group"
	callBind      call.Method[binding, reply[struct{}]]        = "push.bind"
	callJobs      call.Method[query, reply[JobList]]           = "push.jobs"
	callJob       call.Method[jobOrder, reply[jobPart]]        = "push.job"
	callQueueHead call.Method[query, reply[queueHead]]         = "push.queue-head"
)

// query asks about a message, body or group, or for a list.
type query struct {
	App, Name, After string
	Limit            int
}

type binding struct {
	App, Group, Device string
	Member             bool
}

// reply is a value, or why there is none.
type reply[T any] struct {
	Value T
	Fault *Fault `json:",omitempty"`
}

func replyOf[T any](v *T, err error) (r reply[T]) {
	if err == nil {
		r.Value = *v
	} else if !errors.As(err, &r.Fault) {
		r.Fault = storeFault(err)
	}
	return r
}

// asError returns nil if f is nil.
func (f *Fault) asError() error {
	if f == nil {
		return nil
	}
	return f
}

// Offer adds to ms what Gateways need of the Service of a shard.
func (s *Service) Offer(ms call.Methods) {
	callSurvey.Serve(ms, s.survey)
	callReserve.Serve(ms, s.reserve)
	callSend.Serve(ms, s.sendParts)
	callMessage.Serve(ms, s.messagePart)
	callQueueHead.Serve(ms, s.queueHead)
	callJob.Serve(ms, s.orderJob)
	callWithdraw.Serve(ms, func(ctx context.Context, q query) reply[Recalled] {
		r := replyOf(s.Withdraw(ctx, q.App, q.Name))
		if r.Value.Withdrawn > 0 { // the next leader must know
			r.Fault = s.flush(q.App).wait(ctx)
		}
		return r
	})
	callFindBody.Serve(ms, func(ctx context.Context, q query) reply[int] {
		_, f := s.findBody(ctx, q.App, q.Name)
		return reply[int]{s.cfg.Shard, f}
	})
	callBody.Serve(ms, func(ctx context.Context, q query) reply[storedBody] {
		b, f := s.body(ctx, q.App, q.Name)
		return replyOf(b, f.asError())
	})
	callGroup.Serve(ms, func(ctx context.Context, q query) reply[Group] {
		return replyOf(s.Group(ctx, q.App, q.Name, q.After, max(q.Limit, 1)))
	})
	callBind.Serve(ms, func(ctx context.Context, b binding) reply[struct{}] {
		return replyOf(new(struct{}), s.Bind(ctx, b.App, b.Group, b.Device, b.Member))
	})
	callJobs.Serve(ms, func(ctx context.Context, q query) reply[JobList] {
		return replyOf(s.Jobs(ctx, q.App, q.After, max(q.Limit, 1)))
	})
}

func (s *Service) sharded() bool { return s.cfg.Shards > 0 }

// isForeign reports whether a device lives in another shard.
func (s *Service) isForeign(device string) bool {
	return s.sharded() && shard.Of(device, s.cfg.Shards) != s.cfg.Shard
}

// survey asks what must be known before a push to several shards begins.
type survey struct {
	App    string
	Groups []string
	Jobs   bool
}

type surveyed struct {
	Members map[string]int // by group
	Jobs    []string       // that have not ended
}

func (s *Service) survey(ctx context.Context, q survey) (r reply[surveyed]) {
	r.Value.Members = make(map[string]int)
	for _, group := range q.Groups {
		r.Fault = s.loadAll(ctx, q.App, groupPrefix(group), "", func(broker.Value) bool {
			r.Value.Members[group]++
			return true
		})
		if r.Fault != nil {
			return r
		}
	}
	if q.Jobs {
		r.Fault = s.waitingJobs(ctx, q.App, func(id string) bool {
			r.Value.Jobs = append(r.Value.Jobs, id)
			return true
		})
	}
	return r
}

// turnstile lets one call at a time work on a push or an idempotency key. The zero value is ready to use.
type turnstile struct {
	mu   sync.Mutex
	busy map[pushKey]chan struct{}
}

// enter blocks until it has all keys. Unless there is a Fault, the caller must call leave.
func (t *turnstile) enter(ctx context.Context, keys []pushKey) (leave func(), f *Fault) {
	for ctx.Err() == nil {
		left, mine := t.try(keys)
		if mine {
			return func() {
				t.mu.Lock()
				defer t.mu.Unlock()
				for _, k := range keys {
					delete(t.busy, k)
				}
				close(left)
			}, nil
		}
		select {
		case <-left:
		case <-ctx.Done():
		}
	}
	return nil, fault(Failed, "", "an earlier attempt has not ended: %v", context.Cause(ctx))
}

// try takes all keys or none. The channel is closed when their holder leaves.
func (t *turnstile) try(keys []pushKey) (left chan struct{}, mine bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if i := slices.IndexFunc(keys, func(k pushKey) bool { return t.busy[k] != nil }); i >= 0 {
		return t.busy[keys[i]], false
	}
	if t.busy == nil {
		t.busy = make(map[pushKey]chan struct{})
	}
	left = make(chan struct{})
	for _, k := range keys {
		t.busy[k] = left
	}
	return left, true
}
