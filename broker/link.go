package broker

import "errors"

// Verdict is a Link's answer to a Delivery.
type Verdict uint8

// Verdicts.
const (
	// Sent means that the message is on its way.
	Sent Verdict = iota
	// Full means that the connection takes no more at present. The front calls Session.Resume when
	// it has space again.
	Full
	// Oversized means that this client can never take this message.
	Oversized
	// Gone means that the connection is ending. The front calls Session.Detach soon.
	Gone
)

// Delivery is one message for one Session. It is valid only during the call.
type Delivery struct {
	Message  *Message // maybe borrowed
	QoS      QoS
	Retain   bool
	Dup      bool
	PacketID PacketID // 0 at QoS 0
	// Seq is the number of the message in the Session's mailbox. It grows from message to message,
	// stays the same when a message is sent again, even after a restart, and stays below 2^53 for
	// centuries. 0 means none: a QoS 0 message without Connect.Pulls, or a Session that ends
	// with its connection.
	Seq uint64
	// Log is the place of a broadcast in its App's log, the same for all Sessions. 0 if it is no
	// broadcast.
	Log             uint64
	SubscriptionIDs []uint32
	// Via is what the calling front gave to NewScratch. It tells a Link of the same kind on which
	// loop it is being called. nil means on none.
	Via any
}

// Link is the connection of a client, as its protocol front provides it. Its methods are called
// from any goroutine, with the Session's lock held. They must not block, nor call the Session.
type Link interface {
	// Deliver sends a message.
	Deliver(d *Delivery) Verdict
	// Release is the second step of a QoS 2 delivery (MQTT's PUBREL).
	Release(id PacketID, via any)
	// Yield asks the front to call Session.Resume or Session.Read in a later turn of its loop.
	Yield(via any)
	// End closes the connection for a reason that the client did not cause just now: taken over,
	// kicked, too slow. It returns at once, and may be called more than once.
	End(reason error)
}

// Lagger is a Link that knows whether its client is behind. Under memory pressure (see Relief) such
// clients get no QoS 0 messages.
type Lagger interface {
	// Lags reports whether the client has yet to take earlier output. It is called as Link's
	// methods are.
	Lags() bool
}

// InputFinisher is a Link whose client may have sent more than the broker has seen. A takeover waits for that.
type InputFinisher interface {
	// FinishInput calls done when the front has processed all that the client has sent so far, or when that has
	// taken too long. It is called as Link's methods are, and must not call done before it returns.
	FinishInput(done func())
}

// Reasons for Link.End and results of calls.
var (
	// ErrTakenOver means that the same Client Identifier has connected again.
	ErrTakenOver = errors.New("session taken over")
	// ErrQuotaExceeded means that a limit has been reached.
	ErrQuotaExceeded = errors.New("quota exceeded")
	// ErrSlowConsumer means that a client held up publishers without taking anything.
	ErrSlowConsumer = errors.New("slow consumer")
	// ErrNeverAcknowledges means that a client has fetched its messages on many connections in a row and
	// acknowledged none.
	ErrNeverAcknowledges = errors.New("client acknowledges nothing")
	// ErrFruitless is ErrNeverAcknowledges.
	//
	// Deprecated: Use ErrNeverAcknowledges.
	ErrFruitless = ErrNeverAcknowledges
	// ErrKicked means that an operator has ended the connection; see Broker.Kick.
	ErrKicked = errors.New("ended by an operator")
	// ErrBanned means that an operator has banned the client.
	ErrBanned = errors.New("banned by an operator")
	// ErrUnavailable means that authentication does not work at the moment. It is not the client's
	// fault, and the client may try again.
	ErrUnavailable = errors.New("authentication is not available")
	// ErrLockedOut means that a client may not authenticate for a while, because it or its
	// neighbours have failed too often. It wraps ErrUnavailable, since the client itself may be a
	// good one.
	ErrLockedOut error = lockedOut{}
	// ErrNotConnected means that a client has no connection.
	ErrNotConnected = errors.New("client is not connected")
	// ErrNoSession means that a client has no Session.
	ErrNoSession = errors.New("client has no Session")
	// ErrNoApp means that there is no App of that name.
	ErrNoApp = errors.New("no such App")
	// ErrOccupied means that the Session belongs to another kind of client: see Connect.Mark.
	ErrOccupied = errors.New("the Client Identifier belongs to another client")
	// ErrNotAuthorized means that the client lacks permission.
	ErrNotAuthorized = errors.New("not authorized")
	// ErrStale means that a newer connection owns the Session.
	ErrStale = errors.New("session belongs to a newer connection")
	// ErrClosed means that the broker is shutting down.
	ErrClosed = errors.New("broker is shut down")
	// ErrHookPanicked means that a hook has panicked, which counts as a denial.
	ErrHookPanicked = errors.New("hook has panicked")
	// ErrProtocol means that a client acknowledged something that it was not sent.
	ErrProtocol = errors.New("protocol error")
)

type lockedOut struct{}

func (lockedOut) Error() string { return "locked out for a while" }
func (lockedOut) Unwrap() error { return ErrUnavailable }
