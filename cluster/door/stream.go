package door

import "github.com/holdfast-mqtt/holdfast/cluster/door/mux"

// owner is the Owner of a mux.Stream: a relay or a carrier.
type owner interface {
	// receive handles a frame other than Open and Credit. An error ends the link.
	receive(mux.Event) error
	// resume says that send may take more now.
	resume()
	// lost says that the stream is closed, without a word from the other end.
	lost(error)
}

// stream is what both ends of a stream have. The link's loop owns it.
type stream struct {
	*mux.Stream
	link   *link
	queued bool // it is in link.queue
	called bool // it has left the queue, and may send before those that are still there
}

// send returns how many bytes of b it has sent. If those are not all, resume follows, unless the stream is
// closed first.
func (s *stream) send(b []byte) int {
	l := s.link
	if s.Closed() || s.queued {
		return 0
	}
	l.flushSoon()
	if l.full() || len(l.queue) > 0 && !s.called {
		s.queued, s.called = true, false
		l.queue = append(l.queue, s)
		return 0
	}
	return l.mux.Send(s.Stream, b)
}

// grant gives the other end credit for what it has sent.
func (s *stream) grant() {
	if s.Owes() {
		s.link.mux.Grant(s.Stream)
		s.link.flushSoon()
	}
}

func (s *stream) close(f mux.Farewell) {
	if !s.Closed() {
		s.link.mux.Close(s.Stream, f)
		s.link.flushSoon()
	}
}
