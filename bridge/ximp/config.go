package ximp

import (
	"log/slog"
	"time"

	"github.com/holdfast-mqtt/holdfast/bridge/rooms"
	"github.com/holdfast-mqtt/holdfast/bridge/ximp/packet"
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
	// Authenticator decides who may log in. The user name is the sender of InitLogin. The password
	// is the product's signature or a guest's verification code. nil accepts everybody whom the
	// Rules accept.
	Authenticator broker.Authenticator
	// Logins runs the Authenticator. The caller must stop it. If it is nil and there is an
	// Authenticator, the Server creates a pool of its own.
	Logins *login.Pool
	// Authorizer decides to which topics clients may publish and which rooms they may join, unless
	// their own Permissions do. nil allows everything.
	Authorizer broker.Authorizer
	// MaxApps limits the number of Apps that are created and named after the app numbers of
	// clients, because no App is configured for these numbers. Such an App is never removed.
	// Default 1,000.
	MaxApps int
	// FirstTimeout is how long a client may take to send its first packet. Default 10 s.
	FirstTimeout time.Duration
	// LoginTimeout is the maximum time between two packets before the login is complete. Default 30
	// s.
	LoginTimeout time.Duration
	// SessionExpiry is how long the Session of a device outlives its connection. Default 7 days.
	SessionExpiry time.Duration
	// Window is the maximum number of messages in the inboxes of a connection, which are in memory.
	// Further messages follow when the client has taken these. Default 1,000.
	Window int
	// WindowBytes is the maximum total size of these messages in bytes. Default 1 MiB.
	WindowBytes int
	// RingRepeat is the time after which a doorbell without an answer is rung again. Default 30 s.
	RingRepeat time.Duration
	// RingSpread is the time over which the doorbells for one broadcast are spread. Default 1 s. A
	// negative value turns spreading off.
	RingSpread time.Duration
	// MaxUplinks is the maximum number of a client's publishes that wait for their result. Further
	// ones are refused. Default 32.
	MaxUplinks int
	// MaxRooms is the maximum number of rooms for a connection. Default 64.
	MaxRooms int
	// MaxMultiInfos is the maximum number of ids in a GetMultiInfos that are answered. The last
	// ones count. Default 100. With a negative value none are answered.
	MaxMultiInfos int
	// KeptMessages is the maximum number of messages per room that are kept for GetMultiInfos. Only
	// messages with a number are kept. Default 200. With a negative value none are kept.
	KeptMessages int
	// KeptRoomBytes and KeptBytes limit the total size of the kept messages, in bytes: per room,
	// and for all rooms. Default 1 MiB and 16 MiB.
	KeptRoomBytes, KeptBytes int
	// KeptFor is how long a message is kept, and how long a room is known after its last member has
	// left. Default 5 minutes.
	KeptFor time.Duration
	// RoomAdmitter decides who may join rooms, after the Authorizer. nil lets everybody join.
	RoomAdmitter rooms.Admitter
	// RoomQuitObserver is told who has left a room. It may be nil.
	RoomQuitObserver rooms.QuitObserver
	// RoomTimeout is the maximum time for the decision about a join, and for a hook call about a
	// quit. Default 900 ms, because web pages wait for 1 s.
	RoomTimeout time.Duration
	// RoomWorkers is the maximum number of simultaneous calls of these hooks. Default 16.
	RoomWorkers int
	// MaxRoomJoins is the maximum number of joins that wait for a decision. Further ones are
	// refused. Default 1,024.
	MaxRoomJoins int
	// MaxRoomQuits is the maximum number of quits that wait to be reported. Further ones are not
	// reported, but counted. Default 65,536.
	MaxRoomQuits int
	// MaxRoomQueue is the maximum number of room messages that wait for one connection. Further
	// ones are dropped. Default 500.
	MaxRoomQueue int
	// DrainWait is how long clients may take to leave after they were asked to connect elsewhere.
	// Default 5 s.
	DrainWait time.Duration
	// Elsewhere lists the addresses that these clients are told, without a port. It may be empty.
	Elsewhere []string
	// ElsewherePort is the port for these addresses. 0 means that clients are told none.
	ElsewherePort uint16
	// Peers leads to the other shards of a cluster. Only package node can set it. The Server closes it.
	Peers *peers.Peers
}

// rooms returns the settings for chat rooms.
func (c *Config) rooms() rooms.Config {
	return rooms.Config{
		Broker: c.Broker, Admitter: c.RoomAdmitter, QuitObserver: c.RoomQuitObserver, Timeout: c.RoomTimeout, Workers: c.RoomWorkers,
		MaxJoins: c.MaxRoomJoins, MaxQuits: c.MaxRoomQuits, MaxRooms: c.MaxRooms, MaxQueue: c.MaxRoomQueue,
		KeptMessages: c.KeptMessages, KeptRoomBytes: c.KeptRoomBytes, KeptBytes: c.KeptBytes, KeptFor: c.KeptFor,
		MaxKept: packet.MaxPage - infoOverhead, Peers: c.Peers, Encode: encodeKept,
	}
}

func (c Config) withDefaults() Config {
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	span := func(p *time.Duration, d time.Duration) {
		if *p == 0 {
			*p = d
		}
	}
	count := func(p *int, n int) {
		if *p == 0 {
			*p = n
		}
	}
	span(&c.FirstTimeout, 10*time.Second)
	span(&c.LoginTimeout, 30*time.Second)
	span(&c.SessionExpiry, 7*24*time.Hour)
	span(&c.RingRepeat, 30*time.Second)
	span(&c.RingSpread, time.Second)
	span(&c.DrainWait, 5*time.Second)
	span(&c.RoomTimeout, 900*time.Millisecond)
	count(&c.MaxApps, 1000)
	span(&c.KeptFor, 5*time.Minute)
	count(&c.Window, 1000)
	c.Window = min(c.Window, 65535)
	count(&c.WindowBytes, 1<<20)
	count(&c.MaxUplinks, login.MaxWaiting)
	count(&c.MaxRooms, 64)
	count(&c.MaxMultiInfos, 100)
	count(&c.MaxRoomQueue, 500)
	count(&c.KeptMessages, 200)
	count(&c.KeptRoomBytes, 1<<20)
	count(&c.KeptBytes, 16<<20)
	count(&c.RoomWorkers, 16)
	count(&c.MaxRoomJoins, 1024)
	count(&c.MaxRoomQuits, 1<<16)
	return c
}

// GuestRule says how to treat users without a signature.
type GuestRule uint8

// The rules for guests.
const (
	// GuestsAsk lets the Authenticator decide, as for other users.
	GuestsAsk GuestRule = iota
	// GuestsCheck accepts guests whose verification code matches the app's salt.
	GuestsCheck
	// GuestsAccept accepts all guests.
	GuestsAccept
	// GuestsRefuse refuses all guests.
	GuestsRefuse
)

// SecretRule says how to check the secret_ram of users with a signature.
type SecretRule uint8

// The rules for secret_ram.
const (
	// SecretCheck refuses a user if the user's token is known and secret_ram was not made with it.
	SecretCheck SecretRule = iota
	// SecretRequire also refuses users whose token is not known.
	SecretRequire
	// SecretIgnore accepts any value that is not empty.
	SecretIgnore
)

// Rules apply to the clients of a listener. The zero value accepts only plaintext. Rules must not
// change once there are connections. Their functions are called on the loops. They must be safe for
// concurrent use and must not block.
type Rules struct {
	// Apps maps app numbers to names of Apps. A number that is missing here gets the App
	// ximp-NUMBER. If the listener has an App, all its clients are in that one.
	Apps map[uint16]string
	// OnlyApps refuses clients whose app number is not in Apps.
	OnlyApps bool
	// DefaultKey returns the key for packets before the login is complete. An empty key means
	// plaintext, and false refuses the client. If DefaultKey is nil, all clients must use
	// plaintext.
	DefaultKey func(app, clientVersion uint16) (packet.Key, bool)
	// Salt returns the salt for the verification codes of an app's guests. With an empty salt no
	// code is valid.
	Salt func(app uint16) string
	// Guests says how to treat users without a signature.
	Guests GuestRule
	// RegisteredGuests allows guests to use the ids of registered users, which are integers of at
	// most 12 characters. By default these ids need a signature, so that nobody can pose as another
	// user.
	RegisteredGuests bool
	// Token returns the secret that a signed-in user shares with the product, or "" if it is
	// unknown. It is called if the Authenticator returns no Token. It may be nil.
	Token func(app uint16, user, signature string) packet.Key
	// SecretRAM says how to check the secret_ram of signed-in users, which they make with the
	// token.
	SecretRAM SecretRule
	// TokenKey encrypts the LoginResp to a signed-in user with the token, if it is known, instead
	// of the default key.
	TokenKey bool
	// Plaintext turns encryption off after the login if the client offers that. All clients do.
	Plaintext bool
	// PlaintextTypes does the same, but only for clients of these mobile types, such as pc. For
	// clients in WebSockets or TLS, encryption is always turned off.
	PlaintextTypes []string
	// Presence publishes a message when a client is lost; see bridge.Presence.
	Presence bool
	// PresenceDelay is how long a lost client may take to come back before that message is
	// published. 0 means a second.
	PresenceDelay time.Duration
	// PacketsPerMinute is how many packets a client may send at once, and then per minute. If it
	// sends more, the last one is answered with error 1004 and the connection is closed. Heartbeats
	// count. Pulls that give or acknowledge messages do not. Neither do messages from clients whose
	// publishing rate is limited. Default 1,200. A negative value means no limit.
	PacketsPerMinute int
	// Text is the header that the first packet of the text form stands for. The zero value means
	// packet.TextHeader.
	Text packet.Header
	// TextAnswers answers clients that use the text form in that form, instead of the binary one.
	TextAnswers bool
	// Direct lets clients reach each other directly. A chat message goes to user/RECEIVER, and a
	// message to a room to group/ROOM. By default they go to up/chat and up/room, where the
	// product's server gets them.
	Direct bool
}

// Listener describes a listener for XIMP, with the rules for its clients. It must not change once
// there are connections.
type Listener struct {
	login.Listener
	// Rules may be nil, which has the same meaning as the zero value.
	Rules *Rules
}

var noRules = new(Rules)

func (l *Listener) rules() *Rules {
	if l == nil || l.Rules == nil {
		return noRules
	}
	return l.Rules
}

// about returns the part of a listener that all protocols share. It returns nil if l is nil.
func (l *Listener) about() *login.Listener {
	if l == nil {
		return nil
	}
	return &l.Listener
}

// text returns the header that the first packet of the text form stands for.
func (r *Rules) text() packet.Header {
	if r.Text == (packet.Header{}) {
		return packet.TextHeader
	}
	return r.Text
}

// Old names of types that have moved.
type (
	// RoomEntry is a rooms.Entry.
	//
	// Deprecated: Use rooms.Entry.
	RoomEntry = rooms.Entry
	// RoomArgument is a rooms.Argument.
	//
	// Deprecated: Use rooms.Argument.
	RoomArgument = rooms.Argument
	// RoomAnswer is a rooms.Answer.
	//
	// Deprecated: Use rooms.Answer.
	RoomAnswer = rooms.Answer
	// RoomAdmitter is a rooms.Admitter.
	//
	// Deprecated: Use rooms.Admitter.
	RoomAdmitter = rooms.Admitter
	// RoomQuitObserver is a rooms.QuitObserver.
	//
	// Deprecated: Use rooms.QuitObserver.
	RoomQuitObserver = rooms.QuitObserver
)
