package push

import (
	"errors"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker"
)

// A job for everybody has no list of devices. The broker sends it as a [broker.Wave], and the job's record
// keeps the position of that. Both are stored in one transaction, so after a crash the job goes on
// exactly where the disk says.

// maxWaveStep is the largest number of devices in one step. Other writes wait for the disk meanwhile.
const maxWaveStep = 1000

// comeBack is how long a broadcast that was interrupted waits for devices whose Sessions have ended with
// the node. Otherwise it would find nobody, and be done at once.
const comeBack = time.Minute

// openWave makes the Wave of a job, at the position that it has reached. It ends the job if a hook stops
// the message.
func (s *Service) openWave(q *jobQueue, j *job) *Fault {
	m := j.message.message()
	m.ID = j.id + string(counted)
	if j.record.Transient {
		j.due = s.cfg.Now().Add(comeBack)
	}
	var err error
	f := s.withBroker(func(b *broker.Broker) {
		j.wave, err = b.App(q.app).NewWave(&m, time.Duration(j.message.TTL)*time.Second, j.record.Position)
	})
	switch {
	case f != nil:
		return f
	case errors.Is(err, broker.ErrNotAuthorized):
		s.finish(q, j, JobFailed, refusal(broker.Rejected).Reason)
		return nil
	}
	return storeFault(err)
}

// finishWave ends a job when everybody has had their turn. It blocks.
func (s *Service) finishWave(q *jobQueue, j *job) *Fault {
	last := &sending{barrier: newBarrier()}
	if f := s.withBroker(func(*broker.Broker) { j.wave.Finish(last) }); f != nil {
		return f
	}
	if !s.await(last.barrier) {
		return fault(Closing, "", "the node is shutting down")
	}
	if err := last.unsaved.Load(); err != nil && !errors.Is(*err, broker.ErrStoreFull) { // a group without room misses it
		return storeFault(*err)
	}
	s.finish(q, j, JobDone, "")
	return nil
}

// stepWave gives the next devices their turn, unless somebody has just paused or cancelled the job. It
// blocks until that is on disk. The slower the disk, the larger the steps.
func (s *Service) stepWave(q *jobQueue, j *job, rate int, now time.Time) *Fault {
	r := &j.record // only this goroutine changes Position and Done
	position, done := r.Position, r.Done
	if position == broker.WaveEnd {
		return s.finishWave(q, j)
	}
	j.spend(0, rate, now)
	owed := int(now.Sub(j.due) * time.Duration(rate) / time.Second)
	step := &sending{barrier: newBarrier()}
	f := s.withBroker(func(*broker.Broker) {
		q.mu.Lock()
		defer q.mu.Unlock()
		if r.State != "" {
			return
		}
		step.barrier.add()
		turns := j.wave.Advance(min(r.Share.of(max(rate/stepsASecond, owed)), maxWaveStep), step, func(position uint64, turns int) {
			r.Position, r.Done = position, r.Done+turns
			r.Devices, r.Transient = r.Done+j.wave.Left(), r.Transient || j.wave.HasTransient()
			step.barrier.add()
			s.saveJob(q.app, j.id, r, step)
		})
		j.spend(turns, rate, now)
	})
	step.barrier.finish()
	if f != nil || !s.await(step.barrier) {
		return f
	}
	if err := step.unsaved.Load(); err != nil {
		j.wave.Undo()
		q.mu.Lock()
		defer q.mu.Unlock()
		r.Position, r.Done = position, done
		return storeFault(*err)
	}
	return nil
}
