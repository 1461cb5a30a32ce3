package crash

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker/mqtt/packet"
)

// run is a load on a server, with everything that its clients see.
type run struct {
	// static
	seed    uint64
	server  *server
	ledger  *ledger
	board   board
	conns   registry
	clients []*client
	rng     *rand.Rand // for the run itself; every client has its own

	stop context.CancelFunc
	wg   sync.WaitGroup
}

// newRun prepares a load. data is the value of the server's --data flag.
func newRun(binary, data string, seed uint64, topics []topic) (*run, error) {
	r := &run{seed: seed, ledger: newLedger(topics), rng: rand.New(rand.NewPCG(seed, 0))}
	var err error
	r.server, err = newServer(binary, data, r.rng.IntN)
	return r, err
}

// add adds a client. It must be called before begin.
func (r *run) add(c *client) *client {
	c.index = len(r.clients)
	c.id = clientID(c.index)
	c.ledger, c.board, c.conns, c.addresses = r.ledger, &r.board, &r.conns, []string{r.server.address()}
	c.rng = rand.New(rand.NewPCG(r.seed, uint64(c.index)+1))
	c.session, c.numbers = newSession(), make(map[int]uint32)
	if c.version == 0 {
		c.version = packet.V311
	}
	r.clients = append(r.clients, c)
	return c
}

func clientID(index int) string { return fmt.Sprintf("crash-%d", index) }

// begin starts the server and the clients. The clients run until finish.
func (r *run) begin(ctx context.Context) error {
	ready, err := r.server.start()
	if err == nil {
		err = awaitReady(ready)
	}
	if err != nil {
		return err
	}
	r.live(ctx)
	return nil
}

// live starts the clients.
func (r *run) live(ctx context.Context) {
	ctx, r.stop = context.WithCancel(ctx)
	for _, c := range r.clients {
		r.wg.Go(func() { c.live(ctx) })
	}
}

// crash kills the server, calls between if it is not nil, and starts the server again. It returns
// the channel from start: the server may not be ready yet.
func (r *run) crash(between func() error) (<-chan error, error) {
	if err := r.server.kill(); err != nil {
		return nil, err
	}
	r.ledger.killed()
	if between != nil {
		if err := between(); err != nil {
			return nil, err
		}
	}
	return r.server.start()
}

// rounds kills the server n times at random moments, sometimes while it is still starting.
func (r *run) rounds(ctx context.Context, n int) error {
	var ready <-chan error
	for range n {
		after := span{20 * time.Millisecond, 1200 * time.Millisecond}
		early := false
		switch r.rng.IntN(20) {
		case 0, 1, 2: // in the middle of the start
			after, early = span{0, 150 * time.Millisecond}, true
		case 3, 4, 5, 6:
			after = span{0, 100 * time.Millisecond}
		case 7, 8, 9, 10, 11: // long enough to have acknowledgements on disk
			after = span{1500 * time.Millisecond, 3 * time.Second}
		}
		if !early && ready != nil {
			if err := awaitReady(ready); err != nil {
				return err
			}
		}
		pause(ctx, after.choose(r.rng), nil)
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		var err error
		if ready, err = r.crash(nil); err != nil {
			return err
		}
	}
	if ready == nil {
		return nil
	}
	return awaitReady(ready)
}

const (
	// quietFor is how long the run waits without any event before it gives up missing messages.
	quietFor = 10 * time.Second
	// settleFor is how long the run waits for messages that should not arrive.
	settleFor = time.Second
)

// drain stops the publishers and lets every client connect. It waits until all expected messages
// have arrived, or until nothing has happened for most.
func (r *run) drain(ctx context.Context, most time.Duration) {
	r.board.set(draining)
	_, last := r.ledger.now()
	quiet := time.Now()
	for time.Since(quiet) < most && ctx.Err() == nil {
		pause(ctx, 100*time.Millisecond, nil)
		_, now := r.ledger.now()
		if now != last {
			last, quiet = now, time.Now()
			continue
		}
		if r.ledger.missing() == 0 && time.Since(quiet) > settleFor {
			return
		}
	}
}

// await waits until holds returns true, which depends on what the clients do.
func (r *run) await(ctx context.Context, what string, holds func(*ledger) bool) error {
	for began := time.Now(); time.Since(began) < patience; pause(ctx, 20*time.Millisecond, nil) {
		r.ledger.mu.Lock()
		ok := holds(r.ledger)
		r.ledger.mu.Unlock()
		if ok {
			return nil
		}
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
	}
	return fmt.Errorf("%s: not within %v", what, patience)
}

// finish lets every client connect once more, to reveal messages that the server wrongly keeps.
// Then it ends the clients and the server.
func (r *run) finish(ctx context.Context) error {
	if ctx.Err() == nil {
		r.conns.breakAll()
		pause(ctx, settleFor, nil)
	}
	r.stop()
	r.wg.Wait()
	return r.server.kill()
}

// abort ends whatever still runs after a failure. It may be called after finish.
func (r *run) abort() {
	if r.stop != nil {
		r.stop()
		r.wg.Wait()
	}
	if r.server.exit != nil {
		_ = r.server.kill() // it may have ended already
	}
}

// summary returns the number of events of each kind.
func (r *run) summary() string {
	r.ledger.mu.Lock()
	defer r.ledger.mu.Unlock()
	counts, messages := r.ledger.counts, 0
	for _, s := range r.ledger.streams {
		messages += int(s.next)
	}
	_, longest := r.server.lastLines()
	return fmt.Sprintf("%d messages sent %d times, %d acknowledged, %d refused, %d given up; %d arrivals, %d repeats; "+
		"%d acknowledgements, %d known to be read; %d kills, longest start %v",
		messages, counts[sent], counts[acked], counts[refused], counts[abandoned], counts[received], counts[repeated],
		counts[ackSent], counts[ackSeen], len(r.ledger.kills), longest.Round(time.Millisecond))
}
