package mqttlink

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker/mqtt/packet"
)

// sender carries the messages of the local Session to the remote broker.
type sender struct {
	*connection
	most int // the largest window
	// window bounds flight. It is 1 until the remote broker has taken a message. So if a message makes
	// it close the connection, the next connection shows which one.
	window int
	flight []flying   // sent and not settled, the oldest first
	again  []delivery // to be sent again, before all others
	sent   int        // on this connection
	pause  backoff
	stall  *time.Timer // runs while flight is not empty
}

type flying struct {
	delivery
	*answer
}

// run sends messages until the connection must end.
func (s *sender) run() (err error) {
	s.stall = time.AfterFunc(time.Hour, func() { s.fail(errStalled) })
	s.stall.Stop()
	defer s.stall.Stop()
	for err == nil {
		err = s.step()
	}
	return err
}

// step waits for one event, and handles it.
func (s *sender) step() error {
	var deliveries <-chan delivery
	var answered <-chan struct{}
	if len(s.flight) > 0 {
		answered = s.flight[0].done
	}
	if len(s.flight) < s.window {
		if len(s.again) > 0 {
			d := s.again[0]
			s.again = s.again[1:]
			return s.send(d)
		}
		deliveries = s.local.deliveries
	}
	select {
	case d := <-deliveries:
		s.local.took(d)
		return s.send(d)
	case <-answered:
		return s.onAnswer()
	case <-s.local.yielded:
		s.local.Session.Resume(s.link.scratch[out], s.local.Epoch)
		return nil
	case <-s.ctx.Done():
		return context.Cause(s.ctx)
	}
}

func (s *sender) send(d delivery) error {
	l := s.link
	ms, fp := marksOf(d.Properties), fingerprintOf(d.TopicName, d.Payload)
	p, f := s.translate(d, ms)
	if f == forwarded && len(ms) > 0 && !d.repeated && l.memory.circles(fp, d.arrived) {
		f = looped
	}
	if f != forwarded {
		s.settle(d, f)
		return nil
	}
	if hold := l.memory.hold(); hold > 0 {
		s.stall.Stop()
		if err := sleep(s.ctx, hold); err != nil {
			return err
		}
		s.watch()
	}
	l.memory.sent(fp, len(ms) == 0 && s.version != packet.V5, !s.private && l.lanes[in].find(p.Topic) != nil)
	a, err := s.client.publish(p)
	if err != nil {
		return err
	}
	s.sent++
	if p.QoS == 0 {
		s.settle(d, forwarded)
	} else if s.flight = append(s.flight, flying{d, a}); len(s.flight) == 1 {
		s.watch()
	}
	return nil
}

// translate returns the packet for a message, or why there is none.
func (s *sender) translate(d delivery, ms marks) (*packet.PublishOut, fate) {
	l := s.link
	lane := l.lanes[out].find(d.TopicName)
	if lane == nil {
		return nil, unrouted
	}
	name, ok := lane.rename(d.TopicName)
	if !ok {
		return nil, unrouted
	}
	mark := newMark(l.id, out, d.Payload, d.TopicName)
	if ms.crossed(mark) {
		return nil, looped
	}
	p := &packet.PublishOut{Topic: name, Payload: d.Payload, Retain: d.retain && !s.granted.NoRetain, Forward: withMark(d.Properties, mark)}
	if d.id != 0 {
		p.QoS, p.PacketID = packet.QoS(lane.qos), packet.PacketID(d.id)
	}
	if !d.Expires.IsZero() {
		left := d.Expires.Sub(l.broker.Clock().Now())
		if left <= 0 {
			return nil, expired
		}
		p.HasMessageExpiry, p.MessageExpiry = true, uint32((left+time.Second-1)/time.Second)
	}
	size, most := packet.PublishSize(s.version, p), s.granted.MaximumPacketSize
	if size == 0 || size > l.cfg.MaxOutgoingSize || most > 0 && uint32(size) > most {
		return nil, oversized
	}
	return p, forwarded
}

// watch begins the time that the remote broker has for the oldest message in flight.
func (s *sender) watch() {
	if s.stall.Stop(); len(s.flight) > 0 {
		s.stall.Reset(s.link.cfg.patience())
	}
}

// onAnswer handles the answer for the oldest message in flight.
func (s *sender) onAnswer() error {
	first := s.flight[0]
	err := first.err()
	switch r, isRefusal := errors.AsType[refusal](err); {
	case err == nil:
		s.settle(first.delivery, forwarded)
	case !isRefusal:
		return err
	case s.givesUp(r):
		s.settle(first.delivery, refused)
	default:
		s.link.stats.retry(out, first.TopicName, err)
		return s.goBack()
	}
	s.flight[0] = flying{}
	s.flight, s.window, s.pause = s.flight[1:], s.most, 0
	s.watch()
	return nil
}

func (s *sender) givesUp(r refusal) bool { return r.ofMessage() && !s.link.cfg.KeepRefused }

// goBack pauses, and has all messages in flight sent again. That includes those that the remote broker
// has taken after the refused one, so that the newest message is the last to arrive.
func (s *sender) goBack() error {
	var again []delivery
	for _, f := range s.flight {
		s.watch()
		if _, err := await(s.ctx, f.done); err != nil {
			return err
		}
		f.repeated = true
		again = append(again, f.delivery)
	}
	s.flight, s.again, s.window = nil, append(again, s.again...), 1
	s.watch()
	return s.pause.wait(s.ctx)
}

func (s *sender) settle(d delivery, f fate) {
	s.local.settle(s.link.scratch[out], d)
	if f == forwarded {
		s.link.stats.messages[out][f].Add(1)
	} else {
		s.link.stats.drop(out, f, d.TopicName)
	}
}

// conclude is called when the connection has ended with err. If only one message was sent, and it has
// no answer, it may be the reason. conclude returns an error that names it.
func (s *sender) conclude(err error) error {
	if s.sent != 1 || len(s.flight) != 1 {
		return err
	}
	d := s.flight[0].delivery
	if r, ok := errors.AsType[refusal](err); ok && s.givesUp(r) {
		s.settle(d, refused)
	}
	return fmt.Errorf("%w (after a message of %d bytes to %q)", err, len(d.Payload), shortened(d.TopicName))
}
