package broker

import (
	"log/slog"
	"math"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker/inflight"
	"github.com/holdfast-mqtt/holdfast/broker/refusal"
	"github.com/holdfast-mqtt/holdfast/internal/usage"
)

// Config holds the settings of a Broker. Zero fields take the default.
type Config struct {
	// Store keeps persistent Sessions and retained messages. Required.
	Store Store
	// Logger gets what operators must know. nil discards it.
	Logger *slog.Logger
	// Refusals records what clients are refused. nil records nothing.
	Refusals *refusal.Recorder
	// Clock is the time source. nil means the system clock.
	Clock Clock
	// MaxInflight bounds the deliveries to one client that are sent and not acknowledged. The
	// client's own Receive Maximum may be lower. Default 32,768; a transient Session uses one byte
	// for each.
	MaxInflight int
	// MaxQueuedMessages bounds the messages that one Session keeps beyond its window. Default
	// 10,000 in a mailbox, which is in the Store, and 1,000 in the queue of a Session that ends
	// with its connection, which is in RAM. A mailbox that drops its oldest messages may hold a
	// sixteenth more.
	MaxQueuedMessages int
	// MaxQueuedBytes bounds the same in bytes. Default 16 MiB for a mailbox and 1 MiB for a queue.
	MaxQueuedBytes int
	// Reserved names the Sessions that belong to parts of the node. It must not change.
	Reserved map[SessionKey]Reservation
	// MaxWaitingMessages bounds the publishes that wait until one Session has space; further ones
	// are refused. Each publisher has only a few waiting, so this bound matters only for very many
	// publishers, or for those that reconnect without waiting for an answer. Publishes for which
	// nobody waits, such as Wills, count against MaxQueuedMessages. Default 65,536.
	MaxWaitingMessages int
	// MaxWaitingBytes bounds the same in bytes. Default 64 MiB.
	MaxWaitingBytes int
	// MaxSessionExpiry bounds the Session Expiry Interval that clients may ask
	// for. Default 7 days. Negative means no bound.
	MaxSessionExpiry time.Duration
	// MaxRetained bounds the number of retained messages of an App. Default 1,000,000.
	MaxRetained int
	// MaxSubscriptions bounds the subscriptions of one Session. Default 5,000.
	MaxSubscriptions int
	// DropOldest makes a full queue or mailbox drop its oldest messages even while the client is
	// connected. It never drops messages in flight, messages that the client may have begun to
	// receive with QoS 2, or messages published to the client's inbox. Without DropOldest,
	// publishers wait for a connected client, and the oldest messages are dropped only while it is
	// away.
	DropOldest bool
	// RejectNew makes a full mailbox refuse new messages while its client is away. One absent
	// Session can then block every publish to its topics. While the client is connected, publishers
	// wait as long as it keeps taking messages; without RejectNew they wait only within the
	// client's wait budget, see budget.go. It has no effect with DropOldest.
	RejectNew bool
	// FlashTimeout is how long a lasting Session stays in RAM after it has lost its connection. A
	// client that returns within it needs nothing from the Store. Default 30 s; negative means not
	// at all.
	FlashTimeout time.Duration
	// FlashSessions bounds the number of such Sessions. Default 100,000.
	FlashSessions int
	// FlashBytes bounds the memory of all of them together. Default 64 MiB.
	FlashBytes int
	// InboxExpiry is how long messages to "inbox/{ClientID}" are kept for a device without a
	// Session. Default 7 days.
	InboxExpiry time.Duration
	// AutoSubscribe lists subscriptions that every client gets when it connects.
	AutoSubscribe []AutoSubscription
	// SlowConsumerTimeout is how long a client may make publishers wait without taking anything.
	// Then its connection is closed. Default 20 s.
	SlowConsumerTimeout time.Duration
	// AppLimits returns the limits of an App. It is called once when the App is first used, with a
	// lock held, and must not block. nil means no limits. Broker.SetAppLimits changes them.
	AppLimits func(app string) AppLimits
	// Throttle limits how fast clients may publish. nil means no limit.
	Throttle Throttle
	// Tracker hears what becomes of messages that have an ID. nil means nobody does.
	Tracker Tracker
	// Groups takes the messages that are published to "group/{Name}". nil means that these are ordinary
	// topics.
	Groups Groups
	// Router connects the Broker with the other shards of a cluster. The Store must then be a ValueStore.
	// nil means that the Broker stands alone.
	Router Router
	// Usage is set by a node of a cluster. AppLimits and MaxRetained then hold for all its shards together, and
	// FlashSessions and FlashBytes for those of the node. Other programs leave it nil.
	Usage *usage.Table

	// Hooks see and change what happens in the broker. They are called in this order. Without hooks
	// there is no cost.
	Hooks []Hook
	// HookQueueEvents bounds the events that wait for one observing hook. Default 16,384.
	HookQueueEvents int
	// HookQueueBytes bounds the same by message bytes. Each event counts its whole message, even if
	// several share one. Default 16 MiB.
	HookQueueBytes int

	queueMessages, queueBytes int // MaxQueuedMessages and MaxQueuedBytes of a Session without a mailbox
}

func (c Config) withDefaults() Config {
	def := func(p *int, v int) {
		if *p <= 0 {
			*p = v
		}
	}
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	if c.Clock == nil {
		c.Clock = systemClock{}
	}
	def(&c.MaxInflight, 32768)
	c.MaxInflight = min(c.MaxInflight, inflight.MaxPacketID)
	c.queueMessages, c.queueBytes = c.MaxQueuedMessages, c.MaxQueuedBytes
	def(&c.queueMessages, 1000)
	def(&c.queueBytes, 1<<20)
	def(&c.MaxQueuedMessages, 10_000)
	def(&c.MaxQueuedBytes, 16<<20)
	def(&c.MaxWaitingMessages, 65536)
	def(&c.MaxWaitingBytes, 64<<20)
	def(&c.MaxRetained, 1_000_000)
	def(&c.MaxSubscriptions, 5000)
	def(&c.HookQueueEvents, 16384)
	def(&c.HookQueueBytes, 16<<20)
	if c.MaxSessionExpiry == 0 {
		c.MaxSessionExpiry = 7 * 24 * time.Hour
	}
	switch {
	case c.FlashTimeout < 0:
		c.FlashTimeout, c.FlashSessions = 0, 0
	case c.FlashTimeout == 0:
		c.FlashTimeout = 30 * time.Second
		def(&c.FlashSessions, 100_000)
	default:
		def(&c.FlashSessions, 100_000)
	}
	def(&c.FlashBytes, 64<<20)
	if c.InboxExpiry <= 0 {
		c.InboxExpiry = 7 * 24 * time.Hour
	}
	c.MaxQueuedBytes = min(c.MaxQueuedBytes, math.MaxUint32/2)
	if c.SlowConsumerTimeout <= 0 {
		c.SlowConsumerTimeout = 20 * time.Second
	}
	return c
}
