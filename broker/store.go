package broker

import (
	"errors"
	"sync/atomic"
)

// Store keeps what must outlive a Network Connection or the process: records of persistent
// Sessions, their mailboxes, logs of broadcasts and retained messages.
//
// Methods return without waiting for a disk, except Sessions, RetainedMessages and Close. A result
// comes through a callback, which is called once, from any goroutine, possibly before the method
// returns. Callbacks must not block. Calls for the same SessionKey, Mailbox or Topic Name take
// effect in the order in which they are made. A read sees all earlier writes.
//
// The broker makes writes with the Session's lock held, so that they keep the Session's order. So a
// Commit must not use the Session when it gets nil before the call has returned, or during another
// call for the same Mailbox, such as a Remove that cancels an Append. A Commit never gets an error
// before the call has returned, nor during another call: errors come from a goroutine of the Store,
// with no lock held.
//
// Every Commit may be nil: then nobody waits.
type Store interface {
	// NewMailbox returns a number that was never given to a mailbox before, not even before a
	// restart. It stores nothing.
	NewMailbox() Mailbox

	// LoadSession reads the record of a Session and what is known of its mailbox. done gets nil and
	// no error if there is no record, or if the record has passed its EndsAt.
	LoadSession(key SessionKey, done func(*SessionRecord, error))
	// SaveSession replaces the record. It does not change the mailbox, but keeps its order with
	// calls for the mailbox, because the record says where the mailbox begins. The Store does not
	// use r after the call has returned.
	SaveSession(key SessionKey, r *SessionRecord, c Commit)
	// DeleteSession deletes the record, and everything in mailbox mb unless that is 0.
	DeleteSession(key SessionKey, mb Mailbox, c Commit)

	// DeleteMailbox deletes everything in a mailbox.
	DeleteMailbox(mb Mailbox, c Commit)

	// Append adds e to the mailbox under e.Seq, which is larger than any before. The Store may keep
	// e.Message, which does not change, but does not use e itself after the call has returned.
	Append(mb Mailbox, e *Entry, c Commit)
	// Released records that the client has received the QoS 2 message with that seq, and that only
	// its release is owed.
	Released(mb Mailbox, seq uint64, c Commit)
	// Remove deletes an entry. If its Append is not on disk yet, that is cancelled and its Commit
	// gets nil. body is that of the entry's Message.
	Remove(mb Mailbox, seq uint64, body *Body)
	// Load reads at most limit entries with Seq > after, in order, with about maxBytes bytes of
	// messages at most, unless the first one alone is larger. more means that further entries
	// follow. An entry that is corrupt, or whose body is missing, is left out, counted and logged.
	Load(mb Mailbox, after uint64, limit, maxBytes int, done func(es []Entry, more bool, err error))
	// SetCursor records that the mailbox needs no messages of its App's log up to and including
	// seq.
	SetCursor(mb Mailbox, seq uint64)

	// AddReceipt records a QoS 2 publish of the mailbox's client that was accepted and is not
	// released yet.
	AddReceipt(mb Mailbox, id PacketID, c Commit)
	// AddPartialReceipt records a QoS 2 publish that some have yet to accept. The list of those
	// that have it is stored in parts: p replaces the given part and all later ones, and part 0
	// replaces any receipt. part is less than 256, and not larger than the number of parts stored
	// so far. AddReceipt replaces all of them. The Store does not use p.Given after the call has
	// returned.
	AddPartialReceipt(mb Mailbox, id PacketID, part int, p PartialReceipt, c Commit)
	// RemoveReceipt deletes the receipt, partial or not.
	RemoveReceipt(mb Mailbox, id PacketID, c Commit)

	// AppendLog adds m, whose Body is not nil, to the App's log of broadcasts. It returns its
	// place, which is larger than any before. The oldest messages are removed when the log passes
	// its bounds.
	AppendLog(app string, m *Message, c Commit) (seq uint64)
	// LogEnd returns the last place that AppendLog returned, even before a restart. It is 0 if the
	// log was never used.
	LogEnd(app string) uint64
	// LoadLog reads at most limit messages with a place > after. Their Entry has Log set, but no
	// Seq.
	LoadLog(app string, after uint64, limit, maxBytes int, done func(es []Entry, more bool, err error))

	// SetRetained stores the retained message of a Topic Name, or deletes it when m is nil.
	SetRetained(app, name string, m *Message, c Commit)
	// LoadRetained reads retained messages. ms is as long as names, with nil for each message that
	// does not exist.
	LoadRetained(app string, names []string, done func(ms []*Message, err error))

	// Begin and End enclose calls of one goroutine that form a transaction: after a crash, all or
	// none of them have taken effect, unless they are very many. No call since Begin takes effect
	// before End.
	Begin() Tx
	End(Tx)

	// Sessions calls f for each record. It is called at the start, before any other method, and
	// blocks until it is done.
	Sessions(f func(key SessionKey, r *SessionRecord)) error
	// RetainedMessages does the same for retained messages.
	RetainedMessages(f func(app string, m *Message)) error

	// Close waits until everything is on disk, and closes the Store.
	Close() error
}

// Tx identifies a transaction between Begin and End.
type Tx uint64

// Commit receives the result of a write.
type Commit interface{ Committed(err error) }

// ErrStoreFull means that the Store has no space, on disk or in the queue of writes.
var ErrStoreFull = errors.New("store is full")

// SessionKey identifies a Session within the node.
type SessionKey struct{ App, ClientID string }

// Mailbox is the number of a mailbox. 0 means none.
type Mailbox uint64

// Body identifies a message that is owed to several Sessions and stored once. Only the Store uses
// its fields.
type Body struct {
	ID   atomic.Uint64 // 0 until it is given to the Store
	Refs atomic.Int64  // entries and logs that need it
}

// Entry is one message in a mailbox.
type Entry struct {
	Seq             uint64
	Log             uint64   // its place in the log of broadcasts; 0 if it is not from the log
	Message         *Message // stored by reference if Message.Body is set
	QoS             QoS
	Retain          bool
	Released        bool // QoS 2: the client has it; only the release is owed
	Addressed       bool // published to the device's inbox: it outlives the Session
	Urgent          bool // it goes before the others: see Message.Urgent
	SubscriptionIDs []uint32
	Group           string // the Shared Subscription through which it came, "$share/{ShareName}/{filter}"; "" if none
}

// PartialReceipt lists the mailboxes that have a QoS 2 publish which some have yet to accept.
type PartialReceipt struct {
	Print uint64    // hash of the message, to distinguish it from another one under the same Packet Identifier
	Given []Mailbox // mailboxes that have it, and marks for groups; not empty. LoadSession joins all parts, and some mailboxes may be listed twice
}

// SessionRecord is the stored state of a persistent Session.
type SessionRecord struct {
	// Stored by SaveSession.
	Mailbox       Mailbox
	Expiry        uint32 // Session Expiry Interval in seconds; NeverExpires means forever
	KeepFor       uint32 // least number of seconds for which the record is kept, counted as Expiry is
	SleptAt       int64  // when the connection ended, in ms since 1970; 0 if it had not
	Subscriptions []Subscribe
	Next          uint64 // the next entry's Seq, at least 1; LoadSession returns a number larger than any entry's
	Head          uint64 // all entries before this one are gone
	Sent          uint64 // entries up to this one may have been sent to the client
	SentAhead     uint64 // and so may those that are Urgent up to this one; less than 2^56
	DropBefore    uint64 // entries before this one belong to an older Session: only those Addressed are owed
	Mail          bool   // the mailbox may hold entries that are Addressed
	Fruitless     uint8  // reconnects in a row without an acknowledgement
	Note          string // text of the front: see Session.SetNote
	Will          *Will
	WillAt        int64 // when the Will is due, in ms since 1970; 0 if not decided yet

	// Filled in by LoadSession, and not stored with the record. Sessions leaves them empty.
	Received     []PacketID                  // QoS 2 publishes received and not released
	Partial      map[PacketID]PartialReceipt // those that some have yet to accept; not in Received
	Cursor       uint64                      // place in the App's log up to which everything was taken
	Count, Bytes int                         // of the entries in the mailbox, as Message.Size counts

	MailCount, MailBytes int // of the entries that are Addressed

	Urgent []uint64 // Seq of the entries that are Urgent, in order
}

// EndsAt returns when the record and all that belongs to it may be deleted, in ms since 1970. 0
// means never.
func (r *SessionRecord) EndsAt() int64 {
	if r.SleptAt == 0 || r.Expiry == NeverExpires {
		return 0
	}
	return r.SleptAt + int64(max(r.Expiry, r.KeepFor))*1000
}

// outlived reports whether the Session has expired at now, in ms since 1970. Its record may still
// be kept.
func (r *SessionRecord) outlived(now int64) bool {
	return r.SleptAt != 0 && r.Expiry != NeverExpires && now >= r.SleptAt+int64(r.Expiry)*1000
}
