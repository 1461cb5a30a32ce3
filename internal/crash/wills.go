package crash

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker/mqtt/packet"
)

// disks says when a disk of the cluster was full. It is safe for concurrent use.
type disks struct {
	ledger *ledger // static; may be nil

	mu    sync.Mutex
	full  int
	freed time.Time
}

// fill records that a disk is full until free is called.
func (d *disks) fill() (free func()) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.full++
	began := time.Now()
	return func() {
		if d.ledger != nil {
			d.ledger.excuseWills(time.Since(began) + 10*time.Second) // a Will may have waited for a leader
		}
		d.mu.Lock()
		defer d.mu.Unlock()
		d.full, d.freed = d.full-1, time.Now()
	}
}

func (d *disks) fullSince(t time.Time) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.full > 0 || d.freed.After(t)
}

// excuseWills allows the loss of the Wills that became due in the last d, and have not arrived. It is for a full
// disk: a Will that a subscriber's shard cannot store waits in the RAM of its leader, which then hands over.
func (l *ledger) excuseWills(d time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for k, m := range l.messages {
		if e := m.first(acked); l.topics[k.topic].will && e != nil && time.Since(l.began) <= e.at+d && l.streamLocked(k).lacks(k.number) {
			l.streamLocked(k).excused.add(k.number)
		}
	}
}

// willClient connects again and again, each time with a new Will. It is owned by the goroutine that runs live.
//
// A closed connection does not show whether the server has taken a DISCONNECT or has died. So the DISCONNECT also
// ends the Session. If the next CONNACK says that the Session is gone, the DISCONNECT was taken. That CONNACK
// promises a Will too, so all that came before it is on disk.
type willClient struct {
	// static
	index     int // as a publisher
	topic     int // index in the ledger
	version   packet.Version
	clean     bool    // only in MQTT 3
	leaves    []leave // leaveDisconnect only in MQTT 5
	stay      span
	addresses []string
	ledger    *ledger
	disks     *disks
	rng       *rand.Rand

	next         uint32 // number of the next Will
	disconnected *key   // Will of the last accepted connection, if that has sent DISCONNECT
	old          *conn  // left open for a takeover
}

func (w *willClient) id() string { return fmt.Sprint("will-", w.index) }

// live runs until ctx ends.
func (w *willClient) live(ctx context.Context) {
	for ; ctx.Err() == nil; pause(ctx, retry, nil) {
		node := w.rng.IntN(len(w.addresses))
		if c, err := dial(ctx, w.addresses[node], w.version); err == nil {
			w.use(ctx, c, uint8(node+1))
		}
	}
	w.dropOld()
}

func (w *willClient) dropOld() {
	if w.old != nil {
		w.old.close(false)
		w.old = nil
	}
}

// use logs in on a new connection, stays for a while and leaves.
func (w *willClient) use(ctx context.Context, c *conn, node uint8) {
	k := key{uint16(w.index), uint16(w.topic), w.next}
	w.next++
	note := func(k key, what kind) { w.ledger.note(k, event{kind: what, client: uint16(w.index), node: node}) }
	note(k, sent)
	began := time.Now()
	a, ok := w.login(ctx, c, k)
	w.dropOld()
	if !ok {
		c.close(false)
		return
	}
	if w.disks.fullSince(began) { // the server may have accepted a Will that it could not store
		w.disconnected = nil
		pause(ctx, w.stay.choose(w.rng), nil)
		c.close(false)
		return
	}
	note(k, connected)
	if w.disconnected != nil && !a.SessionPresent {
		note(*w.disconnected, cancelled)
	}
	w.disconnected = nil
	how := w.leaves[w.rng.IntN(len(w.leaves))]
	if how == leaveDisconnect && !w.subscribe(ctx, c) {
		how = leaveClose
	}
	t := time.NewTimer(w.stay.choose(w.rng))
	defer t.Stop()
	select {
	case <-t.C:
	case <-ctx.Done():
	case <-c.frames: // the server ends the connection
		how = leaveClose
	}
	if how == leaveDisconnect {
		w.disconnected = &k
		note(k, disconnecting)
		_ = c.write(packet.AppendDisconnect(nil, w.version, &packet.Disconnect{HasSessionExpiry: true}, 0)) // the next CONNACK tells
	} else {
		note(k, acked)
	}
	if how == leaveTakeover {
		w.old = c
		return
	}
	c.close(how == leaveReset)
}

// login reports whether the server has accepted the connection.
func (w *willClient) login(ctx context.Context, c *conn, will key) (a packet.ConnAck, ok bool) {
	t := &w.ledger.topics[w.topic]
	connect := &packet.Connect{
		Version: w.version, ClientID: w.id(), CleanStart: w.clean, Will: &packet.Will{Topic: t.name, QoS: t.qos, Payload: will.payload()},
	}
	if w.version == packet.V5 {
		connect.HasSessionExpiry, connect.SessionExpiry = true, 7*24*3600
	}
	_ = c.write(packet.AppendConnect(nil, connect)) // an error shows in next
	f, err := c.next(ctx)
	if err != nil {
		return a, false
	}
	got, err := packet.DecodeConnAck(f, w.version)
	if err != nil {
		w.ledger.fault(ruleProtocol, nil, "%s: %v", w.id(), err)
		return a, false
	}
	return *got, got.Reason == packet.Success
}

// subscribe reports whether a SUBACK has committed the server to keep the Session.
func (w *willClient) subscribe(ctx context.Context, c *conn) bool {
	request := &packet.Subscribe{PacketID: 1, Filters: []packet.Filter{{TopicFilter: "own/" + w.id(), QoS: 1}}}
	_ = c.write(packet.AppendSubscribe(nil, w.version, request)) // an error shows in next
	f, err := c.next(ctx)
	if err != nil || f.Type != packet.TypeSubAck {
		return false
	}
	a, err := packet.DecodeSubAck(f, w.version)
	return err == nil && len(a.Reasons) == 1 && !a.Reasons[0].Failed()
}
