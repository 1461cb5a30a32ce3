package crash

import (
	"context"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync"
	"time"
)

const (
	// receiptDelay is the time between the answer to a push and the request for its receipt. A receipt that is
	// only in RAM would be found at once, so a crash must get its chance first.
	receiptDelay = 3 * time.Second
	// receiptWait is how long a receipt may take to say that all devices have acknowledged.
	receiptWait = 6 * time.Minute
	// mostReceipts is the number of unchecked receipts at which pushers wait.
	mostReceipts = 20_000
	// receiptSamples is the number of complete receipts that are asked for again at the end of a run.
	receiptSamples = 100
)

// receipts applies the rule receipt. It asks for the receipt of each push until that is complete. Its methods are
// safe for concurrent use.
type receipts struct {
	// static
	api    *api
	ledger *ledger
	disks  *disks

	mu       sync.Mutex
	queue    []expectedReceipt // sorted by due
	asking   int               // taken from queue, and not decided yet
	complete int
	samples  []expectedReceipt
	ending   bool
}

// expectedReceipt is a push that was answered with success.
type expectedReceipt struct {
	id        string
	key       key
	target    *pushTarget
	sent, due time.Time
	complete  bool // it has been so before
}

// receipt is the answer of GET /v1/messages/ID.
type receipt struct {
	Counts     *struct{ Acknowledged int }
	Recipients []deviceReceipt
}

type deviceReceipt struct{ Device, Status string }

func (rs *receipts) expect(r *pushRequest) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	rs.queue = append(rs.queue, expectedReceipt{id: r.id, key: r.key, target: r.target, sent: r.sent, due: time.Now().Add(receiptDelay)})
}

// waiting returns the number of receipts that are not known to be complete.
func (rs *receipts) waiting() int {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	return len(rs.queue) + rs.asking
}

// live asks for receipts until ctx ends. Several goroutines may run it.
func (rs *receipts) live(ctx context.Context) {
	for ctx.Err() == nil {
		e, ok := rs.take()
		if ok {
			ok = rs.ask(ctx, &e)
			rs.put(e, ok)
		}
		if !ok {
			pause(ctx, 20*ms, nil)
		}
	}
}

func (rs *receipts) take() (e expectedReceipt, ok bool) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	if len(rs.queue) == 0 || !rs.ending && time.Now().Before(rs.queue[0].due) {
		return e, false
	}
	e, rs.queue = rs.queue[0], rs.queue[1:]
	rs.asking++
	return e, true
}

func (rs *receipts) put(e expectedReceipt, decided bool) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	rs.asking--
	if !decided {
		e.due = time.Now().Add(receiptDelay)
		rs.queue = append(rs.queue, e)
	} else if !e.complete {
		e.complete = true
		if rs.complete++; len(rs.samples) < receiptSamples {
			rs.samples = append(rs.samples, e)
		} else if i := rand.IntN(rs.complete); i < receiptSamples {
			rs.samples[i] = e
		}
	}
}

// ask checks a receipt, and reports whether it is complete or has a fault.
func (rs *receipts) ask(ctx context.Context, e *expectedReceipt) (decided bool) {
	var r receipt
	node := rs.api.anyNode()
	status := rs.api.call(ctx, node, http.MethodGet, "/v1/messages/"+e.id, nil, &r)
	fault := func(what string) bool {
		rs.ledger.fault(ruleReceipt, &e.key, "the receipt %s of %s %s: n%d answers %d, %+v, %+v", e.id, e.key, what, node, status, r.Recipients, r.Counts)
		return true
	}
	switch {
	case status == http.StatusNotFound:
		return fault("is lost")
	case status != http.StatusOK:
		return false
	}
	arrived, acknowledged := 0, 0
	for _, device := range e.target.devices {
		has := rs.ledger.arrived(device, e.key)
		if has {
			arrived++
		}
		if e.target.counted {
			continue
		}
		i := slices.IndexFunc(r.Recipients, func(d deviceReceipt) bool { return d.Device == clientID(device) })
		if i < 0 {
			return fault("lacks " + clientID(device))
		}
		switch s := r.Recipients[i].Status; {
		case s == "acknowledged" && has:
			acknowledged++
		case s != "stored" && s != "sent":
			return fault("is not true of " + clientID(device))
		case has && rs.disks.fullSince(e.sent): // a full disk deletes the message, but stores no news of it
			acknowledged++
		}
	}
	switch {
	case e.target.counted && r.Counts != nil && r.Counts.Acknowledged > arrived:
		return fault("counts too many")
	case e.target.counted: // a crash may make counts too low
		return arrived == len(e.target.devices)
	case acknowledged == len(e.target.devices):
		return true
	case !e.complete && time.Since(e.sent) > receiptWait:
		return fault("stays incomplete")
	}
	return false
}

// finish asks for the samples again, and waits until all receipts are complete, or none has been for most. The
// pushers must have ended, and live must be running.
func (rs *receipts) finish(ctx context.Context, most time.Duration) {
	rs.mu.Lock()
	rs.queue, rs.ending = append(rs.queue, rs.samples...), true
	rs.mu.Unlock()
	for last, progress := 0, time.Now(); ctx.Err() == nil && time.Since(progress) < most; pause(ctx, 20*ms, nil) {
		n := rs.waiting()
		if n == 0 {
			return
		}
		if n != last {
			last, progress = n, time.Now()
		}
	}
	rs.ledger.fault(ruleReceipt, nil, "%d receipts are not complete at the end", rs.waiting())
	rs.mu.Lock()
	defer rs.mu.Unlock()
	for _, e := range rs.queue[:min(len(rs.queue), mostPerRule)] {
		rs.ledger.fault(ruleReceipt, &e.key, "the receipt %s of %s is not complete at the end", e.id, e.key)
	}
}
