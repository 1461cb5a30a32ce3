package push

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker"
)

// JobList lists jobs of an App.
type JobList struct {
	Jobs []Job  `json:"jobs" doc:"The oldest first."`
	Next string `json:"next,omitempty" doc:"Value of the parameter after for further jobs."`
}

// JobChange changes a job that has not ended.
type JobChange struct {
	Rate int `json:"rate" minimum:"1" maximum:"100000" doc:"Devices a second."`
}

// DecodeJobChange reads a JobChange from JSON. The error is a *Fault.
func DecodeJobChange(body []byte) (*JobChange, error) {
	c := new(JobChange)
	if f := decode(body, c); f != nil {
		return nil, f
	}
	if f := checkRate(c.Rate); f != nil {
		return nil, f
	}
	return c, nil
}

// Jobs lists the jobs of an App after the given one, at most limit. It blocks. Jobs that have ended are
// kept as long as receipts.
func (s *Service) Jobs(ctx context.Context, app, after string, limit int) (*JobList, error) {
	l := &JobList{Jobs: []Job{}}
	if after != "" {
		after = jobKey(after)
	}
	now := s.cfg.Now()
	f := s.loadAll(ctx, app, jobKey(""), after, func(v broker.Value) bool {
		if len(l.Jobs) == limit {
			l.Next = l.Jobs[limit-1].ID
			return false
		}
		id := v.Key[len(jobKey("")):]
		if r := s.decodeJob(app, v); r != nil && isID(id) {
			l.Jobs = append(l.Jobs, *r.describe(app, id, now))
		}
		return true
	})
	if f != nil {
		return nil, f
	}
	return l, nil
}

// Job says how far a job has come. It blocks.
func (s *Service) Job(ctx context.Context, app, id string) (*Job, error) {
	return s.withJob(ctx, app, id, func(*jobQueue, *jobRecord) *Fault { return nil })
}

// PauseJob keeps a job from sending, until it is resumed. Like all changes, it blocks until this is on
// disk. What was handed to the broker before still goes out.
func (s *Service) PauseJob(ctx context.Context, app, id string) (*Job, error) {
	return s.changeJob(ctx, app, id, func(r *jobRecord) { r.State = JobPaused })
}

// ResumeJob lets a paused job go on.
func (s *Service) ResumeJob(ctx context.Context, app, id string) (*Job, error) {
	return s.changeJob(ctx, app, id, func(r *jobRecord) { r.State = "" })
}

// CancelJob ends a job. Devices that have not had their turn do not get the message.
func (s *Service) CancelJob(ctx context.Context, app, id string) (*Job, error) {
	return s.changeJob(ctx, app, id, func(r *jobRecord) { r.State, r.Ended = JobCancelled, s.cfg.Now().UnixMilli() })
}

// ChangeJob gives a job another rate.
func (s *Service) ChangeJob(ctx context.Context, app, id string, c *JobChange) (*Job, error) {
	return s.changeJob(ctx, app, id, func(r *jobRecord) { r.Rate = c.Rate })
}

// changeJob lets f change the record of a job that has not ended.
func (s *Service) changeJob(ctx context.Context, app, id string, f func(r *jobRecord)) (*Job, error) {
	saved := make(written, 1)
	j, err := s.withJob(ctx, app, id, func(q *jobQueue, r *jobRecord) *Fault {
		if r.Ended != 0 {
			return fault(Conflict, "", "the job has ended: it is %s", r.State)
		}
		f(r)
		if r.Ended == 0 {
			s.saveJob(app, id, r, saved)
		} else {
			s.closeJob(app, id, r, saved)
		}
		q.wake()
		return nil
	})
	if err != nil {
		return nil, err
	}
	if f := saved.wait(ctx); f != nil {
		return nil, f
	}
	return j, nil
}

// withdrawJob cancels the job of a message, if it goes on, and returns for how many devices it was. It
// blocks until the broker has decided on all messages that the job has sent.
func (s *Service) withdrawJob(ctx context.Context, app, id string) (devices int, f *Fault) {
	j, err := s.CancelJob(ctx, app, id)
	switch {
	case err == nil && s.sharded() && (s.cfg.Shard > 0 || !j.Started.IsZero()):
		devices = j.Devices
	case err == nil:
		devices = max(j.Devices, 1) // the devices of a group are counted when the job begins
	case errors.As(err, &f) && f.Code == NotFound:
		return 0, nil
	case f != nil && f.Code != Conflict:
		return 0, f
	}
	return devices, s.awaitLeft(ctx, app, id)
}

// awaitLeft blocks until the queue has left a job that has ended.
func (s *Service) awaitLeft(ctx context.Context, app, id string) *Fault {
	var q *jobQueue
	if f := s.withBroker(func(*broker.Broker) { q = s.jobQueue(app) }); f != nil {
		return f
	}
	q.mu.Lock()
	j := q.running
	q.mu.Unlock()
	if j == nil || j.id != id {
		return nil
	}
	select {
	case <-j.left:
		return nil
	case <-ctx.Done():
		return fault(Failed, "", "the job is cancelled, but some devices may get the message: %v", context.Cause(ctx))
	case <-s.ended:
		return fault(Closing, "", "the node is shutting down; some devices may get the message")
	}
}

// withJob calls do with the present record of a job, and describes what that has made of it.
func (s *Service) withJob(ctx context.Context, app, id string, do func(q *jobQueue, r *jobRecord) *Fault) (*Job, error) {
	none := fault(NotFound, "", "there is no job %q, or it ended long ago", id)
	if !isID(id) {
		return nil, none
	}
	if r, f := s.loadJob(ctx, app, id); f != nil {
		return nil, f
	} else if r == nil {
		return nil, none
	}
	var q *jobQueue
	if f := s.withBroker(func(*broker.Broker) { q = s.jobQueue(app) }); f != nil {
		return nil, f
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	var r *jobRecord
	if q.running != nil && q.running.id == id {
		r = &q.running.record
	} else if stored, f := s.loadJob(ctx, app, id); f != nil {
		return nil, f
	} else if r = stored; r == nil {
		return nil, none
	}
	if f := do(q, r); f != nil {
		return nil, f
	}
	return r.describe(app, id, s.cfg.Now()), nil
}

// beginJob stores sg as a job, in place of sending it. It does not wait for the disk.
func (s *Service) beginJob(ctx context.Context, sg *sending) {
	waiting := 0
	f := s.waitingJobs(ctx, sg.app, func(string) bool {
		waiting++
		return true
	})
	if f == nil && waiting >= maxJobs {
		f = tooManyJobs(waiting)
	}
	if f == nil && sg.group != "" {
		empty := true
		f = s.loadPages(ctx, sg.app, groupPrefix(sg.group), "", 1, func(broker.Value) bool {
			empty = false
			return false
		})
		if f == nil && empty {
			f = fault(NotFound, "to.group", "group %q has no devices", sg.group)
		}
	}
	if f == nil {
		f = s.withBroker(func(*broker.Broker) { s.storeJob(sg) })
	}
	sg.outcome.Fault, sg.begun = f, f == nil
}

func tooManyJobs(waiting int) *Fault {
	return fault(Full, "", "%d jobs have not ended yet, and no more are allowed", waiting)
}

// storeJob stores everything that belongs to a new job in one transaction.
func (s *Service) storeJob(sg *sending) {
	r := jobRecord{To: sg.to, Rate: sg.pace.rate, Window: sg.pace.window, Pull: sg.pull, Devices: len(sg.devices), Share: sg.pace.share}
	r.To.Devices = nil // they are stored in parts
	if !sg.notBefore.IsZero() {
		r.NotBefore = sg.notBefore.UnixMilli()
	}
	m := &sg.message
	store := s.cfg.Store
	tx := store.Begin()
	defer store.End(tx)
	set := func(app, key string, value []byte) {
		sg.barrier.add()
		store.SetValue(app, key, value, time.Time{}, sg)
	}
	if sg.jobBody != nil {
		set(sg.app, bodyKey(sg.id), sg.jobBody)
	}
	slices.Sort(sg.devices)
	part := 0
	for names := range slices.Chunk(sg.devices, jobPage) {
		set(sg.app, jobPartKey(sg.id, part), encode(names))
		part++
	}
	set(sg.app, jobMessageKey(sg.id), encode(&jobMessage{Payload: m.Payload, Properties: m.Properties, QoS: byte(m.QoS), Urgent: m.Urgent, TTL: sg.pace.ttl, Collapse: sg.collapse}))
	set(sg.app, jobKey(sg.id), encode(&r))
	set(sg.app, overviewKey(sg.id), encode(&overview{To: r.To, Devices: r.Devices, Job: true, Pull: r.Pull, Part: s.sharded()})) // kept until the job has ended
	if sg.claim != nil {
		s.saveClaim(sg.claim, &Answer{Status: Scheduled})
	}
	set(scheduleApp, queuePrefix(sg.app)+sg.id, []byte{}) // comes last, because the queue looks for the others when it sees it
}

// concludeJob answers the request for a job.
func (s *Service) concludeJob(sg *sending) {
	if err := sg.unsaved.Load(); err != nil {
		s.clearJob(sg.app, sg.id, &jobRecord{Devices: len(sg.devices)})
		s.cfg.Store.SetValue(sg.app, jobKey(sg.id), nil, time.Time{}, nil)
		s.cfg.Store.SetValue(sg.app, overviewKey(sg.id), nil, time.Time{}, nil)
		sg.outcome.Fault = storeFault(*err)
		if errors.Is(*err, broker.ErrStoreFull) {
			sg.outcome.Fault = refusal(broker.QuotaExceeded)
		}
		return
	}
	sg.outcome.Answer = &Answer{ID: sg.id, Status: Scheduled}
	_ = s.withBroker(func(*broker.Broker) { s.jobQueue(sg.app).wake() }) // a Fault: the node stops, and sends the job when it is back
}
