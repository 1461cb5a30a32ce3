package push

import (
	"cmp"
	"context"
	"encoding/json"
	"hash/fnv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker"
)

// repeatable is how long an idempotency key is remembered.
const repeatable = 24 * time.Hour

// claims holds the idempotency keys of requests that are being carried out. The zero value is empty.
type claims struct {
	mu   sync.Mutex
	open map[pushKey]*claim // by App and key
	sent map[string]*claim  // by ID of the message, if mailboxes are to get it
}

// claim is a request that is being carried out under an idempotency key.
type claim struct {
	key     pushKey       // App and key
	print   uint64        // of the request
	over    chan struct{} // closed when outcome is set
	outcome Outcome
	earlier asked // what the Store has under the key

	id      string      // of the message; empty before there is one
	left    int         // mailboxes that have yet to get the message; guarded by the mutex of claims
	settled atomic.Bool // the key is being stored, or will not be
	written written     // gets the result if the key is being stored
}

// storedClaim is a request that has been carried out, and its answer.
type storedClaim struct {
	ID          string    `json:"id"`
	Print       uint64    `json:"print"`
	Status      Status    `json:"status,omitempty"` // empty means Stored
	Subscribers *bool     `json:"subscribers,omitempty"`
	Refused     []Receipt `json:"refused,omitempty"` // the first maxReceipts
}

// remember keeps what a repetition is to be told. Whether devices have acknowledged depends on how long a request waits.
func (c *storedClaim) remember(a *Answer) {
	if a.Status != Stored && a.Status != Acknowledged {
		c.Status = a.Status
	}
	c.Subscribers, c.Refused = a.Subscribers, a.Refused[:min(len(a.Refused), maxReceipts)]
}

// answer returns the answer to a repetition.
func (c *storedClaim) answer() *Answer {
	return &Answer{ID: c.ID, Status: cmp.Or(c.Status, Stored), Repeated: true, Subscribers: c.Subscribers, Refused: c.Refused}
}

func claimKey(key string) string { return "i/" + key }

// claim takes the idempotency key of a request, and asks the Store about it. If another request has the
// key, sg gets the claim whose answer it is to wait for. It does not block.
func (s *Service) claim(sg *sending, r *Request) {
	mine := &claim{key: pushKey{sg.app, sg.key}, print: print(r), over: make(chan struct{}), written: make(written, 1)}
	first := s.claims.begin(mine)
	if first != mine {
		if first.print != mine.print {
			sg.outcome.Fault = conflict()
		} else {
			sg.first = first
		}
		return
	}
	sg.claim, mine.earlier = mine, s.ask(sg.app, claimKey(sg.key))
}

// isNew reports whether sg has the claim, and its key was not used before. If it was, sg gets the answer
// of that time. It blocks.
func (s *Service) isNew(ctx context.Context, sg *sending) bool {
	mine := sg.claim
	if mine == nil {
		return false
	}
	text, f := mine.earlier.wait(ctx)
	if f != nil {
		sg.outcome.Fault = f
		return false
	}
	var old storedClaim
	if text == nil || json.Unmarshal(text, &old) != nil {
		sg.outcome.Fault = sg.overdue
		return sg.overdue == nil
	}
	if old.Print != mine.print {
		sg.outcome.Fault = conflict()
		return false
	}
	sg.outcome.Answer = old.answer()
	return false
}

func conflict() *Fault {
	return fault(Conflict, "idempotency_key", "it was used for a different request within the last 24 hours")
}

// saveClaim stores the key with the answer, unless that was done before. It does not block.
//
// The key must not be on disk before the message: after a crash in between, a repetition would send
// nothing, and the message would be lost. So it is stored together with the message's entry in the last
// mailbox, or with a push for later. At QoS 0, for a topic, and if a mailbox refuses the message, there
// is no such moment. Then it is stored afterwards, and a crash in between makes a repetition send the
// message again.
func (s *Service) saveClaim(c *claim, a *Answer) {
	if c.settled.Swap(true) {
		return
	}
	stored := storedClaim{ID: c.id, Print: c.print}
	stored.remember(a)
	s.cfg.Store.SetValue(c.key.app, claimKey(c.key.id), encode(&stored), s.cfg.Now().Add(repeatable), c.written)
}

// entered stores the idempotency key of a message that the last of its mailboxes has just got.
func (s *Service) entered(id string) {
	if c := s.claims.enter(id); c != nil {
		s.saveClaim(c, &Answer{Status: Stored})
	}
}

// endClaim waits until the key is on disk, if a message was sent, and lets those go on who wait for the
// answer of sg.
func (s *Service) endClaim(sg *sending) {
	c, a := sg.claim, sg.outcome.Answer
	sent := a != nil && !a.Repeated
	if sent {
		s.saveClaim(c, a)
	}
	if c.settled.Swap(true) {
		var err error // then there is no key, and a repetition sends the message again
		select {
		case err = <-c.written:
		case <-s.ended:
		}
		if !sent && err == nil { // the Store has refused the message after all
			s.cfg.Store.SetValue(c.key.app, claimKey(c.key.id), nil, time.Time{}, nil)
		}
	}
	s.dropClaim(sg)
}

// dropClaim lets the key be used again. It does nothing for a request without one.
func (s *Service) dropClaim(sg *sending) {
	if sg.claim == nil {
		return
	}
	sg.claim.outcome = *sg.outcome
	s.claims.end(sg.claim)
	close(sg.claim.over)
	sg.claim = nil
}

// copyAnswer waits for the request that sg repeats, and takes over its outcome.
func (s *Service) copyAnswer(ctx context.Context, sg *sending) {
	select {
	case <-sg.first.over:
		*sg.outcome = sg.first.outcome
		if a := sg.outcome.Answer; a != nil {
			again := *a
			again.Repeated = true
			sg.outcome.Answer = &again
		}
	case <-ctx.Done():
		sg.outcome.Fault = fault(Failed, "", "an earlier request with this idempotency key has not ended: %v", context.Cause(ctx))
	}
}

// begin returns the claim that holds the key: mine, or an older one.
func (c *claims) begin(mine *claim) *claim {
	c.mu.Lock()
	defer c.mu.Unlock()
	if first := c.open[mine.key]; first != nil {
		return first
	}
	if c.open == nil {
		c.open, c.sent = make(map[pushKey]*claim), make(map[string]*claim)
	}
	c.open[mine.key] = mine
	return mine
}

// follow makes enter return the claim when that many mailboxes have its message.
func (c *claims) follow(of *claim, mailboxes int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	of.left = mailboxes
	c.sent[of.id] = of
}

// enter notes that one more mailbox has a message. If it is the last one, enter returns the claim.
func (c *claims) enter(id string) *claim {
	c.mu.Lock()
	defer c.mu.Unlock()
	of := c.sent[id]
	if of == nil {
		return nil
	}
	if of.left--; of.left > 0 {
		return nil
	}
	delete(c.sent, id)
	return of
}

func (c *claims) end(of *claim) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.open, of.key)
	delete(c.sent, of.id)
}

// print identifies a request, so that an idempotency key is not used for two different ones.
func print(r *Request) uint64 {
	h := fnv.New64a()
	_ = json.NewEncoder(h).Encode(r) // a hash takes everything
	return h.Sum64()
}

var _ broker.Commit = (*barrier)(nil)
