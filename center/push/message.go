package push

import (
	"context"
	"slices"
	"time"

	"github.com/oklog/ulid/v2"
)

// Message says what has become of a push.
type Message struct {
	ID      string    `json:"id"`
	App     string    `json:"app"`
	Created time.Time `json:"created"`
	Due     time.Time `json:"due,omitzero" doc:"When the message is sent, if not_before was set."`
	To      To        `json:"to"`
	Status  Status    `json:"status,omitempty" doc:"If the message is for one device, how far it has come."`
	Devices int       `json:"devices,omitempty" doc:"How many devices it is for."`
	Fetched *int64    `json:"fetched,omitempty" doc:"With the mode pull: how often the body was fetched. All else is about the doorbell."`
	// Counts is set for topics and broadcasts, Recipients for devices.
	Counts     *Counts   `json:"counts,omitempty" doc:"For a topic or a broadcast."`
	Recipients []Receipt `json:"recipients,omitempty" doc:"For devices, sorted by Client Identifier."`
	Next       string    `json:"next,omitempty" doc:"Value of the parameter after for further recipients."`
}

// maxReceipts is the number of receipts in a Message.
const maxReceipts = 1000

// Message returns what has become of a push, with the recipients after the given one. It blocks.
func (s *Service) Message(ctx context.Context, app, id, after string) (*Message, error) {
	if !isID(id) {
		return nil, noMessage(id)
	}
	key := pushKey{app, id}
	s.counts.saving.Lock() // the numbers are either stored or in RAM
	o, f := s.overview(ctx, key)
	fresh := s.counts.of(key)
	s.counts.saving.Unlock()
	if f != nil {
		return nil, f
	}
	m := &Message{ID: id, App: app, Created: ulid.Time(ulid.MustParse(id).Time()).UTC(), Devices: 1}
	if o != nil {
		m.To, m.Devices, m.Due = o.To, o.Devices, timeOf(o.DueAt)
		if o.Counts.add(fresh); o.Pull {
			m.Fetched = &o.Counts.Fetched
		}
		if o.To.Topic != "" || o.To.Broadcast {
			m.Counts = &o.Counts
		}
	}
	now := s.cfg.Now().UnixMilli()
	start := after
	if start != "" {
		start += "\x00\xff" // behind all its steps
	}
	f = s.histories(ctx, app, id, start, func(device string, h *history) bool {
		if len(m.Recipients) == maxReceipts {
			m.Next = m.Recipients[maxReceipts-1].Device
			return false
		}
		if sent := s.sentAt(recipient{app, id, device}); sent != 0 {
			h.learn(stepSent, &fact{At: sent})
		}
		m.Recipients = append(m.Recipients, h.receipt(device, now))
		return true
	})
	switch {
	case f != nil:
		return nil, f
	case o == nil && len(m.Recipients) == 0:
		return nil, noMessage(id)
	case o == nil:
		m.To.Device = m.Recipients[0].Device
		m.Status = m.Recipients[0].Status
	default:
		m.Status = m.status(o, after, now)
	}
	return m, nil
}

// status returns the Status of a push that has an overview, or "" if only its recipients have one.
func (m *Message) status(o *overview, after string, now int64) Status {
	switch {
	case len(m.Recipients) == 1 && m.Devices == 1:
		return m.Recipients[0].Status
	case o.Cancelled && !slices.ContainsFunc(m.Recipients, func(r Receipt) bool { return r.Status != Withdrawn }): // a job may have begun to send
		return Withdrawn
	case o.Refused:
		return Refused
	case o.DueAt > now, o.Job && after == "" && len(m.Recipients) == 0 && (m.Counts == nil || o.Devices == 0 && o.KeepTill == 0):
		return Scheduled
	}
	return ""
}
