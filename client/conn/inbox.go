package conn

import (
	"context"
	"hash/crc32"
	"slices"
	"sync"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker/mqtt/packet"
)

// Bounds of an Inbox. When one is reached, the connection is not read from. Nothing is dropped.
const (
	inboxMessages = 2048
	inboxBytes    = 8 << 20
)

// delivery is a message that has not been handled yet.
type delivery struct {
	packet.Publish
	from    *Conn
	size    int
	session int // Inbox.session when it arrived
}

// checksum tells messages with the same Packet Identifier apart. That is needed if the server has
// begun a new Session and the CONNACK that said so was lost.
func (d *delivery) checksum() uint32 {
	return crc32.Update(crc32.ChecksumIEEE(d.Topic), crc32.IEEETable, d.Payload)
}

// Inbox holds the messages of a Session until they are handled. It is safe for concurrent use.
type Inbox struct {
	turn chan struct{} // has a value while a message is handled and acknowledged

	mu      sync.Mutex
	queue   []*delivery
	bytes   int
	session int                        // counts the Sessions that the server has begun
	handled map[packet.PacketID]uint32 // checksums of QoS 2 messages whose PUBREL has not come
	changed chan struct{}              // closed at the next change; nil while nobody waits
	full    chan struct{}              // closed while a connection waits for space
	ended   error
}

// NewInbox returns an empty Inbox.
func NewInbox() *Inbox {
	return &Inbox{turn: make(chan struct{}, 1), handled: make(map[packet.PacketID]uint32), full: make(chan struct{})}
}

// waitLocked releases the lock until something changes or ctx ends.
func (in *Inbox) waitLocked(ctx context.Context) {
	if in.changed == nil {
		in.changed = make(chan struct{})
	}
	changed := in.changed
	in.mu.Unlock()
	defer in.mu.Lock()
	select {
	case <-changed:
	case <-ctx.Done():
	}
}

func (in *Inbox) notifyLocked() {
	if in.changed != nil {
		close(in.changed)
		in.changed = nil
	}
}

// resume prepares for a new connection. A server that has kept the Session sends again what was not
// acknowledged. If it has not, the copies here are the only ones.
func (in *Inbox) resume(sessionPresent bool) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if !sessionPresent {
		in.session++
		clear(in.handled)
		return
	}
	in.queue = slices.DeleteFunc(in.queue, func(d *delivery) bool {
		again := d.QoS > packet.AtMostOnce && d.session == in.session
		if again {
			in.bytes -= d.size
		}
		return again
	})
}

// put blocks until there is space for d, or its connection has ended.
func (in *Inbox) put(d *delivery) error {
	in.mu.Lock()
	defer in.mu.Unlock()
	for in.ended == nil && (len(in.queue) >= inboxMessages || in.bytes >= inboxBytes) {
		close(in.full)
		in.waitLocked(d.from.life)
		in.full = make(chan struct{})
		if err := d.from.Err(); err != nil {
			return err
		}
	}
	if in.ended == nil {
		d.session = in.session
		in.queue, in.bytes = append(in.queue, d), in.bytes+d.size
		in.notifyLocked()
	}
	return nil
}

func (in *Inbox) release(id packet.PacketID) {
	in.mu.Lock()
	defer in.mu.Unlock()
	delete(in.handled, id)
}

// Full returns a channel that is closed when the Inbox is full. No answer of the server arrives
// then until a message has been handled.
func (in *Inbox) Full() <-chan struct{} {
	in.mu.Lock()
	defer in.mu.Unlock()
	return in.full
}

// Next waits for the oldest message and calls handle, which may keep it. If that returns nil, the
// message is acknowledged and removed. Otherwise it stays the oldest, and Next returns the error.
// A repeated QoS 2 message is only acknowledged. Calls take turns.
func (in *Inbox) Next(ctx context.Context, handle func(*packet.Publish) error) error {
	select {
	case in.turn <- struct{}{}:
		defer func() { <-in.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}
	d, repeated, err := in.oldest(ctx)
	if err == nil && !repeated {
		err = handle(&d.Publish)
	}
	if err != nil {
		return err
	}
	in.remove(d)
	// If the connection has ended, the server sends the message again on the next one.
	switch d.QoS {
	case packet.AtLeastOnce:
		_ = d.from.acknowledge(packet.TypePubAck, d.PacketID)
	case packet.ExactlyOnce:
		_ = d.from.acknowledge(packet.TypePubRec, d.PacketID)
	}
	return nil
}

func (in *Inbox) oldest(ctx context.Context) (d *delivery, repeated bool, err error) {
	in.mu.Lock()
	defer in.mu.Unlock()
	for ctx.Err() == nil {
		if len(in.queue) > 0 {
			d = in.queue[0]
			sum, known := in.handled[d.PacketID]
			return d, known && d.QoS == packet.ExactlyOnce && d.session == in.session && sum == d.checksum(), nil
		}
		if in.ended != nil {
			return nil, false, in.ended
		}
		in.waitLocked(ctx)
	}
	return nil, false, ctx.Err()
}

func (in *Inbox) remove(d *delivery) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if d.QoS == packet.ExactlyOnce && d.session == in.session {
		in.handled[d.PacketID] = d.checksum()
	}
	if len(in.queue) > 0 && in.queue[0] == d { // resume or Close may have taken it out
		in.queue[0] = nil
		in.queue, in.bytes = in.queue[1:], in.bytes-d.size
		in.notifyLocked()
	}
}

// End lets no more messages in. Next returns cause after those that are there. Only the first cause
// is kept.
func (in *Inbox) End(cause error) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.ended == nil {
		in.ended = cause
	}
	in.notifyLocked()
}

// Close forgets the messages that wait, and waits up to a second for the one that is being handled.
// Call it before closing the last connection: each message is then both handled and acknowledged,
// or neither.
func (in *Inbox) Close() {
	in.End(ErrClosed)
	in.mu.Lock()
	in.queue, in.bytes = nil, 0
	in.mu.Unlock()
	select {
	case in.turn <- struct{}{}:
		<-in.turn
	case <-time.After(closeWait):
	}
}
