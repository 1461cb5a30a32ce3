package conn

import (
	"context"
	"errors"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker/mqtt/packet"
	"github.com/holdfast-mqtt/holdfast/client/wire"
	"github.com/holdfast-mqtt/holdfast/internal/memnet"
)

// line is a connection in fake time on which the test plays the server.
type line struct {
	*testing.T
	c         *Conn
	near, far *memnet.Conn
}

func options() Options {
	return Options{Connect: &packet.Connect{Version: packet.V5, ClientID: "door", KeepAlive: 600}, Inbox: NewInbox(), Timeout: 10 * time.Second}
}

// play runs script on a connection that was accepted with ack.
func play(t *testing.T, ack packet.ConnAck, script func(*line)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		l := &line{T: t}
		l.near, l.far = memnet.Pipe()
		l.say(string(packet.AppendConnAck(nil, packet.V5, &ack, 0)))
		var err error
		l.c, err = Open(t.Context(), l.near, options())
		wantErr(t, err, nil)
		defer l.c.Close(&packet.Disconnect{})
		l.want(packet.TypeConnect)
		script(l)
	})
}

func (l *line) say(s string) { _, _ = io.WriteString(l.far, s) }

// want reads a packet of less than 128 bytes, and returns its body.
func (l *line) want(t packet.Type) string {
	l.Helper()
	var header [2]byte
	if _, err := io.ReadFull(l.far, header[:]); packet.Type(header[0]>>4) != t {
		l.Fatalf("got % x, %v, want %v", header, err, t)
	}
	body := make([]byte, header[1])
	_, _ = io.ReadFull(l.far, body)
	return string(body)
}

// publishID reads a message of publish, and returns the bytes of its Packet Identifier.
func (l *line) publishID() string { l.Helper(); return l.want(packet.TypePublish)[3:5] }

func (l *line) wantNothing() {
	l.Helper()
	synctest.Wait()
	if n := l.near.Buffered(); n > 0 {
		l.Fatalf("got %d bytes, want none", n)
	}
}

func (l *line) publish(ctx context.Context, qos packet.QoS) <-chan error {
	return begin(func() error { return l.c.Publish(ctx, packet.PublishOut{Topic: "t", QoS: qos}) })
}

// begin runs call until it blocks.
func begin(call func() error) <-chan error {
	result := make(chan error, 1)
	go func() { result <- call() }()
	synctest.Wait()
	return result
}

func wantErr(t *testing.T, got, want error) {
	t.Helper()
	if !errors.Is(got, want) {
		t.Fatalf("got error %v, want %v", got, want)
	}
}

func wantRefusal(t *testing.T, got error, code packet.ReasonCode) {
	t.Helper()
	if r, ok := errors.AsType[*wire.RefusedError](got); !ok || r.Code != code {
		t.Fatalf("got error %v, want %v", got, code)
	}
}
