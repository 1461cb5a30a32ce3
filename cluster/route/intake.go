package route

import (
	"bytes"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/broker/fifo"
	"github.com/holdfast-mqtt/holdfast/cluster/shard"
)

const (
	// How long a QoS 2 message is recognised: if its client may repeat it, and if only its shard may.
	keepSlot   = 7 * 24 * time.Hour
	keepTicket = 2 * lastChance

	// maxRepeats bounds those who wait for one QoS 2 message. Only the latest are still there.
	maxRepeats = 8
)

// intake gives the parcels for one shard to its Broker.
type intake struct {
	tenure  shard.Tenure
	lanes   []inlet // by the shard that sends
	closed  atomic.Bool
	work    sync.WaitGroup
	refused refusals

	sources      sources
	deduplicates func(app, topicName string) bool // see Port.Deduplicate; may be nil

	using  sync.RWMutex   // read-locked while the Broker is called
	broker *broker.Broker // nil before open and after close

	mu     sync.Mutex
	taking map[uint64][]*reply // QoS 2 messages without a result, by ticket; with the replies to their repetitions
}

// inlet takes the parcels from one shard, in order. A repeated QoS 2 message waits until the Store has said
// who has it, and later parcels wait behind it.
type inlet struct {
	mu      sync.Mutex // held while the Broker is called
	term    uint64     // the latest of the sender
	scratch *broker.Scratch
	app     *broker.App // the last one used
	message broker.Message
	arrival broker.Arrival
	reply   reply
	waiting fifo.Queue[*delayed]
	bytes   int // of waiting
}

// delayed is a parcel that waits in an inlet.
type delayed struct {
	received
	via    sink
	note   *broker.Note
	loaded chan error // gets the result of reading the note; nil if that is not needed
}

func (in *intake) init(t shard.Tenure, shards int) {
	in.tenure, in.lanes, in.taking = t, make([]inlet, shards), make(map[uint64][]*reply)
}

func (in *intake) open(b *broker.Broker) {
	in.using.Lock()
	defer in.using.Unlock()
	in.broker = b
}

func (in *intake) close() {
	in.closed.Store(true)
	in.open(nil)
	in.work.Wait()
}

// use calls f if the shard is served here. If not, senders will turn to its next leader.
func (in *intake) use(f func(*broker.Broker)) bool {
	in.using.RLock()
	defer in.using.RUnlock()
	serves := in.broker != nil && in.tenure.Holds()
	if serves {
		f(in.broker)
	}
	return serves
}

// take processes a parcel that has come through via. It does not block.
func (in *intake) take(b *broker.Broker, r *received, via sink) {
	l := &in.lanes[r.from.shard]
	l.mu.Lock()
	defer l.mu.Unlock()
	l.term = max(l.term, r.from.term)
	var note *broker.Note
	if r = in.withTicket(r); r.ticket != 0 {
		if in.joins(r, via) {
			return
		}
		note = noteOf(r)
	}
	// A parcel of an earlier leader may have been overtaken by its repetition.
	again := note != nil && (r.address&addressAgain != 0 || r.from.term < l.term)
	switch {
	case !again && l.waiting.Len() == 0:
		in.accept(b, l, r, note, via)
		return
	case l.bytes > maxLaneFinal:
		in.replyTo(r, via).Published(broker.QuotaExceeded)
		return
	}
	d := &delayed{received: r.clone(), via: via, note: note}
	if again {
		d.loaded = make(chan error, 1)
		b.LoadNote(note, func(err error) { d.loaded <- err })
	}
	l.bytes += parcelOverhead + d.message.Size()
	if l.waiting.Push(d); l.waiting.Len() == 1 {
		in.work.Go(func() { in.catchUp(l, d) })
	}
}

// catchUp passes on the parcels that wait in l, of which d is the first.
func (in *intake) catchUp(l *inlet, d *delayed) {
	for serves := true; serves && d != nil; {
		var err error
		if d.loaded != nil {
			err = <-d.loaded
		}
		serves = in.use(func(b *broker.Broker) {
			l.mu.Lock()
			defer l.mu.Unlock()
			if err != nil {
				in.replyTo(&d.received, d.via).Published(resultOf(err))
			} else {
				in.accept(b, l, &d.received, d.note, d.via)
			}
			l.bytes -= parcelOverhead + l.waiting.Pop().message.Size()
			if d = nil; l.waiting.Len() > 0 {
				d = *l.waiting.At(0)
			}
		})
	}
}

// accept gives a parcel to the Broker. l.mu must be held.
func (in *intake) accept(b *broker.Broker, l *inlet, r *received, note *broker.Note, via sink) {
	if l.scratch == nil {
		l.scratch = b.NewScratch(nil)
	}
	if l.app == nil || l.app.Name() != r.app {
		l.app = b.App(strings.Clone(r.app))
	}
	l.reply = *in.replyTo(r, via)
	if why := in.refused.check(l.reply.place); !why.OK() {
		l.reply.Published(why)
		return
	}
	l.message = r.message
	l.message.Borrow()
	l.arrival = broker.Arrival{
		App: l.app, Message: &l.message, FromClient: r.flags&parcelFromClient != 0, Hops: r.hops, Retain: r.flags&parcelRetain != 0,
		Subscribers: r.address&addressSubscribers != 0, Groups: r.groups, Note: note, Will: r.flags&parcelWill != 0,
	}
	if l.arrival.Retain {
		in.sources.add(r.message.TopicName, r.from.shard)
	}
	if r.from.id != 0 {
		l.arrival.Deferrer = &l.reply
	}
	if result := b.Accept(l.scratch, &l.arrival); result != broker.Pending {
		l.reply.Published(result)
	}
	l.message = broker.Message{} // or it would keep a large frame in memory
}

// joins reports whether the same QoS 2 message is being taken already. Then r will get its result.
func (in *intake) joins(r *received, via sink) bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	others, taking := in.taking[r.ticket]
	if taking {
		others = append(others[max(len(others)-maxRepeats, 0):], in.replyTo(r, via))
	}
	in.taking[r.ticket] = others
	return taking
}

func noteOf(r *received) *broker.Note {
	if r.slot == 0 {
		return &broker.Note{Key: strconv.FormatUint(r.ticket, 36), Ticket: r.ticket, Keep: keepTicket}
	}
	keep := keepSlot
	if r.flags&parcelWill != 0 && r.message.QoS == 1 { // there may be one for each client, and no shard repeats it for long
		keep = keepTicket
	}
	return &broker.Note{Key: strconv.Itoa(r.from.shard) + "." + strconv.FormatUint(r.slot, 36), Ticket: r.ticket, Keep: keep}
}

// clone returns a copy that outlives the frame.
func (r *received) clone() received {
	c := *r
	m := &c.message
	c.app, m.TopicName, m.Publisher = strings.Clone(c.app), strings.Clone(m.TopicName), strings.Clone(m.Publisher)
	m.Payload, m.Properties = bytes.Clone(m.Payload), bytes.Clone(m.Properties)
	return c
}

// reply is the answer that a sender waits for. It is the Broker's Deferrer and Completion.
type reply struct {
	intake *intake
	via    sink
	to     sender
	ticket uint64
	place  place
}

func (in *intake) replyTo(r *received, via sink) *reply {
	return &reply{in, via, r.from, r.ticket, placeOf(r.pipeline, &r.message)}
}

func (r *reply) Defer() broker.Completion {
	later := *r
	return &later
}

func (r *reply) Published(result broker.Result) {
	r.intake.refused.add(r.place, result)
	if in := r.intake; r.ticket != 0 {
		in.mu.Lock()
		others := in.taking[r.ticket]
		delete(in.taking, r.ticket)
		in.mu.Unlock()
		for _, other := range others {
			other.send(result, nil)
		}
	}
	r.send(result, nil)
}

// send answers. What fails because the Tenure ends is left to the next leader.
func (r *reply) send(result broker.Result, page *broker.RetainedPage) {
	in := r.intake
	if r.to.id == 0 || !result.OK() && (in.closed.Load() || !in.tenure.Holds()) {
		return
	}
	b := appendNumbers(r.via.begin(frameAnswer), uint64(r.to.shard), r.to.id, uint64(in.tenure.Shard), uint64(result))
	if page != nil {
		b = appendNumbers(appendPage(b, page), uint64(in.sources.of(page.Messages)))
	}
	r.via.end(b)
}
