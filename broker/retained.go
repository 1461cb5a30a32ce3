package broker

import (
	"hash/maphash"
	"strings"
	"sync/atomic"
	"time"
	"unsafe"
)

// retainedInRAM is the size in bytes up to which the payload and properties of a retained message
// stay in RAM. Larger ones are read from the Store when they are sent.
const retainedInRAM = 256

// retained is what RAM holds of a retained message, besides its Topic Name. There may be millions.
type retained struct {
	body      string        // payload, then properties; "" if stored
	expires   time.Duration // on the broker's clock; 0 means never
	publisher uint64        // hash of the Client Identifier; 0 means the server itself
	payload   uint32        // bytes
	props     uint32        // bytes; noProps if there are none
	qos       QoS
	stored    bool // body is only in the Store

	offering atomic.Bool // its publish is still offering it to subscribers
}

const noProps = 1<<32 - 1

var publisherSeed = maphash.MakeSeed()

// publisherHash returns a hash of the Client Identifier, by which a client's own messages are
// recognised.
func publisherHash(clientID string) uint64 {
	if clientID == "" {
		return 0
	}
	return maphash.String(publisherSeed, clientID) | 1
}

// newRetained returns what RAM keeps of m, and its Topic Name in memory of its own.
func (a *App) newRetained(m *Message) (name string, r *retained) {
	r = &retained{publisher: publisherHash(m.Publisher), payload: uint32(len(m.Payload)), props: noProps, qos: m.QoS}
	if !m.Expires.IsZero() {
		r.expires = a.broker.deadlines.of(m.Expires)
	}
	if m.Properties != nil {
		r.props = uint32(len(m.Properties))
	}
	if len(m.Payload)+len(m.Properties) > retainedInRAM && !isSystem(m.TopicName) {
		r.stored = true
		return strings.Clone(m.TopicName), r
	}
	b := make([]byte, 0, len(m.TopicName)+len(m.Payload)+len(m.Properties))
	b = append(append(append(b, m.TopicName...), m.Payload...), m.Properties...)
	all := unsafe.String(unsafe.SliceData(b), len(b))
	r.body = all[len(m.TopicName):]
	return all[:len(m.TopicName)], r
}

// size returns about how many bytes of RAM the message takes while it is sent.
func (r *retained) size() int {
	if r.props == noProps {
		return int(r.payload)
	}
	return int(r.payload) + int(r.props)
}

// message fills m with the retained message. Its body must be in RAM. m is borrowed.
func (r *retained) message(a *App, name string, m *Message) {
	body := unsafe.Slice(unsafe.StringData(r.body), len(r.body))
	*m = Message{TopicName: name, Payload: body[:r.payload], QoS: r.qos, Retain: true}
	if r.props != noProps {
		m.Properties = body[r.payload:]
	}
	if r.expires != 0 {
		m.Expires = a.broker.deadlines.wall(r.expires)
	}
	m.Borrow()
}

func (r *retained) expired(a *App) bool {
	return r.expires != 0 && r.expires <= a.broker.deadlines.now()
}

// retain stores m as the retained message of its Topic Name. If m has no payload, it removes the
// retained message: v5 [MQTT-3.3.1-5], [MQTT-3.3.1-6], v3.1.1 [MQTT-3.3.1-5], [MQTT-3.3.1-10].
func (p *publishing) retain() Result {
	a, m := p.App, p.Message
	if r := p.foreseeRetained(m); !r.OK() {
		return r
	}
	b := a.broker
	a.retainMu.Lock()
	defer a.retainMu.Unlock()
	if isSystem(m.TopicName) {
		return a.retainSystemLocked(m)
	}
	defer a.reportRetained()
	c := &retaining{app: a}
	if a.retaining.Load() == 0 {
		clear(a.retainFailures)
	}
	if m.QoS > 0 {
		c.op = p.waits()
	}
	if len(m.Payload) == 0 {
		return a.removeRetainedLocked(c, m.TopicName)
	}
	old, replaces := a.retained.Get(m.TopicName)
	if !replaces && a.totalRetained() >= a.limits.Load().MaxRetained {
		a.refuse(LimitRetained)
		if c.op != nil {
			c.op.finish(QuotaExceeded)
		}
		return QuotaExceeded
	}
	k := m.Keep()
	c.old = old
	c.name, c.now = a.newRetained(k)
	if p.attempt > 0 {
		c.will = &keptWill{app: a, attempt: p.attempt, it: item{msg: k}, retain: true}
	}
	if p.routing {
		p.retained = c.now
		c.now.offering.Store(true)
	}
	a.retained.Set(c.name, c.now)
	if c.now.expires != 0 {
		b.sweeper.expect(c.now.expires)
	}
	a.retaining.Add(1)
	b.store.SetRetained(a.name, c.name, k, c)
	return Accepted
}

// maxRemovals bounds the removals of retained messages that the Store has yet to carry out, in
// bytes. The Store accepts removals even when it is full, and while the disk stalls a client could
// send ever new names. Each removal counts removalCost plus twice the length of its Topic Name.
const (
	maxRemovals = 64 << 20
	removalCost = 256
)

// removeRetainedLocked removes the retained message of a Topic Name. If too many removals are under
// way, the message stays and the publisher is refused; a publisher with QoS 0 does not notice.
// a.retainMu must be held.
func (a *App) removeRetainedLocked(c *retaining, name string) Result {
	b := a.broker
	_, exists := a.retained.Get(name)
	r := Accepted
	// A removal without a message to remove is not stored, unless the publisher waits and another
	// removal may be under way.
	if exists || a.retainFailed || c.op != nil && a.retaining.Load() > 0 {
		c.removal = int64(removalCost + 2*len(name))
		if b.removals.Add(c.removal) <= maxRemovals {
			c.name = strings.Clone(name)
			a.retained.Delete(name)
			a.retaining.Add(1)
			b.store.SetRetained(a.name, c.name, nil, c)
			return Accepted
		}
		b.removals.Add(-c.removal)
		a.refuse(LimitRetained)
		r = QuotaExceeded
	}
	if c.op != nil {
		c.op.finish(r)
	}
	return r
}

// maxSystemRetained bounds the retained messages below $SYS. The server itself has few. The others
// come from bridges, which publish there whether they are connected.
const (
	maxSystemRetained = 1024
	maxSystemBytes    = 1 << 10 // payload and properties of each
)

// retainedLen returns the number of retained messages, not counting those below $SYS.
func (a *App) retainedLen() int { return max(a.retained.Len()-int(a.systemRetained.Load()), 0) }

// isSystem reports whether name is below $SYS, and so concerns only this process. Retained messages
// there count towards no bound of the App, and are not stored.
func isSystem(name string) bool { return strings.HasPrefix(name, "$SYS/") }

// retainSystemLocked keeps m in RAM if it is small and there are not too many. a.retainMu must be
// held.
func (a *App) retainSystemLocked(m *Message) Result {
	if len(m.Payload) == 0 {
		if _, existed := a.retained.Delete(m.TopicName); existed {
			a.systemRetained.Add(-1)
		}
		return Accepted
	}
	_, replaces := a.retained.Get(m.TopicName)
	if !replaces && a.systemRetained.Load() >= maxSystemRetained || len(m.Payload)+len(m.Properties) > maxSystemBytes {
		a.refuse(LimitRetained)
		return QuotaExceeded
	}
	if !replaces {
		a.systemRetained.Add(1)
	}
	name, r := a.newRetained(m.Keep())
	a.retained.Set(name, r)
	if r.expires != 0 {
		a.broker.sweeper.expect(r.expires)
	}
	return Accepted
}

// retaining is the write of a retained message. It is the Store's Commit.
type retaining struct {
	app      *App
	op       *publishOp // nil if nobody waits
	name     string
	now, old *retained // now is nil for a removal
	will     *keptWill // kept if the write fails; nil unless it is a Will
	removal  int64     // what it counts towards Broker.removals, in bytes; 0 if it is no removal
}

// Committed implements Commit. A message that could not be stored is taken back.
func (c *retaining) Committed(err error) {
	if err != nil {
		c.failed()
		if c.will != nil {
			c.will.inForce, _ = c.app.retained.Get(c.name)
			c.app.broker.wills.keep(c.will, err)
		}
	}
	c.app.retaining.Add(-1)
	c.app.broker.removals.Add(-c.removal)
	if c.op != nil {
		c.op.Committed(err)
	}
}

// maxRetainFailures bounds the failures remembered. They are forgotten when no call is under way,
// but while the disk stalls there always is one. If more fail at once, a message that could not be
// stored may become current again.
const maxRetainFailures = 1024

// failed restores the previous retained message. That one may have failed, too, while c was being
// written.
func (c *retaining) failed() {
	a := c.app
	a.retainMu.Lock()
	defer a.retainMu.Unlock()
	a.retainFailed = true
	if c.now == nil {
		return
	}
	if r, _ := a.retained.Get(c.name); r != c.now {
		if len(a.retainFailures) >= maxRetainFailures {
			clear(a.retainFailures)
		}
		if a.retainFailures == nil {
			a.retainFailures = make(map[*retained]*retained)
		}
		a.retainFailures[c.now] = c.old
		return
	}
	old := c.old
	for older, failed := a.retainFailures[old]; failed; older, failed = a.retainFailures[old] {
		old = older
	}
	if old != nil {
		a.retained.Set(c.name, old)
		return
	}
	a.retained.Delete(c.name)
}

// restoreRetained loads the retained messages from the Store. Earlier versions also stored those
// below $SYS; it deletes them.
func (b *Broker) restoreRetained(note func()) error {
	type key struct{ app, name string }
	var old []key
	err := b.store.RetainedMessages(func(app string, m *Message) {
		note()
		if isSystem(m.TopicName) {
			old = append(old, key{strings.Clone(app), strings.Clone(m.TopicName)})
			return
		}
		a := b.App(app)
		name, r := a.newRetained(m)
		a.retained.Set(name, r)
		if r.expires != 0 {
			b.sweeper.expect(r.expires)
		}
	})
	for _, k := range old {
		b.store.SetRetained(k.app, k.name, nil, nil)
	}
	return err
}

// sweepRetained removes expired retained messages from RAM; the Store removes its own. It returns
// when the next one expires, or 0 for never.
func (a *App) sweepRetained() (next time.Duration) {
	for after, more := "", true; more; {
		var names []string
		after, more = a.retained.Page("#", after, retainedPage, func(name string, r *retained) {
			switch {
			case r.expires == 0:
			case r.expired(a):
				names = append(names, name)
			default:
				next = earlier(next, r.expires)
			}
		})
		for _, name := range names {
			a.retained.DeleteIf(name, func(r *retained) bool { return r.expired(a) })
		}
	}
	a.reportRetained()
	return next
}
