package mqttlink

import (
	"cmp"
	"context"
	"crypto/tls"
	"log/slog"
	"net"
	"net/url"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/broker/mqtt/packet"
)

// protocol is the protocol of Links for hooks and in lists of clients, and the mark of their Sessions.
const protocol = "bridge"

// Config configures a Link. Zero fields take the default.
type Config struct {
	// Name names the Link in logs, metrics and topics: letters, digits, - and _. Required.
	Name string
	// App is the App whose messages cross. Default broker.DefaultApp.
	App string
	// URLs are the addresses of the remote broker, with the scheme mqtt, mqtts, ws or wss. They are
	// tried in this order. One is required.
	URLs []*url.URL
	// Routes say which messages cross. The first one that matches a message applies.
	Routes []Route

	// RemoteClientID is the Client Identifier at the remote broker. The default is random, and
	// stays the same as long as the Store does.
	RemoteClientID string
	// Credentials is called before each attempt to connect. nil means none.
	Credentials func() (Credentials, error)
	// Version is the version of MQTT. The default is 5, or 3.1.1 if the remote broker refuses that.
	Version packet.Version
	// KeepAlive is in whole seconds. The remote broker may take twice as long for an answer.
	// Default 30 s.
	KeepAlive time.Duration
	// CleanStart makes the remote broker keep nothing between connections.
	CleanStart bool
	// StateTopic is a Topic Name at the remote broker. Its retained message is 1 while the Link is
	// connected, and else 0. Empty means none.
	StateTopic string

	// MaxInflight bounds the unacknowledged messages in each direction. Default 100.
	MaxInflight uint16
	// MaxQueuedMessages bounds the messages that wait for the remote broker. Default 1,000,000.
	MaxQueuedMessages int
	// MaxQueuedBytes bounds the same in bytes. Default 256 MiB.
	MaxQueuedBytes int
	// MaxIncomingSize is the largest packet that is taken from the remote broker, in bytes. Default 1 MiB.
	MaxIncomingSize int
	// MaxOutgoingSize is the largest packet that is sent, in bytes. In MQTT 5 the remote broker may
	// lower it. The default is no bound.
	MaxOutgoingSize int
	// KeepRefused makes the Link repeat a message that the remote broker forbids, instead of
	// dropping it. All later messages wait.
	KeepRefused bool
	// LoopWindow is how long fingerprints are remembered. Default 10 s; negative means not at all.
	LoopWindow time.Duration

	// Guard is the Guard among the Broker's hooks. Without one, a circle in MQTT 3 may never end.
	Guard *Guard
	// Log gets what operators must know. nil discards it.
	Log *slog.Logger

	dial func(ctx context.Context, network, address string) (net.Conn, error)
}

// Credentials say how a Link and the remote broker recognise each other.
type Credentials struct {
	User     string        // empty means none
	Password broker.Secret // empty means none
	TLS      *tls.Config   // nil trusts the system's authorities
}

// Session returns the key of the Link's local Session. Its Client Identifier is "$bridge:" and the Name.
func (c *Config) Session() broker.SessionKey {
	return broker.SessionKey{App: cmp.Or(c.App, broker.DefaultApp), ClientID: "$bridge:" + c.Name}
}

// Reservation returns what broker.Config.Reserved must have for the Link's Session. Without it the
// Session has the bounds of any other, and a client can take it over.
func (c *Config) Reservation() broker.Reservation {
	return broker.Reservation{
		Mark:              protocol,
		MaxQueuedMessages: cmp.Or(c.MaxQueuedMessages, 1_000_000),
		MaxQueuedBytes:    cmp.Or(c.MaxQueuedBytes, 256<<20),
	}
}

func (c *Config) setDefaults() {
	c.App = c.Session().App
	c.KeepAlive = cmp.Or(c.KeepAlive, 30*time.Second)
	c.MaxInflight = cmp.Or(c.MaxInflight, 100)
	c.MaxIncomingSize = cmp.Or(c.MaxIncomingSize, 1<<20)
	c.MaxOutgoingSize = cmp.Or(c.MaxOutgoingSize, packet.MaxPacketSize)
	c.LoopWindow = cmp.Or(c.LoopWindow, 10*time.Second)
	c.Guard = cmp.Or(c.Guard, new(Guard))
	c.Log = cmp.Or(c.Log, slog.New(slog.DiscardHandler))
	if c.Credentials == nil {
		c.Credentials = func() (Credentials, error) { return Credentials{}, nil }
	}
	if c.dial == nil {
		c.dial = new(net.Dialer).DialContext
	}
}

// patience returns how long the remote broker may take for an answer.
func (c *Config) patience() time.Duration { return 2 * c.KeepAlive }
