package badger

import (
	"encoding/binary"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/broker/topic"
)

// recordVersion is the first byte of a Session's record.
const recordVersion = 1

// The second byte of a Session's record.
const (
	recordSubscriptions = 0x01
	recordWill          = 0x02
	recordName          = 0x04 // App and Client Identifier follow, because the key has only their digest
	recordMail          = 0x08 // the mailbox may hold Addressed entries
	recordNote          = 0x10
	recordReserved      = 0xe0
)

// appendRecord encodes a Session's record as the package comment says.
func (c *clock) appendRecord(b []byte, key broker.SessionKey, r *broker.SessionRecord) []byte {
	flags := byte(0)
	if len(r.Subscriptions) > 0 {
		flags |= recordSubscriptions
	}
	if r.Will != nil {
		flags |= recordWill
	}
	if isLong(key.App, key.ClientID) {
		flags |= recordName
	}
	if r.Mail {
		flags |= recordMail
	}
	if r.Note != "" {
		flags |= recordNote
	}
	b = append(b, recordVersion, flags)
	if flags&recordName != 0 {
		b = appendBytes(appendBytes(b, key.App), key.ClientID)
	}
	for _, v := range [...]uint64{
		uint64(r.Mailbox), uint64(r.Expiry), uint64(r.KeepFor), uint64(r.SleptAt), r.Next, r.Head, r.Sent, r.DropBefore,
		r.SentAhead<<8 | uint64(r.Fruitless), uint64(r.WillAt),
	} {
		b = binary.AppendUvarint(b, v)
	}
	if flags&recordSubscriptions != 0 {
		b = binary.AppendUvarint(b, uint64(len(r.Subscriptions)))
		for i := range r.Subscriptions {
			s := &r.Subscriptions[i]
			b = appendBytes(append(b, byte(s.Options)), s.TopicFilter)
			b = binary.AppendUvarint(b, uint64(s.ID))
		}
	}
	if flags&recordNote != 0 {
		b = appendBytes(b, r.Note)
	}
	if flags&recordWill != 0 {
		b = binary.AppendUvarint(b, uint64(max(r.Will.Delay, 0)))
		b = binary.AppendUvarint(b, uint64(max(r.Will.Expiry, 0)))
		b = c.appendMessage(b, r.Will.Message)
	}
	return b
}

// record decodes a Session's record. The Will's Payload and Properties point into b, which must not
// change afterwards.
func (c *clock) record(key []byte, b []byte) (k broker.SessionKey, r *broker.SessionRecord, err error) {
	r = new(broker.SessionRecord)
	if err = c.recordInto(&k, r, key, b); err != nil {
		return k, nil, err
	}
	return k, r, nil
}

// recordInto is record that overwrites k and r. It allocates no name of an App that k has already.
func (c *clock) recordInto(k *broker.SessionKey, r *broker.SessionRecord, key, b []byte) error {
	d := decoder{b: b}
	version, flags := d.byte(), d.byte()
	if version != recordVersion || flags&recordReserved != 0 || (flags&recordName != 0) != (key[0] == kindLongSession) {
		return errCorrupt
	}
	if flags&recordName != 0 {
		k.App, k.ClientID = d.string(), d.string()
	} else {
		name := decoder{b: key[1:]}
		if app := name.bytes(); k.App != string(app) {
			k.App = string(app)
		}
		if k.ClientID = string(name.b); name.bad {
			return errNoKey
		}
	}
	*r = broker.SessionRecord{
		Mailbox: broker.Mailbox(d.uvarint()), Expiry: d.uvarint32(), KeepFor: d.uvarint32(), Mail: flags&recordMail != 0, SleptAt: int64(d.uvarint()), Next: d.uvarint(),
		Head: d.uvarint(), Sent: d.uvarint(), DropBefore: d.uvarint(),
	}
	both := d.uvarint() // one number, so that versions without SentAhead can read the record
	r.SentAhead, r.Fruitless, r.WillAt = both>>8, uint8(both), int64(d.uvarint())
	if flags&recordSubscriptions != 0 {
		r.Subscriptions = decodeSubscriptions(&d)
	}
	if flags&recordNote != 0 {
		r.Note = d.string()
	}
	if flags&recordWill != 0 && !d.bad {
		w := &broker.Will{Delay: time.Duration(d.uvarint()), Expiry: time.Duration(d.uvarint())}
		var err error
		if w.Message, err = c.message(d.b); err != nil {
			return err
		}
		r.Will = w
	}
	return d.err()
}

func decodeSubscriptions(d *decoder) []broker.Subscribe {
	n := d.count(3) // at least options, length and identifier
	if n == 0 {
		return nil
	}
	subs := make([]broker.Subscribe, n)
	for i := range subs {
		subs[i].Options = topic.Options(d.byte())
		subs[i].TopicFilter = d.string()
		subs[i].ID = d.uvarint32()
	}
	return subs
}

// recordSlack is how long Badger keeps a record after its Session has expired. If the Store is
// opened during that time, it finds and deletes what the Session has left.
const recordSlack = 30 * 24 * time.Hour

// recordUntil returns when Badger may drop the record, in seconds since 1970. 0 means never.
func recordUntil(r *broker.SessionRecord) uint64 {
	end := r.EndsAt()
	if end <= 0 {
		return 0
	}
	return uint64(end/1000) + uint64(recordSlack/time.Second)
}
