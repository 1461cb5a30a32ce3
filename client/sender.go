package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker/mqtt/packet"
	"github.com/holdfast-mqtt/holdfast/client/conn"
	"github.com/holdfast-mqtt/holdfast/client/internal/outbox"
	"github.com/holdfast-mqtt/holdfast/client/reach"
)

// maxStrikes is how often a message may be on its way when the server disconnects and blames a
// message. After the first time it travels alone, so that the others are cleared. Without a limit,
// one such message would keep the device off line for ever.
const maxStrikes = 3

// sender empties the outbox into one connection. It is owned by Client.run.
type sender struct {
	c       *Client
	link    *conn.Conn
	answers chan conn.Answer // len(flying) <= cap(answers)
	flying  map[packet.PacketID]*outbox.Entry
	alone   bool   // the last entry sent has strikes
	cursor  uint64 // the Number of the last entry sent
	backoff reach.Backoff
	again   <-chan time.Time // when to repeat what the server had no space for; nil if nothing waits
}

func newSender(c *Client, link *conn.Conn) *sender {
	return &sender{
		c: c, link: link, backoff: c.cfg.Backoff, flying: make(map[packet.PacketID]*outbox.Entry),
		answers: make(chan conn.Answer, min(window, link.ReceiveMaximum())),
	}
}

// run sends until the connection or ctx ends.
func (s *sender) run(ctx context.Context) {
	if !s.link.SessionPresent() {
		s.beginSession()
	}
	for s.fill(ctx) == nil {
		select {
		case a := <-s.answers:
			if s.settle(a) && s.link.Release(ctx, a.PacketID, s.answers) != nil {
				return
			}
		case <-s.again:
			s.cursor, s.again = 0, nil
		case <-s.c.added:
		case <-s.link.Done():
			return
		case <-ctx.Done():
			return
		}
	}
}

// fill sends entries while the window has space and no answer waits.
func (s *sender) fill(ctx context.Context) error {
	for len(s.flying) < cap(s.answers) && len(s.answers) == 0 {
		e := s.c.outbox.After(s.cursor)
		if e == nil || len(s.flying) > 0 && (s.alone || e.Strikes > 0) {
			break
		}
		s.cursor = e.Number
		if s.flying[e.PacketID] != nil {
			continue
		}
		if err := s.send(ctx, e); err != nil {
			return err
		}
	}
	return nil
}

func (s *sender) send(ctx context.Context, e *outbox.Entry) error {
	s.alone = e.Strikes > 0
	if e.Released {
		s.flying[e.PacketID] = e
		return s.link.Release(ctx, e.PacketID, s.answers)
	}
	if err := s.link.Allows(&e.PublishOut); err != nil {
		s.giveBack(e, err)
		return nil
	}
	if s.mayCollide(e) {
		if err := s.clearIDs(ctx, e); err != nil {
			return err
		}
	}
	if err := s.link.Send(ctx, &e.PublishOut, s.answers); err != nil {
		return err
	}
	if e.QoS == packet.AtMostOnce {
		s.remove(e)
	} else {
		s.flying[e.PacketID], e.Dup = e, true
	}
	return nil
}

// settle records an answer, and reports whether PUBREL must follow.
func (s *sender) settle(a conn.Answer) (release bool) {
	e := s.flying[a.PacketID]
	switch {
	case e == nil: // the answer came although Send had failed
	case a.Refused == nil && a.Type == packet.TypePubRec:
		s.report(s.c.outbox.Release(e))
		return true
	case a.Refused == nil:
		s.remove(e)
	case !passing(a.Refused.Code):
		s.giveBack(e, a.Refused)
	default:
		e.Dup = false // that exchange is over
		if s.again == nil {
			s.again = time.After(s.backoff.Next())
			s.c.cfg.OnError(fmt.Errorf("publish to %q, to be tried again: %w", e.Topic, a.Refused))
		}
	}
	delete(s.flying, a.PacketID)
	return false
}

// finish must be called when the connection is closed.
func (s *sender) finish() {
	for len(s.answers) > 0 {
		s.settle(<-s.answers)
	}
	r, ok := errors.AsType[*RefusedError](s.link.Err())
	if !ok || !blamesMessage(r.Code) {
		return
	}
	for _, e := range s.flying {
		if e.Strikes++; e.Strikes >= maxStrikes && !e.Released {
			s.giveBack(e, r)
		}
	}
}

func (s *sender) giveBack(e *outbox.Entry, cause error) {
	err := fmt.Errorf("publish to %q: %w", e.Topic, cause)
	s.c.cfg.OnError(err)
	s.c.cfg.OnUndelivered(messageOf(&e.PublishOut), err)
	s.c.update(func() { s.c.refused = cmp.Or(s.c.refused, err) })
	s.remove(e)
}

func (s *sender) remove(e *outbox.Entry) {
	s.report(s.c.outbox.Remove(e))
	s.c.update(func() {})
	if left, _ := s.c.outbox.Size(); left == 0 {
		s.backoff.Reset()
	}
}

func (s *sender) report(diskErr error) {
	if diskErr != nil {
		s.c.cfg.OnError(fmt.Errorf("a restart may publish a message twice: %w", diskErr))
	}
}
