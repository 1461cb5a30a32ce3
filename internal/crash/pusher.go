package crash

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"time"
)

// api is the HTTP API of all nodes. It is safe for concurrent use.
type api struct {
	addresses []string
	http      *http.Client
}

func newAPI(addresses []string) *api {
	// The time-out is shorter than some faults, so a request can still run while it is repeated.
	return &api{addresses, &http.Client{Timeout: 12 * time.Second, Transport: &http.Transport{MaxIdleConnsPerHost: 8}}} // never through a proxy
}

// anyNode returns a node as it is numbered in events.
func (a *api) anyNode() uint8 { return uint8(1 + rand.IntN(len(a.addresses))) }

// call makes a request and decodes the answer. It returns the status, or 0 if no whole answer came.
func (a *api) call(ctx context.Context, node uint8, method, path string, body []byte, answer any) int {
	request, err := http.NewRequestWithContext(ctx, method, "http://"+a.addresses[node-1]+path, bytes.NewReader(body))
	if err != nil {
		return 0
	}
	response, err := a.http.Do(request)
	if err != nil {
		return 0
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode == http.StatusOK && json.Unmarshal(text, answer) != nil {
		return 0
	}
	return response.StatusCode
}

// pushTarget is where pushes go. Its recipients must be known to the ledger.
type pushTarget struct {
	topic   int    // index in the ledger
	to      string // the field of the request, in JSON
	devices []int  // the clients that get it
	counted bool   // its receipts have counts in place of devices
}

// pushRequest is one push of a batch.
type pushRequest struct {
	To      json.RawMessage `json:"to"`
	Payload []byte          `json:"payload_base64"`
	QoS     int             `json:"qos"`
	Key     string          `json:"idempotency_key,omitempty"`

	key    key
	target *pushTarget
	sent   time.Time // for the first time
	id     string    // from the first answer with success
}

// pushAnswer is what the API says about one push.
type pushAnswer struct {
	ID      string
	Refused []struct{ Device string }
	Error   struct{ HTTP int }
}

// pusher is a product that sends one request after the other, each to any node. It is owned by the goroutine that
// runs live.
type pusher struct {
	// static
	index    int  // as a publisher
	batch    int  // the most pushes in a request; with 1 it does not use the path for batches
	repeats  bool // it has idempotency keys, and repeats a request until all its pushes are taken
	pause    span
	targets  []pushTarget
	api      *api
	ledger   *ledger
	receipts *receipts
	rng      *rand.Rand

	numbers map[int]uint32 // by topic: number of the next message
}

// live pushes until ctx ends.
func (p *pusher) live(ctx context.Context) {
	for ; ctx.Err() == nil; pause(ctx, p.pause.choose(p.rng), nil) {
		if p.receipts.waiting() >= mostReceipts {
			continue
		}
		batch := p.newBatch()
		for again := false; !p.send(ctx, batch, again) && ctx.Err() == nil; again = true {
			pause(ctx, 100*ms, nil)
		}
	}
}

func (p *pusher) newBatch() []pushRequest {
	batch := make([]pushRequest, 1+p.rng.IntN(p.batch))
	for i := range batch {
		t := &p.targets[p.rng.IntN(len(p.targets))]
		k := key{uint16(p.index), uint16(t.topic), p.numbers[t.topic]}
		p.numbers[t.topic]++
		batch[i] = pushRequest{To: json.RawMessage(t.to), Payload: k.payload(), QoS: int(p.ledger.topics[t.topic].qos), key: k, target: t, sent: time.Now()}
		if p.repeats {
			batch[i].Key = k.String()
		}
	}
	return batch
}

// send makes one request, and reports whether the pusher is done with the batch.
func (p *pusher) send(ctx context.Context, batch []pushRequest, again bool) (done bool) {
	node := p.api.anyNode()
	note := func(r *pushRequest, k kind) {
		p.ledger.note(r.key, event{kind: k, client: uint16(p.index), node: node, dup: again && k == sent})
	}
	for i := range batch {
		note(&batch[i], sent)
	}
	done = true
	for i, a := range p.post(ctx, node, batch) {
		switch r := &batch[i]; {
		case a.Error.HTTP >= 400 && a.Error.HTTP < 500 && a.Error.HTTP != http.StatusTooManyRequests:
			p.ledger.fault(ruleProtocol, &r.key, "the push %s got the status %d from n%d", r.key, a.Error.HTTP, node)
		case r.id != "":
			if a.ID != "" && a.ID != r.id {
				p.ledger.fault(ruleReceipt, &r.key, "the push %s got the ID %s, and with the same idempotency key %s", r.key, r.id, a.ID)
			}
		case a.ID == "" && p.repeats:
			done = false
		case a.ID == "" || len(a.Refused) > 0:
			r.id = a.ID
			note(r, refused)
		default:
			r.id = a.ID
			note(r, acked)
			p.receipts.expect(r)
		}
	}
	return done
}

// post returns an answer for each push. An empty one means that the outcome is not known.
func (p *pusher) post(ctx context.Context, node uint8, batch []pushRequest) []pushAnswer {
	answers := make([]pushAnswer, len(batch))
	path, request, answer := "/v1/push/batch", any(batch), any(&answers)
	if p.batch == 1 {
		path, request, answer = "/v1/push", &batch[0], &answers[0]
	}
	body, err := json.Marshal(request)
	if err != nil {
		panic(fmt.Sprintf("a pushTarget has no JSON: %v", err))
	}
	status := p.api.call(ctx, node, http.MethodPost, path, body, answer)
	if len(answers) != len(batch) {
		p.ledger.fault(ruleProtocol, nil, "n%d gave %d answers to a batch of %d pushes", node, len(answers), len(batch))
	} else if status == http.StatusOK {
		return answers
	}
	answers = make([]pushAnswer, len(batch))
	for i := range answers {
		answers[i].Error.HTTP = status
	}
	return answers
}
