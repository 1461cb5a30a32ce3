package mqttlink

import (
	"errors"
	"fmt"

	"github.com/holdfast-mqtt/holdfast/broker/mqtt/packet"
)

// Why a connection fails. Operators read these in the log.
var (
	errHTTP       = errors.New("the answer is HTTP, not MQTT: this is a captive portal or a proxy, or the URL must begin with ws://")
	errTLS        = errors.New("the answer is TLS: the URL must begin with mqtts://")
	errSilent     = errors.New("the remote broker does not answer")
	errNotReading = errors.New("the remote broker does not read")
	errStalled    = errors.New("the remote broker does not acknowledge messages")
	errHungUp     = errors.New("the remote broker has closed the connection")
	errProtocol   = errors.New("the remote broker breaks the protocol")
	errOnlyQoS0   = errors.New("the remote broker takes only QoS 0: give the outgoing topics QoS 0")
)

// refusal is a packet with which the remote broker says no.
type refusal struct {
	in   packet.Type
	code packet.ReasonCode
}

func (r refusal) Error() string {
	hint := ""
	switch {
	case r.ofCredentials():
		hint = ": check user, password and client_id"
	case r.code == packet.SessionTakenOver:
		hint = ": give each bridge its own client_id"
	case r.code == packet.UseAnotherServer, r.code == packet.ServerMoved:
		hint = ": add its other address to fallback_urls"
	}
	return fmt.Sprintf("the remote broker has sent %v with %v%s", r.in, r.code, hint)
}

// ofCredentials reports whether the remote broker does not let this client in.
func (r refusal) ofCredentials() bool {
	switch r.code {
	case packet.BadUserNameOrPassword, packet.NotAuthorized, packet.Banned, packet.ClientIdentifierNotValid:
		return r.in == packet.TypeConnAck
	}
	return false
}

// ofMessage reports whether a message is at fault, so that it would be refused again.
func (r refusal) ofMessage() bool {
	switch r.code {
	case packet.TopicNameInvalid, packet.PayloadFormatInvalid, packet.PacketTooLarge:
		return true
	case packet.NotAuthorized: // in a DISCONNECT it may mean that the credentials have expired
		return r.in == packet.TypePubAck
	}
	return false
}
