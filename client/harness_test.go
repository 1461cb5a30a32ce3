package client

import (
	"context"
	"errors"
	"net"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker/mqtt/packet"
	"github.com/holdfast-mqtt/holdfast/internal/memnet"
	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// stage is a network in fake time on which the test plays the servers.
type stage struct {
	*testing.T
	cfg      Config
	machine  machine
	calls    chan *peer
	errs     chan error
	returned chan Message
}

func play(t *testing.T, script func(s *stage)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		s := &stage{T: t, calls: make(chan *peer, 1000), errs: make(chan error, 1000), returned: make(chan Message, 100)}
		s.cfg = Config{
			Addresses: []string{"mqtt://a"}, ClientID: "door", Network: "home",
			OnError:       func(err error) { s.errs <- err },
			OnUndelivered: func(m Message, _ error) { s.returned <- m },
			DialContext: func(_ context.Context, _, address string) (net.Conn, error) {
				near, far := memnet.Pipe()
				s.calls <- &peer{Conn: far, t: t, address: address}
				return near, nil
			},
		}
		script(s)
	})
}

func (s *stage) start() *Client {
	s.Helper()
	c, err := start(s.cfg, s.machine)
	wantErr(s.T, err, nil)
	s.Cleanup(func() { _ = c.Close() })
	return c
}

// call returns the next connection after reading its CONNECT.
func (s *stage) call() *peer {
	s.Helper()
	p := <-s.calls
	var err error
	p.hello, err = packet.DecodeConnect(p.want(packet.TypeConnect))
	wantErr(s.T, err, nil)
	return p
}

// answer answers the next CONNECT with a.
func (s *stage) answer(a packet.ConnAck) *peer {
	s.Helper()
	p := s.call()
	p.send(packet.AppendConnAck(nil, p.hello.Version, &a, 0))
	synctest.Wait()
	return p
}

func (s *stage) accept() *peer { s.Helper(); return s.answer(packet.ConnAck{}) }
func (s *stage) resume() *peer { s.Helper(); return s.answer(packet.ConnAck{SessionPresent: true}) }

func (s *stage) publish(c *Client, qos byte, texts ...string) {
	s.Helper()
	for _, text := range texts {
		wantErr(s.T, c.Publish(s.Context(), Message{TopicName: "up", Payload: []byte(text), QoS: qos}), nil)
	}
}

// receive handles what has arrived, and returns the payloads.
func (s *stage) receive(c *Client) (texts []string) {
	s.Helper()
	ctx, cancel := context.WithTimeout(s.Context(), time.Second)
	defer cancel()
	wantErr(s.T, c.Receive(ctx, func(m Message) error { texts = append(texts, string(m.Payload)); return nil }), context.DeadlineExceeded)
	return texts
}

// peer is the server's end of a connection.
type peer struct {
	*memnet.Conn
	t       *testing.T
	address string
	hello   *packet.Connect
	in      []byte
}

func (p *peer) send(b []byte) { _, _ = p.Write(b) }

func (p *peer) next() (packet.Frame, error) {
	for {
		if f, n, err := packet.ReadFrame(p.in, 0); n > 0 || err != nil {
			p.in = p.in[n:]
			return f, err
		}
		b := make([]byte, 128)
		n, err := p.Read(b)
		if err != nil {
			return packet.Frame{}, err
		}
		p.in = append(p.in, b[:n]...)
	}
}

func (p *peer) want(t packet.Type) packet.Frame {
	p.t.Helper()
	f, err := p.next()
	if f.Type != t {
		p.t.Fatalf("got %v, %v, want %v", f.Type, err, t)
	}
	return f
}

func (p *peer) wantNothing() {
	p.t.Helper()
	_ = p.SetReadDeadline(time.Now().Add(time.Second))
	if f, err := p.next(); err == nil {
		p.t.Fatalf("got %v, want nothing", f.Type)
	}
	_ = p.SetReadDeadline(time.Time{})
}

func (p *peer) wantPublish(text string) *packet.Publish {
	p.t.Helper()
	m := new(packet.Publish)
	wantErr(p.t, m.Decode(p.want(packet.TypePublish), p.hello.Version), nil)
	equal(p.t, "payload", string(m.Payload), text)
	return m
}

func (p *peer) ack(t packet.Type, id packet.PacketID, code packet.ReasonCode) {
	p.send(packet.AppendAck(nil, t, p.hello.Version, id, code))
}

// take wants a message with QoS 1, and answers with code.
func (p *peer) take(text string, code packet.ReasonCode) {
	p.t.Helper()
	p.ack(packet.TypePubAck, p.wantPublish(text).PacketID, code)
}

func (p *peer) push(qos packet.QoS, id packet.PacketID, text string) {
	p.send(packet.AppendPublish(nil, p.hello.Version, &packet.PublishOut{Topic: "down", QoS: qos, PacketID: id, Payload: []byte(text)}))
}

func (p *peer) disconnect(code packet.ReasonCode, reference string) {
	p.send(packet.AppendDisconnect(nil, packet.V5, &packet.Disconnect{Reason: code, ServerReference: reference}, 0))
	_ = p.Close()
}

// pong answers pings, and nothing else, until the connection ends.
func (p *peer) pong() {
	for f, err := p.next(); err == nil; f, err = p.next() {
		if f.Type == packet.TypePingReq {
			p.send(packet.AppendPingResp(nil))
		}
	}
}

func wantErr(t *testing.T, got, want error) {
	t.Helper()
	if !errors.Is(got, want) {
		t.Fatalf("got error %v, want %v", got, want)
	}
}

func wantRefusal(t *testing.T, got error, code packet.ReasonCode) {
	t.Helper()
	if r, ok := errors.AsType[*RefusedError](got); !ok || r.Code != code {
		t.Fatalf("got error %v, want %v", got, code)
	}
}

func equal[T comparable](t *testing.T, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Fatalf("%s: got %v, want %v", what, got, want)
	}
}

func wantTexts(t *testing.T, got []string, want ...string) {
	t.Helper()
	if !slices.Equal(got, want) {
		t.Fatalf("got %q, want %q", got, want)
	}
}
