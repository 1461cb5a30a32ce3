package push

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"time"

	"github.com/cespare/xxhash/v2"
	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/cluster/call"
)

// part is what one shard does for a push that a Gateway has checked and named. It can be repeated: receipts,
// jobs and overviews say how far an earlier attempt has come.
type part struct {
	scheduled
	To      To     // without the list of devices
	Due     int64  `json:",omitempty"` // ms since 1970; 0 means now
	Secret  string `json:",omitempty"` // of the body, with the mode pull
	Several bool   `json:",omitempty"` // the whole push is for a group, or for more than one device
	Keyed   bool   `json:",omitempty"` // another request with its idempotency key may bring it, too
	Quiet   bool   `json:",omitempty"` // another shard publishes to the topic; this one counts, and keeps the body

	Rate   int      `json:",omitempty"` // of the whole job; 0 if it is none
	Window string   `json:",omitempty"`
	TTL    int64    `json:",omitempty"`
	Share  jobShare `json:",omitzero"`
}

// parts are those of one request, in its order.
type parts struct {
	All  []part
	Wait time.Duration
	Full map[string]bool `json:",omitempty"` // as in refusals, from earlier calls for the request
}

// partOutcome says what has become of a part. With an Answer, Fault is why some devices were refused.
type partOutcome struct {
	Outcome
	Devices int
}

// outcomeKey holds the partOutcome where receipts may not tell that a part is done.
func outcomeKey(id string) string { return "o/" + id }

// sendingPart is a part on its way to the broker.
type sendingPart struct {
	sending
	part    *part
	result  *partOutcome
	resumed bool      // an earlier attempt has stored something
	refused []Receipt // by that attempt

	announced written // gets the result of storing the overview, if that must come before the message; else nil
}

func (p *part) sending(b *barrier, result *partOutcome, waits bool) *sendingPart {
	sp := &sendingPart{part: p, result: result, sending: sending{push: p.push(), id: p.ID, barrier: b, outcome: &result.Outcome, waits: waits, arrived: true}}
	sp.to, sp.notBefore, sp.pull, sp.secret, sp.partial = p.To, timeOf(p.Due), p.Secret != "", p.Secret, p.Several
	if p.Rate > 0 {
		sp.pace = &pace{rate: p.Rate, window: p.Window, ttl: p.TTL, share: p.Share}
	}
	if !p.Quiet {
		sp.note = sp.newNote()
	}
	return sp
}

// newNote returns what keeps a push to a topic from being taken twice. It is nil for devices, which have receipts, and
// for QoS 0.
func (sg *sending) newNote() *broker.Note {
	if sg.topic == "" || sg.message.QoS == 0 {
		return nil
	}
	return &broker.Note{Key: "push." + sg.id, Ticket: xxhash.Sum64String(sg.id), Keep: repeatable}
}

// loadNote finds out how far an earlier attempt has come with a push that has a note. It blocks.
func (s *Service) loadNote(ctx context.Context, sg *sending) *Fault {
	loaded := make(written, 1)
	if f := s.withBroker(func(b *broker.Broker) { b.LoadNote(sg.note, loaded.Committed) }); f != nil {
		return f
	}
	return loaded.wait(ctx)
}

// sendParts is Send for a shard.
func (s *Service) sendParts(ctx context.Context, q parts) (r reply[[]partOutcome]) {
	b, keys, all := newBarrier(), make([]pushKey, len(q.All)), make([]*sendingPart, len(q.All))
	r.Value = make([]partOutcome, len(all))
	for i := range q.All {
		p := &q.All[i]
		if !isID(p.ID) || p.QoS > 2 || slices.ContainsFunc(p.Devices, s.isForeign) {
			r.Fault = fault(Failed, "", "shard %d has got a push that is damaged, or not its own", s.cfg.Shard)
			return r
		}
		keys[i], all[i] = pushKey{p.App, p.ID}, p.sending(b, &r.Value[i], q.Wait > 0)
	}
	if r.Fault = s.carryOut(ctx, keys, all, b, &refusals{full: q.Full}); r.Fault == nil && q.Wait > 0 {
		s.awaitParts(ctx, q.Wait-call.AttemptOf(ctx).Elapsed, all)
	}
	return r
}

// carryOut blocks until the parts are on disk.
func (s *Service) carryOut(ctx context.Context, keys []pushKey, all []*sendingPart, b *barrier, refused *refusals) *Fault {
	leave, f := s.turnstile.enter(ctx, keys)
	if f != nil {
		return f
	}
	defer leave()
	var open []*sendingPart
	for _, sp := range all {
		if f := s.preparePart(ctx, sp); f != nil {
			sp.result.Outcome = Outcome{Fault: f}
		}
		if sp.result.Answer == nil {
			open = append(open, sp)
		}
	}
	for _, sp := range open {
		for _, w := range [...]written{sp.shelved, sp.announced} {
			if w != nil && sp.result.Fault == nil {
				sp.result.Fault = w.wait(ctx)
			}
		}
		if refused.screen(sp.push, sp.outcome); sp.result.Fault == nil {
			sp.result.Fault = s.withBroker(func(b *broker.Broker) { s.beginPart(b, sp, refused) })
		} else if sp.announced != nil { // a repetition must send it
			s.cfg.Store.SetValue(sp.app, overviewKey(sp.id), nil, time.Time{}, nil)
		}
	}
	if len(open) > 0 {
		s.flushTo(open[0].app, b)
	}
	if b.finish(); !s.await(b) {
		return fault(Closing, "", "the node is shutting down; the message may arrive")
	}
	var late refusals
	for _, sp := range open {
		if sp.result.Fault == nil {
			s.takeBack(ctx, &sp.sending, &late)
			s.concludePart(ctx, sp)
		}
	}
	if slices.ContainsFunc(open, func(sp *sendingPart) bool { return sp.unflushed }) {
		return s.flush(open[0].app).wait(ctx)
	}
	return nil
}

// preparePart finds the devices that have yet to get the message. If the part is done, it sets the Answer.
func (s *Service) preparePart(ctx context.Context, sp *sendingPart) (f *Fault) {
	if sp.group != "" && sp.pace == nil {
		if sp.devices, f = s.members(ctx, sp.app, sp.group, MaxMembers); f != nil && f.Code != NotFound {
			return f
		}
	}
	sp.result.Devices = len(sp.devices)
	if sp.part.Keyed || call.AttemptOf(ctx).Repeated {
		if f := s.resume(ctx, sp); f != nil {
			return f
		}
	}
	if sp.result.Answer == nil && sp.isFleeting() {
		if sp.resumed {
			sp.result.Answer = &Answer{ID: sp.id, Status: Sent, Subscribers: new(true)}
			return nil
		}
		sp.announced = make(written, 1)
		s.addOverview(pushKey{sp.app, sp.id}, s.overviewOf(&sp.sending), sp.announced)
	}
	if sp.pull && sp.result.Answer == nil {
		s.shelveBody(&sp.sending)
	}
	return nil
}

// isFleeting reports whether the part publishes to a topic with QoS 0. Nothing says who has such a message, so it is
// not published again once its overview is stored.
func (sp *sendingPart) isFleeting() bool {
	return sp.topic != "" && sp.message.QoS == 0 && !sp.part.Quiet && sp.pace == nil && sp.notBefore.IsZero()
}

// resume takes out of sp what an earlier attempt has done.
func (s *Service) resume(ctx context.Context, sp *sendingPart) *Fault {
	earlier := s.ask(sp.app, outcomeKey(sp.id))
	o, f := s.overview(ctx, pushKey{sp.app, sp.id})
	text, f2 := earlier.wait(ctx)
	sp.resumed = o != nil || text != nil
	switch {
	case f != nil || f2 != nil:
		return cmp.Or(f, f2)
	case text != nil:
		return storeFault(json.Unmarshal(text, sp.result))
	case o != nil && (o.Job || o.DueAt != 0):
		sp.result.Answer = &Answer{ID: sp.id, Status: Scheduled}
		return nil
	case sp.note != nil:
		return s.loadNote(ctx, &sp.sending)
	}
	served := make(map[string]bool)
	f = s.histories(ctx, sp.app, sp.id, "", func(device string, h *history) bool {
		if served[device], sp.resumed = true, true; h.end.End == Refused {
			sp.refused = append(sp.refused, h.receipt(device, 0))
		}
		return true
	})
	sp.devices = slices.DeleteFunc(sp.devices, func(device string) bool { return served[device] })
	return f
}

// beginPart hands the message to the broker, the schedule or the jobs. It does not block.
func (s *Service) beginPart(b *broker.Broker, sp *sendingPart, refused *refusals) {
	sg := &sp.sending
	switch {
	case sg.pace != nil:
		s.storeJob(sg)
		return
	case !sg.notBefore.IsZero() && !sp.part.Quiet:
		s.postpone(sg)
		return
	case !sp.resumed && sp.announced == nil && (sg.partial || sg.topic != "" || sg.pull):
		sg.barrier.add()
		s.addOverview(pushKey{sg.app, sg.id}, s.overviewOf(sg), sg.barrier)
	}
	if !sp.part.Quiet {
		s.publishInOrder(b, sg, refused)
	}
}

func (s *Service) concludePart(ctx context.Context, sp *sendingPart) {
	sg, r := &sp.sending, sp.result
	if s.conclude(ctx, sg); r.Answer == nil { // a repetition must not take it for done
		if len(sg.devices) == 1 {
			s.cfg.Store.SetValue(sg.app, recipient{sg.app, sg.id, sg.devices[0]}.key(stepStored), nil, time.Time{}, nil)
		}
		if sg.pull && sg.topic == "" {
			s.dropBody(pushKey{sg.app, sg.id}, nil)
		}
		return
	}
	if len(sp.refused) > 0 {
		r.Answer.Refused, r.Fault = append(r.Answer.Refused, sp.refused...), cmp.Or(r.Fault, fault(Full, "", "%s", sp.refused[0].Reason))
	}
	if !sp.part.Quiet && (sp.part.Keyed || sg.topic != "") {
		s.saveOutcome(sg, r)
	}
}

func (s *Service) saveOutcome(sg *sending, o *partOutcome) {
	s.cfg.Store.SetValue(sg.app, outcomeKey(sg.id), encode(o), s.cfg.Now().Add(repeatable), nil)
}

// awaitParts is awaitDevices for parts.
func (s *Service) awaitParts(ctx context.Context, most time.Duration, all []*sendingPart) {
	ctx, cancel := context.WithTimeout(ctx, most)
	defer cancel()
	for _, sp := range all {
		if !sp.resumed {
			s.awaitDevices(ctx, most, []*sending{&sp.sending})
			continue
		}
		if sp.wait != nil {
			s.waits.end(sp.id)
		}
		if a := sp.result.Answer; a != nil && a.Status == Stored && sp.topic == "" && s.awaitReceipts(ctx, sp) {
			a.Status = Acknowledged
		}
	}
}

// awaitReceipts reports whether all devices acknowledge before ctx ends. Some may have told an earlier leader.
func (s *Service) awaitReceipts(ctx context.Context, sp *sendingPart) bool {
	for tick := time.Tick(time.Second / 4); ; {
		ended, all := 0, true
		f := s.histories(ctx, sp.app, sp.id, "", func(_ string, h *history) bool {
			if h.end.End != "" {
				ended, all = ended+1, all && h.end.End == Acknowledged
			}
			return h.end.End != ""
		})
		if f != nil || ended >= sp.result.Devices {
			return f == nil && all
		}
		select {
		case <-tick:
		case <-ctx.Done():
			return false
		}
	}
}
