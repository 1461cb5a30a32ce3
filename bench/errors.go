package bench

import (
	"errors"
	"fmt"

	"github.com/holdfast-mqtt/holdfast/client/wire"
)

// Errors that Run may wrap.
var (
	// ErrRefused means that the broker answered CONNECT or SUBSCRIBE with a failure.
	ErrRefused = errors.New("broker refused")
	// ErrUnexpected means that the broker sent a packet that is not allowed at that point.
	ErrUnexpected = wire.ErrUnexpected
	// ErrConnectionLost means that a Network Connection ended during the run.
	ErrConnectionLost = errors.New("connection lost")
	// ErrSessionLost means that the broker lost a Session that it should have kept.
	ErrSessionLost = errors.New("session lost")
	// ErrStalled means that there was no progress for longer than the options allow.
	ErrStalled = errors.New("no progress")
)

// errNoAck means that a subscriber got a PUBACK.
var errNoAck = fmt.Errorf("%w: PUBACK at a client that publishes nothing", ErrUnexpected)

// errForeign means that a subscriber got a message that nobody sent to it.
var errForeign = fmt.Errorf("%w: PUBLISH with numbers that no publisher of this topic uses", ErrUnexpected)
