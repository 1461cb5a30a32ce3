package push

import (
	"context"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker"
)

// refusals keeps the order of a batch when one of its pushes is refused. The caller will repeat that push, so later
// ones for the same recipient must not arrive before it: they are refused, too. The zero value has none.
type refusals struct {
	// failed refuses a later push as a whole, so that its repetition is a new push.
	failed map[target]*Fault
	// full has the devices without room, and whether an urgent push was refused. Only these devices are left out of
	// a later push. Otherwise one device that stays away would stop the pushes to all its groups.
	full map[string]bool
}

// target is something whose pushes keep their order.
type target struct {
	kind targetKind
	name string
	due  int64 // pushes for different times have no order
}

type targetKind uint8

const (
	oneDevice  targetKind = iota
	someDevice            // is recorded with each oneDevice
	anyDevice             // a group whose members are not known
	oneTopic
	allJobs
)

func (p *push) target(kind targetKind, name string) target {
	return target{kind, name, p.notBefore.UnixMilli()}
}

// mendable reports whether the same request may succeed later.
func (f *Fault) mendable() bool {
	return f != nil && (f.Code == Full || f.Code == Failed || f.Code == Closing || f.Code == Unavailable)
}

// add records that p was refused as a whole. f may be nil.
func (r *refusals) add(p *push, f *Fault) {
	switch {
	case !f.mendable():
	case p.pace != nil:
		r.fail(target{kind: allJobs}, f)
	case p.topic != "":
		r.fail(p.target(oneTopic, p.topic), f)
	case len(p.devices) == 0 && f.Code != Full:
		r.fail(p.target(anyDevice, ""), f)
	default:
		for _, device := range p.devices {
			r.addDevice(p, device, f)
		}
	}
}

// addDevice records that one device was refused p. f may be nil.
func (r *refusals) addDevice(p *push, device string, f *Fault) {
	switch {
	case !f.mendable():
	case f.Code == Full && p.notBefore.IsZero():
		r.addFull(device, p.message.Urgent)
	default:
		r.fail(p.target(oneDevice, device), f)
		r.fail(p.target(someDevice, ""), f)
	}
}

func (r *refusals) addFull(device string, urgent bool) {
	if r.full == nil {
		r.full = make(map[string]bool)
	}
	r.full[device] = r.full[device] || urgent
}

func (r *refusals) fail(t target, f *Fault) {
	if r.failed == nil {
		r.failed = make(map[target]*Fault)
	}
	if r.failed[t] == nil {
		r.failed[t] = f
	}
}

// check returns why p must be refused as a whole, or nil.
func (r *refusals) check(p *push) *Fault {
	if len(r.failed) == 0 {
		return nil
	}
	f := r.failed[p.target(anyDevice, "")]
	switch {
	case p.pace != nil:
		f = r.failed[target{kind: allJobs}]
	case p.topic != "":
		f = r.failed[p.target(oneTopic, p.topic)]
	case f == nil && len(p.devices) == 0:
		f = r.failed[p.target(someDevice, "")]
	default:
		for i := 0; f == nil && i < len(p.devices); i++ {
			f = r.failed[p.target(oneDevice, p.devices[i])]
		}
	}
	if f == nil {
		return nil
	}
	return fault(f.Code, "", "it must not overtake an earlier push of the batch that was refused; repeat both")
}

// screen refuses p if it is still open and must not overtake a refused push, and records any refusal of p.
func (r *refusals) screen(p *push, o *Outcome) {
	if *o == (Outcome{}) {
		o.Fault = r.check(p)
	}
	if o.Answer == nil {
		r.add(p, o.Fault)
	}
}

// verdict returns the result that p gets for a device without being offered to it, or Accepted. An urgent push
// overtakes others in any case.
func (r *refusals) verdict(p *push, device string) broker.Result {
	if urgent, full := r.full[device]; full && (urgent || !p.message.Urgent) {
		return broker.QuotaExceeded
	}
	if len(r.failed) > 0 && r.failed[p.target(oneDevice, device)] != nil {
		return broker.StoreFailed
	}
	return broker.Accepted
}

// takeBack deals with refusals that came when sg was under way already: it withdraws sg from the devices that were
// refused an earlier push, and records the refusals of sg. Call it in the order of the batch. It blocks.
func (s *Service) takeBack(ctx context.Context, sg *sending, earlier *refusals) {
	if sg.pace != nil || sg.topic != "" || len(sg.deliveries) != len(sg.devices) {
		return
	}
	for i, device := range sg.devices {
		d := &sg.deliveries[i]
		if r := earlier.verdict(sg.push, device); !r.OK() && d.result.OK() && s.unsend(ctx, recipient{sg.app, sg.id, device}) {
			d.result, sg.unflushed = r, true
		}
		earlier.addDevice(sg.push, device, refusal(d.result))
	}
}

// unsend removes a message that was stored a moment ago, unless it was sent, and reports whether it has.
func (s *Service) unsend(ctx context.Context, to recipient) (done bool) {
	_ = s.histories(ctx, to.app, to.id, to.device, func(device string, h *history) bool { // a Fault: the message stays
		if device == to.device && s.isUnsent(to, h) {
			// With QoS 2, too: no crash can have lost the fact that it was sent.
			_ = s.withBroker(func(b *broker.Broker) { done = b.Withdraw(b.App(to.app), device, h.where(), 1, broker.DropWithdrawn) })
		}
		return false
	})
	if done { // or a repetition under the same ID would leave the device out
		s.cfg.Store.SetValue(to.app, to.key(stepEnded), nil, time.Time{}, nil)
		s.cfg.Store.SetValue(to.app, to.key(stepStored), nil, time.Time{}, nil)
	}
	return done
}
