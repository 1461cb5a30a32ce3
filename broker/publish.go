package broker

// Result is the outcome of a publish. Larger values are worse.
type Result uint32

// Results.
const (
	// Accepted means that every Session that is owed the message has it: stored, acknowledged, or
	// in a bounded window. The front may acknowledge the publish.
	Accepted Result = iota
	// NoSubscribers is Accepted for a message that nobody subscribes to.
	NoSubscribers
	// QuotaExceeded means that a Session or the broker has no space. The front must not acknowledge
	// the publish.
	QuotaExceeded
	// StoreFailed means that the message could not be stored. The front must not acknowledge the
	// publish.
	StoreFailed
	// Rejected means that a PublishInterceptor has rejected the message. The front answers as if
	// the client lacked permission.
	Rejected
	// Stale means that the publishing connection has been taken over. Nothing was published.
	Stale
	// Repeated means that this QoS 2 publish was accepted before, under the same Packet Identifier.
	// Nothing was published. The front may acknowledge it again.
	Repeated
	// Pending means that the result comes later, through the Completion.
	Pending
)

// OK reports whether the message may be acknowledged.
func (r Result) OK() bool { return r == Accepted || r == NoSubscribers }

// Completion receives the result of a publish that was Pending.
type Completion interface {
	// Published is called once, from any goroutine, possibly with the lock of a Session held. It
	// must only post the result elsewhere.
	Published(r Result)
}

// Deferrer creates Completions. So a publish that need not wait does not cost one.
type Deferrer interface {
	// Defer is called at most once per Publish, before Publish returns.
	Defer() Completion
}

// Publish is a message with its origin.
type Publish struct {
	App     *App
	Message *Message // maybe borrowed
	// Session and Epoch identify the publisher. Session is nil for the server itself.
	Session *Session
	Epoch   uint64
	// PacketID is the Packet Identifier of a QoS 2 publish, else 0. The message is published only
	// once until Session.Release, however often the client repeats it. Whoever creates the
	// Completion must call Session.Conclude with the result.
	PacketID PacketID
	Dup      bool // the client may have sent the message before
	Bridge   bool // for hooks, as in Publication
	// Pipeline matters only in a cluster.
	Pipeline Pipeline
	// Local keeps the message in this shard of a cluster, for a caller that publishes it in each.
	Local bool
	// Note keeps a message of the server from being taken twice if the caller repeats it at the next leader. It needs a
	// Deferrer. nil if that does not matter.
	Note *Note
	// Deferrer creates the Completion. nil if nobody waits for the result.
	Deferrer Deferrer

	willOf  string // Client Identifier, if the message is a Will; else empty
	attempt uint8  // how often the Will has been offered, this time included: see will.go; 0 if it is no Will
}
