package door

import (
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker/netloop"
	"github.com/holdfast-mqtt/holdfast/cluster/door/mux"
	"github.com/holdfast-mqtt/holdfast/cluster/shard"
)

const (
	// backlog is how many bytes may wait for a link's socket before streams must queue to send Data.
	backlog = 256 << 10
	// maxBacklog is how many may wait at all. Other frames than Data cannot queue, so a peer that causes
	// them faster than it reads loses its link.
	maxBacklog = 64 << 20
)

var errBacklog = errors.New("the other node does not read fast enough")

// link is one end of a connection between a door and a home. This file has what its loop does, and
// socket.go what its two goroutines do.
type link struct {
	// static
	lane *lane
	peer shard.Node // without an Address at the home
	out  *outbox

	version atomic.Int32 // of the connection; set before anything is received

	// owned by the loop
	mux    *mux.Mux
	queue  []*stream // those that wait until the link is no longer full, in order
	up     bool      // the other end has been heard, and the link has not ended
	posted bool      // Run is
}

func newLink(ln *lane, peer shard.Node, door bool) *link {
	return &link{lane: ln, peer: peer, mux: mux.New(door), out: &outbox{filled: make(chan struct{}, 1)}}
}

func (l *link) full() bool { return len(l.mux.Out)+int(l.out.unsent.Load()) >= backlog }

// flushSoon sends the frames of this turn together.
func (l *link) flushSoon() {
	if !l.posted {
		l.posted = true
		l.lane.loop.Post(l)
	}
}

// Run implements netloop.Task. It lets queued streams send, and gives all frames to the writer.
func (l *link) Run(*netloop.Loop) {
	for i := 0; i < perTurn && len(l.queue) > 0 && !l.full(); i++ {
		s := l.queue[0]
		l.queue[0], l.queue = nil, l.queue[1:]
		s.queued, s.called = false, true
		if !s.Closed() {
			s.Owner.(owner).resume()
		}
	}
	l.posted = false
	l.mux.Out = l.out.put(l.mux.Out)
	if len(l.queue) == 0 {
		l.queue = nil
	} else if !l.full() { // otherwise the writer calls
		l.flushSoon()
	}
}

// receive handles complete frames in b, for about one connection's share of a turn. It returns their size,
// and whether it has left some.
func (l *link) receive(b []byte) (consumed int, more bool, err error) {
	if !l.up {
		l.up = true
		l.lane.review()
	}
	if l.out.unsent.Load() > maxBacklog {
		return 0, false, errBacklog
	}
	began := time.Now()
	for frames := 1; ; frames++ {
		e, n, err := l.mux.Receive(b[consumed:])
		if err == nil {
			err = l.handle(e)
		}
		if err != nil || n == 0 {
			return consumed, false, err
		}
		consumed += n
		if frames%16 == 0 && time.Since(began) > netloop.MaxTurn {
			return consumed, true, nil
		}
	}
}

func (l *link) handle(e mux.Event) error {
	switch e.Kind {
	case mux.Ping:
	case mux.Open:
		return l.welcome(e.Stream, e.Greeting)
	case mux.Credit:
		e.Stream.Owner.(owner).resume()
	default:
		return e.Stream.Owner.(owner).receive(e)
	}
	return nil
}

// ended closes all streams of a link whose socket is closed.
func (l *link) ended(cause error) {
	var owners []owner
	for s := range l.mux.Streams() {
		l.mux.Close(s, mux.Farewell{})
		owners = append(owners, s.Owner.(owner))
	}
	l.up, l.queue, l.mux.Out = false, nil, nil
	if d := l.lane.door; !d.draining.Load() && (len(owners) > 0 || errors.Is(cause, mux.ErrProtocol)) {
		d.stats.linksLost.Add(1)
		d.cfg.Logger.Warn("door_link_lost", "peer", l.peer.Name, "connections", len(owners), "error", cause)
	}
	// Not wrapped, or an error of the link's socket would count as one of each client's.
	err := fmt.Errorf("the link to node %s is lost: %s", l.peer.Name, cause.Error())
	inTurns(l.lane.loop, owners, func(o owner) { o.lost(err) }, func() {})
}
