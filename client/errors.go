package client

import (
	"errors"

	"github.com/holdfast-mqtt/holdfast/client/conn"
	"github.com/holdfast-mqtt/holdfast/client/internal/disk"
	"github.com/holdfast-mqtt/holdfast/client/internal/outbox"
	"github.com/holdfast-mqtt/holdfast/client/reach"
	"github.com/holdfast-mqtt/holdfast/client/wire"
)

// Errors of calls. Test for them with [errors.Is].
var (
	// ErrQueueFull means that Publish has not accepted a message. Flush waits for space.
	ErrQueueFull = outbox.ErrFull
	// ErrInvalid means that a message, a Topic Filter or a login could never be sent.
	ErrInvalid = conn.ErrInvalid
	// ErrClosed means that Close was called.
	ErrClosed = conn.ErrClosed
	// ErrUnsent means that a Client without a Dir was closed with messages in its queue.
	ErrUnsent = errors.New("closed before the server had all messages")
	// ErrLocked means that another Client uses Config.Dir.
	ErrLocked = disk.ErrLocked
)

// Errors after which the Client goes on. They go to Config.OnError.
var (
	// ErrUnreachable means that no address has accepted a connection. The error also wraps the
	// cause for each address, such as a [*net.DNSError].
	ErrUnreachable = reach.ErrUnreachable
	// ErrCaptivePortal means that a web server has answered in place of the broker.
	ErrCaptivePortal = reach.ErrCaptivePortal
	// ErrSilent means that an answer, or the rest of a packet, has not come in time.
	ErrSilent = conn.ErrSilent
	// ErrConnectionLost means that the connection has ended and the server has given no reason.
	ErrConnectionLost = conn.ErrLost
	// ErrProtocol means that the server has sent something that is not MQTT, or is too large.
	ErrProtocol = errors.New("the server breaks the protocol")
	// ErrDamaged means that a queued message in Config.Dir cannot be read. The others are sent.
	ErrDamaged = outbox.ErrDamaged
)

// RefusedError says that the server has refused a connection, a message or a subscription, or has
// sent DISCONNECT. Its field Code has the Reason Code.
type RefusedError = wire.RefusedError
