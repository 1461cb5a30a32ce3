package client

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker/mqtt/packet"
)

func TestQueue(t *testing.T) {
	play(t, func(s *stage) {
		s.cfg.QueueMessages, s.cfg.QueueBytes = 3, 100
		c := s.start()
		s.publish(c, 1, "1", "2")
		wantErr(s.T, c.Publish(s.Context(), Message{TopicName: "up", Payload: make([]byte, 85)}), ErrQueueFull)
		s.publish(c, 1, "3")
		wantErr(s.T, c.Publish(s.Context(), Message{TopicName: "up"}), ErrQueueFull)
		p := s.answer(packet.ConnAck{ReceiveMaximum: 1})
		p.take("1", 0)
		first := p.wantPublish("2")
		p.wantNothing()
		p.Reset()
		p = s.resume()
		if again := p.wantPublish("2"); first.Dup || !again.Dup || again.PacketID != first.PacketID {
			s.Errorf("got %+v, then %+v, want the same with DUP", first, again)
		}
		p.take("3", 0)
		p.ack(packet.TypePubAck, first.PacketID, 0)
		wantErr(s.T, c.Flush(s.Context()), nil)
		equal(s.T, "queued", c.Status().Queued, 0)
	})
}

func TestRefusedMessages(t *testing.T) {
	play(t, func(s *stage) {
		c := s.start()
		s.publish(c, 1, "later", "never", "now")
		p := s.answer(packet.ConnAck{MaximumPacketSize: 50})
		p.take("later", packet.QuotaExceeded)
		p.take("never", packet.NotAuthorized)
		p.take("now", 0)
		began := time.Now()
		p.take("later", packet.QuotaExceeded)
		p.take("later", 0)
		equal(s.T, "waited", time.Since(began) >= 5*time.Second, true)
		wantRefusal(s.T, c.Flush(s.Context()), packet.NotAuthorized)
		equal(s.T, "given back", string((<-s.returned).Payload), "never")
		s.publish(c, 1, strings.Repeat("x", 50))
		wantRefusal(s.T, c.Close(), packet.PacketTooLarge)
	})
}

func TestMessageThatEndsEachConnection(t *testing.T) {
	play(t, func(s *stage) {
		c := s.start()
		s.publish(c, 1, "before", "bad", "after")
		s.accept().disconnect(packet.TopicNameInvalid, "")
		p := s.resume()
		p.take("before", 0)
		for range maxStrikes - 1 {
			p.wantPublish("bad")
			p.wantNothing()
			p.disconnect(packet.TopicNameInvalid, "")
			p = s.resume()
		}
		p.take("after", 0)
		wantRefusal(s.T, c.Flush(s.Context()), packet.TopicNameInvalid)
		equal(s.T, "given back", len(s.returned), 1)
	})
}

// The copy of a running client's directory is what a kill would leave.
func TestDurableQueue(t *testing.T) {
	play(t, func(s *stage) {
		s.cfg.Dir = filepath.Join(s.TempDir(), "new", "state")
		c := s.start()
		_, err := Start(s.cfg)
		wantErr(s.T, err, ErrLocked)
		s.publish(c, 1, "done")
		s.publish(c, 2, "released", "sent")
		p := s.accept()
		p.take("done", 0)
		released, sent := p.wantPublish("released").PacketID, p.wantPublish("sent").PacketID
		p.ack(packet.TypePubRec, released, 0)
		p.want(packet.TypePubRel)
		left := s.TempDir()
		wantErr(s.T, os.CopyFS(left, os.DirFS(s.cfg.Dir)), nil)
		wantErr(s.T, c.Close(), nil)

		s.cfg.Dir = left
		c = s.start()
		s.publish(c, 1, "new")
		p = s.resume()
		rel, _ := packet.DecodeAck(p.want(packet.TypePubRel), packet.V5)
		equal(s.T, "PUBREL", rel.PacketID, released)
		equal(s.T, "PUBLISH", p.wantPublish("sent").PacketID, sent)
		p.wantPublish("new")

		wantErr(s.T, os.RemoveAll(left), nil)
		wantErr(s.T, c.Publish(s.Context(), Message{TopicName: "up"}), os.ErrNotExist)
		p.wantNothing()
	})
}

// Some servers pass a message on only at PUBREL, so it is lost with their Session.
func TestReleasedMessageAndNewSession(t *testing.T) {
	play(t, func(s *stage) {
		s.publish(s.start(), 2, "a")
		p := s.accept()
		p.ack(packet.TypePubRec, p.wantPublish("a").PacketID, 0)
		p.want(packet.TypePubRel)
		p.Reset()
		s.accept().wantPublish("a")
	})
}

// The Session may hold a Packet Identifier of an earlier run, and would take a new message for a repetition.
func TestQoS2AfterRestartWithoutDir(t *testing.T) {
	play(t, func(s *stage) {
		c := s.start()
		s.publish(c, 2, "a")
		var p *peer
		var rel packet.Ack
		for answered := range 2 {
			p = s.resume()
			rel, _ = packet.DecodeAck(p.want(packet.TypePubRel), packet.V5)
			p.wantNothing()
			if answered == 1 {
				p.ack(packet.TypePubComp, rel.PacketID, packet.PacketIdentifierNotFound)
				equal(s.T, "PUBLISH", p.wantPublish("a").PacketID, rel.PacketID)
			}
			p.Reset()
		}
		s.resume().wantPublish("a") // another PUBREL would let it arrive twice
	})
}

// A Dir that was wiped does not know the Packet Identifiers of the Session either.
func TestQoS2WithNewDir(t *testing.T) {
	play(t, func(s *stage) {
		s.cfg.Dir = s.TempDir()
		s.publish(s.start(), 2, "a")
		s.resume().want(packet.TypePubRel)
	})
}

func TestInvalidCalls(t *testing.T) {
	play(t, func(s *stage) {
		s.cfg.MaxPacketSize = 100_000
		c := s.start()
		long := strings.Repeat("x", 70_000)
		for _, m := range []Message{
			{}, {TopicName: "a/#"}, {TopicName: "a\n"}, {TopicName: long}, {TopicName: "a", QoS: 3}, {TopicName: "a", Expiry: -1},
			{TopicName: "a", ContentType: long}, {TopicName: "a", ResponseTopic: "+"}, {TopicName: "a", Payload: make([]byte, 100_000)},
		} {
			wantErr(s.T, c.Publish(s.Context(), m), ErrInvalid)
		}
		for _, filter := range []string{"", "a/#/b", "\xff", "a\x00", long} {
			wantErr(s.T, c.Subscribe(s.Context(), filter, 1), ErrInvalid)
		}
		wantErr(s.T, c.Close(), nil)
		wantErr(s.T, c.Publish(s.Context(), Message{TopicName: "a"}), ErrClosed)
	})
}

func TestConfigFaults(t *testing.T) {
	for want, cfg := range map[string]Config{
		"no Addresses": {}, "mqtt://HOST:PORT": {Addresses: []string{"localhost:1883"}},
		"u:xxxxx@": {Addresses: []string{"mqtt://u:secret@localhost"}}, "Dispatcher": {Dispatcher: "localhost"},
		"Version": {Version: "4"}, "KeepAlive": {KeepAlive: 60}, "QueueMessages": {QueueMessages: 70_000},
		"Will": {Will: &Message{}}, "ClientID": {ClientID: "\xff"}, "Timeout": {Timeout: -1},
	} {
		if _, err := Start(cfg); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error with %q", err, want)
		}
	}
}
