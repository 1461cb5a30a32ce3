package call

import (
	"context"
	"errors"
	"io"
	"net/http"
	"strconv"
	"sync"
	"time"

	"github.com/holdfast-mqtt/holdfast/cluster/shard"
)

// How an attempt can fail, so that another one is made.
const (
	notHere     = http.StatusMisdirectedRequest
	interrupted = http.StatusGone
)

// grace is how long running calls may delay the end of a Tenure, before and again after they are cancelled.
const grace = 200 * time.Millisecond

// Host takes the calls of one Tenure.
type Host struct {
	exchange *Exchange
	tenure   shard.Tenure
	methods  Methods
	ctx      context.Context // of the Tenure; Stop ends it
	cancel   context.CancelFunc
	running  sync.WaitGroup
	idle     chan struct{} // closed when nothing runs after Stop
}

// Host offers ms, which must not change any more. The caller must call Stop, and then Wait.
func (x *Exchange) Host(t shard.Tenure, ms Methods) *Host {
	h := &Host{exchange: x, tenure: t, methods: ms, idle: make(chan struct{})}
	h.ctx, h.cancel = context.WithCancel(context.Background())
	x.mu.Lock()
	defer x.mu.Unlock()
	x.hosts[t.Shard] = h
	return h
}

// Stop leaves new calls to the next leader, and those that do not end within a moment.
func (h *Host) Stop() {
	h.exchange.mu.Lock()
	delete(h.exchange.hosts, h.tenure.Shard)
	h.exchange.mu.Unlock()
	go func() { // Wait waits for it
		h.running.Wait()
		close(h.idle)
	}()
	for range 2 {
		select {
		case <-h.idle:
		case <-time.After(grace):
		}
		h.cancel()
	}
}

// Wait blocks until no method runs.
func (h *Host) Wait() { <-h.idle }

// run makes an attempt on this node.
func (x *Exchange) run(ctx context.Context, p *pending) (status int, answer []byte) {
	x.mu.Lock()
	h := x.hosts[p.shard]
	if h != nil {
		h.running.Add(1)
		defer h.running.Done()
	}
	x.mu.Unlock()
	if h == nil || !h.tenure.Holds() {
		return notHere, nil
	}
	f := h.methods[p.method]
	if f == nil {
		return http.StatusBadRequest, []byte("there is no such method: its leader may run an older release")
	}
	ctx, cancel := context.WithCancel(context.WithValue(ctx, attemptKey{}, p.Attempt))
	defer cancel()
	defer context.AfterFunc(h.ctx, cancel)()
	answer, err := f(ctx, p.question)
	switch {
	case err != nil:
		return http.StatusBadRequest, []byte(err.Error())
	case h.ctx.Err() != nil || ctx.Err() != nil || !h.tenure.Holds(): // the answer may be stale, or only say that it was cut short
		return interrupted, nil
	}
	return http.StatusOK, answer
}

// take answers another node.
func (x *Exchange) take(w http.ResponseWriter, r *http.Request) {
	n, err := strconv.Atoi(r.PathValue("shard"))
	ms, err2 := strconv.ParseUint(r.Header.Get("Elapsed"), 10, 32)
	question, err3 := io.ReadAll(http.MaxBytesReader(w, r.Body, maxBytes))
	if err := errors.Join(err, err2, err3); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	attempt := Attempt{Repeated: r.Header.Get("Repeated") != "", Elapsed: time.Duration(ms) * time.Millisecond}
	status, answer := x.run(r.Context(), &pending{Attempt: attempt, shard: n, method: r.PathValue("method"), question: question})
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_, _ = w.Write(answer) // an error: the caller has gone
}
