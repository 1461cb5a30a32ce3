package conn

import (
	"context"
	"strings"
	"testing"

	"github.com/holdfast-mqtt/holdfast/broker/mqtt/packet"
	"github.com/holdfast-mqtt/holdfast/client/wire"
)

func TestLimitsOfTheServer(t *testing.T) {
	play(t, packet.ConnAck{MaximumPacketSize: 20, HasMaximumQoS: true, MaximumQoS: 1, NoRetain: true, ReceiveMaximum: 1}, func(l *line) {
		for code, p := range map[packet.ReasonCode]packet.PublishOut{
			packet.PacketTooLarge:     {Topic: "t", Payload: make([]byte, 15)},
			packet.QoSNotSupported:    {Topic: "t", QoS: 2},
			packet.RetainNotSupported: {Topic: "t", Retain: true},
			packet.TopicAliasInvalid:  {Topic: "t", TopicAlias: 1},
		} {
			wantRefusal(l.T, l.c.Publish(l.Context(), p), code)
		}
		l.wantNothing()
		wantErr(l.T, l.c.Publish(l.Context(), packet.PublishOut{Topic: "t", Payload: make([]byte, 14)}), nil)
	})
}

func TestStrayAnswersAreIgnored(t *testing.T) {
	play(t, packet.ConnAck{}, func(l *line) {
		result := l.publish(l.Context(), 2)
		id := l.publishID()
		l.say("\x40\x02" + id + "\x70\x02" + id + "\x50\x02\x00\x01")
		l.say(strings.Repeat("\x50\x03"+id+"\x87", 3))
		wantRefusal(l.T, <-result, packet.NotAuthorized)
		l.wantNothing()
		wantErr(l.T, l.c.Err(), nil)
	})
}

func TestAnswerJustBeforeTheEnd(t *testing.T) {
	play(t, packet.ConnAck{}, func(l *line) {
		result := l.publish(l.Context(), 1)
		l.say("\x40\x02" + l.publishID() + "\xe0\x01\x8b")
		wantErr(l.T, <-result, nil)
	})
}

// A message whose caller has given up still counts for the Receive Maximum.
func TestAbandonedPublish(t *testing.T) {
	play(t, packet.ConnAck{ReceiveMaximum: 1}, func(l *line) {
		ctx, cancel := context.WithCancel(l.Context())
		first, second := l.publish(ctx, 2), l.publish(l.Context(), 1)
		l.publishID()
		cancel()
		wantErr(l.T, <-first, context.Canceled)
		l.wantNothing()
		l.c.Close(&packet.Disconnect{})
		wantErr(l.T, <-second, ErrClosed)
	})
}

func TestFailedSubscriptions(t *testing.T) {
	play(t, packet.ConnAck{}, func(l *line) {
		subscribe := func(second string) <-chan error {
			return begin(func() error {
				_, err := l.c.Subscribe(l.Context(), packet.Subscribe{Filters: []packet.Filter{{TopicFilter: "a"}, {TopicFilter: second}}})
				return err
			})
		}
		wantErr(l.T, <-subscribe(strings.Repeat("x", 1<<16)), ErrInvalid)

		result := subscribe("b")
		l.say("\x90\x05" + l.want(packet.TypeSubscribe)[:2] + "\x00\x00\x87")
		wantRefusal(l.T, <-result, packet.NotAuthorized)

		result = subscribe("b")
		l.say("\x90\x04" + l.want(packet.TypeSubscribe)[:2] + "\x00\x00") // one code is missing
		wantErr(l.T, <-result, wire.ErrUnexpected)
		wantErr(l.T, l.c.Err(), wire.ErrUnexpected)
	})
}
