package push

import (
	"context"
	"encoding/json"
	"strings"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker"
)

// job is a job that is being sent. The queue's goroutine owns it, except for record.
//
// Devices have their turn in the order of their Client Identifiers, in small steps. The broker stores
// each message together with a receipt. When it has decided on a whole step, and on all before it, the
// cursor of the record moves on. So after a crash the job goes on behind the cursor, and leaves out
// those who have a receipt.
type job struct {
	id      string
	record  jobRecord // guarded by the mutex of the queue
	message jobMessage
	window  *window
	wave    *broker.Wave // nil unless it is a broadcast

	ahead  []string        // devices that are next; not more than jobPage
	read   string          // the last one that was read of a group; or the key of the last part of a list
	last   string          // the last device that has had its turn
	all    bool            // no others follow
	served map[string]bool // devices behind the cursor that had their turn before the job was loaded

	due     time.Time // of the next step
	rate    int       // that due was computed with; 0 after a rest
	flight  []*jobStep
	open    int  // devices in flight
	unsaved bool // the record has changed since it was stored

	left chan struct{} // closed when the queue no longer works on the job, and nothing is in flight
}

// jobStep is a few devices that have their turn together.
type jobStep struct {
	sending
	turns int    // devices, with those that were left out
	last  string // the last of them
}

const (
	stepsASecond = 50
	maxLag       = time.Second / 4 // a job that is late by more does not catch up
	maxOpen      = 4096            // devices for which the broker has yet to decide
	maxTries     = 12              // times that the Store may fail at one place before a device is refused
)

// prepare loads what a job needs to be sent.
func (s *Service) prepare(ctx context.Context, q *jobQueue, j *job) *Fault {
	text, f := s.load(ctx, q.app, jobMessageKey(j.id))
	if f != nil {
		return f
	}
	w, err := parseWindow(j.record.Window)
	if err == nil {
		err = json.Unmarshal(text, &j.message)
	}
	if err != nil {
		if !q.hasEnded(j) { // else the message was deleted
			s.cfg.Log.Error("job_damaged", "app", q.app, "key", jobMessageKey(j.id), "error", err)
		}
		s.finish(q, j, JobFailed, "the disk has damaged the message")
		return nil
	}
	j.window, j.served = w, make(map[string]bool)
	f = s.histories(ctx, q.app, j.id, j.record.Cursor, func(device string, _ *history) bool {
		if device > j.record.Cursor {
			j.served[device] = true
		}
		return true
	})
	if f != nil {
		return f
	}
	if j.record.To.Group != "" {
		j.read, j.last = j.record.Cursor, j.record.Cursor
	}
	if j.record.To.Broadcast {
		if f := s.openWave(q, j); j.wave == nil {
			return f
		}
	}
	return s.markStarted(ctx, q, j)
}

// markStarted counts the devices of a job that begins. It blocks until the job's record is on disk.
func (s *Service) markStarted(ctx context.Context, q *jobQueue, j *job) (f *Fault) {
	devices, started := j.record.Devices, j.record.Started
	if j.wave != nil {
		devices = j.wave.Left()
	}
	if j.record.Adopted {
		devices, f = s.recount(ctx, q.app, j)
	} else if group := j.record.To.Group; group != "" && started == 0 {
		f = s.loadAll(ctx, q.app, groupPrefix(group), "", func(broker.Value) bool {
			devices++
			return true
		})
	}
	if f != nil {
		return f
	}
	saved := make(written, 1)
	q.mu.Lock()
	if j.record.Ended != 0 { // somebody has cancelled it meanwhile
		q.mu.Unlock()
		return nil
	}
	if j.record.Adopted {
		j.record.Devices = devices
	}
	if started == 0 {
		j.record.Devices, j.record.Started = devices, s.cfg.Now().UnixMilli()
		s.saveOverview(pushKey{q.app, j.id}, &overview{To: j.record.To, Devices: devices, Job: true, Pull: j.record.Pull}, nil)
	}
	s.saveJob(q.app, j.id, &j.record, saved)
	q.mu.Unlock()
	return saved.wait(ctx) // nothing is sent while the Store takes nothing
}

// readAhead reads the next devices, if there are none in memory. Of a group, it reads what is sent to
// within a second, so that devices that have just joined are there.
func (s *Service) readAhead(ctx context.Context, q *jobQueue, j *job, rate int) *Fault {
	if len(j.ahead) > 0 || j.all {
		return nil
	}
	full := false
	if j.record.To.Group == "" {
		f := s.loadPages(ctx, q.app, jobPartsPrefix(j.id), j.read, 1, func(v broker.Value) bool {
			var part []string
			if err := json.Unmarshal(v.Value, &part); err != nil {
				s.cfg.Log.Error("job_damaged", "app", q.app, "key", v.Key, "error", err)
			}
			j.read = v.Key
			j.ahead = s.owed(j, part)
			full = len(j.ahead) > 0
			return !full
		})
		j.all = !full
		return f
	}
	prefix, after := groupPrefix(j.record.To.Group), ""
	if j.read != "" {
		after = prefix + j.read
	}
	page := min(j.record.Share.of(rate), jobPage)
	f := s.loadPages(ctx, q.app, prefix, after, page, func(v broker.Value) bool {
		j.read = strings.TrimPrefix(v.Key, prefix)
		j.ahead = append(j.ahead, j.read)
		full = len(j.ahead) == page
		return !full
	})
	j.all = !full
	return f
}

// rest forgets which members of a group are next, because others may join before the job goes on.
func (j *job) rest() {
	j.rate = 0
	if j.record.To.Group != "" {
		j.ahead, j.read, j.all = nil, j.last, false
	}
}

// take returns the next devices, with at most most that have not had their turn.
func (j *job) take(most int) *jobStep {
	st := new(jobStep)
	var devices []string
	for len(j.ahead) > 0 && len(devices) < most {
		st.last = j.ahead[0]
		st.turns++
		if !j.served[st.last] {
			devices = append(devices, st.last)
		}
		j.ahead = j.ahead[1:]
	}
	j.last = st.last
	st.push = &push{devices: devices}
	return st
}

// sendStep hands the message for the next devices to the broker, unless somebody has just paused or
// cancelled the job. It does not wait for the disk.
func (s *Service) sendStep(q *jobQueue, j *job, rate int, now time.Time) *Fault {
	var st *jobStep
	f := s.withBroker(func(b *broker.Broker) {
		q.mu.Lock()
		defer q.mu.Unlock()
		if j.record.State != "" {
			return
		}
		st = j.take(j.record.Share.of(rate / stepsASecond))
		m := &j.message
		st.id, st.barrier, st.app, st.collapse = j.id, newBarrier(), q.app, m.Collapse
		st.message = m.message()
		if m.TTL > 0 {
			st.message.Expires = now.Add(time.Duration(m.TTL) * time.Second)
		}
		if len(st.devices) > 0 {
			s.publish(b, &st.sending)
		}
		st.barrier.add()
		s.saveJob(q.app, j.id, &j.record, st) // comes last, because the Store may become full meanwhile
		j.unsaved = false
	})
	if f != nil || st == nil {
		return f
	}
	st.barrier.finish()
	j.flight, j.open = append(j.flight, st), j.open+len(st.devices)
	j.spend(len(st.devices), rate, now)
	return nil
}

// spend puts the next step off by the time that so many devices take.
func (j *job) spend(devices, rate int, now time.Time) {
	if now.Sub(j.due) > maxLag {
		j.due = now
	}
	j.due = j.due.Add(time.Duration(float64(devices)*float64(time.Second)/j.record.Share.ratio()) / time.Duration(rate))
}

// collect moves the cursor behind all steps that the broker has decided on.
func (s *Service) collect(ctx context.Context, q *jobQueue, j *job) *Fault {
	for len(j.flight) > 0 {
		st := j.flight[0]
		select {
		case <-st.barrier.done:
		default:
			return nil
		}
		if err := st.unsaved.Load(); err != nil { // the disk may be full, and not the mailboxes
			return storeFault(*err)
		}
		refused, f := s.concludeStep(ctx, st, q.tries >= maxTries)
		if f != nil {
			if f.Code == Failed {
				q.tries++
			}
			return f
		}
		j.flight, j.open, j.unsaved, q.tries = j.flight[1:], j.open-len(st.devices), true, 0
		q.mu.Lock()
		j.record.Cursor = st.last
		j.record.Done += st.turns
		j.record.Refused += refused
		q.mu.Unlock()
	}
	return nil
}

// concludeStep notes which devices do not get the message, and returns their number. It returns a Fault if
// the Store was full, or if it has failed and giveUp is false.
func (s *Service) concludeStep(ctx context.Context, st *jobStep, giveUp bool) (refused int, f *Fault) {
	for i, device := range st.devices {
		switch f := refusal(st.deliveries[i].result); {
		case f == nil:
		case f.Code == Failed && !giveUp:
			return 0, f
		case f.Code == Full: // a full mailbox makes no entry, and a full Store does not keep it
			entry, f := s.load(ctx, st.app, recipient{st.app, st.id, device}.key(stepStored))
			if f == nil && entry != nil {
				f = fault(Full, "", "the store is full")
			}
			if f != nil {
				return 0, f
			}
		}
	}
	for i, device := range st.devices {
		if f := refusal(st.deliveries[i].result); f != nil {
			refused++
			s.note(recipient{st.app, st.id, device}, stepEnded, &fact{At: s.cfg.Now().UnixMilli(), End: Refused, Reason: f.Reason}, nil)
		} else if st.collapse != "" {
			s.collapseOlder(ctx, &st.sending, device)
		}
	}
	return refused, nil
}

// retract deletes the receipts of messages that the Store has refused, so that the devices get them when
// the job is loaded anew.
func (s *Service) retract(st *jobStep) {
	for i, device := range st.devices {
		if !st.deliveries[i].result.OK() {
			s.cfg.Store.SetValue(st.app, recipient{st.app, st.id, device}.key(stepStored), nil, time.Time{}, nil)
		}
	}
}

// keepProgress stores the record of a job that has nothing in flight, if it has changed.
func (s *Service) keepProgress(q *jobQueue, j *job) {
	if !j.unsaved || len(j.flight) > 0 {
		return
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	s.saveJob(q.app, j.id, &j.record, nil)
	j.unsaved = false
}
