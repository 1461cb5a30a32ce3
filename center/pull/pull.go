// Package pull lets programs get messages with requests, as devices get them over a connection.
//
// Each request connects a Session, reads what waits for it, and leaves. The next request says how
// far the program has got: everything up to there is acknowledged, and the rest comes again. So a
// program that dies in between misses nothing.
package pull

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/broker/topic"
)

// Protocol is the protocol of these clients for hooks and in lists of clients.
const Protocol = "http"

// Expiry is how long a Session outlives the latest request.
const Expiry = 7 * 24 * time.Hour

// storeTimeout is how long a request waits for messages that the Store has yet to read.
const storeTimeout = 10 * time.Second

// Errors of Fetch.
var (
	// ErrOccupied means that the Client Identifier belongs to a device. Its messages are not for others.
	ErrOccupied = errors.New("the Client Identifier belongs to a device")
	// ErrReplaced means that a later request for the same Client Identifier has come.
	ErrReplaced = errors.New("a later request for the same client gets the messages")
	// ErrAhead means that Request.After is larger than all numbers so far.
	ErrAhead = errors.New("no message has had this number yet")
)

// Request says whose messages are wanted, and which.
type Request struct {
	App, ClientID string // not empty
	// After acknowledges the messages up to this number. 0 acknowledges none.
	After broker.Seq
	// Limit is the largest number of messages in the answer. With 0, Fetch waits for none.
	Limit int
	// Wait is how long to wait if there is no message. 0 means not at all.
	Wait time.Duration
	// Topics are Topic Filters that the Session subscribes to, unless it already has. They must be
	// valid.
	Topics []string
	// Leave are Topic Filters whose subscriptions end.
	Leave []string
	// Owner keeps others away from the Session: only requests with the same Owner get its messages. Empty
	// means [Protocol].
	Owner string
	// Internal is as in broker.Connect.
	Internal bool
}

// Reader fetches messages from a broker. Its methods are safe for concurrent use.
type Reader struct {
	broker *broker.Broker

	mu sync.Mutex // held while the broker is called, which never blocks
	sc *broker.Scratch
}

// New returns a Reader for the clients of b.
func New(b *broker.Broker) *Reader { return &Reader{broker: b, sc: b.NewScratch(nil)} }

// call calls f with the Reader's Scratch.
func (r *Reader) call(f func(*broker.Scratch)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	f(r.sc)
}

// Fetch returns the next messages for a client, and whether more are waiting. It blocks until there
// is one, but not longer than q.Wait, and not after ctx has ended. To have waited in vain is no error.
func (r *Reader) Fetch(ctx context.Context, q *Request) (messages []Message, more bool, err error) {
	c, l, err := r.connect(ctx, q)
	if err != nil {
		return nil, false, err
	}
	defer r.leave(c)
	if uint64(q.After) > c.Seq {
		return nil, false, ErrAhead
	}
	st := r.begin(c, l, q)
	r.await(ctx, c, l, q, &st)
	if err := l.reason(); err != nil {
		return nil, false, err
	}
	messages, refused := l.close()
	return messages, refused || st != broker.AllRead, nil
}

// await reads until the answer is complete, as far as that is possible in time. st is the result of the
// latest Read.
func (r *Reader) await(ctx context.Context, c broker.Connected, l *link, q *Request, st *broker.ReadState) {
	wait, store := time.NewTimer(q.Wait), time.NewTimer(storeTimeout)
	defer wait.Stop()
	defer store.Stop()
	for n := l.len(); n < q.Limit && (n == 0 || *st == broker.ReadLater); n = l.len() {
		late := wait.C
		if *st == broker.ReadLater { // the Store may have messages, so q.Wait does not matter
			late = store.C
		}
		select {
		case <-l.changed:
			r.call(func(sc *broker.Scratch) { *st = c.Session.Read(sc, c.Epoch, broker.Onward) })
		case <-l.ended:
			return
		case <-late:
			return
		case <-ctx.Done():
			return
		}
	}
}

// leave ends a connection. What it has not acknowledged comes again.
func (r *Reader) leave(c broker.Connected) {
	r.call(func(sc *broker.Scratch) { c.Session.Detach(sc, c.Epoch, broker.Leave{Graceful: true}) })
}

// connect connects a link to the Session.
func (r *Reader) connect(ctx context.Context, q *Request) (broker.Connected, *link, error) {
	l := &link{limit: q.Limit, changed: make(chan struct{}, 1), ended: make(chan struct{})}
	request := &broker.Connect{
		App: r.broker.App(q.App), ClientID: q.ClientID, Expiry: uint32(Expiry / time.Second),
		Link: l, Pulls: true, Mark: cmp.Or(q.Owner, Protocol), Protocol: Protocol, Internal: q.Internal,
		Subscriptions: subscriptions(q.Topics, topic.NewOptions(1, false, false, 0)),
	}
	c, err := r.open(ctx, request)
	return c, l, err
}

// subscriptions returns subscriptions to Topic Filters.
func subscriptions(filters []string, options topic.Options) (list []broker.Subscribe) {
	for _, filter := range filters {
		list = append(list, broker.Subscribe{TopicFilter: filter, Options: options})
	}
	return list
}

// open connects a client.
func (r *Reader) open(ctx context.Context, request *broker.Connect) (broker.Connected, error) {
	connected := make(chan broker.Connected, 1)
	r.call(func(sc *broker.Scratch) {
		r.broker.Connect(sc, request, func(c broker.Connected) { connected <- c })
	})
	select {
	case c := <-connected:
		return c, errorOf(c.Err)
	case <-ctx.Done():
		go func() { // the Store has yet to answer, which it always does
			if c := <-connected; c.Err == nil {
				r.leave(c)
			}
		}()
		return broker.Connected{}, context.Cause(ctx)
	}
}

// errorOf returns the error of this package for one of the broker, or that one if there is none.
func errorOf(err error) error {
	switch {
	case errors.Is(err, broker.ErrTakenOver):
		return ErrReplaced
	case errors.Is(err, broker.ErrOccupied):
		return ErrOccupied
	}
	return err
}

// begin acknowledges what the program has, and reads what comes after it.
func (r *Reader) begin(c broker.Connected, l *link, q *Request) (st broker.ReadState) {
	r.call(func(sc *broker.Scratch) {
		c.Session.Start(sc, c.Epoch) // the link is still closed, or it would get again what is acknowledged next
		if q.After > 0 {
			c.Session.AcknowledgeThrough(sc, c.Epoch, q.After)
		}
		if len(q.Leave) > 0 {
			_, _, _ = c.Session.Unsubscribe(sc, c.Epoch, q.Leave, nil) // it fails only if another connection has the Session
		}
		l.open()
		st = c.Session.Read(sc, c.Epoch, q.After)
	})
	return st
}
