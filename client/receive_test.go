package client

import (
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker/mqtt/packet"
)

func TestAcknowledgedAfterHandler(t *testing.T) {
	play(t, func(s *stage) {
		c := s.start()
		p := s.accept()
		p.push(1, 1, "one")
		p.push(1, 2, "two")
		wantErr(s.T, c.Receive(s.Context(), func(Message) error { return io.ErrShortWrite }), io.ErrShortWrite)
		p.wantNothing()
		wantTexts(s.T, s.receive(c), "one", "two")
		p.want(packet.TypePubAck)
		p.want(packet.TypePubAck)
		wantErr(s.T, c.Close(), nil)
		p.want(packet.TypeDisconnect)
		wantErr(s.T, c.Receive(s.Context(), nil), ErrClosed)
	})
}

func TestUnhandledMessagesAcrossConnections(t *testing.T) {
	play(t, func(s *stage) {
		c := s.start()
		p := s.accept()
		p.push(1, 1, "of a lost Session")
		_ = p.Close()
		p = s.accept()
		p.push(1, 1, "sent twice")
		_ = p.Close()
		p = s.resume()
		p.push(1, 1, "sent twice")
		wantTexts(s.T, s.receive(c), "of a lost Session", "sent twice")
		p.want(packet.TypePubAck)
		p.wantNothing()
	})
}

func TestReceiveExactlyOnce(t *testing.T) {
	play(t, func(s *stage) {
		c := s.start()
		p := s.accept()
		p.push(2, 7, "once")
		wantTexts(s.T, s.receive(c), "once")
		p.Reset()
		p = s.resume()
		p.push(2, 7, "once")
		wantTexts(s.T, s.receive(c))
		p.want(packet.TypePubRec)
		p.ack(packet.TypePubRel, 7, 0)
		p.want(packet.TypePubComp)
		p.push(2, 7, "once")
		p.push(2, 7, "another")
		wantTexts(s.T, s.receive(c), "once", "another")
	})
}

// While nobody receives, the client stops reading. It goes on pinging, and loses nothing.
func TestSlowReceiver(t *testing.T) {
	play(t, func(s *stage) {
		c := s.start()
		p := s.accept()
		for range 6000 {
			p.push(0, 0, "x")
		}
		for range 5 {
			p.want(packet.TypePingReq)
		}
		equal(s.T, "unread bytes", p.Buffered() > 0, true)
		wantErr(s.T, c.Subscribe(s.Context(), "a", 1), nil)
		equal(s.T, "messages", len(s.receive(c)), 6000)
		equal(s.T, "errors", len(s.errs), 0)
	})
}

func (p *peer) grant(codes ...packet.ReasonCode) {
	p.t.Helper()
	sub, err := packet.DecodeSubscribe(p.want(packet.TypeSubscribe), packet.V5)
	wantErr(p.t, err, nil)
	p.send(packet.AppendSubAck(nil, packet.V5, &packet.SubAck{PacketID: sub.PacketID, Reasons: codes}, 0))
	synctest.Wait()
}

func TestSubscriptionsAreRestored(t *testing.T) {
	play(t, func(s *stage) {
		c := s.start()
		wantErr(s.T, c.Subscribe(s.Context(), "a/#", 1), nil)
		p := s.resume()
		p.grant(1)
		p.Reset()
		p = s.resume()
		p.wantNothing()
		p.Reset()
		p = s.accept() // the Session is lost
		p.grant(1)
		p.Reset()
		s.call().Reset() // so is the CONNACK that would have said that
		p = s.resume()
		p.grant(1)
		result := make(chan error)
		go func() { result <- c.Subscribe(s.Context(), "secret", 1) }()
		p.grant(packet.NotAuthorized)
		wantRefusal(s.T, <-result, packet.NotAuthorized)
	})
}

func TestSubscriptionThatEndsTheConnection(t *testing.T) {
	play(t, func(s *stage) {
		c := s.start()
		wantErr(s.T, c.Subscribe(s.Context(), "a/#", 1), nil)
		s.accept().grant(1, 1)
		wantErr(s.T, <-s.errs, ErrProtocol)
		p := s.accept()
		p.want(packet.TypeSubscribe)
		p.disconnect(packet.WildcardSubscriptionsNotSupported, "")
		s.accept().wantNothing()
	})
}

// Whatever a server sends, the client neither panics nor hangs nor spins.
func FuzzServer(f *testing.F) {
	f.Add([]byte(welcome + "\x90\x04\xea\x61\x00\x01\x34\x07\x00\x01a\x00\x01\x00x\x62\x02\x00\x01\x50\x02\x00\x01\x70\x02\x00\x01\xd0\x00"))
	f.Add([]byte("\x20\x06\x00\x00\x03\x13\x00\x01\xe0\x08\x9d\x06\x1c\x00\x03b:1"))
	f.Fuzz(func(t *testing.T, data []byte) {
		play(t, func(s *stage) {
			c := s.start()
			s.publish(c, 2, "x")
			wantErr(s.T, c.Subscribe(s.Context(), "a", 2), nil)
			go func() { _ = c.Receive(s.Context(), func(Message) error { return nil }) }()
			p := s.call()
			for i := range min(len(data), 500) {
				p.send(data[i : i+1])
				synctest.Wait()
			}
			time.Sleep(time.Minute)
			if n := len(s.calls); n > 10 {
				s.Errorf("got %d attempts in a minute", n)
			}
		})
	})
}
