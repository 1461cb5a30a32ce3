package broker

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"
)

// In a cluster, two kinds of messages cross shards with no publisher who would send them again: a Will, and
// what an ended Session leaves to its Shared Subscription. Such a message is stored as a consignment, in the
// transaction that takes it from its Session, and deleted when the Router has delivered it. A new leader
// sends all that are left.
//
// A consignment is a value of the Store under the App "": the key is "send:" and its number in 16 hexadecimal
// digits, the value is JSON.

const (
	consignmentPrefix = "send:"
	consignmentPage   = 64 // so many are read at a time

	resendPause = 10 * time.Second // before those that the Router has given up on are sent again
	spaceWait   = time.Hour        // how long one for a group may be refused for want of space
	willLife    = 5 * time.Minute  // an older Will is not sent again: it would hardly be true any more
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
}

func consignmentKey(number uint64) string { return fmt.Sprintf("%s%016x", consignmentPrefix, number) }

// consignments sends the consignments of a Broker that has a Router. No lock may be held while its methods are
// called.
type consignments struct {
	broker *Broker

	mu      sync.Mutex
	failed  []uint64 // numbers of those that wait for resend. Their messages are only on disk
	timer   Timer
	stopped bool
	running sync.WaitGroup
}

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
	cs.broker.store.(ValueStore).SetValue("", consignmentKey(c.Number), value, until, done)
}

func (cs *consignments) send(c *consignment) {
	f := &Forward{
		App: c.App, Sender: c.WillOf, Will: c.Group == "", Group: c.Group, Inbox: c.Inbox, Everywhere: c.Everywhere, Retain: c.ToRetain,
		Recorded: c.Recorded, app: cs.broker.App(c.App), stored: c,
		Message: &Message{
			TopicName: c.TopicName, Payload: c.Payload, Properties: c.Properties, QoS: c.QoS, Retain: c.Retain,
			Expires: c.Expires, Published: c.Published, Publisher: c.Publisher, ID: c.ID,
		},
	}
	if c.QoS == 2 {
		f.Slot = c.Number << 16 // no mailbox has that number
	}
	cs.broker.cfg.Router.Forward(f)
}

// record is Forward.Record for c. A full disk does not hold the message back.
func (cs *consignments) record(c *consignment, numbers []uint64, done Commit) {
	c.Recorded = numbers
	cs.save(c, commitFunc(func(err error) {
		if errors.Is(err, ErrStoreFull) {
			err = nil
		}
		done.Committed(err)
	}))
}

// done is Forward.Done for a consignment. StoreFailed means that a shard is out of reach, or that this
// leader has ended.
func (cs *consignments) done(f *Forward, r Result) {
	b, c := cs.broker, f.stored
	switch young := b.cfg.Clock.Now().Sub(time.UnixMilli(c.Since)) < spaceWait; {
	case f.Will && r == StoreFailed:
		return // only a next leader may send it again: here it could overtake what its client has published since
	case f.Will, r == Accepted:
	case r == StoreFailed, r == QuotaExceeded && young:
		cs.postpone(c.Number)
		return
	default:
		b.withScratch(func(sc *Scratch) { sc.drop(f.app, ConnectionID{App: f.App}, f.Message, DropSessionEnd) })
	}
	b.store.(ValueStore).SetValue("", consignmentKey(c.Number), nil, time.Time{}, nil)
}

// postpone makes resend try a consignment again.
func (cs *consignments) postpone(number uint64) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if cs.failed = append(cs.failed, number); len(cs.failed) == 1 && !cs.stopped {
		cs.timer = cs.broker.cfg.Clock.AfterFunc(resendPause, cs.resend)
	}
}

// resend reads the postponed consignments and sends them, oldest first. It blocks.
func (cs *consignments) resend() {
	cs.mu.Lock()
	numbers := cs.failed
	cs.failed = nil
	cs.mu.Unlock()
	slices.Sort(numbers)
	for page := range slices.Chunk(numbers, consignmentPage) {
		if !cs.enter() {
			return
		}
		values := make([][]byte, len(page))
		var reads sync.WaitGroup
		for i, number := range page {
			reads.Add(1)
			cs.broker.store.(ValueStore).LoadValue("", consignmentKey(number), func(value []byte, err error) {
				defer reads.Done()
				if values[i] = value; err != nil { // the Store has logged it
					cs.postpone(number)
				}
			})
		}
		reads.Wait()
		for _, value := range values {
			cs.sendStored(Value{Value: value})
		}
		cs.running.Done()
	}
}

// enter reports whether the Broker is still open. Then the caller must call running.Done.
func (cs *consignments) enter() bool {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if !cs.stopped {
		cs.running.Add(1)
	}
	return !cs.stopped
}

// sendStored sends a value of the Store. It is empty if the Store has failed to keep it.
func (cs *consignments) sendStored(v Value) {
	if c := new(consignment); json.Unmarshal(v.Value, c) == nil {
		cs.send(c)
	}
}

// restore sends what earlier leaders have left. It blocks while that is read.
func (cs *consignments) restore() error {
	if cs.broker.cfg.Router == nil {
		return nil
	}
	if err := cs.broker.eachValue(consignmentPrefix, consignmentPage, cs.sendStored); err != nil {
		return fmt.Errorf("read the messages for other shards: %w", err)
	}
	return nil
}

// stop waits until resend no longer uses the Broker. What is postponed stays for the next leader.
func (cs *consignments) stop() {
	cs.mu.Lock()
	if cs.stopped = true; cs.timer != nil {
		cs.timer.Stop()
	}
	cs.mu.Unlock()
	cs.running.Wait()
}
