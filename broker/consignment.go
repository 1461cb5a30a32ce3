package broker

import (
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"
)

// In a cluster, two kinds of messages cross shards with no publisher who would send them again: a Will, and
// what an ended Session leaves to its Shared Subscription. Such a message is stored as a consignment, in the
// transaction that takes it from its Session, and deleted when the Router has delivered it. A new leader
// sends all that are left.
//
// A consignment is a value of the Store under the App "": the key is "send:" and its number in 16 hexadecimal
// digits, the value is JSON. Package badger knows this prefix and that of scans: see its isLeftover.

const (
	consignmentPrefix = "send:"
	consignmentPage   = 64 // so many are read at a time

	willLife = 5 * time.Minute // an older Will is not sent again: it would hardly be true any more
)

// consignment is a Forward as it is stored.
type consignment struct {
	Number   uint64   `json:"number"` // never used before, and larger than earlier ones
	Since    int64    `json:"since"`  // when it was made, in ms since 1970
	Recorded []uint64 `json:"recorded,omitempty"`

	App        string `json:"app"`
	WillOf     string `json:"will_of,omitempty"`
	Group      string `json:"group,omitempty"` // "" for a Will
	Inbox      string `json:"inbox,omitempty"`
	Everywhere bool   `json:"everywhere,omitempty"`
	ToRetain   bool   `json:"to_retain,omitempty"`

	TopicName  string    `json:"topic"`
	Payload    []byte    `json:"payload"`
	Properties []byte    `json:"properties,omitempty"`
	QoS        QoS       `json:"qos"`
	Retain     bool      `json:"retain,omitempty"`
	Expires    time.Time `json:"expires,omitzero"`
	Published  int64     `json:"published,omitempty"`
	Publisher  string    `json:"publisher,omitempty"`
	ID         string    `json:"id,omitempty"`

	safe     atomic.Bool   // the Store has it as it is
	outdated atomic.Bool   // it must not be stored any more: see outdate
	refused  time.Duration // as in postponed
}

func consignmentKey(number uint64) string { return fmt.Sprintf("%s%016x", consignmentPrefix, number) }

// consignments sends the consignments of a Broker that has a Router. No lock may be held while its methods are
// called.
type consignments struct {
	broker *Broker
	later  resender

	mu    sync.Mutex
	wills map[retainer]*consignment // those that are to be retained
}

// retainer is a client that retains messages under a Topic Name.
type retainer struct{ app, clientID, topicName string }

func (c *consignment) retainer() retainer { return retainer{c.App, c.WillOf, c.TopicName} }

// add stores f and gives it to the Router. If the Store refuses it, it travels all the same.
func (cs *consignments) add(f *Forward) {
	b, m := cs.broker, f.Message
	c := &consignment{
		Number: uint64(b.store.NewMailbox()), Since: b.cfg.Clock.Now().UnixMilli(),
		App: f.App, WillOf: f.Sender, Group: f.Group, Inbox: f.Inbox, Everywhere: f.Everywhere, ToRetain: f.Retain,
		TopicName: m.TopicName, Payload: m.Payload, Properties: m.Properties, QoS: m.QoS, Retain: m.Retain,
		Expires: m.Expires, Published: m.Published, Publisher: m.Publisher, ID: m.ID,
	}
	cs.save(c, nil)
	cs.send(c)
}

func (cs *consignments) save(c *consignment, done Commit) {
	var until time.Time
	if c.Group == "" {
		until = time.UnixMilli(c.Since).Add(willLife)
	}
	value, _ := json.Marshal(c) // it fails only for a time after the year 9999
	cs.broker.store.(ValueStore).SetValue("", consignmentKey(c.Number), value, until, commitFunc(func(err error) {
		if c.safe.Store(err == nil); done != nil {
			done.Committed(err)
		}
	}))
	if c.outdated.Load() {
		cs.erase(c.Number, nil)
	}
}

func (cs *consignments) erase(number uint64, done Commit) {
	cs.broker.store.(ValueStore).SetValue("", consignmentKey(number), nil, time.Time{}, done)
}

// outdate records that a client retains a message. will is that message if it is a Will, else nil. An earlier Will
// travels on, but is taken from the Store: the next leader would retain it in place of the newer message.
func (cs *consignments) outdate(by retainer, will *consignment) {
	cs.mu.Lock()
	earlier := cs.wills[by]
	if delete(cs.wills, by); will != nil {
		if cs.wills == nil {
			cs.wills = make(map[retainer]*consignment)
		}
		cs.wills[by] = will
	}
	cs.mu.Unlock()
	if earlier != nil {
		earlier.outdated.Store(true)
		cs.erase(earlier.Number, nil)
	}
}

// forget deletes a consignment that will not be sent again.
func (cs *consignments) forget(c *consignment) {
	cs.mu.Lock()
	if cs.wills[c.retainer()] == c {
		delete(cs.wills, c.retainer())
	}
	cs.mu.Unlock()
	cs.erase(c.Number, nil)
}

func (cs *consignments) send(c *consignment) {
	if c.ToRetain {
		cs.outdate(c.retainer(), c)
	}
	f := &Forward{
		App: c.App, Sender: c.WillOf, Will: c.Group == "", Group: c.Group, Inbox: c.Inbox, Everywhere: c.Everywhere, Retain: c.ToRetain,
		Recorded: c.Recorded, app: cs.broker.App(c.App), stored: c,
		Message: &Message{
			TopicName: c.TopicName, Payload: c.Payload, Properties: c.Properties, QoS: c.QoS, Retain: c.Retain,
			Expires: c.Expires, Published: c.Published, Publisher: c.Publisher, ID: c.ID,
		},
	}
	if c.QoS == 2 || c.QoS == 1 && f.Will { // a webhook could not recognise a Will that the next leader repeats
		f.Slot = c.Number << 16 // no mailbox has that number
	}
	cs.broker.cfg.Router.Forward(f)
}

// record is Forward.Record for c. A full disk does not hold the message back. But it must not keep c without
// the numbers, or a repetition would count as a new message.
func (cs *consignments) record(c *consignment, numbers []uint64, repeated bool, done Commit) {
	c.Recorded = numbers
	cs.save(c, commitFunc(func(err error) {
		switch {
		case !errors.Is(err, ErrStoreFull):
			done.Committed(err)
		case repeated:
			done.Committed(nil)
		default:
			cs.erase(c.Number, commitFunc(func(err error) {
				c.safe.Store(false) // an earlier write may have ended after the refusal
				done.Committed(err)
			}))
		}
	}))
}

// done is Forward.Done for a consignment. StoreFailed means that a shard is out of reach or cannot write, or
// that this leader has ended.
func (cs *consignments) done(f *Forward, r Result) {
	switch {
	case (r == StoreFailed || r == QuotaExceeded && !f.Will) && cs.postpone(f, r):
		return
	case !f.Will && r != Accepted:
		cs.broker.withScratch(func(sc *Scratch) { sc.drop(f.app, ConnectionID{App: f.App}, f.Message, DropSessionEnd) })
	}
	cs.forget(f.stored)
}

// sendStored sends a value of the Store. It returns false if that is no consignment.
func (cs *consignments) sendStored(value []byte, refused time.Duration) bool {
	c := &consignment{refused: refused}
	if json.Unmarshal(value, c) != nil {
		return false
	}
	c.safe.Store(true)
	cs.send(c)
	return true
}

// restore sends what earlier leaders have left. It blocks while that is read.
func (cs *consignments) restore() error {
	if cs.broker.cfg.Router == nil {
		return nil
	}
	if err := cs.broker.eachValue(consignmentPrefix, consignmentPage, func(v Value) { cs.sendStored(v.Value, 0) }); err != nil {
		return fmt.Errorf("read the messages for other shards: %w", err)
	}
	return nil
}
