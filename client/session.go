package client

import (
	"context"

	"github.com/holdfast-mqtt/holdfast/broker/mqtt/packet"
	"github.com/holdfast-mqtt/holdfast/client/conn"
	"github.com/holdfast-mqtt/holdfast/client/internal/outbox"
)

// beginSession prepares the outbox for a new Session. Some servers pass a message with QoS 2 on only
// at PUBREL, so one that is released is published again: better twice than never.
func (s *sender) beginSession() {
	s.c.ownSession = true
	for e := s.c.outbox.After(0); e != nil; e = s.c.outbox.After(e.Number) {
		if !e.Released {
			continue
		}
		if err := s.c.outbox.Rewind(e); err != nil {
			s.c.cfg.OnError(err)
		}
	}
}

// mayCollide reports whether the Session may hold e's Packet Identifier from an earlier run. The server
// would then acknowledge e and drop it as a repetition. Even a Dir may have lost its files.
func (s *sender) mayCollide(e *outbox.Entry) bool {
	return e.QoS == packet.ExactlyOnce && !e.Cleared && !s.c.ownSession
}

// clearIDs sends PUBREL for e and for the next entries that may collide, and blocks until the answers.
func (s *sender) clearIDs(ctx context.Context, e *outbox.Entry) error {
	answers, asked := make(chan conn.Answer, window), make(map[packet.PacketID]*outbox.Entry)
	for ; e != nil && len(asked) < window; e = s.c.outbox.After(e.Number) {
		if !s.mayCollide(e) {
			continue
		}
		if err := s.link.Release(ctx, e.PacketID, answers); err != nil {
			return err
		}
		asked[e.PacketID] = e
	}
	for range len(asked) {
		select {
		case a := <-answers:
			asked[a.PacketID].Cleared = true
		case <-s.link.Done():
			return s.link.Err()
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}
