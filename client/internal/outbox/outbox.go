// Package outbox holds what a client has published until the server has it.
//
// All messages are in memory. With a directory each is also a file, so damage to one costs no
// other, and nothing needs compacting. The name is the message's number as 16 hexadecimal digits,
// and ".msg". The content, with integers big-endian:
//
//	4 bytes  CRC-32 (IEEE) of the rest
//	1 byte   format: 1
//	1 byte   1 if the server has sent PUBREC, else 0
//	2 bytes  Packet Identifier
//	rest     the message as a PUBLISH of MQTT 5, whose own Packet Identifier means nothing
package outbox

import (
	"errors"
	"fmt"
	"sort"
	"sync"

	"github.com/holdfast-mqtt/holdfast/broker/mqtt/packet"
	"github.com/holdfast-mqtt/holdfast/client/conn"
)

var (
	// ErrFull means that a bound of the queue is reached.
	ErrFull = errors.New("the queue is full")
	// ErrDamaged means that the file of a message is not as it was written.
	ErrDamaged = errors.New("a queued message is damaged")
)

// Entry is a message in an Outbox. Once it is added, it belongs to the goroutine that sends.
type Entry struct {
	packet.PublishOut        // the Packet Identifier is unique in the Outbox, also with QoS 0
	Number            uint64 // grows from message to message, from 1
	Released          bool   // QoS 2: only PUBREL is left to send
	Strikes           int    // for the sender; not stored
	Cleared           bool   // likewise: the server is known not to hold the Packet Identifier from before

	encoded []byte
}

// Parse returns the Entry for a PUBLISH of MQTT 5, and keeps encoded. It refuses what a server would
// find malformed.
func Parse(encoded []byte) (*Entry, error) {
	f, n, err := packet.ReadFrame(encoded, 0)
	if err != nil {
		return nil, err
	}
	if n == 0 || n != len(encoded) {
		return nil, packet.ErrTruncated
	}
	var p packet.Publish
	if err := p.Decode(f, packet.V5); err != nil {
		return nil, err
	}
	return &Entry{encoded: encoded, PublishOut: packet.PublishOut{
		Topic: string(p.Topic), Payload: p.Payload, QoS: p.QoS, Retain: p.Retain, Forward: p.Properties.Forward,
		HasMessageExpiry: p.Properties.HasMessageExpiry, MessageExpiry: p.Properties.MessageExpiry,
	}}, nil
}

// Outbox is a bounded queue. Calls of Add must take turns; all else is safe for concurrent use. No
// lock is held while the disk works.
type Outbox struct {
	// static
	dir                   string // "" for none
	maxMessages, maxBytes int

	mu      sync.Mutex
	entries []*Entry // by Number
	bytes   int
	used    map[packet.PacketID]bool
	lastID  packet.PacketID
	last    uint64
}

// New returns an Outbox in memory. maxMessages is at most conn.MaxPacketID.
func New(maxMessages, maxBytes int) *Outbox {
	return &Outbox{maxMessages: maxMessages, maxBytes: maxBytes, used: make(map[packet.PacketID]bool)}
}

// Add appends e, and blocks until it is on disk. After an error e is not in the queue.
func (o *Outbox) Add(e *Entry) error {
	if err := o.number(e); err != nil {
		return err
	}
	if err := o.store(e); err != nil {
		_ = o.erase(e) // it exists if only the directory could not be written
		return fmt.Errorf("store the message: %w", err)
	}
	o.append(e)
	return nil
}

func (o *Outbox) number(e *Entry) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	if len(o.entries) >= o.maxMessages || len(e.encoded) > o.maxBytes-o.bytes {
		return fmt.Errorf("%w: %d of %d messages, %d of %d bytes", ErrFull, len(o.entries), o.maxMessages, o.bytes, o.maxBytes)
	}
	for {
		if o.lastID = o.lastID%conn.MaxPacketID + 1; !o.used[o.lastID] {
			break
		}
	}
	o.last++
	e.Number, e.PacketID = o.last, o.lastID
	return nil
}

func (o *Outbox) append(e *Entry) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.entries, o.bytes, o.used[e.PacketID] = append(o.entries, e), o.bytes+len(e.encoded), true
}

func (o *Outbox) afterLocked(number uint64) int {
	return sort.Search(len(o.entries), func(i int) bool { return o.entries[i].Number > number })
}

// After returns the oldest entry whose Number is above number, or nil.
func (o *Outbox) After(number uint64) *Entry {
	o.mu.Lock()
	defer o.mu.Unlock()
	if i := o.afterLocked(number); i < len(o.entries) {
		return o.entries[i]
	}
	return nil
}

// Size returns how many entries there are, and the last Number given out.
func (o *Outbox) Size() (entries int, last uint64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return len(o.entries), o.last
}

// Release records the PUBREC for e, and blocks until that is on disk. After an error e is released
// all the same, but a restart would publish it again.
func (o *Outbox) Release(e *Entry) error {
	e.Released = true
	return o.store(e)
}

// Rewind undoes Release, and blocks until that is on disk.
func (o *Outbox) Rewind(e *Entry) error {
	e.Released = false
	return o.store(e)
}

// Remove takes e out. An error means that its file is still there.
func (o *Outbox) Remove(e *Entry) error {
	err := o.erase(e)
	o.mu.Lock()
	defer o.mu.Unlock()
	i := o.afterLocked(e.Number - 1)
	copy(o.entries[1:], o.entries[:i]) // i is small: servers answer in order
	o.entries[0] = nil
	o.entries, o.bytes = o.entries[1:], o.bytes-len(e.encoded)
	delete(o.used, e.PacketID)
	return err
}
