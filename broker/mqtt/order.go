package mqtt

import (
	"cmp"
	"errors"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker/mqtt/packet"
)

// A connection's packets take effect in the order in which they were sent. On a single node each does so before
// the next is read. In a cluster, PUBLISH and SUBSCRIBE take a while, so a packet that could overtake them is
// parked with all that follows:
//
//	packet       waits for earlier
//	PUBLISH      SUBSCRIBE
//	SUBSCRIBE    PUBLISH, also of earlier connections, and their Wills
//	UNSUBSCRIBE  PUBLISH and SUBSCRIBE
//	DISCONNECT   SUBSCRIBE
//	PUBREL       PUBLISH with its Packet Identifier; on a single node, too
//
// Packets of one type keep their order by themselves, and stay pipelined. PINGREQ holds nothing up, but its answer
// waits for all of these, since clients take it as a sign that the server is done with them.

// errLater means that a packet must be parked. Nothing has been done for it.
var errLater = errors.New("packet waits for earlier ones")

// maxPingWait is how long a PINGRESP waits at most. The client must not take its connection for dead.
const maxPingWait = time.Second

// maxSubscribes is how many SUBSCRIBEs of a connection may be under way.
const maxSubscribes = 1024

// awaited is what the first parked packet waits for.
type awaited uint8

const (
	awaitsFlush awaited = 1 << iota
	awaitsSubAcks
	awaitsAnswers // to all publishes
)

// ordering holds what is under way for a connection, besides publishes.
type ordering struct {
	subscribes []*subscribing // those without a SUBACK, oldest first; only in a cluster
	flushes    int
	awaits     awaited // 0 unless the connection is held for the sake of order

	goneBy time.Duration // loop time until which packets wait for a SUBACK after the client has gone; 0 while it is there

	pingBy      time.Duration // loop time at which the PINGRESP is sent at the latest; 0 if none waits
	pingAfter   uint64        // it follows the answers with lower numbers
	pingFlushed bool          // a flush has begun behind all that came before the PINGREQ
}

// queue returns c.acks, which it creates if need be.
func (c *conn) queue() *ackQueue {
	if c.acks == nil {
		c.acks = new(ackQueue)
	}
	return c.acks
}

// unused reports whether the connection can do without q.
func (q *ackQueue) unused() bool {
	return q.len() == 0 && !q.holding && q.parkedAt == len(q.parked) && len(q.subscribes) == 0 && q.flushes == 0 && q.pingBy == 0
}

// unfinished returns those of what that are under way.
func (q *ackQueue) unfinished(what awaited) awaited {
	if q.flushes == 0 {
		what &^= awaitsFlush
	}
	if len(q.subscribes) == 0 {
		what &^= awaitsSubAcks
	}
	if q.len() == 0 {
		what &^= awaitsAnswers
	}
	return what
}

// await holds the connection and returns errLater if some of what is under way.
func (c *conn) await(what awaited) error {
	q := c.acks
	if q == nil || q.unfinished(what) == 0 {
		return nil
	}
	q.awaits, q.holding = what, true
	return errLater
}

// keepOrder returns errLater if a packet of type t must wait for earlier ones. It is for clusters.
func (c *conn) keepOrder(t packet.Type) error {
	switch t {
	case packet.TypePublish:
		err := c.await(awaitsSubAcks)
		c.unflushed = c.unflushed || err == nil
		return err
	case packet.TypeSubscribe:
		c.flush()
		if c.acks != nil && len(c.acks.subscribes) >= maxSubscribes {
			return c.await(awaitsSubAcks)
		}
		return c.await(awaitsFlush)
	case packet.TypeUnsubscribe:
		c.flush()
		return c.await(awaitsFlush | awaitsSubAcks)
	case packet.TypeDisconnect:
		return c.await(awaitsSubAcks)
	}
	return nil
}

// flush begins to find out when the client's publishes so far have taken effect.
func (c *conn) flush() {
	if !c.unflushed {
		return
	}
	c.unflushed = false
	c.queue().flushes++
	c.session.Flush(func() {
		c.nc.Loop().PostFunc(func() {
			if c.acks != nil {
				c.acks.flushes--
				c.proceed()
			}
		})
	})
}

// putSubAcks sends the SUBACKs that are ready and follow no other, and proceeds.
func (c *conn) putSubAcks() {
	for q := c.acks; c.state == connected && len(q.subscribes) > 0 && q.subscribes[0].ready; {
		s := q.subscribes[0]
		q.subscribes[0], q.subscribes = nil, q.subscribes[1:]
		if err := s.give(); err != nil {
			c.fail(err)
		}
	}
	c.proceed()
}

// proceed continues after something has finished that packets may wait for.
func (c *conn) proceed() {
	q := c.acks
	if q == nil {
		return
	}
	c.release()
	if q.pingBy != 0 {
		c.answerPingIfDue()
	}
	if q.unused() {
		c.acks = nil
	}
}

func (c *conn) onPing(f packet.Frame) error {
	if err := packet.DecodePing(f); err != nil {
		return err
	}
	if !c.ls.sharded || !c.unflushed && c.acks == nil || c.acks != nil && c.acks.pingBy != 0 {
		c.putPingResp()
		return nil
	}
	q := c.queue()
	q.pingBy, q.pingFlushed = c.nc.Now()+cmp.Or(c.ls.srv.cfg.pingWait, maxPingWait), false
	c.armTimer()
	c.proceed()
	return nil
}

// answerPingIfDue sends the PINGRESP that waits, if the packets before its PINGREQ are done or the time is over.
func (c *conn) answerPingIfDue() {
	q := c.acks
	if !q.pingFlushed && q.parkedAt == len(q.parked) {
		q.pingFlushed, q.pingAfter = true, q.base+uint64(q.len())
		c.flush()
	}
	if q.pingFlushed && q.unfinished(awaitsFlush|awaitsSubAcks) == 0 && q.base >= q.pingAfter || c.slowed() || c.nc.Now() >= q.pingBy {
		q.pingBy = 0
		c.putPingResp()
	}
}

func (c *conn) putPingResp() {
	if dst, ok := c.beginAnswer(2); ok {
		c.nc.End(c.ls.loop, packet.AppendPingResp(dst))
	}
}

// orderDeadlines returns when a PINGRESP that waits must be sent, and when goneTooLong is due. 0 means never.
func (c *conn) orderDeadlines() (ping, gone time.Duration) {
	if c.acks == nil {
		return 0, 0
	}
	return c.acks.pingBy, c.acks.goneBy
}

// FinishInput implements broker.InputFinisher.
func (c *conn) FinishInput(done func()) {
	if !c.nc.Loop().PostFunc(func() { c.nc.CatchUp(c.hasInput, done) }) {
		go done() // the loop has stopped
	}
}

// hasInput reports whether packets wait behind CONNECT, or because a cluster takes longer than a single node would.
func (c *conn) hasInput() bool {
	if c.state == connecting {
		return c.behind
	}
	q := c.acks
	return c.ls.sharded && c.state == connected && q != nil && q.parkedAt < len(q.parked) && !c.slowed()
}

// maxGoneWait is how long the parked packets of a client that has gone wait for a SUBACK. Its Will waits with them.
const maxGoneWait = 15 * time.Second

// limitGoneWait must be called when the client's stream has ended and packets are parked.
func (c *conn) limitGoneWait() {
	if q := c.acks; c.ls.sharded && q.goneBy == 0 {
		q.goneBy = c.nc.Now() + maxGoneWait
		c.armTimer()
	}
}

// goneTooLong reports whether the connection must end although packets are parked.
func (c *conn) goneTooLong() bool {
	q := c.acks
	if q == nil || q.goneBy == 0 || c.nc.Now() < q.goneBy {
		return false
	}
	q.goneBy = c.nc.Now() + maxGoneWait
	return q.unfinished(q.awaits)&awaitsSubAcks != 0
}
