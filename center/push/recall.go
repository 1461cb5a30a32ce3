package push

import (
	"context"
	"encoding/json"
	"strings"

	"github.com/holdfast-mqtt/holdfast/broker"
)

// Recalled says what withdrawing a message has achieved.
type Recalled struct {
	ID        string `json:"id"`
	Withdrawn int    `json:"withdrawn" doc:"Devices that will not get the message."`
	TooLate   int    `json:"too_late" doc:"Devices that have it, or may have it."`
	// Others is set for a broadcast. Nobody knows how many these are, so Withdrawn is 0.
	Others bool `json:"others,omitempty" doc:"For a broadcast: all others will not get the message, however many they are."`
}

// Withdraw takes a message back from all devices that it was not sent to, and deletes its body if it
// has the mode pull. It blocks.
func (s *Service) Withdraw(ctx context.Context, app, id string) (*Recalled, error) {
	if !isID(id) {
		return nil, noMessage(id)
	}
	o, f := s.overview(ctx, pushKey{app, id})
	if f != nil {
		return nil, f
	}
	r, err := s.recall(ctx, app, id, o)
	if err == nil && o != nil && o.Pull {
		gone := make(written, 1)
		s.dropBody(pushKey{app, id}, gone)
		if f := gone.wait(ctx); f != nil {
			return nil, f
		}
	}
	return r, err
}

// recall takes back the message itself. o is its overview, or nil if it has none.
func (s *Service) recall(ctx context.Context, app, id string, o *overview) (*Recalled, error) {
	var f *Fault
	r := &Recalled{ID: id}
	if o != nil && o.DueAt != 0 {
		cancelled, f := s.cancel(ctx, app, id, o)
		if f != nil {
			return nil, f
		}
		if cancelled {
			if r.Withdrawn = o.Devices; o.To.Topic != "" || o.To.Broadcast && s.cfg.Shard == 0 {
				r.Withdrawn = 1
			}
			return r, nil
		}
	}
	devices := 0
	if o != nil && o.Job {
		if devices, f = s.withdrawJob(ctx, app, id); f != nil {
			return nil, f
		}
	}
	if o != nil && o.To.Broadcast {
		return s.withdrawBroadcast(ctx, pushKey{app, id})
	}
	if o != nil && o.To.Topic != "" {
		return nil, fault(Conflict, "", "a message to a topic can't be withdrawn once it was published")
	}
	found := false
	f = s.histories(ctx, app, id, "", func(device string, h *history) bool {
		found = true
		var done bool
		if done, f = s.withdraw(recipient{app, id, device}, h, broker.DropWithdrawn); done {
			r.Withdrawn++
		} else {
			r.TooLate++
		}
		return f == nil
	})
	if f != nil {
		return nil, f
	}
	if !found && o == nil {
		return nil, noMessage(id)
	}
	r.Withdrawn = max(r.Withdrawn, devices-r.TooLate)
	return r, nil
}

func noMessage(id string) *Fault {
	return fault(NotFound, "", "there is no message %q, or its receipt is no longer kept", id)
}

// withdraw takes a message back from a device, unless it was sent. h is what is known of it.
func (s *Service) withdraw(to recipient, h *history, why broker.DropReason) (done bool, f *Fault) {
	if !s.isUnsent(to, h) {
		return false, nil
	}
	f = s.withBroker(func(b *broker.Broker) {
		done = b.Withdraw(b.App(to.app), to.device, h.where(), broker.QoS(h.place.QoS), why)
	})
	if done {
		end := Withdrawn
		if why == broker.DropCollapsed {
			end = Collapsed
		}
		s.note(to, stepRecalled, &fact{At: s.cfg.Now().UnixMilli(), End: end}, nil)
	}
	return done, f
}

// isUnsent reports whether a message waits in a mailbox, and was never sent.
func (s *Service) isUnsent(to recipient, h *history) bool {
	return h.stored != 0 && h.end.End == "" && h.sent == 0 && s.sentAt(to) == 0
}

// where returns the place of the message in its mailbox.
func (h *history) where() broker.Place {
	p := &h.place
	return broker.Place{Mailbox: broker.Mailbox(p.Mailbox), Seq: p.Seq, Size: p.Size, Mail: true, Body: p.Body}
}

func collapseKey(device, key string) string { return "c/" + device + "\x00" + key }

// collapseOlder makes sg the latest message of its collapse key for the device, and withdraws the one
// before. If two come at the same time, the one with the larger ID stays. In a cluster, IDs come from the clocks
// of different nodes, so a push that has just arrived stays whatever its ID.
func (s *Service) collapseOlder(ctx context.Context, sg *sending, device string) {
	key := collapseKey(device, sg.collapse)
	s.collapsing.Lock()
	text, f := s.load(ctx, sg.app, key)
	older := string(text)
	if f == nil && (older < sg.id || sg.arrived && older != sg.id) {
		until := s.cfg.Now().Add(s.cfg.Keep)
		s.cfg.Store.SetValue(sg.app, key, []byte(sg.id), until, nil)
	} else if f == nil {
		older = sg.id
	}
	s.collapsing.Unlock()
	if f == nil && older != "" {
		f = s.histories(ctx, sg.app, older, device, func(d string, h *history) bool {
			if d == device {
				_, f = s.withdraw(recipient{sg.app, older, device}, h, broker.DropCollapsed)
			}
			return d != device
		})
	}
	if f != nil { // the device gets both
		s.cfg.Log.Warn("push_not_collapsed", "app", sg.app, "client_id", device, "id", older, "error", f)
	}
}

// histories calls f for each device that has a fact about the message, in the order of the Client
// Identifiers, until f returns false. If from is not empty, it begins there. It blocks.
func (s *Service) histories(ctx context.Context, app, id, from string, f func(device string, h *history) bool) *Fault {
	prefix := "r/" + id + "/"
	after := ""
	if from != "" {
		after = prefix + from
	}
	device, h, fault := s.sheetHistory(ctx, app, id)
	if fault != nil || h != nil && device < from {
		return fault
	}
	end := false
	fault = s.loadAll(ctx, app, prefix, after, func(v broker.Value) bool {
		of, at, ok := strings.Cut(v.Key[len(prefix):], "\x00")
		var known fact
		if !ok || json.Unmarshal(v.Value, &known) != nil {
			s.cfg.Log.Error("receipt_damaged", "app", app, "id", id, "key", v.Key)
			return true
		}
		if h != nil && of != device {
			if end = !f(device, h); end {
				return false
			}
			h = nil
		}
		if h == nil {
			device, h = of, new(history)
		}
		h.learn(step(at[0]), &known)
		return true
	})
	if fault == nil && h != nil && !end {
		f(device, h)
	}
	return fault
}
