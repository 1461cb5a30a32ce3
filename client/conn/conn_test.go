package conn

import (
	"context"
	"io"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker/mqtt/packet"
	"github.com/holdfast-mqtt/holdfast/client/wire"
	"github.com/holdfast-mqtt/holdfast/internal/memnet"
)

func TestFailedHandshakeClosesTheSocket(t *testing.T) {
	for _, tt := range []struct {
		name  string
		fault func(*line, *Options)
		want  error
	}{
		{"long name", func(_ *line, o *Options) { o.Connect.ClientID = strings.Repeat("x", 1<<16) }, ErrInvalid},
		{"write fails", func(l *line, _ *Options) { l.near.FailWrites(syscall.EPIPE) }, ErrLost},
		{"write blocks", func(l *line, _ *Options) { l.near.BlockWrites(true) }, ErrSilent},
		{"hangs up", func(l *line, _ *Options) { _ = l.far.CloseWrite() }, ErrLost},
		{"half a CONNACK", func(l *line, _ *Options) { l.say("\x20\x03\x00") }, ErrSilent},
		{"no CONNACK", func(l *line, _ *Options) { l.say("\xd0\x00") }, wire.ErrUnexpected},
		{"caller gives up", func(_ *line, o *Options) { o.Timeout = time.Hour }, context.DeadlineExceeded},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l, o := &line{T: t}, options()
				l.near, l.far = memnet.Pipe()
				tt.fault(l, &o)
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				_, err := Open(ctx, l.near, o)
				wantErr(t, err, tt.want)
				_ = l.far.SetDeadline(time.Now().Add(time.Second))
				_, err = io.ReadAll(l.far)
				wantErr(t, err, nil)
			})
		})
	}
}

// The first call waits for its answer, the second for the window, and the third comes too late.
func TestEndReachesAllCallers(t *testing.T) {
	for _, tt := range []struct {
		name  string
		fault func(*line)
		want  error
	}{
		{"reset", func(l *line) { l.far.Reset() }, ErrLost},
		{"silence", func(*line) {}, ErrNoPong},
		{"half a packet", func(l *line) { l.say("\x40\x02\x00") }, ErrSilent},
		{"packet of a client", func(l *line) { l.say("\xc0\x00") }, wire.ErrUnexpected},
		{"write fails", func(l *line) { l.near.FailWrites(syscall.EPIPE) }, syscall.EPIPE},
		{"only pings are answered", func(l *line) { l.want(packet.TypePingReq); l.say("\xd0\x00") }, ErrSilent},
		{"Close while nobody reads", func(l *line) { l.near.BlockWrites(true); l.c.Close(&packet.Disconnect{}) }, ErrClosed},
	} {
		t.Run(tt.name, func(t *testing.T) {
			play(t, packet.ConnAck{ReceiveMaximum: 1}, func(l *line) {
				ctx, cancel := context.WithTimeout(l.Context(), 3*time.Minute) // well before the Keep Alive
				defer cancel()
				first, second := l.publish(ctx, 1), l.publish(ctx, 2)
				l.publishID()
				tt.fault(l)
				wantErr(l.T, <-first, tt.want)
				wantErr(l.T, <-second, tt.want)
				wantErr(l.T, <-l.publish(ctx, 0), tt.want)
			})
		})
	}
}

func TestServerStopsReading(t *testing.T) {
	play(t, packet.ConnAck{}, func(l *line) {
		ctx, cancel := context.WithTimeout(l.Context(), 2*time.Minute)
		defer cancel()
		l.near.BlockWrites(true)
		wantErr(l.T, <-l.publish(ctx, 0), ErrSilent)
	})
}

func TestDisconnectExplainsFailedWrite(t *testing.T) {
	play(t, packet.ConnAck{}, func(l *line) {
		l.near.FailWrites(syscall.EPIPE)
		result := l.publish(l.Context(), 0)
		l.say("\xe0\x01\x95")
		wantRefusal(l.T, <-result, packet.PacketTooLarge)
	})
}

// The messages that have arrived outlive the connection.
func TestCloseWithFullInbox(t *testing.T) {
	play(t, packet.ConnAck{}, func(l *line) {
		l.say(strings.Repeat("\x30\x04\x00\x01t\x00", inboxMessages+1))
		in := l.c.inbox
		<-in.Full()
		l.c.Close(&packet.Disconnect{})
		in.End(l.c.Err())
		wantErr(l.T, in.Next(l.Context(), func(*packet.Publish) error { return io.ErrShortWrite }), io.ErrShortWrite)
		for range inboxMessages {
			wantErr(l.T, in.Next(l.Context(), func(*packet.Publish) error { return nil }), nil)
		}
		wantErr(l.T, in.Next(l.Context(), nil), ErrClosed)
	})
}
