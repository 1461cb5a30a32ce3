package door

import (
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
	d.stats.links.Add(1)
	defer d.stats.links.Add(-1)
	ctx, fail := context.WithCancelCause(d.ctx)
	var both sync.WaitGroup
	both.Go(func() { fail(l.write(ctx, c)) })
	both.Go(func() {
		fail(l.read(c))
		l.lane.loop.PostFunc(func() { l.ended(context.Cause(ctx)) })
	})
	<-ctx.Done()
	c.Close()
	both.Wait()
}

// inbox holds what was read from a link. The reader lends it to the loop, and waits for done.
type inbox struct {
	link *link
	data []byte
	done chan error
}

// Run implements netloop.Task.
func (in *inbox) Run(loop *netloop.Loop) {
	n, more, err := in.link.receive(in.data)
	in.data = in.data[n:]
	switch {
	case !more:
		in.done <- err
	case !loop.Post(in):
		in.done <- netloop.ErrShutdown
	}
}

func (l *link) read(c net.Conn) error {
	d := l.lane.door
	buf, in := make([]byte, mux.MaxFrame), &inbox{link: l, done: make(chan error, 1)}
	for {
		kept := copy(buf, in.data)
		if err := c.SetReadDeadline(time.Now().Add(d.cfg.Silence)); err != nil {
			return err
		}
		n, readErr := c.Read(buf[kept:])
		in.data = buf[:kept+n]
		if n > 0 {
			d.stats.received.Add(uint64(n))
			if !l.lane.loop.Post(in) {
				return netloop.ErrShutdown
			}
			if err := <-in.done; err != nil {
				return err
			}
		}
		if readErr != nil {
			return readErr
		}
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
	select {
	case o.filled <- struct{}{}:
	default:
	}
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
