package mqtt

import (
	"errors"

	"github.com/holdfast-mqtt/holdfast/broker/mqtt/packet"
	"github.com/holdfast-mqtt/holdfast/broker/netloop"
)

// A client is held if too many of its publishes wait for Sessions that have no space. Its further
// publishes are parked, undecoded, until some are answered. Its acknowledgements are still
// processed at once. Otherwise clients that publish to each other, each with acknowledgements
// behind its publishes, would block each other forever.

// Bounds of the bytes that are parked for one client before the server stops reading from it; one
// packet may exceed them. A client with deliveries to acknowledge may send its acknowledgements
// behind as many publishes as its Receive Maximum allows, so the server reads more from it.
const (
	maxParked      = 64 << 10
	maxParkedOwing = 4 << 20
)

// maxDeferred is how many publishes of one client may wait for slow subscribers before further ones
// are parked. Each waiting publish needs several objects.
const maxDeferred = 32

// parking holds what a client has sent while it is held.
type parking struct {
	holding   bool   // further publishes are parked
	releasing bool   // an unparkTask is posted
	parked    []byte // packets; those before parkedAt have been processed
	parkedAt  int
	final     bool // the last parked packet is DISCONNECT
	pubRels   bool // a PUBREL has been parked, so later ones must be, too
}

// overtakes reports whether packets of type t need not wait behind parked publishes.
func (c *conn) overtakes(t packet.Type) bool {
	switch t {
	case packet.TypePubAck, packet.TypePubRec, packet.TypePubComp, packet.TypePingReq:
		return true
	case packet.TypePubRel:
		return !c.acks.pubRels
	}
	return false
}

// held reports whether the client's publishes must be parked.
func (c *conn) held() bool { return c.acks != nil && c.acks.holding }

// hold makes the client's further publishes park if too much is waiting.
func (c *conn) hold() {
	if c.tooMuchWaits() {
		c.acks.holding = true
	}
}

// tooMuchWaits reports whether further publishes of the client must be parked, because too many
// publishes or answers are waiting. MQTT 5 clients must respect their Receive Maximum anyway; MQTT
// 3 has none.
func (c *conn) tooMuchWaits() bool {
	q, cfg := c.acks, &c.ls.srv.cfg
	return q.unready >= maxDeferred || q.bytes > cfg.MaxDeferredBytes ||
		c.version != packet.V5 && q.len() >= cfg.ReceiveMaximum
}

// littleWaits reports whether the client may continue publishing.
func (c *conn) littleWaits() bool {
	q, cfg := c.acks, &c.ls.srv.cfg
	return q == nil || q.unready <= maxDeferred/2 && q.bytes <= cfg.MaxDeferredBytes/2 &&
		(c.version == packet.V5 || q.len() <= cfg.ReceiveMaximum/2)
}

// park keeps a packet for later. Nothing may follow DISCONNECT, so reading stops there; that also
// keeps the end of the stream from overtaking it. The Will is dropped at once, v5 [MQTT-3.14.4-3],
// v3.1.1 [MQTT-3.14.4-3], because another connection may take over the Session before the parked
// packets are processed.
func (c *conn) park(f packet.Frame, raw []byte) {
	q := c.acks
	if q.parkedAt > 0 && len(q.parked)+len(raw) > cap(q.parked) {
		q.parked = q.parked[:copy(q.parked, q.parked[q.parkedAt:])]
		q.parkedAt = 0
	}
	q.parked = append(q.parked, raw...)
	if f.Type == packet.TypePublish {
		q.parkings++
	}
	q.final, q.pubRels = f.Type == packet.TypeDisconnect, q.pubRels || f.Type == packet.TypePubRel
	if q.final && c.takeLeave(f) == nil && c.graceful { // a malformed one is refused later, in its turn
		c.session.DropWill(c.epoch)
	}
	most, owing := c.parkedBounds()
	if n := len(q.parked) - q.parkedAt; q.final || n > owing || n > most && c.owesNothing() {
		c.nc.PauseRead()
	}
}

// owesNothing reports whether the client has nothing to acknowledge. If so, the next delivery makes
// the server read from it again. Deliveries are made with the Session's lock held, so a delivery
// either finds deaf set or is counted here.
func (c *conn) owesNothing() bool {
	c.deaf.Store(true)
	if c.session.Unacknowledged() == 0 {
		return true
	}
	c.deaf.Store(false)
	return false
}

// hearTask resumes reading from a client that was deaf when it got a delivery.
type hearTask conn

func (t *hearTask) Run(*netloop.Loop) {
	c := (*conn)(t)
	_, owing := c.parkedBounds()
	if q := c.acks; c.state == connected && q != nil && !q.final && len(q.parked)-q.parkedAt <= owing {
		c.hear()
	}
}

// hear reads from the client again.
func (c *conn) hear() {
	c.deaf.Store(false)
	if c.nc.Paused() {
		c.heard = c.nc.Now()
		c.nc.ResumeRead()
	}
}

// release schedules the parked packets for the loop's next turn, if little is waiting. Until then
// all answers that are due are sent and the output is written, so most of the parked packets need
// not wait again.
func (c *conn) release() {
	if q := c.acks; q != nil && q.holding && !q.releasing && !c.slowed() && q.unfinished(q.awaits) == 0 && c.littleWaits() {
		q.releasing = true
		c.nc.Loop().Post((*unparkTask)(c))
	}
}

type unparkTask conn

func (t *unparkTask) Run(*netloop.Loop) { (*conn)(t).unpark() }

// unpark processes parked packets until too much is waiting again. It resumes reading when there is
// space to park more.
func (c *conn) unpark() {
	q := c.acks
	if q == nil || c.state != connected {
		return
	}
	q.releasing = false
	q.holding, q.awaits = false, 0
	var share netloop.Share
	for q.parkedAt < len(q.parked) && !q.holding && c.state == connected {
		f, n, err := packet.ReadFrame(q.parked[q.parkedAt:], 0)
		if err == nil {
			q.parkedAt += n
			err = c.handle(f)
		}
		if errors.Is(err, errLater) {
			q.parkedAt -= n
			break
		}
		if err != nil {
			c.fail(err)
			return
		}
		c.ls.loop.FlushUrgent()
		if !q.holding && share.Used(c.nc) {
			q.holding = true
			c.release()
			return
		}
	}
	if c.state != connected {
		return
	}
	if q.parkedAt == len(q.parked) {
		q.parked, q.parkedAt, q.pubRels = q.parked[:0], 0, false
		if cap(q.parked) > 2*maxParked {
			q.parked = nil
		}
		c.proceed()
	}
	if most, _ := c.parkedBounds(); !q.final && len(q.parked)-q.parkedAt <= most/2 {
		c.hear()
	}
}

// OnPeerEnd implements netloop.EndKeeper. Parked packets are processed before the connection ends.
// So are packets sent behind CONNECT, since a client need not wait for CONNACK: v5 3.1.4, v3.1.1
// 3.1.4. A client that has sent nothing behind CONNECT has given up.
func (c *conn) OnPeerEnd(*netloop.Conn) (keep bool) {
	switch q := c.acks; c.state {
	case connecting:
		l := c.login()
		return c.behind && (l == nil || !l.awaits)
	case connected:
		if q != nil && q.parkedAt < len(q.parked) {
			c.limitGoneWait()
			return true
		}
	}
	return false
}
