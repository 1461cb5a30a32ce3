package call

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"sync"
	"time"

	"github.com/holdfast-mqtt/holdfast/cluster/shard"
)

const (
	service   = "call"
	maxBytes  = 128 << 20 // of a question or an answer
	lookEvery = 50 * time.Millisecond
)

// Config configures an Exchange. All fields must be set.
type Config struct {
	Shards  int
	Network shard.Network
	Leader  func(n int) shard.Leader // must not block
	Log     *slog.Logger
}

// Exchange makes and takes the calls of a node. It is safe for concurrent use.
type Exchange struct {
	// static
	cfg       Config
	server    *http.Server
	transport *http.Transport
	closed    chan struct{}
	work      sync.WaitGroup

	mu    sync.Mutex
	hosts map[int]*Host
}

// Open begins to take calls. The caller must call Close.
func Open(c Config) *Exchange {
	x := &Exchange{cfg: c, closed: make(chan struct{}), hosts: make(map[int]*Host)}
	protocols := new(http.Protocols)
	protocols.SetUnencryptedHTTP2(true) // the Network encrypts
	h2 := &http.HTTP2Config{MaxConcurrentStreams: 4096, SendPingTimeout: Patience, PingTimeout: Patience}
	mux := http.NewServeMux()
	mux.HandleFunc("POST /{shard}/{method}", x.take)
	x.server = &http.Server{Handler: mux, Protocols: protocols, HTTP2: h2, ReadHeaderTimeout: Patience, ErrorLog: slog.NewLogLogger(c.Log.Handler(), slog.LevelDebug)}
	x.transport = &http.Transport{Protocols: protocols, HTTP2: h2, DialContext: x.dial, DisableCompression: true, IdleConnTimeout: time.Minute}
	ln := c.Network.Listen(service)
	x.work.Go(func() { _ = x.server.Serve(ln) }) // it ends with the Exchange or the Network
	return x
}

// Close ends the calls to and from other nodes. Call it once.
func (x *Exchange) Close() {
	close(x.closed)
	_ = x.server.Close()
	x.transport.CloseIdleConnections()
	x.work.Wait()
}

// Shards returns how many shards the cluster has.
func (x *Exchange) Shards() int { return x.cfg.Shards }

// Reachable returns how many of them have a leader that this node reaches.
func (x *Exchange) Reachable() (count int) {
	for n := range x.cfg.Shards {
		if x.cfg.Leader(n).Term != 0 {
			count++
		}
	}
	return count
}

var errNotDialled = errors.New("no connection")

func (x *Exchange) dial(ctx context.Context, _, address string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, Patience)
	defer cancel()
	c, err := x.cfg.Network.Dial(ctx, address, service)
	if err != nil {
		return nil, errors.Join(errNotDialled, err)
	}
	return c, nil
}

// pending is a call that has no answer yet.
type pending struct {
	Attempt
	shard    int
	method   string
	question []byte
	served   time.Time // when a leader last seemed to work on it; only for the caller
}

func (x *Exchange) call(ctx context.Context, n int, method string, question []byte) ([]byte, error) {
	start := time.Now()
	p := &pending{shard: n, method: method, question: question, served: start}
	for left := Patience; left > 0; p.Elapsed = time.Since(start) {
		status, answer := x.run(ctx, p)
		if p.served = time.Now(); status == notHere {
			status, answer = x.post(ctx, p)
		}
		switch status {
		case http.StatusOK:
			return answer, nil
		case interrupted:
			p.Repeated = true
		case notHere:
		default:
			return nil, fmt.Errorf("shard %d refuses the call %s: %.200s", n, method, answer)
		}
		select {
		case <-time.After(lookEvery):
			left -= time.Since(p.served)
		case <-x.closed:
			left = 0
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
	return nil, fmt.Errorf("shard %d: %w", n, ErrUnavailable)
}

// post makes one attempt at another node. It gives up when the shard has a later leader, or none for too long.
func (x *Exchange) post(ctx context.Context, p *pending) (status int, answer []byte) {
	leader, began := x.cfg.Leader(p.shard), p.served
	if leader.Term == 0 {
		return notHere, nil
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	done := make(chan struct{})
	go func() { // awaited below
		defer close(done)
		status, answer = x.roundTrip(ctx, leader.Address, p)
	}()
	for look, closed := time.Tick(lookEvery), x.closed; ; {
		select {
		case <-done:
			if status == notHere {
				p.served = began
			}
			return status, answer
		case <-closed:
			closed = nil
			cancel()
		case <-look:
			if term := x.cfg.Leader(p.shard).Term; term == leader.Term {
				p.served = time.Now()
			} else if term > leader.Term || time.Since(p.served) > Patience {
				cancel()
			}
		}
	}
}

func (x *Exchange) roundTrip(ctx context.Context, address string, p *pending) (status int, answer []byte) {
	target := url.URL{Scheme: "http", Host: address, Path: "/" + strconv.Itoa(p.shard) + "/" + p.method}
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, target.String(), bytes.NewReader(p.question))
	if err != nil {
		return http.StatusBadRequest, []byte(err.Error())
	}
	r.Header.Set("Elapsed", strconv.FormatInt(p.Elapsed.Milliseconds(), 10))
	if p.Repeated {
		r.Header.Set("Repeated", "true")
	}
	response, err := x.transport.RoundTrip(r)
	if errors.Is(err, errNotDialled) {
		return notHere, nil
	} else if err != nil {
		return interrupted, nil
	}
	defer response.Body.Close()
	if answer, err = io.ReadAll(io.LimitReader(response.Body, maxBytes)); err != nil {
		return interrupted, nil
	}
	return response.StatusCode, answer
}
