package memory

import (
	"slices"

	"github.com/holdfast-mqtt/holdfast/broker"
)

// record holds the fields of a broker.SessionRecord that SaveSession stores. The others would take
// nearly as much memory again.
type record struct {
	mailbox                                 broker.Mailbox
	expiry, keepFor                         uint32
	sleptAt, willAt, endsAt                 int64
	next, head, sent, sentAhead, dropBefore uint64
	subscriptions                           []broker.Subscribe
	note                                    string
	will                                    *broker.Will
	mail                                    bool
	fruitless                               uint8
}

// pack copies r, including everything that the caller may change later.
func pack(r *broker.SessionRecord) *record {
	return &record{
		mailbox: r.Mailbox, expiry: r.Expiry, keepFor: r.KeepFor, sleptAt: r.SleptAt, willAt: r.WillAt, endsAt: r.EndsAt(),
		next: r.Next, head: r.Head, sent: r.Sent, sentAhead: r.SentAhead, dropBefore: r.DropBefore,
		subscriptions: slices.Clone(r.Subscriptions), note: r.Note, will: cloneWill(r.Will), mail: r.Mail, fruitless: r.Fruitless,
	}
}

// unpack returns a copy that the caller may change.
func (r *record) unpack() *broker.SessionRecord {
	return &broker.SessionRecord{
		Mailbox: r.mailbox, Expiry: r.expiry, KeepFor: r.keepFor, SleptAt: r.sleptAt, WillAt: r.willAt,
		Next: r.next, Head: r.head, Sent: r.sent, SentAhead: r.sentAhead, DropBefore: r.dropBefore,
		Subscriptions: slices.Clone(r.subscriptions), Note: r.note, Will: cloneWill(r.will), Mail: r.mail, Fruitless: r.fruitless,
	}
}

func cloneWill(w *broker.Will) *broker.Will {
	if w == nil {
		return nil
	}
	return new(*w)
}
