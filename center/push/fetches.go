package push

import (
	"context"
	"sync"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/broker/fifo"
)

// fetch is the request of a client for a body.
type fetch struct {
	fetcher
	key     string
	request *broker.Message
	done    broker.Completion
}

// fetcher is a client that asks for bodies.
type fetcher struct {
	app      *broker.App
	clientID string
}

// Bounds of fetches. Requests beyond them are refused.
const (
	maxFetchBytes = 16 << 20 // of all requests that wait: some 100,000
	maxFetchShare = 64 << 10 // of those of one client
	fetchWorkers  = 16       // each has one body in memory
)

// fetches holds the requests that wait for an answer. The zero value is empty.
type fetches struct {
	mu       sync.Mutex
	closed   bool
	next     fifo.Queue[*fetch]
	bytes    int
	byClient map[fetcher]int // bytes
	workers  int
}

var _ broker.Fetcher = (*Service)(nil)

// Fetch implements broker.Fetcher.
func (s *Service) Fetch(a *broker.App, clientID, key string, request *broker.Message, done broker.Completion) {
	if !s.fetches.add(&fetch{fetcher{a, clientID}, key, request, done}, func() { s.work.Go(s.runFetches) }) {
		done.Published(broker.QuotaExceeded)
	}
}

// runFetches answers requests until none waits.
func (s *Service) runFetches() {
	for q := s.fetches.take(); q != nil; q = s.fetches.take() {
		if s.isClosed() {
			q.done.Published(broker.StoreFailed)
		} else {
			s.answerFetch(context.Background(), q)
		}
	}
}

// add queues a request, unless there are too many. It calls hire if there may be one more worker.
func (fs *fetches) add(q *fetch, hire func()) bool {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	size := q.request.Size()
	if fs.closed || fs.bytes+size > maxFetchBytes || fs.byClient[q.fetcher]+size > maxFetchShare {
		return false
	}
	if fs.byClient == nil {
		fs.byClient = make(map[fetcher]int)
	}
	fs.next.Push(q)
	fs.bytes += size
	fs.byClient[q.fetcher] += size
	if fs.workers < fetchWorkers {
		fs.workers++
		hire()
	}
	return true
}

// take returns the next request. If it returns nil, the worker must end.
func (fs *fetches) take() *fetch {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	if fs.next.Len() == 0 {
		fs.workers--
		return nil
	}
	q := fs.next.Pop()
	size := q.request.Size()
	fs.bytes -= size
	if fs.byClient[q.fetcher] -= size; fs.byClient[q.fetcher] == 0 {
		delete(fs.byClient, q.fetcher)
	}
	return q
}

// close makes add refuse everything.
func (fs *fetches) close() {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	fs.closed = true
}
