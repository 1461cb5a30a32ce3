package broker

import (
	"encoding/binary"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker/missed"
)

// Note is the receipt of a message in a shard, such as one with QoS 2 from a Router. It is stored together
// with the message, so that the next leader recognises a repetition. The Store must be a ValueStore.
//
// Its parts are values under the App "", at "once:KEY/PART": the ticket (8 bytes), a number for the attempt
// (8), and the mailboxes that have the message (8 each), all big endian. Part 0 without mailboxes means that
// all have it. Other parts count only if they are of the same attempt. A Shared Subscription is listed
// like a mailbox, by its groupMark, since the member that has the message may leave. See also detour.
type Note struct {
	Key    string        // where it is stored; a later message may take the place
	Ticket uint64        // identifies the message
	Keep   time.Duration // how long a repetition may take to come

	broker   *Broker
	attempt  uint64
	complete bool      // an earlier attempt has reached all
	had      []Mailbox // or these, in order

	detours map[string]detour // of earlier attempts, by their keys
}

const noteHead = 16

// receiptStore keeps receipts of QoS 2 publishes. It is the Store, or a Note.
type receiptStore interface {
	AddReceipt(mb Mailbox, id PacketID, c Commit)
	AddPartialReceipt(mb Mailbox, id PacketID, part int, p PartialReceipt, c Commit)
	RemoveReceipt(mb Mailbox, id PacketID, c Commit)
}

func (n *Note) prefix() string { return "once:" + n.Key + "/" }

// LoadNote finds out who has the message of n already. Call it before Accept or Publish if the message may
// be a repetition. done is called as that of Store.Load.
func (b *Broker) LoadNote(n *Note, done func(error)) { b.loadNote(n, "", nil, done) }

// loadNote reads the values of n after a key. parts are those that it has read so far.
func (b *Broker) loadNote(n *Note, after string, parts []Value, done func(error)) {
	const atOnce = 256
	b.store.(ValueStore).LoadValues("", n.prefix(), after, atOnce, func(vs []Value, more bool, err error) {
		for _, v := range vs {
			if strings.HasPrefix(v.Key, n.detourPrefix()) {
				n.readDetour(v)
			} else {
				parts = append(parts, v)
			}
		}
		if err == nil && more && len(vs) > 0 {
			b.loadNote(n, vs[len(vs)-1].Key, parts, done)
			return
		}
		if len(parts) > 0 && parts[0].Key == n.prefix()+"0" {
			n.read(parts)
		}
		done(err)
	})
}

func (n *Note) read(parts []Value) {
	first := parts[0].Value
	if len(first) < noteHead || binary.BigEndian.Uint64(first) != n.Ticket {
		return
	}
	n.complete = len(first) == noteHead
	for _, part := range parts {
		if v := part.Value; len(v) >= noteHead && slices.Equal(v[:noteHead], first[:noteHead]) {
			for v = v[noteHead:]; len(v) >= 8; v = v[8:] {
				n.had = append(n.had, Mailbox(binary.BigEndian.Uint64(v)))
			}
		}
	}
	slices.Sort(n.had)
	n.had = slices.Compact(n.had)
}

// accept offers the message of p to those who lack it, and stores n with it.
func (n *Note) accept(p *publishing, verdict Interception) Result {
	if n.complete {
		return Accepted
	}
	b := p.App.broker
	n.broker, n.attempt = b, rand.Uint64()
	p.box, p.had, p.print = recordMark, n.had, n.Ticket // a Note needs no mailbox, but 0 would mean no receipt
	p.again = b.missed.Take(n.Ticket, func() uint64 { return n.Ticket }, true, true, b.deadlines.now())
	op := p.waits()
	op.finish(Accepted) // the call itself is still waited for
	if p.arrival != nil {
		op.note = n
	}
	result := p.passOnce(verdict, noteStore{n})
	if !result.OK() && result != Rejected {
		p.sc.of(p.App).Refused.add(1)
	}
	for _, who := range p.lack {
		op.lack(who)
	}
	op.done = &noting{note: n, op: op, spread: p.spread, subscribed: p.subscribed, earlier: p.again, done: p.Deferrer.Defer()}
	op.finish(result)
	return Pending
}

// noting is the Completion of a message with a Note.
type noting struct {
	note       *Note
	op         *publishOp
	spread     bool   // as in publishing
	subscribed uint32 // likewise
	earlier    *missed.Message
	done       Completion
}

// Published implements Completion. If the message is refused, the Note may say more than is true, and is
// removed. Who lacks the message is then remembered in RAM, as in again.go.
func (c *noting) Published(r Result) {
	if n := c.note; !r.OK() {
		noteStore{n}.RemoveReceipt(0, 0, nil)
		m := c.earlier
		if c.spread {
			m = &missed.Message{Print: n.Ticket, Lack: c.op.allLacking(), Since: c.subscribed}
		}
		if m != nil {
			n.broker.missed.Add(n.Ticket, m, n.broker.deadlines.now())
		}
	}
	c.done.Published(r)
}

// noteStore is a Note as a receiptStore.
type noteStore struct{ *Note }

func (n noteStore) AddReceipt(_ Mailbox, _ PacketID, c Commit) { n.write(0, nil, c) }

func (n noteStore) AddPartialReceipt(_ Mailbox, _ PacketID, part int, p PartialReceipt, c Commit) {
	n.write(part, p.Given, c)
}

// RemoveReceipt goes back to what was true before this attempt.
func (n noteStore) RemoveReceipt(_ Mailbox, _ PacketID, c Commit) {
	st := n.broker.store.(ValueStore)
	tx := st.Begin()
	defer st.End(tx)
	st.SetValue("", n.prefix()+"0", nil, time.Time{}, c) // a full disk takes this, too
	if len(n.had) > 0 {
		before := *n.Note
		before.attempt++
		before.write(0, n.had, nil)
	}
}

func (n *Note) write(part int, given []Mailbox, c Commit) {
	v := make([]byte, 0, noteHead+8*len(given))
	v = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(v, n.Ticket), n.attempt)
	for _, mb := range given {
		v = binary.BigEndian.AppendUint64(v, uint64(mb))
	}
	n.broker.store.(ValueStore).SetValue("", n.prefix()+strconv.Itoa(part), v, n.broker.cfg.Clock.Now().Add(n.Keep), c)
}
