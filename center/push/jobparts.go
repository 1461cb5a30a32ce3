package push

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/holdfast-mqtt/holdfast/cluster/call"
)

// jobShare says how much of a job's rate belongs to one shard. The zero value means all of it.
type jobShare struct {
	Own  int `json:"own"` // the share is Own/Of
	Of   int `json:"of"`
	Turn int `json:"turn,omitempty"` // shards that begin before this one
}

// of returns the shard's part of a number of devices, but at least 1.
func (s jobShare) of(devices int) int { return max(1, int(float64(devices)*s.ratio())) }

func (s jobShare) ratio() float64 { return float64(max(s.Own, 1)) / float64(max(s.Of, 1)) }

// follow sets the time of a part's next step when it begins, or gets another rate. With a small share, steps may be
// minutes apart, and all shards would begin at once.
func (j *job) follow(rate int, now time.Time) {
	switch {
	case j.record.Share.Of == 0 || j.rate == rate:
	case j.rate == 0:
		j.due = now.Add(time.Duration(j.record.Share.Turn) * time.Second / time.Duration(rate))
	case j.due.After(now):
		j.due = now.Add(j.due.Sub(now) / time.Duration(rate) * time.Duration(j.rate))
	}
	j.rate = rate
}

// jobOrder asks for a job, and maybe changes it.
type jobOrder struct {
	App, ID string
	Status  JobStatus // JobPaused, JobRunning, JobCancelled, or empty
	Rate    int       // 0 leaves it
}

// jobPart is a job as far as one shard sends it.
type jobPart struct {
	Job     Job
	Changed bool
}

func (s *Service) orderJob(ctx context.Context, o jobOrder) reply[jobPart] {
	r := replyOf(s.Job(ctx, o.App, o.ID))
	switch {
	case r.Fault != nil || !r.Value.Ended.IsZero():
		return reply[jobPart]{jobPart{r.Value, r.Value.Status == o.Status && call.AttemptOf(ctx).Repeated}, r.Fault}
	case o.Status == JobPaused:
		r = replyOf(s.PauseJob(ctx, o.App, o.ID))
	case o.Status == JobRunning:
		r = replyOf(s.ResumeJob(ctx, o.App, o.ID))
	case o.Status == JobCancelled:
		r = replyOf(s.CancelJob(ctx, o.App, o.ID))
	case o.Rate > 0:
		r = replyOf(s.ChangeJob(ctx, o.App, o.ID, &JobChange{Rate: o.Rate}))
	}
	if r.Fault != nil && r.Fault.Code == Conflict { // it has just ended
		return s.orderJob(ctx, jobOrder{App: o.App, ID: o.ID})
	}
	return reply[jobPart]{jobPart{r.Value, true}, r.Fault}
}

// Job is like [Service.Job].
func (g *Gateway) Job(ctx context.Context, app, id string) (*Job, error) {
	return g.orderJob(ctx, jobOrder{App: app, ID: id})
}

// PauseJob is like [Service.PauseJob].
func (g *Gateway) PauseJob(ctx context.Context, app, id string) (*Job, error) {
	return g.orderJob(ctx, jobOrder{App: app, ID: id, Status: JobPaused})
}

// ResumeJob is like [Service.ResumeJob].
func (g *Gateway) ResumeJob(ctx context.Context, app, id string) (*Job, error) {
	return g.orderJob(ctx, jobOrder{App: app, ID: id, Status: JobRunning})
}

// CancelJob is like [Service.CancelJob].
func (g *Gateway) CancelJob(ctx context.Context, app, id string) (*Job, error) {
	return g.orderJob(ctx, jobOrder{App: app, ID: id, Status: JobCancelled})
}

// ChangeJob is like [Service.ChangeJob].
func (g *Gateway) ChangeJob(ctx context.Context, app, id string, c *JobChange) (*Job, error) {
	return g.orderJob(ctx, jobOrder{App: app, ID: id, Rate: c.Rate})
}

func (g *Gateway) orderJob(ctx context.Context, o jobOrder) (*Job, error) {
	all, err := askAll(ctx, g, callJob, o, nil)
	if err != nil {
		return nil, err
	}
	jobs, obeyed := make([]Job, len(all)), o.Status == "" && o.Rate == 0
	for i, p := range all {
		jobs[i], obeyed = p.Job, obeyed || p.Changed
	}
	j := wholeJob(jobs, g.rules.cfg.Now())
	if !obeyed {
		return nil, fault(Conflict, "", "the job has ended: it is %s", j.Status)
	}
	return &j, nil
}

// Jobs is like [Service.Jobs].
func (g *Gateway) Jobs(ctx context.Context, app, after string, limit int) (*JobList, error) {
	all, err := askAll(ctx, g, callJobs, query{App: app, After: after, Limit: limit}, nil)
	if err != nil {
		return nil, err
	}
	byID, more := make(map[string][]Job), false
	for _, l := range all {
		more = more || l.Next != ""
		for _, j := range l.Jobs {
			byID[j.ID] = append(byID[j.ID], j)
		}
	}
	l := &JobList{Jobs: []Job{}}
	for _, id := range slices.Sorted(maps.Keys(byID)) {
		l.Jobs = append(l.Jobs, wholeJob(byID[id], g.rules.cfg.Now()))
	}
	l.Jobs, l.Next = cut(l.Jobs, limit, more, func(j Job) string { return j.ID })
	return l, nil
}

// jobRanks orders the statuses of parts. A job has the first one that any of its parts has.
var jobRanks = []JobStatus{JobRunning, JobWaiting, JobPaused, JobQueued, JobFailed, JobCancelled, JobDone}

// wholeJob adds up the parts of a job.
func wholeJob(all []Job, now time.Time) Job {
	slices.SortFunc(all, func(a, b Job) int {
		return cmp.Or(slices.Index(jobRanks, a.Status)-slices.Index(jobRanks, b.Status), b.Ended.Compare(a.Ended))
	})
	j := all[0]
	for _, p := range all[1:] {
		j.Devices, j.Done, j.Refused = j.Devices+p.Devices, j.Done+p.Done, j.Refused+p.Refused
		if j.Started.IsZero() || !p.Started.IsZero() && p.Started.Before(j.Started) {
			j.Started = p.Started
		}
	}
	if !j.Expected.IsZero() && j.Rate > 0 {
		j.expect(now)
	}
	return j
}
