package push

import (
	"encoding/json"
	"hash/maphash"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker"
)

// counted ends the ID that a message has in the broker if only numbers are kept of it.
const counted = '+'

// Track implements broker.Tracker. It does not block.
func (s *Service) Track(e broker.Tracked) {
	id := e.Message.ID
	if id[len(id)-1] == counted {
		s.counts.change(pushKey{e.App, id[:len(id)-1]}, func(n *Counts) { n.count(e.Event) })
		return
	}
	now := s.cfg.Now().UnixMilli()
	if !s.noteOnSheet(&e, now) {
		s.noteEvent(&e, now)
	}
	switch {
	case e.Event == broker.EventStored:
		s.entered(id)
	case e.Event != broker.EventSent || e.QoS == 0:
		s.waits.settle(id, e.Event != broker.EventDropped)
	}
}

// storedFact returns the fact of an EventStored.
func storedFact(e *broker.Tracked, now int64) fact {
	f := fact{At: now, Mailbox: uint64(e.Entry.Mailbox), Seq: e.Entry.Seq, Size: e.Entry.Size, Body: e.Entry.Body, QoS: byte(e.QoS)}
	if x := e.Message.Expires; !x.IsZero() {
		f.Expires = x.UnixMilli()
	}
	return f
}

// noteEvent stores an event, which happened at now, as a fact with a key of its own.
func (s *Service) noteEvent(e *broker.Tracked, now int64) {
	to := recipient{app: e.App, id: e.Message.ID, device: e.ClientID}
	switch e.Event {
	case broker.EventStored:
		s.note(to, stepStored, new(storedFact(e, now)), nil)
	case broker.EventSent:
		if e.QoS == 0 || !s.sent.put(to, now) {
			s.saveSent(to, now)
		}
	case broker.EventAcknowledged:
		s.note(to, stepEnded, &fact{At: now, End: Acknowledged, Sent: s.sent.take(to)}, nil)
	case broker.EventDropped:
		f := fact{At: now, End: Dropped, Reason: e.Reason.String(), Sent: s.sent.take(to)}
		switch e.Reason {
		case broker.DropExpired:
			f.End, f.Reason = Expired, ""
		case broker.DropCollapsed:
			f.End, f.Reason = Collapsed, ""
		case broker.DropWithdrawn:
			f.End, f.Reason = Withdrawn, ""
		}
		s.note(to, stepEnded, &f, nil)
	}
}

// recipient is one device that a message is for.
type recipient struct{ app, id, device string }

func (to recipient) key(s step) string {
	return "r/" + to.id + "/" + to.device + "\x00" + string(rune(s))
}

// note stores a fact. It does not block.
func (s *Service) note(to recipient, at step, f *fact, c broker.Commit) {
	text, err := json.Marshal(f)
	if err != nil {
		panic(err) // a fact is numbers and strings
	}
	until := s.cfg.Now().Add(s.cfg.Keep)
	s.tally.add(to.app, periodOf(to.id), 1, until.UnixMilli())
	s.cfg.Store.SetValue(to.app, to.key(at), text, until, c)
}

// saveSent stores when a message was sent that is not acknowledged yet.
func (s *Service) saveSent(to recipient, at int64) { s.note(to, stepSent, &fact{At: at}, nil) }

// sentAt returns when a message was sent, if that is only known in RAM. Otherwise it returns 0.
func (s *Service) sentAt(to recipient) int64 { return earliest(s.sheets.sent(to.id), s.sent.get(to)) }

// flushSent stores the times in RAM that are before the given one.
func (s *Service) flushSent(before time.Time) {
	s.sheets.flush(before.UnixMilli(), s.saveSent)
	s.sent.flush(before.UnixMilli(), s.saveSent)
}

// Most devices acknowledge at once. So the time at which a message was sent is kept in RAM, and
// stored with the acknowledgement, or after sentDelay.
const (
	sentDelay  = 5 * time.Second
	sentShards = 64
	sentMost   = 4096 // in each shard
)

// sentTimes says when messages were sent that are not acknowledged yet.
type sentTimes struct {
	shards [sentShards]struct {
		sync.Mutex
		at map[recipient]int64 // ms since 1970
	}
}

var seed = maphash.MakeSeed()

// put remembers the first time. It returns false if there is no room.
func (t *sentTimes) put(to recipient, now int64) bool {
	sh := &t.shards[maphash.Comparable(seed, to)%sentShards]
	sh.Lock()
	defer sh.Unlock()
	if _, again := sh.at[to]; again {
		return true
	}
	if len(sh.at) >= sentMost {
		return false
	}
	if sh.at == nil {
		sh.at = make(map[recipient]int64)
	}
	sh.at[to] = now
	return true
}

// take returns the time, and forgets it. It returns 0 if there is none.
func (t *sentTimes) take(to recipient) int64 {
	sh := &t.shards[maphash.Comparable(seed, to)%sentShards]
	sh.Lock()
	defer sh.Unlock()
	at := sh.at[to]
	delete(sh.at, to)
	return at
}

// get returns the time, or 0 if there is none.
func (t *sentTimes) get(to recipient) int64 {
	sh := &t.shards[maphash.Comparable(seed, to)%sentShards]
	sh.Lock()
	defer sh.Unlock()
	return sh.at[to]
}

// flush passes all times before the given one to save, and forgets them.
func (t *sentTimes) flush(before int64, save func(to recipient, at int64)) {
	for i := range t.shards {
		sh := &t.shards[i]
		sh.Lock()
		var old []recipient
		for to, at := range sh.at {
			if at < before {
				old = append(old, to)
			}
		}
		for _, to := range old {
			save(to, sh.at[to])
			delete(sh.at, to)
		}
		sh.Unlock()
	}
}

// waits are the callers who wait for messages to end. The zero value has none.
type waits struct {
	some atomic.Bool // open is not empty
	mu   sync.Mutex
	open map[string]*wait
}

// wait is one message that a caller waits for.
type wait struct {
	left   int           // devices for which the message has not ended; guarded by the mutex of waits
	failed bool          // it does not reach one of them; may be read when over is closed
	over   chan struct{} // closed when left is 0
}

// begin makes settle count for the message. The caller must call end.
func (ws *waits) begin(id string, devices int) *wait {
	w := &wait{left: devices, over: make(chan struct{})}
	ws.mu.Lock()
	defer ws.mu.Unlock()
	if ws.open == nil {
		ws.open = make(map[string]*wait)
	}
	ws.open[id] = w
	ws.some.Store(true)
	return w
}

func (ws *waits) end(id string) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	delete(ws.open, id)
	ws.some.Store(len(ws.open) > 0)
}

// settle says that the message has ended for one device, and whether it has got there.
func (ws *waits) settle(id string, arrived bool) {
	if !ws.some.Load() {
		return
	}
	ws.mu.Lock()
	defer ws.mu.Unlock()
	if w := ws.open[id]; w != nil {
		w.failed = w.failed || !arrived
		if w.left--; w.left == 0 {
			close(w.over)
		}
	}
}
