package push

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/holdfast-mqtt/holdfast/broker"
)

// Job is a push that goes out over time, a few devices after the other.
type Job struct {
	ID      string    `json:"id" doc:"Name of the job, and of its message."`
	App     string    `json:"app"`
	Status  JobStatus `json:"status"`
	Reason  string    `json:"reason,omitempty" doc:"Why the job has failed."`
	To      To        `json:"to"`
	Rate    int       `json:"rate" doc:"Devices a second."`
	Window  string    `json:"window,omitempty" doc:"Part of the day in which the job sends."`
	Devices int       `json:"devices" doc:"How many devices the message is for. For a group, they are counted when the job begins. For a broadcast, the number follows the subscribers as they come and go."`
	Done    int       `json:"done" doc:"Devices that have had their turn."`
	Refused int       `json:"refused" doc:"Those of them that do not get the message. Its receipt says why."`
	Created time.Time `json:"created"`
	Started time.Time `json:"started,omitzero"`
	Ended   time.Time `json:"ended,omitzero"`
	// Expected is zero unless the job is being sent.
	Expected time.Time `json:"expected_end,omitzero" doc:"When the job will have ended, at its present rate."`
}

// JobStatus says what a Job does.
type JobStatus string

// What a Job does. It ends with one of the last three.
const (
	JobQueued    JobStatus = "queued"    // it waits for its time, or for the jobs of the App before it
	JobRunning   JobStatus = "running"   // it sends
	JobWaiting   JobStatus = "waiting"   // it goes on when its window opens
	JobPaused    JobStatus = "paused"    // it goes on when it is resumed
	JobDone      JobStatus = "done"      // all devices have had their turn
	JobCancelled JobStatus = "cancelled" // the other devices do not get the message
	JobFailed    JobStatus = "failed"    // the disk has damaged its message, or a hook has rejected a broadcast
)

// Limits of jobs.
const (
	maxRate     = 100_000
	defaultRate = 1000 // of a job that has only a window
	maxJobs     = 100  // of an App that have not ended
	jobPage     = 1000 // names of devices that a job reads at once
)

// pace says how a push goes out that is a job.
type pace struct {
	rate   int
	window string
	ttl    int64 // seconds from the time at which a device has its turn; 0 means none
	share  jobShare
}

// checkPace makes the push a job if the request has a rate or a window.
func (r *Request) checkPace(p *push) *Fault {
	field := "rate"
	if r.Rate == 0 {
		field = "window"
	}
	_, err := parseWindow(r.Window)
	switch {
	case r.Rate == 0 && r.Window == "":
		return nil
	case r.To.Topic != "":
		return fault(Wrong, field, "only for a group or a list of devices, or for a broadcast: a message to a topic goes out at once")
	case r.To.Device != "":
		return fault(Wrong, field, "only for a group or a list of devices, or for a broadcast")
	case err != nil:
		return fault(Wrong, "window", "%v", err)
	}
	p.pace = &pace{rate: r.Rate, window: r.Window, ttl: r.TTL}
	if r.Rate == 0 {
		p.pace.rate = defaultRate
	}
	return checkRate(p.pace.rate)
}

func checkRate(rate int) *Fault {
	if rate < 1 || rate > maxRate {
		return fault(Wrong, "rate", "must be between 1 and %d devices a second", maxRate)
	}
	return nil
}

// jobRecord is what is stored of a job while it goes on, and afterwards for as long as its receipt.
type jobRecord struct {
	To     To        `json:"to"`
	Rate   int       `json:"rate"`
	Window string    `json:"window,omitempty"`
	Pull   bool      `json:"pull,omitempty"`
	State  JobStatus `json:"state,omitempty"` // JobPaused, or how it has ended; else empty
	Reason string    `json:"reason,omitempty"`

	Share   jobShare `json:"share,omitzero"`
	Adopted bool     `json:"adopted,omitempty"` // a single node has made it: see adopt.go

	// Cursor is the Client Identifier up to which everybody has had their turn. Some after it may have,
	// too: they have receipts.
	Cursor  string `json:"cursor,omitempty"`
	Devices int    `json:"devices,omitempty"`
	Done    int    `json:"done,omitempty"`
	Refused int    `json:"refused,omitempty"`
	// Position takes the place of Cursor for a broadcast: see jobwave.go.
	Position uint64 `json:"position,omitempty"`
	// Transient means that a restart ends the Sessions of some who subscribe to the broadcast.
	Transient bool `json:"transient,omitempty"`

	NotBefore int64 `json:"not_before,omitempty"` // this and all others in ms since 1970; 0 means none
	Started   int64 `json:"started,omitempty"`
	Ended     int64 `json:"ended,omitempty"`
}

// jobMessage is the message of a job. It is deleted when the job has ended.
type jobMessage struct {
	Payload    []byte `json:"payload"`
	Properties []byte `json:"properties,omitempty"`
	QoS        byte   `json:"qos"`
	Urgent     bool   `json:"urgent,omitempty"`
	TTL        int64  `json:"ttl,omitempty"`
	Collapse   string `json:"collapse,omitempty"`
}

// message returns what the broker gets, but for the time at which it expires.
func (m *jobMessage) message() broker.Message {
	return broker.Message{Payload: m.Payload, Properties: m.Properties, QoS: broker.QoS(m.QoS), Urgent: m.Urgent}
}

// Keys of what is stored. The names of a list of devices are stored in parts, so that one is in memory
// at a time.
const queuesPrefix = "q/"

func queuePrefix(app string) string         { return queuesPrefix + app + "\x00" }
func jobKey(id string) string               { return "j/" + id }
func jobMessageKey(id string) string        { return "d/" + id }
func jobPartsPrefix(id string) string       { return "d/" + id + "/" }
func jobPartKey(id string, part int) string { return fmt.Sprintf("%s%03d", jobPartsPrefix(id), part) }

// describe returns r as a Job, at now.
func (r *jobRecord) describe(app, id string, now time.Time) *Job {
	j := &Job{
		ID: id, App: app, Status: r.State, Reason: r.Reason, To: r.To, Rate: r.Rate, Window: r.Window,
		Devices: max(r.Devices, r.Done), Done: r.Done, Refused: r.Refused, // some may have joined the group since they were counted
		Created: ulid.Time(ulid.MustParse(id).Time()).UTC(), Started: timeOf(r.Started), Ended: timeOf(r.Ended),
	}
	w, _ := parseWindow(r.Window) // it was checked when the job was made
	switch {
	case r.State != "":
		return j
	case r.Started == 0:
		j.Status = JobQueued
		return j
	case w.isOpen(now):
		j.Status = JobRunning
	default:
		j.Status = JobWaiting
	}
	j.expect(now)
	return j
}

// expect sets when the job will have ended.
func (j *Job) expect(now time.Time) {
	w, _ := parseWindow(j.Window) // it was checked when the job was made
	j.Expected = w.end(now, time.Duration(j.Devices-j.Done)*time.Second/time.Duration(j.Rate)).Truncate(time.Millisecond).UTC()
}

// loadJob returns what is stored of a job, or nil if there is nothing, or the disk has damaged it.
func (s *Service) loadJob(ctx context.Context, app, id string) (*jobRecord, *Fault) {
	text, f := s.load(ctx, app, jobKey(id))
	if f != nil || text == nil {
		return nil, f
	}
	return s.decodeJob(app, broker.Value{Key: jobKey(id), Value: text}), nil
}

// decodeJob returns nil if v is damaged.
func (s *Service) decodeJob(app string, v broker.Value) *jobRecord {
	r := new(jobRecord)
	err := json.Unmarshal(v.Value, r)
	if err == nil && r.Rate > 0 {
		s.adoptJob(r)
		return r
	}
	s.cfg.Log.Error("job_damaged", "app", app, "key", v.Key, "error", err)
	return nil
}

// saveJob stores the progress of a job.
func (s *Service) saveJob(app, id string, r *jobRecord, c broker.Commit) {
	var until time.Time
	if r.Ended != 0 {
		until = timeOf(r.Ended).Add(s.cfg.Keep)
	}
	s.cfg.Store.SetValue(app, jobKey(id), encode(r), until, c)
}

// closeJob stores how a job has ended, and deletes what is no longer needed of it. It blocks while
// it reads the numbers of the receipt.
func (s *Service) closeJob(app, id string, r *jobRecord, c broker.Commit) {
	key := pushKey{app, id}
	o := &overview{To: r.To, Devices: max(r.Devices, r.Done), Job: true, Pull: r.Pull, Cancelled: r.State == JobCancelled && r.Done == 0, KeepTill: r.Ended + s.cfg.Keep.Milliseconds()}
	s.counts.saving.Lock()
	defer s.counts.saving.Unlock()
	old, f := s.overview(context.Background(), key)
	if old != nil {
		o.Counts = old.Counts
	}
	if r.Pull {
		f = cmp.Or(f, s.expireBody(key, r.Ended))
	}
	if f != nil {
		s.cfg.Log.Error("receipts_not_saved", "app", app, "id", id, "error", f)
	}
	store := s.cfg.Store
	tx := store.Begin()
	defer store.End(tx)
	s.saveJob(app, id, r, c)
	s.addOverview(key, o, nil)
	s.clearJob(app, id, r)
}

// clearJob takes a job out of the queue, and deletes its message and its list of devices.
func (s *Service) clearJob(app, id string, r *jobRecord) {
	store := s.cfg.Store
	store.SetValue(scheduleApp, queuePrefix(app)+id, nil, time.Time{}, nil)
	store.SetValue(app, jobMessageKey(id), nil, time.Time{}, nil)
	if r.To.Group == "" && !r.To.Broadcast {
		listed := r.Devices
		if r.Adopted {
			listed = MaxDevices
		}
		for part := range (listed + jobPage - 1) / jobPage {
			store.SetValue(app, jobPartKey(id, part), nil, time.Time{}, nil)
		}
	}
}

// encode returns v as JSON. v is made of strings and numbers.
func encode(v any) []byte {
	text, err := json.Marshal(v)
	if err != nil {
		panic(err)
	}
	return text
}
