package push

import (
	"cmp"
	"context"
	"strings"
	"sync"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker"
)

// jobQueues holds the queue of each App that has had a job since the node started. The zero value is
// empty.
type jobQueues struct {
	mu    sync.Mutex
	byApp map[string]*jobQueue
}

// jobQueue sends the jobs of an App, one after the other, in a goroutine of its own.
type jobQueue struct {
	app     string
	changed chan struct{} // gets a value when there may be something new to do

	mu      sync.Mutex // held while a jobRecord is read, changed and stored, and while messages are handed to the broker
	running *job       // nil if there is none; only changed by the queue's goroutine

	// owned by the queue's goroutine
	tries   int       // how often the Store has failed to keep a message since the cursor moved
	awaited queueHead // of the shard that this one waits for: see jobturn.go
}

// wake makes the queue look for something to do.
func (q *jobQueue) wake() {
	select {
	case q.changed <- struct{}{}:
	default:
	}
}

// jobQueue returns the queue of an App. It must be called in withBroker, or by a goroutine that Close
// waits for.
func (s *Service) jobQueue(app string) *jobQueue {
	s.jobQueues.mu.Lock()
	defer s.jobQueues.mu.Unlock()
	q := s.jobQueues.byApp[app]
	if q == nil {
		if s.jobQueues.byApp == nil {
			s.jobQueues.byApp = make(map[string]*jobQueue)
		}
		q = &jobQueue{app: app, changed: make(chan struct{}, 1)}
		s.jobQueues.byApp[app] = q
		s.work.Go(func() { s.runQueue(q) })
	}
	return q
}

// openQueues goes on with the jobs that had not ended when the node stopped.
func (s *Service) openQueues() {
	ctx, cancel := s.untilClosed()
	defer cancel()
	for {
		f := s.loadAll(ctx, scheduleApp, queuesPrefix, "", func(v broker.Value) bool {
			app, _, _ := strings.Cut(v.Key[len(queuesPrefix):], "\x00")
			s.jobQueue(app)
			return true
		})
		if f == nil || ctx.Err() != nil {
			return
		}
		s.cfg.Log.Error("jobs_failed", "error", f)
		select {
		case <-time.After(retrySchedule):
		case <-ctx.Done():
		}
	}
}

// untilClosed returns a context that ends when the Service is closed, or by cancel.
func (s *Service) untilClosed() (ctx context.Context, cancel context.CancelFunc) {
	ctx, cancel = context.WithCancel(context.Background())
	s.work.Go(func() {
		select {
		case <-s.ended:
			cancel()
		case <-ctx.Done():
		}
	})
	return ctx, cancel
}

// idle is how long a queue waits that has nothing to do. Changes wake it.
const idle = time.Hour

// runQueue sends jobs until the Service is closed.
func (s *Service) runQueue(q *jobQueue) {
	ctx, cancel := s.untilClosed()
	defer cancel()
	for ctx.Err() == nil {
		wait, f := s.advance(ctx, q)
		if f != nil && ctx.Err() == nil {
			if f.Code != Closing {
				s.cfg.Log.Error("jobs_failed", "app", q.app, "error", f)
			}
			s.abandon(q)
			wait = retrySchedule
		}
		var finished <-chan struct{}
		if j := q.running; j != nil && len(j.flight) > 0 {
			finished = j.flight[0].barrier.done
		}
		timer := time.NewTimer(wait)
		select {
		case <-timer.C:
		case <-finished:
		case <-q.changed:
		case <-ctx.Done():
		}
		timer.Stop()
	}
	if j := q.running; j != nil {
		s.keepProgress(q, j)
	}
}

// abandon forgets the job that is being sent, after the Store has failed. It is loaded anew, as after a
// crash. Until the broker has decided on what was handed to it, nobody knows who must get it again.
func (s *Service) abandon(q *jobQueue) {
	j := q.running
	if j == nil {
		return
	}
	for _, st := range j.flight {
		if !s.await(st.barrier) {
			return
		}
		s.retract(st)
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	s.saveJob(q.app, j.id, &j.record, nil) // someone may have paused it while the Store failed
	q.dropLocked()
}

// dropLocked forgets the job that is being sent.
func (q *jobQueue) dropLocked() {
	if w := q.running.wave; w != nil {
		w.Close()
	}
	close(q.running.left)
	q.running = nil
}

// advance does what is to be done now for the jobs of an App, and returns how long to wait for more.
func (s *Service) advance(ctx context.Context, q *jobQueue) (wait time.Duration, f *Fault) {
	if q.running == nil {
		if wait, f = s.nextJob(ctx, q); f != nil || q.running == nil {
			return wait, f
		}
		if f = s.prepare(ctx, q, q.running); f != nil || q.running == nil {
			return 0, f
		}
	}
	j := q.running
	if f = s.collect(ctx, q, j); f != nil {
		return 0, f
	}
	q.mu.Lock()
	state, over, rate := j.record.State, j.record.Ended != 0, j.record.Rate
	q.mu.Unlock()
	now := s.cfg.Now()
	j.follow(rate, now)
	switch {
	case over: // somebody has cancelled it
		if len(j.flight) > 0 {
			return idle, nil
		}
		s.keepProgress(q, j)
		s.leave(q)
		return 0, nil
	case state == JobPaused:
		j.rest()
		s.keepProgress(q, j)
		return idle, nil
	case !j.window.isOpen(now):
		j.rest()
		s.keepProgress(q, j)
		return min(j.window.opens(now).Sub(now), time.Minute), nil // the machine's clock may be set meanwhile
	case now.Before(j.due):
		return j.due.Sub(now), nil
	case j.wave != nil:
		return 0, s.stepWave(q, j, rate, now)
	case j.open >= maxOpen:
		return idle, nil
	}
	if f = s.readAhead(ctx, q, j, rate); f != nil {
		return 0, f
	}
	if len(j.ahead) > 0 {
		return 0, s.sendStep(q, j, rate, now)
	}
	if len(j.flight) == 0 {
		s.finish(q, j, JobDone, "")
	}
	return idle, nil
}

// leave ends the work on a job.
func (s *Service) leave(q *jobQueue) {
	q.mu.Lock()
	q.dropLocked()
	q.mu.Unlock()
	q.wake()
}

// hasEnded reports whether a job is over.
func (q *jobQueue) hasEnded(j *job) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return j.record.Ended != 0
}

// finish ends a job.
func (s *Service) finish(q *jobQueue, j *job, state JobStatus, reason string) {
	q.mu.Lock()
	if r := &j.record; r.Ended == 0 {
		r.State, r.Reason, r.Ended = state, reason, s.cfg.Now().UnixMilli()
		s.closeJob(q.app, j.id, r, nil)
	}
	q.mu.Unlock()
	s.leave(q)
}

// nextJob chooses the job that is sent next. If there is none, it returns how long to wait.
func (s *Service) nextJob(ctx context.Context, q *jobQueue) (wait time.Duration, f *Fault) {
	var turn string
	if s.cfg.Gateway != nil {
		var mine bool
		if turn, mine, f = s.turn(ctx, q); f != nil || turn != "" && !mine {
			return turnPoll, f
		}
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	next, wait, f := s.firstJob(ctx, q.app, turn, func(id string) { s.clearJob(q.app, id, &jobRecord{Devices: MaxDevices}) })
	if s.cfg.Gateway != nil && (next == nil) != (turn == "") { // the queue has changed meanwhile
		return turnPoll, f
	}
	q.running = next
	return wait, f
}

// firstJob returns the job of an App that has begun. Else it returns the one with the ID wanted or, if that is empty,
// the oldest one whose time has come. If there is none, it returns how long to wait. It calls over for the jobs in the
// queue that have ended or are damaged.
func (s *Service) firstJob(ctx context.Context, app, wanted string, over func(id string)) (next *job, wait time.Duration, f *Fault) {
	wait = idle
	f2 := s.waitingJobs(ctx, app, func(id string) bool {
		var r *jobRecord
		if r, f = s.loadJob(ctx, app, id); f != nil {
			return false
		}
		if r == nil || r.Ended != 0 {
			over(id)
			return true
		}
		ahead := timeOf(r.NotBefore).Sub(s.cfg.Now())
		if r.Started == 0 && ahead > 0 {
			wait = min(wait, ahead)
			return true
		}
		if r.Started != 0 || next == nil && (wanted == "" || wanted == id) {
			next = &job{id: id, record: *r, left: make(chan struct{})}
		}
		return r.Started == 0
	})
	if f = cmp.Or(f, f2); f != nil {
		return nil, wait, f
	}
	return next, wait, nil
}

// waitingJobs calls f for each job of an App that has not ended, the oldest first, until f returns
// false.
func (s *Service) waitingJobs(ctx context.Context, app string, f func(id string) bool) *Fault {
	prefix := queuePrefix(app)
	return s.loadAll(ctx, scheduleApp, prefix, "", func(v broker.Value) bool {
		id := v.Key[len(prefix):]
		return !isID(id) || f(id) // else it belongs to another App, whose name begins with this one
	})
}
