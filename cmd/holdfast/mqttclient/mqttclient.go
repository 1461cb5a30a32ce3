// Package mqttclient fits package client/conn to `holdfast pub` and `holdfast sub`: options as their
// flags have them, a trace of packets, and errors that name the flag to change. It makes one Network
// Connection and does not reconnect.
package mqttclient

import (
	"context"
	"crypto/tls"
	"net"
	"time"
)

// Version is an MQTT protocol version. Its number is the Protocol Level in CONNECT.
type Version byte

// The versions.
const (
	V31  Version = 3
	V311 Version = 4
	V5   Version = 5
)

// String returns the version's common name: 3.1, 3.1.1 or 5.
func (v Version) String() string {
	switch v {
	case V31:
		return "3.1"
	case V311:
		return "3.1.1"
	}
	return "5"
}

// Timeout is the longest time for connecting, and for each wait for an acknowledgement.
const Timeout = 30 * time.Second

// Message is an Application Message.
type Message struct {
	TopicName string
	Payload   []byte
	QoS       byte // 0 to 2
	Retain    bool // when published: make it the retained message; when received: it was a retained one

	PacketID   uint16      // set in messages received with QoS 1 or 2; Publish chooses its own
	Properties *Properties // MQTT 5 only; nil means none
}

// Options says how to connect and what to do with messages that arrive.
type Options struct {
	Network, Address   string  // for net.Dial: "tcp" and HOST:PORT, or "unix" and a path
	Version            Version // of MQTT
	ClientID           string  // MQTT 3.1 needs 1 to 23 characters
	Username, Password string
	HasUsername        bool          // send Username, in MQTT 5 even an empty one
	HasPassword        bool          // send Password, in MQTT 5 even an empty one
	CleanStart         bool          // Clean Session in MQTT 3
	SessionExpiry      time.Duration // MQTT 5 only, whole seconds; 0 ends the Session with the connection
	KeepAlive          time.Duration // whole seconds; 0 means none
	Will               *Message      // nil means none
	TLS                *tls.Config   // nil means no TLS; ServerName must be set
	LocalAddr          net.Addr      // address to connect from; nil lets the system choose

	// MQTT 5 only; nil means none. The properties in Connect override the fields above.
	Connect, Subscribing, Unsubscribing, Disconnect *Properties
	// RetainAsPublished asks for messages with the retain flag that their publishers have set. MQTT
	// 5 only.
	RetainAsPublished bool

	// OnMessage, if set, is called with each message that arrives, one at a time and in order. It
	// may keep the payload. The message is acknowledged after OnMessage has returned. If it returns
	// true, this was the last message wanted: Done closes once it has been acknowledged, and later
	// messages are ignored.
	OnMessage func(Message) (last bool)

	// Trace, if set, is called with a line for each MQTT Control Packet that is sent or received.
	Trace func(line string)
}

// Client is one MQTT connection. Its methods are safe for concurrent use.
type Client interface {
	// Publish sends m. At QoS 1 and 2 it blocks until the message has been fully acknowledged. A
	// refusal is a [*RefusedError].
	Publish(ctx context.Context, m Message) error
	// Subscribe subscribes to filters, all with one QoS, and blocks until the answer. granted has
	// the QoS for each filter, in the same order. A refused filter is a [*RefusedError].
	Subscribe(ctx context.Context, filters []string, qos byte) (granted []byte, err error)
	// Unsubscribe ends subscriptions and blocks until the answer.
	Unsubscribe(ctx context.Context, filters []string) error
	// Done is closed when the connection has ended, or when the last message wanted has been
	// acknowledged.
	Done() <-chan struct{}
	// Err returns why Done was closed: nil after the last message, an error after a lost
	// connection.
	Err() error
	// Close sends DISCONNECT and closes the connection.
	Close()
}

// Dial connects and blocks until the server has accepted the connection. Errors are written for
// people and say what to try. A refusal by the server is, or wraps, a [*RefusedError].
func Dial(ctx context.Context, o Options) (Client, error) {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	d := net.Dialer{LocalAddr: o.LocalAddr}
	conn, err := d.DialContext(ctx, o.Network, o.Address)
	if err != nil {
		return nil, explainDial(o, err)
	}
	if o.TLS != nil {
		secured := tls.Client(conn, o.TLS)
		if err := secured.HandshakeContext(ctx); err != nil {
			_ = conn.Close()
			return nil, explainTLS(o, err)
		}
		conn = secured
	}
	if o.Trace != nil {
		conn = newTracer(conn, o.Trace)
	}
	return connect(ctx, o, conn)
}
