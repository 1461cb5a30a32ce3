package broker

// box is what a Session keeps: the mailbox of a persistent one, or the queue in RAM of a transient one.
type box struct {
	id           Mailbox // 0 means that there is only a queue
	next         uint64  // seq of the mailbox's next entry; the first is inflight.FirstNumber
	count, bytes uint32
}

// boxFacts say what is known of a mailbox.
type boxFacts uint8

const (
	uncounted      boxFacts = 1 << iota // its content is unknown: see restart.go
	hasMail                             // it may hold messages addressed to the device
	mailUnrecorded                      // hasMail is not in the stored record yet
	mayExpire                           // some of its messages may expire
	overflowing                         // it has an overflow: see trim.go
	leftGroup                           // it may hold messages of a Shared Subscription that has been removed; not stored
)

func (f boxFacts) has(any boxFacts) bool { return f&any != 0 }

// set corrects the number and the bytes of the messages. The figures of the App change with them.
func (b *box) set(a *App, count, bytes int) {
	a.hold(count-int(b.count), bytes-int(b.bytes))
	b.count, b.bytes = uint32(count), uint32(bytes)
}

// add adds to the messages and their bytes; both may be negative.
func (b *box) add(a *App, messages, bytes int) {
	b.set(a, max(int(b.count)+messages, 0), max(int(b.bytes)+bytes, 0))
}

// reader says how far the mailbox of an awake Session has been read.
//
//	loaded < next
type reader struct {
	loaded     uint64 // the largest seq that has been in RAM
	behind     bool   // entries after loaded are only in the Store
	sent       uint64 // entries up to this one may have been sent to the client
	mail       uint32 // entries that were addressed to the device
	mailBytes  uint32 // their bytes
	acked      uint64 // entries up to this one are acknowledged, though some may still be in the Store
	skip       uint64 // entries up to this one go in flight without being sent, because the client reads on after it
	dropBefore uint64 // of the entries before this one, only those addressed to the device are owed
}

// addMail adds to the messages addressed to the device, and their bytes; both may be negative.
func (r *reader) addMail(messages, bytes int) {
	r.mail, r.mailBytes = uint32(max(int(r.mail)+messages, 0)), uint32(max(int(r.mailBytes)+bytes, 0))
}
