package push

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker"
)

// Answer says what has become of a Request.
type Answer struct {
	ID     string `json:"id" doc:"Name of the message, for /v1/messages/ID."`
	Status Status `json:"status"`
	// Repeated means that the idempotency key was used before, and this is the answer of that time.
	Repeated bool `json:"repeated,omitempty" doc:"The request was carried out before, under the same idempotency key."`
	// Subscribers is false if nobody subscribes to the topic. nil for devices.
	Subscribers *bool     `json:"subscribers,omitempty" doc:"For a topic: whether anybody subscribes to it."`
	Refused     []Receipt `json:"refused,omitempty" doc:"For several devices: those that do not get the message, and why."`
}

// Outcome is an Answer or a Fault.
type Outcome struct {
	Answer *Answer
	Fault  *Fault
}

// maxRecipients is the largest number of devices that the pushes of one Send may go to in all. Each
// takes memory until everything is on disk.
const maxRecipients = MaxMembers

func tooManyRecipients() *Fault {
	return fault(TooLarge, "to", "the pushes of one request may go to %d devices in all: send this one in another request", maxRecipients)
}

// Send carries out requests for an App, and returns an Outcome for each. It blocks until all messages
// are on disk, or otherwise safe with those who should get them. With wait, it blocks for at most that
// time longer, until the devices have acknowledged them.
func (s *Service) Send(ctx context.Context, app string, wait time.Duration, requests ...*Request) []Outcome {
	outcomes, b := make([]Outcome, len(requests)), newBarrier()
	all := make([]*sending, 0, len(requests))
	for i, r := range requests {
		if sg := (&sending{barrier: b, outcome: &outcomes[i], waits: wait > 0}); s.admit(sg, app, r) {
			all = append(all, sg)
		}
	}
	if s.beginAll(ctx, all); slices.ContainsFunc(all, func(sg *sending) bool { return sg.begun }) {
		s.flushTo(app, b)
	}
	b.finish()
	if !s.await(b) { // nobody may ever say what has become of them
		for _, sg := range all {
			*sg.outcome = Outcome{Fault: fault(Closing, "", "the node is shutting down; the message may arrive")}
			s.dropClaim(sg)
		}
		return outcomes
	}
	var late refusals
	for _, sg := range all {
		if sg.begun {
			s.takeBack(ctx, sg, &late)
			s.conclude(ctx, sg)
		}
		if sg.shelved != nil && sg.outcome.Fault != nil && (sg.topic == "" || sg.deliveries == nil) { // of a topic, some may have the doorbell
			s.dropBody(pushKey{app, sg.id}, nil)
		}
		if sg.claim != nil && sg.begun && sg.outcome.Answer != nil {
			s.saveClaim(sg.claim, sg.outcome.Answer) // all keys go to the disk together
		}
	}
	if slices.ContainsFunc(all, func(sg *sending) bool { return sg.unflushed }) {
		_ = s.flush(app).wait(ctx) // the messages are safe in any case
	}
	for _, sg := range all {
		if sg.claim != nil {
			s.endClaim(sg)
		}
	}
	for _, sg := range all {
		if sg.first != nil {
			s.copyAnswer(ctx, sg)
		}
	}
	if wait > 0 {
		s.awaitDevices(ctx, wait, all)
	}
	return outcomes
}

// admit checks a request, and begins to look up its idempotency key. It reports whether the request is
// valid.
func (s *Service) admit(sg *sending, app string, r *Request) bool {
	p, f := s.check(app, r)
	if sg.push, sg.outcome.Fault = p, f; f == nil && p.key != "" {
		s.claim(sg, r)
	}
	return f == nil
}

// check returns the push that r asks for.
func (s *Service) check(app string, r *Request) (*push, *Fault) {
	p, f := r.check(app, s.cfg.Now(), s.cfg.Largest)
	if f == nil && s.cfg.GroupTopics && strings.HasPrefix(p.topic, "group/") {
		f = fault(Wrong, "to.topic", "use to.group for a message to a group")
	}
	return p, f
}

// beginAll gives IDs to the pushes that are new, and begins them in their order. Each step is taken for
// all before the next, so that a batch waits for the Store no more often than a single push.
func (s *Service) beginAll(ctx context.Context, all []*sending) {
	fresh := make([]*sending, 0, len(all))
	var unchecked, refused refusals // each must see the pushes in their order
	for _, sg := range all {
		isNew := sg.key == "" || s.isNew(ctx, sg)
		if isNew || sg.outcome.Fault != nil {
			unchecked.screen(sg.push, sg.outcome)
		}
		if isNew && sg.outcome.Fault == nil {
			fresh = append(fresh, sg)
		}
	}
	room := maxRecipients
	for _, r := range s.nameAll(fresh) {
		begin := func() {
			for _, sg := range r.pushes {
				if s.begin(ctx, sg, room, &refused); sg.begun {
					room -= len(sg.devices)
				}
				refused.add(sg.push, sg.outcome.Fault)
			}
		}
		if r.sheet == nil {
			begin()
		} else {
			s.fill(r.sheet, begin)
		}
	}
}

// run is the pushes of one sheet, or a single push without one.
type run struct {
	pushes []*sending
	sheet  *sheet
}

// nameAll gives IDs to the pushes, in their order, and begins to store the bodies of those with the mode
// pull.
func (s *Service) nameAll(all []*sending) (runs []run) {
	for len(all) > 0 {
		r := run{pushes: all[:max(sharers(all), 1)]}
		if sg := all[0]; len(r.pushes) > 1 {
			r.sheet = s.newSheet(r.pushes)
		} else if sg.name(s.newID()); sg.pull {
			s.shelveBody(sg)
		}
		runs, all = append(runs, r), all[len(r.pushes):]
	}
	return runs
}

// name gives the push its ID.
func (sg *sending) name(id string) {
	if sg.id = id; sg.claim != nil {
		sg.claim.id = id
	}
}

// sending is a push on its way to the broker.
type sending struct {
	*push
	id         string
	barrier    *barrier
	outcome    *Outcome
	begun      bool
	arrived    bool         // a Gateway has just brought it
	unflushed  bool         // a refusal was written after the message, and may not be on disk yet
	shelved    written      // gets the result of storing the body; nil without the mode pull
	note       *broker.Note // says who has a message to a topic, which has no receipts; nil if it is not repeated
	jobBody    []byte       // the storedBody of a job with the mode pull; else nil
	deliveries []delivery
	waits      bool   // the caller waits until the devices have the message
	wait       *wait  // nil if nobody waits, or not for devices
	claim      *claim // of its idempotency key; nil if it has none
	first      *claim // of the request that it repeats, if that is still being carried out

	unsaved atomic.Pointer[error] // why a push for later could not be stored
}

// Committed implements broker.Commit, for the writes of a push for later.
func (sg *sending) Committed(err error) {
	if err != nil {
		sg.unsaved.Store(&err)
	}
	sg.barrier.finish()
}

// delivery is a message on its way to one device, or to the subscribers of a topic. It is the
// broker's Deferrer and Completion.
type delivery struct {
	barrier *barrier
	result  broker.Result
}

// Defer implements broker.Deferrer.
func (d *delivery) Defer() broker.Completion {
	d.barrier.add()
	return d
}

// Published implements broker.Completion.
func (d *delivery) Published(r broker.Result) {
	d.result = r
	d.barrier.finish()
}

// barrier waits for several things. done is closed when all have finished.
type barrier struct {
	left atomic.Int64
	done chan struct{}
}

// newBarrier returns a barrier that waits for one call of finish.
func newBarrier() *barrier {
	b := &barrier{done: make(chan struct{})}
	b.left.Store(1)
	return b
}

func (b *barrier) add() { b.left.Add(1) }

func (b *barrier) finish() {
	if b.left.Add(-1) == 0 {
		close(b.done)
	}
}

// Committed implements broker.Commit, for writes that accompany a message. An error is the Store's:
// then the message is refused as well.
func (b *barrier) Committed(error) { b.finish() }

// flush tells when all earlier writes are on disk.
func (s *Service) flush(app string) written {
	done := make(written, 1)
	s.cfg.Store.SetValue(app, outcomeKey(""), nil, time.Time{}, done) // the Store keeps the order, so any write will do
	return done
}

// flushTo makes b wait for all earlier writes. The broker does not wait for receipts: it answers as soon as a device
// has acknowledged the message, and at once for QoS 0.
func (s *Service) flushTo(app string, b *barrier) {
	b.add()
	s.cfg.Store.SetValue(app, outcomeKey(""), nil, time.Time{}, b)
}

// await waits for b. It returns false if the Service is closed first.
func (s *Service) await(b *barrier) bool {
	select {
	case <-b.done:
		return true
	case <-s.ended:
		return false
	}
}

// begin hands the message to the broker, or to the schedule, unless it is for more than room devices,
// or would overtake a push that was refused. It does not wait for the disk.
func (s *Service) begin(ctx context.Context, sg *sending, room int, refused *refusals) {
	if sg.pull {
		if sg.outcome.Fault = sg.shelved.wait(ctx); sg.outcome.Fault != nil {
			return
		}
	}
	if sg.group != "" && sg.pace == nil {
		members, f := s.members(ctx, sg.app, sg.group, room)
		if f != nil {
			sg.outcome.Fault = f
			return
		}
		sg.devices = members
	}
	if sg.outcome.Fault = refused.check(sg.push); sg.outcome.Fault != nil {
		return
	}
	if sg.pace != nil {
		s.beginJob(ctx, sg)
		return
	}
	if len(sg.devices) > room {
		sg.outcome.Fault = tooManyRecipients()
		return
	}
	f := s.withBroker(func(b *broker.Broker) {
		if !sg.notBefore.IsZero() {
			s.postpone(sg)
			return
		}
		if sg.several() || sg.topic != "" || sg.pull {
			sg.barrier.add()
			s.addOverview(pushKey{sg.app, sg.id}, s.overviewOf(sg), sg.barrier)
		}
		s.publishInOrder(b, sg, refused)
	})
	if f != nil {
		sg.outcome.Fault = f
		return
	}
	sg.begun = true
}

// overviewOf returns what is stored of sg.
func (s *Service) overviewOf(sg *sending) *overview {
	now := s.cfg.Now()
	o := &overview{To: sg.to, Devices: len(sg.devices), Pull: sg.pull, KeepTill: now.Add(s.cfg.Keep).UnixMilli()}
	o.To.Devices = nil // each has a fact of its own
	if !sg.notBefore.IsZero() {
		o.DueAt = sg.notBefore.UnixMilli()
		o.KeepTill += o.DueAt - now.UnixMilli()
	}
	return o
}

// together is the number of devices whose messages are stored in one transaction. While it is open,
// other writes wait for the disk.
const together = 64

// publish offers the message to everybody it is for. It does not block. Each message is stored
// together with the fact that it is.
func (s *Service) publish(b *broker.Broker, sg *sending) { s.publishInOrder(b, sg, new(refusals)) }

// publishInOrder is publish for a push of a batch. It leaves out the devices that were refused an earlier one, and
// adds the refusals that the broker gives at once.
func (s *Service) publishInOrder(b *broker.Broker, sg *sending, refused *refusals) {
	app, store := b.App(sg.app), s.cfg.Store
	tx := store.Begin()
	defer func() { store.End(tx) }()
	send := func(d *delivery, id, topic string) *Fault {
		m := sg.message
		m.ID, m.TopicName = id, topic
		d.barrier = sg.barrier
		if r := b.Send(&broker.Publish{App: app, Message: &m, Deferrer: d, Local: sg.local, Note: sg.note}); r != broker.Pending {
			d.result = r
			return refusal(r)
		}
		return nil
	}
	if sg.topic != "" {
		sg.deliveries = make([]delivery, 1)
		refused.add(sg.push, send(&sg.deliveries[0], sg.id+string(counted), sg.topic))
		return
	}
	if sg.waits && len(sg.devices) > 0 {
		sg.wait = s.waits.begin(sg.id, len(sg.devices))
	}
	if sg.claim != nil && sg.message.QoS > 0 {
		s.claims.follow(sg.claim, len(sg.devices))
	}
	sg.deliveries = make([]delivery, len(sg.devices))
	for i, device := range sg.devices {
		if i%together == together-1 {
			store.End(tx)
			tx = store.Begin()
		}
		d := &sg.deliveries[i]
		if d.result = refused.verdict(sg.push, device); d.result.OK() {
			refused.addDevice(sg.push, device, send(d, sg.id, inbox+device))
		}
	}
}

// conclude turns what the broker has said into the answer.
func (s *Service) conclude(ctx context.Context, sg *sending) {
	if sg.pace != nil {
		s.concludeJob(sg)
		return
	}
	if err := sg.unsaved.Load(); err != nil {
		s.unschedule(sg)
		sg.outcome.Fault = storeFault(*err)
		if errors.Is(*err, broker.ErrStoreFull) {
			sg.outcome.Fault = refusal(broker.QuotaExceeded)
		}
		return
	}
	a := &Answer{ID: sg.id, Status: Stored}
	sg.outcome.Answer = a
	if !sg.notBefore.IsZero() {
		a.Status = Scheduled
	}
	var worst *Fault
	for i := range sg.deliveries {
		d := &sg.deliveries[i]
		f := refusal(d.result)
		if sg.topic != "" {
			some := d.result != broker.NoSubscribers
			a.Subscribers = &some
		}
		if f == nil {
			continue
		}
		worst = f
		if sg.several() {
			now := s.cfg.Now().UnixMilli()
			s.note(recipient{sg.app, sg.id, sg.devices[i]}, stepEnded, &fact{At: now, End: Refused, Reason: f.Reason}, nil)
			s.waits.settle(sg.id, false)
			sg.unflushed = true
			a.Refused = append(a.Refused, Receipt{Device: sg.devices[i], Status: Refused, Reason: f.Reason, Ended: timeOf(now)})
		}
	}
	if sg.message.QoS == 0 && sg.notBefore.IsZero() {
		a.Status = Sent
		if len(sg.deliveries) == 1 && sg.topic == "" && sg.deliveries[0].result == broker.NoSubscribers {
			a.Status = Dropped // it is not connected
		}
	}
	if sg.partial { // the Gateway sees whether all were refused
		sg.outcome.Fault = worst
	} else if worst != nil && (sg.topic != "" || len(a.Refused) == len(sg.devices) || len(sg.devices) == 1) {
		sg.outcome.Answer, sg.outcome.Fault = nil, worst
	}
	if sg.collapse != "" && sg.notBefore.IsZero() {
		for i, device := range sg.devices {
			if sg.deliveries[i].result.OK() {
				s.collapseOlder(ctx, sg, device)
			}
		}
	}
}

// refusal returns why the broker has not taken a message, or nil if it has.
func refusal(r broker.Result) *Fault {
	switch r {
	case broker.Accepted, broker.NoSubscribers:
		return nil
	case broker.QuotaExceeded:
		return fault(Full, "", "there is no room: a mailbox, or the node, is full")
	case broker.Rejected:
		return fault(Rejected, "", "a hook has rejected the message")
	default:
		return fault(Failed, "", "the message could not be stored")
	}
}

// awaitDevices waits until the messages have ended for all their devices, but not longer than most.
func (s *Service) awaitDevices(ctx context.Context, most time.Duration, all []*sending) {
	ctx, cancel := context.WithTimeout(ctx, most)
	defer cancel()
	for _, sg := range all {
		if sg.wait == nil {
			continue
		}
		if a := sg.outcome.Answer; a != nil {
			select {
			case <-sg.wait.over:
				if sg.message.QoS > 0 && !sg.wait.failed {
					a.Status = Acknowledged
				}
			case <-ctx.Done():
			case <-s.ended:
			}
		}
		s.waits.end(sg.id)
	}
}
