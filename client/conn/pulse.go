package conn

import (
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker/mqtt/packet"
)

// Heartbeat chooses the time between pings. It is told the fate of each probe, which is a ping after
// a whole interval of silence. One goroutine calls it.
type Heartbeat interface {
	Interval() time.Duration
	Held()
	Lost()
}

// steady is a Heartbeat that learns nothing.
type steady time.Duration

func (s steady) Interval() time.Duration { return time.Duration(s) }
func (steady) Held()                     {}
func (steady) Lost()                     {}

// ErrNoPong means that a ping was not answered. It wraps [ErrSilent].
var ErrNoPong = fmt.Errorf("wait for PINGRESP: %w", ErrSilent)

const (
	// maxBacklog bounds the time that is allowed for bytes in the system's buffers.
	maxBacklog = 5 * time.Minute
	// owedTimeouts is how many time-outs a server may answer pings but no request.
	owedTimeouts = 12
)

// pulse knows when to ping, and when to give a connection up. Any byte counts as the answer to a
// ping, because the PINGRESP may be behind many messages.
type pulse struct {
	// static
	beat    Heartbeat // nil means no pings
	timeout time.Duration
	kick    chan struct{} // has a value if watch must look again

	mu          sync.Mutex
	sent, heard time.Time
	drained     time.Time // by then the slowest link has carried all that was sent
	asked       time.Time // the first request since something was heard, or zero
	owed        time.Time // since when requests wait and none was answered, or zero
	pongBy      time.Time // zero unless a ping waits for its answer
	probe       bool      // the last ping was a probe, and beat has not been told its fate
	doubt       bool      // ping at once
	reading     bool      // the reader is within a packet or waits for the Inbox, so silence means nothing
}

func (p *pulse) start(beat Heartbeat, timeout time.Duration) {
	p.beat, p.timeout, p.kick = beat, timeout, make(chan struct{}, 1)
	p.sent, p.heard, p.reading = time.Now(), time.Now(), true
}

func (p *pulse) wake() {
	select {
	case p.kick <- struct{}{}:
	default:
	}
}

func (p *pulse) send(size int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.sent = time.Now()
	p.drained = earlier(later(p.drained, p.sent).Add(time.Duration(size)*byteTime), p.sent.Add(maxBacklog))
}

func (p *pulse) ask() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.owed.IsZero() {
		p.owed = time.Now()
	}
	if p.asked.IsZero() {
		p.asked = time.Now()
		p.wake()
	}
}

// answer records that a request was answered, and how many still wait.
func (p *pulse) answer(waiting int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.owed = time.Now()
	if waiting == 0 {
		p.owed, p.drained = time.Time{}, time.Time{}
	}
}

func (p *pulse) hear() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.pongBy.IsZero() {
		p.wake()
	}
	p.heard, p.reading, p.asked, p.pongBy = time.Now(), true, time.Time{}, time.Time{}
}

func (p *pulse) idle() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.reading = false
}

// report tells the Heartbeat the fate of a probe, if that is known. broke means that the connection
// has failed.
func (p *pulse) report(broke bool) {
	p.mu.Lock()
	answered := p.pongBy.IsZero()
	known := p.probe && (answered || broke)
	p.probe = p.probe && !known
	p.mu.Unlock()
	switch {
	case known && answered:
		p.beat.Held()
	case known:
		p.beat.Lost()
	}
}

// step returns whether to ping now and when to look again, or why the connection is dead.
func (p *pulse) step(now time.Time, interval time.Duration) (ping bool, next time.Time, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.reading {
		p.heard, p.pongBy = now, time.Time{}
		if !p.asked.IsZero() { // what is being read came before the request
			p.asked = now
		}
		if !p.owed.IsZero() {
			p.owed = now
		}
	}
	next = p.sent.Add(interval)
	if !p.pongBy.IsZero() {
		if !now.Before(p.pongBy) {
			return false, now, ErrNoPong
		}
		return !now.Before(next), earlier(next, p.pongBy), nil // the Keep Alive still holds
	}
	// A client that only sends QoS 0 must find out, too, whether anybody listens.
	next = earlier(next, p.heard.Add(interval+p.timeout))
	if !p.asked.IsZero() {
		next = earlier(next, p.asked.Add(p.timeout))
	}
	if !p.owed.IsZero() {
		limit := earlier(later(p.owed, p.drained), p.owed.Add(maxBacklog)).Add(owedTimeouts * p.timeout)
		if !now.Before(limit) {
			return false, now, fmt.Errorf("wait for an acknowledgement: %w", ErrSilent)
		}
		next = earlier(next, limit)
	}
	if now.Before(next) && !p.doubt {
		return false, next, nil
	}
	p.probe = !p.reading && now.Sub(p.sent) >= interval && now.Sub(p.heard) >= interval-p.timeout
	p.doubt, p.pongBy = false, later(now, p.drained).Add(p.timeout)
	return true, now, nil
}

// Ping tests the connection now. It does not block. Without an answer the connection ends.
func (c *Conn) Ping() {
	c.pulse.mu.Lock()
	defer c.pulse.mu.Unlock()
	c.pulse.doubt = true
	c.pulse.wake()
}

// watch pings until the connection ends.
func (c *Conn) watch() error {
	p := &c.pulse
	for p.beat != nil {
		p.report(false)
		ping, next, err := p.step(time.Now(), p.beat.Interval())
		if ping {
			err = c.enqueue(c.life, output{data: packet.AppendPingReq(nil)})
		}
		if err == nil {
			select {
			case <-time.After(time.Until(next)):
			case <-p.kick:
			case <-c.Done():
				err = c.Err()
			}
		}
		if err != nil {
			p.report(errors.Is(err, ErrSilent) || errors.Is(err, ErrLost))
			return err
		}
	}
	<-c.Done()
	return nil
}

func earlier(a, b time.Time) time.Time {
	if a.Before(b) {
		return a
	}
	return b
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}
