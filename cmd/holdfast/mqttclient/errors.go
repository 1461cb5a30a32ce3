package mqttclient

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"syscall"

	"github.com/holdfast-mqtt/holdfast/broker/mqtt/packet"
	"github.com/holdfast-mqtt/holdfast/client/conn"
	"github.com/holdfast-mqtt/holdfast/client/wire"
)

// ErrConnectionLost means that the Network Connection has ended and the server has given no reason.
var ErrConnectionLost = conn.ErrLost

// RefusedError says that the server has refused a connection, a message or a subscription, or has
// sent DISCONNECT.
type RefusedError struct {
	Op     string // what was refused: "connection", "message", "subscription to a/b", "disconnected"
	Code   byte   // Return Code or Reason Code from the packet
	V5     bool   // Code is a Reason Code of MQTT 5
	Reason string // the server's Reason String; usually ""
}

// Error says what was refused and why, and adds a hint if there is something to try.
func (e *RefusedError) Error() string {
	names := returnCodes
	if e.V5 {
		names = reasonCodes
	}
	text, ok := names[e.Code]
	if !ok {
		text = "unknown code"
	}
	s := fmt.Sprintf("%s refused by the server: %s (0x%02X)", e.Op, text, e.Code)
	if e.Op == opDisconnected {
		s = fmt.Sprintf("disconnected by the server: %s (0x%02X)", text, e.Code)
	}
	if e.Reason != "" {
		s += ": " + e.Reason
	}
	if hint := e.hint(); hint != "" {
		s += "; " + hint
	}
	return s
}

func (e *RefusedError) hint() string {
	if e.Op != opConnection {
		return ""
	}
	switch {
	case !e.V5 && e.Code == 1, e.V5 && e.Code == 0x84:
		return "try another version with -V"
	case !e.V5 && e.Code == 2, e.V5 && e.Code == 0x85:
		return "give another client id with -i"
	case !e.V5 && (e.Code == 4 || e.Code == 5), e.V5 && (e.Code == 0x86 || e.Code == 0x87):
		return "check the user name (-u) and the password (-P)"
	}
	return ""
}

const (
	opConnection   = "connection"
	opMessage      = "message"
	opDisconnected = "disconnected"
)

// returnCodes has the Return Codes of CONNACK in MQTT 3.1.1 (table 3.1), and the failure of SUBACK.
var returnCodes = map[byte]string{
	0x01: "unacceptable protocol version", 0x02: "identifier rejected", 0x03: "server unavailable",
	0x04: "bad user name or password", 0x05: "not authorized", 0x80: "failure",
}

// reasonCodes has the Reason Codes for failures in MQTT 5 (table 2-6).
var reasonCodes = map[byte]string{
	0x80: "unspecified error", 0x81: "malformed packet", 0x82: "protocol error", 0x83: "implementation specific error",
	0x84: "unsupported protocol version", 0x85: "client identifier not valid", 0x86: "bad user name or password",
	0x87: "not authorized", 0x88: "server unavailable", 0x89: "server busy", 0x8A: "banned", 0x8B: "server shutting down",
	0x8C: "bad authentication method", 0x8D: "keep alive timeout", 0x8E: "session taken over", 0x8F: "topic filter invalid",
	0x90: "topic name invalid", 0x91: "packet identifier in use", 0x92: "packet identifier not found",
	0x93: "receive maximum exceeded", 0x94: "topic alias invalid", 0x95: "packet too large", 0x96: "message rate too high",
	0x97: "quota exceeded", 0x98: "administrative action", 0x99: "payload format invalid", 0x9A: "retain not supported",
	0x9B: "QoS not supported", 0x9C: "use another server", 0x9D: "server moved", 0x9E: "shared subscriptions not supported",
	0x9F: "connection rate exceeded", 0xA0: "maximum connect time", 0xA1: "subscription identifiers not supported",
	0xA2: "wildcard subscriptions not supported",
}

// explainRefusal returns a *RefusedError if err is a refusal by the server, and else err.
func explainRefusal(o Options, err error) error {
	r, ok := errors.AsType[*wire.RefusedError](err)
	if !ok {
		return err
	}
	e := &RefusedError{Op: opMessage, Code: byte(r.Code), V5: o.Version == V5, Reason: r.Reason}
	switch r.Packet {
	case packet.TypeConnAck:
		e.Op = opConnection
		if !e.V5 {
			e.Code, _ = r.Code.V3ReturnCode()
		}
	case packet.TypeDisconnect:
		e.Op = opDisconnected
	case packet.TypeSubAck:
		e.Op = fmt.Sprintf("subscription to %q", r.TopicFilter)
	case packet.TypeUnsubAck:
		e.Op = fmt.Sprintf("end of the subscription to %q", r.TopicFilter)
	}
	return e
}

// explainDial adds to err why there is no Network Connection, and what to try.
func explainDial(o Options, err error) error {
	_, noName := errors.AsType[*net.DNSError](err)
	switch {
	case errors.Is(err, syscall.ECONNREFUSED):
		return fmt.Errorf("nothing listens on %s: start a broker ('holdfast serve'), or give its address with -h and -p: %w", o.Address, err)
	case o.Network == "unix" && errors.Is(err, os.ErrNotExist):
		return fmt.Errorf("there is no socket %s: is the broker running, with --listen unix://%s? %w", o.Address, o.Address, err)
	case noName:
		return fmt.Errorf("the host of %s is not known: check -h: %w", o.Address, err)
	case isTimeout(err):
		return fmt.Errorf("%s does not answer: check -h, -p and the firewall: %w", o.Address, err)
	}
	return err
}

// explainTLS adds to err why the TLS handshake failed, and what to try.
func explainTLS(o Options, err error) error {
	_, plain := errors.AsType[tls.RecordHeaderError](err)
	_, unknown := errors.AsType[x509.UnknownAuthorityError](err)
	_, name := errors.AsType[x509.HostnameError](err)
	switch {
	case plain:
		return fmt.Errorf("%s does not speak TLS: is the port (-p) that of an mqtts listener? %w", o.Address, err)
	case unknown:
		return fmt.Errorf("no trusted authority has signed the certificate of %s: name its authority with --cafile: %w", o.Address, err)
	case name:
		return fmt.Errorf("%s has the certificate of another host: check -h: %w", o.Address, err)
	}
	return fmt.Errorf("TLS with %s: %w", o.Address, err)
}

// explainConnect adds to err why there was no CONNACK, and what to try.
func explainConnect(o Options, err error) error {
	switch {
	case isTimeout(err):
		return fmt.Errorf("no CONNACK from %s within %v: is it an MQTT broker? %w", o.Address, Timeout, err)
	case errors.Is(err, io.EOF), errors.Is(err, syscall.ECONNRESET), errors.Is(err, io.ErrUnexpectedEOF):
		return fmt.Errorf("%s closed the connection instead of a CONNACK: is it an MQTT broker that speaks version %v (-V)? %w", o.Address, o.Version, err)
	}
	return fmt.Errorf("connect to %s: %w", o.Address, err)
}

func isTimeout(err error) bool {
	ne, ok := errors.AsType[net.Error](err)
	return errors.Is(err, conn.ErrSilent) || errors.Is(err, context.DeadlineExceeded) || ok && ne.Timeout()
}
