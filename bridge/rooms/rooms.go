// Package rooms holds the chat rooms of clients whose protocols have them. It knows who is in which
// room, asks hooks who may join, and keeps recent messages for clients that have missed some. It knows
// no protocol: a front turns packets into calls of a [Member], and messages into packets.
//
// A room is a topic, group/ and the room's id, to which members are subscribed with QoS 0 until their
// connection ends. What is published there reaches them through the broker, like any other message. A
// publisher may number the messages of a room, with the User Property x-room-msgid. These are kept for
// a while.
//
// [Rooms] belongs to the node, and a [Member] to a connection that has to do with rooms:
//
//	Member.Join, Quit, Listen    the client's wishes; Client gets the answers
//	Member.Deliver, Take         the messages for the client, in a bounded queue
//	Member.Lost, Leave           the end of the connection
//	Rooms.Find                   a kept message
//
// In a cluster, each shard has Rooms of its own. They tell each other how many members they have
// (reports.go), and ask each other for messages that they lack (lookup.go).
package rooms

import (
	"strings"
	"time"

	"github.com/holdfast-mqtt/holdfast/bridge"
	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/internal/peers"
)

// Config holds the settings of Rooms. All of them are required, except the hooks.
type Config struct {
	Broker *broker.Broker
	// Admitter decides who may join rooms, after the rights of the client. nil lets everybody join.
	Admitter Admitter
	// QuitObserver is told who has left a room. It may be nil.
	QuitObserver QuitObserver
	// Timeout is the maximum time for the decision about a join, and for a hook call about a quit.
	Timeout time.Duration
	// Workers is the maximum number of simultaneous calls of the hooks.
	Workers int
	// MaxJoins is the maximum number of joins that wait for a decision. Further ones are refused.
	MaxJoins int
	// MaxQuits is the maximum number of quits that wait to be reported. Further ones are only counted.
	MaxQuits int
	// MaxRooms is the maximum number of rooms for a client.
	MaxRooms int
	// MaxQueue is the maximum number of messages that wait for a client. Further ones are dropped.
	MaxQueue int
	// KeptMessages is the maximum number of messages that are kept in a room. Below 1, none are kept.
	KeptMessages int
	// KeptRoomBytes and KeptBytes limit the total size of the kept messages, in bytes: in a room, and in
	// all rooms.
	KeptRoomBytes, KeptBytes int
	// KeptFor is how long a message is kept, and how long a room is known after its last member has left.
	KeptFor time.Duration
	// MaxKept is the size of the largest message that is kept, in bytes, as Message.Size says.
	MaxKept int
	// Peers leads to the other shards of a cluster. It is nil on a single node. The caller closes it before the Rooms.
	Peers *peers.Peers
	// Encode makes the form for clients of a kept message that another shard asks for. Only Peers need it.
	Encode func(m *broker.Message, number uint32, n Counts, arrived int64) []byte
}

// Rooms holds the chat rooms of a node. It is safe for concurrent use.
type Rooms struct {
	cfg   Config
	book  *book
	desk  *desk // nil if there are no hooks
	stats counters
}

// New returns Rooms without members. The caller must call Close.
func New(cfg Config) *Rooms {
	r := &Rooms{cfg: cfg}
	r.book, r.desk = newBook(r), newDesk(r)
	if cfg.Peers != nil {
		r.book.reporter = newReporter(r.book, &r.cfg)
		callLookUp.Serve(cfg.Peers, r.answerLookup)
	}
	return r
}

// Close ends the goroutines. All members must have left. Close blocks for up to a second while hooks
// are told about the last quits.
func (r *Rooms) Close() {
	r.desk.close()
	r.book.stop()
}

// TopicPrefix is the start of the topics of rooms.
const TopicPrefix = "group/"

// Topic returns the Topic Name of a room. The id may be any bytes.
func Topic(id string) string { return TopicPrefix + bridge.Escape(id) }

// ID returns the id of the room with this Topic Name.
func ID(topicName string) string { return bridge.Unescape(strings.TrimPrefix(topicName, TopicPrefix)) }
