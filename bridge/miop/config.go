package miop

import (
	"crypto/rsa"
	"log/slog"
	"math"
	"strconv"
	"time"

	"github.com/holdfast-mqtt/holdfast/bridge/miop/packet"
	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/broker/login"
	"github.com/holdfast-mqtt/holdfast/broker/refusal"
	"github.com/holdfast-mqtt/holdfast/internal/peers"
)

// Config holds the settings of a Server. Fields that are zero have the default value.
type Config struct {
	// Broker manages the Sessions. Required.
	Broker *broker.Broker
	// Logger gets messages for the operator. nil discards them.
	Logger *slog.Logger
	// Refusals records what clients were refused. It may be nil.
	Refusals *refusal.Recorder
	// Authenticator decides who may bind. It gets the user and no password; in version 6 the
	// signature is the password. It is not asked if the appid's Verify decides. With nil,
	// only Verify can reject a client.
	Authenticator broker.Authenticator
	// Logins runs the Authenticator outside the loops. If it has no capacity for a client, the
	// connection is closed. The caller must stop it after the Server. nil means that the Server has
	// a pool of its own.
	Logins *login.Pool
	// Authorizer decides what clients may publish, unless their own Permissions do. nil allows
	// everything.
	Authorizer broker.Authorizer
	// Profile applies to appids that are not in Profiles.
	Profile Profile
	// Profiles holds the settings for single appids.
	Profiles map[uint32]Profile
	// SecretKey decrypts binds of versions 2 and 4. nil refuses them.
	SecretKey *rsa.PrivateKey
	// MaxApps limits the number of Apps that are created and named after the appids of clients,
	// because no App is configured for these appids. Such an App is never removed. Default 1,000.
	MaxApps int
	// FrameTimeout is how long a client may take to send its first frame. Default 10 s.
	FrameTimeout time.Duration
	// BindTimeout is how long a connection may be without any bind after it was opened. Default 30
	// s.
	BindTimeout time.Duration
	// AckTimeout limits how long a bind with a full window may acknowledge nothing. After that the
	// connection is closed. Default 120 s.
	AckTimeout time.Duration
	// SessionExpiry is how long the Session of a disconnected client is kept, rounded down to
	// seconds. Default 7 days. The broker's own limit applies too.
	SessionExpiry time.Duration
	// MessageIDs is shared by all Servers that the same clients use, so that a client never gets two
	// messages with one id. nil means that the Server has its own.
	MessageIDs *MessageIDs
	// MoveTo is the host:port to which clients are sent when the server shuts down. If it is empty,
	// they choose themselves.
	MoveTo string
	// Peers leads to the other shards of a cluster. Only package node can set it.
	Peers *peers.Peers
}

// Profile holds the settings for an appid. The zero value is usable.
type Profile struct {
	// App is the App of its Sessions. If it is empty, the listener's App is used. If the listener
	// has none either, it is "miop-" and the appid.
	App string
	// Verify checks the signature of binds of version 6. A client with a valid signature needs no
	// further authentication. nil leaves the decision to Config.Authenticator.
	Verify Verifier
	// Unsigned accepts clients of versions without a signature, if there is a Verify but no
	// Authenticator.
	Unsigned bool
	// Full means that clients can read all frames from the beginning; see the package comment of
	// packet on dialects.
	Full bool
	// Legacy accepts clients of versions 0 to 4.
	Legacy bool
	// Entries is the layout of entries for clients of versions 0 to 4.
	Entries packet.Layout
	// Window is the maximum number of unacknowledged messages on the way to a bind, at most 65,535.
	// The broker's Config.MaxInflight applies too. Default 64. With a smaller window, a publisher
	// that is faster than the client's acknowledgements fills the Session's queue.
	Window int
	// Presence publishes a message when a client is lost; see bridge.Presence.
	Presence bool
	// PresenceDelay is how long a lost client may take to come back before that message is
	// published. 0 means a second.
	PresenceDelay time.Duration
}

// Limits for a connection. See also Config.
const (
	maxUser          = 256  // bytes in a user's name, as in XIMP
	maxBinds         = 16   // binds of a connection at the same time
	maxTried         = 256  // binds over the life of a connection, because each may leave a Session behind
	defaultWindow    = 64   // unacknowledged messages of a bind; see Profile.Window
	maxUploadBodies  = 1024 // bodies in one upload
	secretAge        = 10 * time.Minute
	keepAliveMin     = 30
	keepAliveMax     = 1800
	keepAliveReserve = 30 * time.Second
)

func (c Config) withDefaults() Config {
	def := func(p *time.Duration, v time.Duration) {
		if *p <= 0 {
			*p = v
		}
	}
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	if c.MessageIDs == nil {
		c.MessageIDs = new(MessageIDs)
	}
	if c.MaxApps <= 0 {
		c.MaxApps = 1000
	}
	def(&c.FrameTimeout, 10*time.Second)
	def(&c.BindTimeout, 30*time.Second)
	def(&c.AckTimeout, 120*time.Second)
	def(&c.SessionExpiry, 7*24*time.Hour)
	return c
}

// profile returns the profile for an appid.
func (c *Config) profile(appID uint32) *Profile {
	if p, ok := c.Profiles[appID]; ok {
		return &p
	}
	return &c.Profile
}

// legacy reports whether any profile accepts clients of versions 0 to 4.
func (c *Config) legacy() bool {
	if c.Profile.Legacy {
		return true
	}
	for _, p := range c.Profiles {
		if p.Legacy {
			return true
		}
	}
	return false
}

// window returns the maximum number of unacknowledged messages of a bind.
func (p *Profile) window() uint16 {
	if p.Window <= 0 {
		return defaultWindow
	}
	return uint16(min(p.Window, math.MaxUint16))
}

// app returns the name of the App for an appid. ofItsOwn reports whether the name was made from the
// appid.
func (p *Profile) app(from *login.Listener, appID uint32) (name string, ofItsOwn bool) {
	if p.App != "" {
		return p.App, false
	}
	if name = from.AppOf(nil, ""); name != "" {
		return name, false
	}
	return "miop-" + strconv.FormatUint(uint64(appID), 10), true
}
