package wire

import (
	"errors"
	"fmt"

	"github.com/holdfast-mqtt/holdfast/broker/mqtt/packet"
)

var (
	// ErrHTTP means that a web server has answered.
	ErrHTTP = errors.New("a web server answers in place of the broker: a captive portal, or a wrong port or path")
	// ErrUnexpected means that the server has sent something that is not allowed at that point.
	ErrUnexpected = errors.New("unexpected packet")
)

// Unexpected returns an error that wraps [ErrUnexpected] and names the packet.
func Unexpected(t packet.Type) error { return fmt.Errorf("%w: %s", ErrUnexpected, t) }

// RefusedError says that the server has refused a connection, a message or a subscription, or has
// sent DISCONNECT.
type RefusedError struct {
	Packet          packet.Type       // the packet that says so
	Code            packet.ReasonCode // the Return Codes of MQTT 3 are translated
	Reason          string            // the server's Reason String; usually ""
	ServerReference string            // where to connect instead; usually ""
	TopicFilter     string            // what a SUBACK or UNSUBACK refuses
}

func (e *RefusedError) Error() string {
	what := "message refused"
	switch e.Packet {
	case packet.TypeConnAck:
		what = "connection refused"
	case packet.TypeDisconnect:
		what = "disconnected"
	case packet.TypeSubAck:
		what = fmt.Sprintf("subscription to %q refused", e.TopicFilter)
	case packet.TypeUnsubAck:
		what = fmt.Sprintf("end of the subscription to %q refused", e.TopicFilter)
	}
	s := fmt.Sprintf("%s by the server: %s", what, e.Code)
	if e.Reason != "" {
		s += fmt.Sprintf(": %q", e.Reason)
	}
	return s
}
