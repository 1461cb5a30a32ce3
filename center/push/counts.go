package push

import (
	"context"
	"encoding/json"
	"sync"

	"github.com/holdfast-mqtt/holdfast/broker"
)

// Counts says how many devices a message has reached.
type Counts struct {
	Stored       int64 `json:"stored" doc:"Mailboxes that got the message. Devices whose Session ends with the connection have none."`
	Sent         int64 `json:"sent" doc:"Deliveries, repetitions included."`
	Acknowledged int64 `json:"acknowledged"`
	Failed       int64 `json:"failed" doc:"Devices that the message will not reach: it has expired, left a full mailbox, or was refused, for example."`
	Fetched      int64 `json:"fetched,omitempty" doc:"With the mode pull: how often the body was fetched."`
}

// add adds o.
func (c *Counts) add(o Counts) {
	c.Stored += o.Stored
	c.Sent += o.Sent
	c.Acknowledged += o.Acknowledged
	c.Failed += o.Failed
	c.Fetched += o.Fetched
}

// overview is what is stored of a push that is for more than one device, or for later, or has the
// mode pull.
type overview struct {
	To       To     `json:"to"`
	Devices  int    `json:"devices,omitempty"` // how many the message was for; 0 for a topic
	DueAt    int64  `json:"due,omitempty"`     // when it is sent, in ms since 1970; 0 means at once
	Counts   Counts `json:"counts,omitzero"`   // of a topic
	KeepTill int64  `json:"keep"`              // in ms since 1970

	Part      bool `json:"part,omitempty"`      // the numbers are those of one shard
	Job       bool `json:"job,omitempty"`       // it goes out over time
	Pull      bool `json:"pull,omitempty"`      // it has a body: see body.go
	Cancelled bool `json:"cancelled,omitempty"` // it was withdrawn before it was due
	Refused   bool `json:"refused,omitempty"`   // its group was empty, or too large, when it was due
}

func overviewKey(id string) string { return "m/" + id }

// counts holds the numbers that have changed since they were stored, by message. After a crash, up to
// upkeep of them are missing. The zero value is empty.
type counts struct {
	mu      sync.Mutex
	changed map[pushKey]*Counts
	saving  sync.Mutex // held while overviews are read and written
}

// pushKey identifies a push.
type pushKey struct{ app, id string }

// change lets f count what has happened to a message.
func (c *counts) change(key pushKey, f func(*Counts)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := c.changed[key]
	if n == nil {
		if c.changed == nil {
			c.changed = make(map[pushKey]*Counts)
		}
		n = new(Counts)
		c.changed[key] = n
	}
	f(n)
}

// count counts an event.
func (c *Counts) count(e broker.Event) {
	switch e {
	case broker.EventStored:
		c.Stored++
	case broker.EventSent:
		c.Sent++
	case broker.EventAcknowledged:
		c.Acknowledged++
	case broker.EventDropped:
		c.Failed++
	}
}

// of returns what is not stored yet.
func (c *counts) of(key pushKey) Counts {
	c.mu.Lock()
	defer c.mu.Unlock()
	if n := c.changed[key]; n != nil {
		return *n
	}
	return Counts{}
}

// saveCounts adds the new numbers to the stored overviews. It blocks.
func (s *Service) saveCounts() {
	c := &s.counts
	c.saving.Lock()
	defer c.saving.Unlock()
	c.mu.Lock()
	changed := c.changed
	c.changed = nil
	c.mu.Unlock()
	for key, n := range changed {
		o, f := s.overview(context.Background(), key)
		switch {
		case f != nil:
			s.cfg.Log.Error("receipts_not_saved", "app", key.app, "id", key.id, "error", f)
		case o != nil: // else it is no longer kept
			o.Counts.add(*n)
			s.saveOverview(key, o, nil)
		}
	}
}

// overview returns what is stored of a push, or nil if there is nothing.
func (s *Service) overview(ctx context.Context, key pushKey) (*overview, *Fault) {
	text, f := s.load(ctx, key.app, overviewKey(key.id))
	if f != nil || text == nil {
		return nil, f
	}
	o := new(overview)
	if err := json.Unmarshal(text, o); err != nil {
		return nil, fault(Failed, "", "the overview of %s is damaged: %v", key.id, err)
	}
	s.adoptOverview(o)
	return o, nil
}

// addOverview stores the overview of a new push.
func (s *Service) addOverview(key pushKey, o *overview, c broker.Commit) {
	s.tally.add(key.app, periodOf(key.id), 1, o.KeepTill)
	s.saveOverview(key, o, c)
}

func (s *Service) saveOverview(key pushKey, o *overview, c broker.Commit) {
	o.Part = s.sharded()
	text, err := json.Marshal(o)
	if err != nil {
		panic(err) // an overview is numbers and strings
	}
	s.cfg.Store.SetValue(key.app, overviewKey(key.id), text, timeOf(o.KeepTill), c)
}
