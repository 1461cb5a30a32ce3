package conn

import (
	"context"
	"fmt"

	"github.com/holdfast-mqtt/holdfast/broker/mqtt/packet"
	"github.com/holdfast-mqtt/holdfast/client/wire"
)

// Subscribe sends s with a Packet Identifier of its own choice, and blocks until the answer. It
// returns the QoS granted for each Topic Filter, or a [*wire.RefusedError] for the first refusal.
func (c *Conn) Subscribe(ctx context.Context, s packet.Subscribe) (granted []packet.ReasonCode, err error) {
	if s.PacketID, err = c.newID(); err != nil {
		return nil, err
	}
	var filters []string
	for _, f := range s.Filters {
		filters = append(filters, f.TopicFilter)
	}
	return c.change(ctx, s.PacketID, packet.AppendSubscribe(nil, c.version, &s), packet.TypeSubAck, filters)
}

// Unsubscribe is like Subscribe, and ends subscriptions.
func (c *Conn) Unsubscribe(ctx context.Context, u packet.Unsubscribe) (err error) {
	if u.PacketID, err = c.newID(); err != nil {
		return err
	}
	_, err = c.change(ctx, u.PacketID, packet.AppendUnsubscribe(nil, c.version, &u), packet.TypeUnsubAck, u.Filters)
	return err
}

func (c *Conn) change(ctx context.Context, id packet.PacketID, data []byte, want packet.Type, filters []string) ([]packet.ReasonCode, error) {
	answers := make(chan Answer, 1)
	if err := c.request(ctx, id, data, request{want, answers}); err != nil {
		return nil, err
	}
	a, err := await(ctx, c, answers)
	if err != nil || want == packet.TypeUnsubAck && c.version != packet.V5 {
		return nil, err
	}
	codes := a.subAck.Reasons
	if len(codes) != len(filters) {
		c.Abort(fmt.Errorf("%w: %s with %d codes for %d Topic Filters", wire.ErrUnexpected, want, len(codes), len(filters)))
		return nil, c.Err()
	}
	for i, code := range codes {
		if code.Failed() {
			return nil, &wire.RefusedError{Packet: want, Code: code, Reason: a.subAck.Explanation.ReasonString, TopicFilter: filters[i]}
		}
	}
	return codes, nil
}
