package push

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker"
)

// schedule holds pushes for later. They are only in the Store.
type schedule struct {
	mu      sync.Mutex    // held while a push is sent or cancelled, so that only one of these happens
	changed chan struct{} // gets a value when there is a new push
}

// scheduled is a push for later, as it is stored.
type scheduled struct {
	App        string   `json:"app"`
	ID         string   `json:"id"`
	Devices    []string `json:"devices,omitempty"`
	Group      string   `json:"group,omitempty"`
	Topic      string   `json:"topic,omitempty"`
	Payload    []byte   `json:"payload"`
	Properties []byte   `json:"properties,omitempty"`
	QoS        byte     `json:"qos"`
	Retain     bool     `json:"retain,omitempty"`
	Urgent     bool     `json:"urgent,omitempty"`
	Expires    int64    `json:"expires,omitempty"` // ms since 1970; 0 means never
	Collapse   string   `json:"collapse,omitempty"`
	Local      bool     `json:"local,omitempty"`
}

// stored returns p as it is stored, and sent to shards.
func (p *push) stored(id string) scheduled {
	m := &p.message
	s := scheduled{
		App: p.app, ID: id, Group: p.group, Topic: p.topic, Payload: m.Payload, Properties: m.Properties,
		QoS: byte(m.QoS), Retain: m.Retain, Urgent: m.Urgent, Collapse: p.collapse, Local: p.local,
	}
	if !m.Expires.IsZero() {
		s.Expires = m.Expires.UnixMilli()
	}
	if p.group == "" { // else it goes to those who are in the group when it is due
		s.Devices = p.devices
	}
	return s
}

// push is the reverse of stored.
func (p *scheduled) push() *push {
	return &push{
		app: p.App, devices: p.Devices, group: p.Group, topic: p.Topic, collapse: p.Collapse, local: p.Local,
		message: broker.Message{Payload: p.Payload, Properties: p.Properties, QoS: broker.QoS(p.QoS), Retain: p.Retain, Urgent: p.Urgent, Expires: timeOf(p.Expires)},
	}
}

// The schedule belongs to the node, and not to an App, so that one look finds what is due.
const (
	scheduleApp    = ""
	schedulePrefix = "s/"
)

// dueKey sorts by time.
func dueKey(at int64, id string) string { return fmt.Sprintf("%s%013d/%s", schedulePrefix, at, id) }

// postpone stores sg for later.
func (s *Service) postpone(sg *sending) {
	p := sg.stored(sg.id)
	text, err := json.Marshal(&p)
	if err != nil {
		panic(err) // it is strings and numbers
	}
	store := s.cfg.Store
	tx := store.Begin()
	sg.barrier.add()
	s.addOverview(pushKey{sg.app, sg.id}, s.overviewOf(sg), sg)
	sg.barrier.add()
	store.SetValue(scheduleApp, dueKey(sg.notBefore.UnixMilli(), sg.id), text, time.Time{}, sg)
	if sg.claim != nil {
		s.saveClaim(sg.claim, &Answer{Status: Scheduled})
	}
	store.End(tx)
	select {
	case s.schedule.changed <- struct{}{}:
	default:
	}
}

// unschedule deletes what postpone has stored, because the Store has refused a part of it.
func (s *Service) unschedule(sg *sending) {
	s.cfg.Store.SetValue(scheduleApp, dueKey(sg.notBefore.UnixMilli(), sg.id), nil, time.Time{}, nil)
	s.cfg.Store.SetValue(sg.app, overviewKey(sg.id), nil, time.Time{}, nil)
}

// cancel takes a push out of the schedule. It returns false if it was sent. It blocks until the change
// is on disk, because after a crash the push would be sent otherwise.
func (s *Service) cancel(ctx context.Context, app, id string, o *overview) (bool, *Fault) {
	gone, f := s.takeOut(ctx, app, id, o)
	if gone == nil {
		return false, f
	}
	f = gone.wait(ctx)
	return f == nil, f
}

// takeOut begins to cancel a push. It returns nil if the push is no longer in the schedule.
func (s *Service) takeOut(ctx context.Context, app, id string, o *overview) (written, *Fault) {
	s.schedule.mu.Lock()
	defer s.schedule.mu.Unlock()
	key := dueKey(o.DueAt, id)
	text, f := s.load(ctx, scheduleApp, key)
	if f != nil || text == nil {
		return nil, f
	}
	gone, store := make(written, 1), s.cfg.Store
	tx := store.Begin()
	defer store.End(tx)
	store.SetValue(scheduleApp, key, nil, time.Time{}, gone)
	o.Cancelled = true
	s.saveOverview(pushKey{app, id}, o, nil)
	return gone, nil
}

// retrySchedule is how long the Service waits after the Store has failed.
const retrySchedule = 5 * time.Second

// runSchedule sends what is due, until the Service is closed.
func (s *Service) runSchedule() {
	ctx, cancel := s.untilClosed()
	defer cancel()
	for ctx.Err() == nil {
		var next *time.Timer
		switch at, f := s.sendDue(ctx); {
		case f != nil:
			if ctx.Err() == nil {
				s.cfg.Log.Error("schedule_failed", "error", f)
			}
			next = time.NewTimer(retrySchedule)
		case at == 0:
			next = time.NewTimer(time.Hour)
		default:
			next = time.NewTimer(time.UnixMilli(at).Sub(s.cfg.Now()))
		}
		select {
		case <-next.C:
		case <-s.schedule.changed:
		case <-ctx.Done():
		}
		next.Stop()
	}
}

// duePage is how many pushes are loaded at once. Each may take megabytes.
const duePage = 4

// sendDue sends everything that is due, and returns when the next push is, in ms since 1970. 0 means
// that there is none.
func (s *Service) sendDue(ctx context.Context) (next int64, f *Fault) {
	f2 := s.loadPages(ctx, scheduleApp, schedulePrefix, "", duePage, func(v broker.Value) bool {
		var at int64
		if _, err := fmt.Sscanf(strings.TrimPrefix(v.Key, schedulePrefix), "%d/", &at); err != nil {
			s.cfg.Log.Error("scheduled_push_damaged", "key", v.Key)
			return true
		}
		if at > s.cfg.Now().UnixMilli() {
			next = at
			return false
		}
		f = s.sendScheduled(ctx, v)
		return f == nil
	})
	if f == nil {
		f = f2
	}
	return next, f
}

// sendScheduled sends one push, and takes it out of the schedule. After a crash in between, it sends
// the push again, but only to devices that have no receipt: message and receipt are stored together.
// A push to a topic has a note in their place.
func (s *Service) sendScheduled(ctx context.Context, v broker.Value) *Fault {
	s.schedule.mu.Lock()
	defer s.schedule.mu.Unlock()
	if text, f := s.load(ctx, scheduleApp, v.Key); f != nil || text == nil {
		return f // it was cancelled
	}
	var p scheduled
	if err := json.Unmarshal(v.Value, &p); err != nil {
		s.cfg.Log.Error("scheduled_push_damaged", "key", v.Key, "error", err)
		s.cfg.Store.SetValue(scheduleApp, v.Key, nil, time.Time{}, nil)
		return nil
	}
	b, outcome := newBarrier(), Outcome{}
	sg := &sending{id: p.ID, barrier: b, outcome: &outcome, push: p.push()}
	sg.devices = slices.DeleteFunc(sg.devices, s.isForeign) // a single node may have stored it
	if p.Group != "" {
		var f *Fault
		if sg.devices, f = s.members(ctx, p.App, p.Group, MaxMembers); f != nil && f.Code != Failed { // the group has changed since
			s.refuseScheduled(ctx, v.Key, &p, f)
			return nil
		} else if f != nil {
			return f
		}
	}
	if f := s.prepareScheduled(ctx, v.Key, sg); f != nil {
		return f
	}
	if f := s.withBroker(func(b *broker.Broker) { s.publish(b, sg) }); f != nil {
		return f
	}
	b.finish()
	if !s.await(b) {
		return fault(Closing, "", "the node is shutting down")
	}
	s.conclude(ctx, sg)
	if f := outcome.Fault; f != nil && f.Code == Failed && s.sharded() && p.Topic != "" {
		return f // a shard is away, or this one is being handed over
	} else if f != nil {
		s.cfg.Log.Warn("scheduled_push_refused", "app", p.App, "id", p.ID, "error", f)
		if len(sg.devices) == 1 {
			s.note(recipient{p.App, p.ID, sg.devices[0]}, stepRecalled, &fact{At: s.cfg.Now().UnixMilli(), End: Refused, Reason: f.Reason}, nil)
		}
	}
	s.cfg.Store.SetValue(scheduleApp, v.Key, nil, time.Time{}, nil)
	return nil
}

// refuseScheduled takes a push out of the schedule that has nobody to go to.
func (s *Service) refuseScheduled(ctx context.Context, key string, p *scheduled, why *Fault) {
	if !s.sharded() || why.Code != NotFound { // other shards may have members
		s.cfg.Log.Warn("scheduled_push_refused", "app", p.App, "id", p.ID, "error", why)
	}
	of := pushKey{p.App, p.ID}
	if o, f := s.overview(ctx, of); f == nil && o != nil {
		o.Refused = true
		s.saveOverview(of, o, nil)
	}
	s.cfg.Store.SetValue(scheduleApp, key, nil, time.Time{}, nil)
}

// prepareScheduled makes sure that nobody gets a push twice that is stored under key.
func (s *Service) prepareScheduled(ctx context.Context, key string, sg *sending) *Fault {
	switch sg.note = sg.newNote(); {
	case sg.note != nil:
		return s.loadNote(ctx, sg)
	case sg.topic != "": // QoS 0 comes at most once
		gone := make(written, 1)
		s.cfg.Store.SetValue(scheduleApp, key, nil, time.Time{}, gone)
		return gone.wait(ctx)
	}
	return s.skipServed(ctx, sg)
}

// skipServed removes the devices from sg that have the message in their mailbox already.
func (s *Service) skipServed(ctx context.Context, sg *sending) *Fault {
	served := make(map[string]bool)
	f := s.histories(ctx, sg.app, sg.id, "", func(device string, _ *history) bool {
		served[device] = true
		return true
	})
	if f != nil || len(served) == 0 {
		return f
	}
	var rest []string
	for _, device := range sg.devices {
		if !served[device] {
			rest = append(rest, device)
		}
	}
	sg.devices = rest
	return nil
}
