package door

import (
	"cmp"
	"context"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker/netloop"
	"github.com/holdfast-mqtt/holdfast/cluster/door/mux"
)

// pingsPerSilence is how many Pings are sent within Config.Silence.
const pingsPerSilence = 5

// dial connects to a home and serves the link. A while after its end, the loop may make the next one.
func (l *link) dial() {
	d := l.lane.door
	ctx, cancel := context.WithTimeout(d.ctx, d.cfg.Silence/2)
	c, err := d.cfg.Network.Dial(ctx, l.peer.Address, service)
	cancel()
	if err == nil {
		l.serve(c)
	} else {
		d.cfg.Logger.Debug("door_not_linked", "peer", l.peer.Name, "error", err)
	}
	select {
	case <-d.ctx.Done():
	case <-time.After(retryEvery / 2):
	}
	l.lane.loop.PostFunc(func() { delete(l.lane.links, l.peer) })
}

// serve moves bytes between c and the loop until either direction fails, or the Door is closed.
func (l *link) serve(c net.Conn) {
	d := l.lane.door
	if v, ok := c.(interface{ Version() int }); ok {
		l.version.Store(int32(v.Version()))
	}
	d.stats.links.Add(1)
	defer d.stats.links.Add(-1)
	ctx, fail := context.WithCancelCause(d.ctx)
	var both sync.WaitGroup
	both.Go(func() { fail(l.write(ctx, c)) })
	both.Go(func() {
		in := &inbox{link: l, fail: fail, emptied: make(chan struct{}, 1)}
		fail(l.read(ctx, c, in))
		in.put(nil, context.Cause(ctx))
	})
	<-ctx.Done()
	c.Close()
	both.Wait()
}

// inbox holds bytes on their way from the reader to the loop. The reader does not wait for each turn, since
// TLS gives it only one record at a time.
type inbox struct {
	// static
	link    *link
	fail    func(error) // closes the socket
	emptied chan struct{}

	// owned by the loop
	buf    []byte
	at     int   // buf[:at] has been handled
	more   bool  // buf[at:] may have whole frames
	broken error // why further input is dropped

	// guarded by mu
	mu     sync.Mutex
	fresh  []byte
	end    error // why nothing follows fresh
	posted bool
}

// put gives the loop a copy of b, or the end. It returns how many bytes wait.
func (in *inbox) put(b []byte, end error) int {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.fresh, in.end = append(in.fresh, b...), end
	if !in.posted {
		if in.posted = in.link.lane.loop.Post(in); !in.posted {
			in.fail(netloop.ErrShutdown)
		}
	}
	return len(in.fresh)
}

// Run implements netloop.Task.
func (in *inbox) Run(loop *netloop.Loop) {
	if !in.more {
		in.mu.Lock()
		in.buf = append(slices.Delete(in.buf, 0, in.at), in.fresh...)
		in.at, in.fresh = 0, in.fresh[:0]
		in.mu.Unlock()
		signal(in.emptied)
	}
	if in.broken == nil && len(in.buf) > 0 {
		var n int
		n, in.more, in.broken = in.link.receive(in.buf[in.at:])
		in.at += n
	}
	if in.broken != nil {
		in.at = len(in.buf)
		in.fail(in.broken)
	}
	in.mu.Lock()
	again, end := in.more || len(in.fresh) > 0, in.end
	in.posted = again
	in.mu.Unlock()
	if again {
		loop.Post(in)
	} else if end != nil {
		in.link.ended(cmp.Or(in.broken, end))
	}
}

func (l *link) read(ctx context.Context, c net.Conn, in *inbox) error {
	d, buf := l.lane.door, make([]byte, 64<<10)
	for {
		if err := c.SetReadDeadline(time.Now().Add(d.cfg.Silence)); err != nil {
			return err
		}
		n, err := c.Read(buf)
		d.stats.received.Add(uint64(n))
		if waiting := in.put(buf[:n], nil); err != nil {
			return err
		} else if waiting >= backlog {
			select {
			case <-in.emptied:
			case <-ctx.Done():
				return nil
			}
		}
	}
}

// signal wakes whoever waits for c, now or next.
func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// outbox holds frames on their way from the loop to the writer.
type outbox struct {
	filled chan struct{}
	unsent atomic.Int64 // bytes in frames, and those that are being written

	mu     sync.Mutex
	frames []byte
}

// put takes over b, which holds whole frames, and returns an empty buffer.
func (o *outbox) put(b []byte) []byte {
	if len(b) == 0 {
		return b
	}
	o.unsent.Add(int64(len(b)))
	o.mu.Lock()
	if len(o.frames) == 0 {
		o.frames, b = b, o.frames
	} else {
		o.frames = append(o.frames, b...)
	}
	o.mu.Unlock()
	signal(o.filled)
	return b[:0]
}

// take returns all frames, in exchange for a buffer that is no longer needed.
func (o *outbox) take(spare []byte) (b []byte) {
	if cap(spare) > 2*backlog {
		spare = nil
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	b, o.frames = o.frames, spare[:0]
	return b
}

func (l *link) write(ctx context.Context, c net.Conn) error {
	d := l.lane.door
	ping := time.NewTicker(d.cfg.Silence / pingsPerSilence)
	defer ping.Stop()
	l.out.put([]byte(mux.PingFrame)) // a door opens no stream until it has heard the home
	var b []byte
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-ping.C:
			l.out.put([]byte(mux.PingFrame))
		case <-l.out.filled:
		}
		b = l.out.take(b)
		for part := range slices.Chunk(b, backlog) {
			if err := c.SetWriteDeadline(time.Now().Add(d.cfg.Silence)); err != nil {
				return err
			}
			if _, err := c.Write(part); err != nil {
				return err
			}
			n := int64(len(part))
			d.stats.sent.Add(uint64(n))
			if l.out.unsent.Add(-n)+n >= backlog {
				l.lane.loop.PostFunc(l.flushSoon)
			}
		}
	}
}
