package push_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/center/push"
	"github.com/holdfast-mqtt/holdfast/storage/memory"
)

const app = broker.DefaultApp

// node is a Service with its broker, in a synctest bubble.
type node struct {
	*push.Service
	t      *testing.T
	broker *broker.Broker
	disk   broker.ValueStore

	transient bool // the Sessions of its devices end with their connections
}

func newNode(t *testing.T) *node { return startNode(t, memory.New()) }

// startNode starts a node with what is on a disk.
func startNode(t *testing.T, disk broker.ValueStore, change ...func(*push.Config)) *node {
	t.Helper()
	return startBroker(t, disk, broker.Config{}, change...)
}

// startBroker is startNode with further settings for the broker.
func startBroker(t *testing.T, disk broker.ValueStore, of broker.Config, change ...func(*push.Config)) *node {
	t.Helper()
	c := push.Config{Store: disk, Log: slog.New(slog.DiscardHandler), Largest: 64 << 10}
	for _, f := range change {
		f(&c)
	}
	n := &node{t: t, disk: disk, Service: push.New(c)}
	of.Store, of.Tracker, of.MaxQueuedMessages = disk, n, 100
	if c.GroupTopics {
		of.Groups = n
	}
	n.broker = broker.New(of)
	if err := n.broker.Restore(nil); err != nil {
		t.Fatalf("Restore: got %v, want nil", err)
	}
	n.Start(n.broker)
	return n
}

func (n *node) stop() {
	n.Close()
	n.broker.Close()
}

// restart stops the node and starts another one with the same disk.
func (n *node) restart() *node {
	n.stop()
	return startNode(n.t, n.disk)
}

// push sends a request, which must succeed.
func (n *node) push(body string) *push.Answer {
	n.t.Helper()
	a, f := n.try(body, 0)
	if f != nil {
		n.t.Fatalf("push %s: got %v, want no error", body, f)
	}
	return a
}

func (n *node) try(body string, wait time.Duration) (*push.Answer, *push.Fault) {
	r, err := push.DecodeRequest([]byte(body))
	if f := (*push.Fault)(nil); errors.As(err, &f) {
		return nil, f
	}
	o := n.Send(n.t.Context(), app, wait, r)[0]
	return o.Answer, o.Fault
}

// want checks the receipts of a message: "device status", in order.
func (n *node) want(id string, want ...string) {
	n.t.Helper()
	synctest.Wait()
	m, err := n.Message(n.t.Context(), app, id, "")
	if err != nil {
		n.t.Fatalf("Message(%s): got %v, want no error", id, err)
	}
	var got []string
	for _, r := range m.Recipients {
		got = append(got, strings.TrimSpace(fmt.Sprintf("%s %s %s", r.Device, r.Status, r.Reason)))
	}
	if !slices.Equal(got, want) {
		n.t.Errorf("receipts of %s: got %q, want %q", id, got, want)
	}
}

// device is a client that acknowledges everything, unless it is lazy.
type device struct {
	mu      sync.Mutex
	lazy    bool
	got     []string
	todo    chan broker.PacketID
	leave   func()
	publish func(topic string) // an empty message with QoS 1
}

// connect connects a device with a persistent Session.
func (n *node) connect(id string, lazy bool, topics ...string) *device {
	n.t.Helper()
	d := &device{lazy: lazy, todo: make(chan broker.PacketID, 1000)}
	sc := n.broker.NewScratch(nil)
	var at broker.Connected
	request := &broker.Connect{App: n.broker.App(app), ClientID: id, Link: d, Expiry: 3600, ReceiveMaximum: 20}
	if n.transient {
		request.Expiry = 0
	}
	n.broker.Connect(sc, request, func(c broker.Connected) { at = c })
	synctest.Wait()
	if at.Err != nil {
		n.t.Fatalf("Connect(%s): got %v, want nil", id, at.Err)
	}
	at.Session.Start(sc, at.Epoch)
	for _, name := range topics {
		if _, _, err := at.Session.Subscribe(sc, at.Epoch, []broker.Subscribe{{TopicFilter: name, Options: 1}}, nil); err != nil {
			n.t.Fatalf("Subscribe(%s): got %v, want nil", name, err)
		}
	}
	d.publish = func(topic string) {
		n.broker.Send(&broker.Publish{App: at.Session.App(), Session: at.Session, Epoch: at.Epoch, Message: &broker.Message{TopicName: topic, QoS: 1}})
	}
	over := make(chan struct{})
	d.leave = sync.OnceFunc(func() {
		close(over)
		synctest.Wait()
		at.Session.Detach(sc, at.Epoch, broker.Leave{Graceful: true})
	})
	go func() {
		for {
			select {
			case id := <-d.todo:
				at.Session.Ack(sc, at.Epoch, id)
			case <-over:
				return
			}
		}
	}()
	return d
}

func (d *device) Deliver(m *broker.Delivery) broker.Verdict {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.got = append(d.got, string(m.Message.Payload))
	if m.QoS > 0 && !d.lazy {
		d.todo <- m.PacketID
	}
	return broker.Sent
}
func (d *device) Release(broker.PacketID, any) {}
func (d *device) Yield(any)                    {}
func (d *device) End(error)                    {}

// take returns the payloads since the last call.
func (d *device) take() []string {
	synctest.Wait()
	d.mu.Lock()
	defer d.mu.Unlock()
	got := d.got
	d.got = nil
	return got
}

// inBubble runs a test with a node in a synctest bubble.
func inBubble(t *testing.T, f func(t *testing.T, n *node)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) { f(t, newNode(t)) })
}

// TestDevice follows a message to a device that is away when it is sent.
func TestDevice(t *testing.T) {
	inBubble(t, func(t *testing.T, n *node) {
		a := n.push(`{"to":{"device":"phone-7"},"payload":"hello"}`)
		if a.Status != push.Stored {
			t.Errorf("answer: got status %s, want stored", a.Status)
		}
		n.want(a.ID, "phone-7 stored")
		n = n.restart()
		n.want(a.ID, "phone-7 stored")
		d := n.connect("phone-7", true)
		if got := d.take(); !slices.Equal(got, []string{"hello"}) {
			t.Errorf("device: got %q, want hello", got)
		}
		n.want(a.ID, "phone-7 sent")
		time.Sleep(time.Minute)
		d.leave()
		n = n.restart()
		n.want(a.ID, "phone-7 sent")
		d = n.connect("phone-7", false)
		n.want(a.ID, "phone-7 acknowledged")
		m, err := n.Message(t.Context(), app, a.ID, "")
		if err != nil || m.Recipients[0].Acknowledged.Sub(m.Recipients[0].Sent) < time.Minute {
			t.Errorf("receipt: got %+v, error %v, want acknowledged a minute after it was first sent", m, err)
		}
		d.leave()
		n.stop()
	})
}

// TestWithdraw takes back what was not sent.
func TestWithdraw(t *testing.T) {
	inBubble(t, func(t *testing.T, n *node) {
		online := n.connect("a", false)
		id := n.push(`{"to":{"devices":["b","a","b"]},"payload":{"n": 1}}`).ID
		n.want(id, "a acknowledged", "b stored")
		r, err := n.Withdraw(t.Context(), app, id)
		if err != nil || r.Withdrawn != 1 || r.TooLate != 1 {
			t.Errorf("Withdraw: got %+v, error %v, want 1 withdrawn and 1 too late", r, err)
		}
		n.want(id, "a acknowledged", "b withdrawn")
		if got := online.take(); !slices.Equal(got, []string{`{"n": 1}`}) {
			t.Errorf("a: got %q, want the payload as it was written", got)
		}
		b := n.connect("b", false)
		if got := b.take(); len(got) > 0 {
			t.Errorf("b: got %q, want nothing", got)
		}
		if r, err = n.Withdraw(t.Context(), app, id); err != nil || r.Withdrawn != 0 {
			t.Errorf("second Withdraw: got %+v, error %v, want nothing withdrawn", r, err)
		}
		online.leave()
		b.leave()
		n.stop()
	})
}

// TestCollapse replaces a message that still waits.
func TestCollapse(t *testing.T) {
	inBubble(t, func(t *testing.T, n *node) {
		body := `{"to":{"device":"a"},"payload":"%s","collapse_key":"score"}`
		first := n.push(fmt.Sprintf(body, "1:0")).ID
		other := n.push(`{"to":{"device":"a"},"payload":"other"}`).ID
		second := n.push(fmt.Sprintf(body, "2:0")).ID
		n.want(first, "a collapsed")
		n.want(other, "a stored")
		d := n.connect("a", false)
		if got := d.take(); !slices.Equal(got, []string{"other", "2:0"}) {
			t.Errorf("device: got %q, want the newest score only", got)
		}
		n.want(second, "a acknowledged")
		third := n.push(fmt.Sprintf(body, "3:0")).ID // the older one has arrived, and stays so
		n.want(second, "a acknowledged")
		n.want(third, "a acknowledged")
		d.leave()
		n.stop()
	})
}

// TestIdempotency repeats requests, also at the same time and after a restart.
func TestIdempotency(t *testing.T) {
	inBubble(t, func(t *testing.T, n *node) {
		body := `{"to":{"device":"a"},"payload":"once","idempotency_key":"order-1"}`
		r, _ := push.DecodeRequest([]byte(body))
		both := n.Send(t.Context(), app, 0, r, r)
		if both[0].Fault != nil || both[1].Fault != nil || both[0].Answer.ID != both[1].Answer.ID || !both[1].Answer.Repeated {
			t.Fatalf("at the same time: got %+v, want one message", both)
		}
		n = n.restart()
		if a := n.push(body); a.ID != both[0].Answer.ID || !a.Repeated {
			t.Errorf("after a restart: got %+v, want the first answer", a)
		}
		if _, f := n.try(strings.Replace(body, "once", "twice", 1), 0); f == nil || f.Code != push.Conflict || f.Field != "idempotency_key" {
			t.Errorf("another request: got %v, want a conflict", f)
		}
		d := n.connect("a", false)
		if got := d.take(); !slices.Equal(got, []string{"once"}) {
			t.Errorf("device: got %q, want one message", got)
		}
		time.Sleep(25 * time.Hour)
		if a := n.push(body); a.Repeated {
			t.Errorf("a day later: got %+v, want a new message", a)
		}
		d.leave()
		n.stop()
	})
}

// TestIdempotencyInterrupted stops the node before it can answer, but when the message is stored. A
// repetition sends nothing.
func TestIdempotencyInterrupted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, to := range []string{`{"device":"a"}`, `{"devices":["a","b"]}`, `{"device":"a"},"not_before":"LATER"`} {
			to = strings.Replace(to, "LATER", time.Now().Add(time.Hour).Format(time.RFC3339), 1)
			d := &disk{Store: memory.New(), slow: make(chan struct{})}
			n := startNode(t, d)
			body := `{"to":` + to + `,"payload":"once","idempotency_key":"order-1"}`
			go func() {
				if a, f := n.try(body, 0); f == nil || f.Code != push.Closing {
					t.Errorf("%s, interrupted: got %+v, %v, want Closing", to, a, f)
				}
			}()
			synctest.Wait()
			n.Close()
			synctest.Wait()
			close(d.slow)
			n.broker.Close()
			n = startNode(t, d.Store)
			if a := n.push(body); !a.Repeated {
				t.Errorf("%s, after the restart: got %+v, want the first message", to, a)
			}
			time.Sleep(2 * time.Hour)
			device := n.connect("a", false)
			if got := device.take(); !slices.Equal(got, []string{"once"}) {
				t.Errorf("%s: got %q, want one message", to, got)
			}
			device.leave()
			n.stop()
		}
	})
}

// TestGroup pushes to the members of a group, known or not.
func TestGroup(t *testing.T) {
	inBubble(t, func(t *testing.T, n *node) {
		if _, f := n.try(`{"to":{"group":"lobby"},"payload":"x"}`, 0); f == nil || f.Code != push.NotFound {
			t.Errorf("empty group: got %v, want not found", f)
		}
		for _, id := range []string{"b", "a", "c", "a"} {
			if err := n.Bind(t.Context(), app, "lobby", id, true); err != nil {
				t.Fatalf("Bind(%s): got %v, want nil", id, err)
			}
		}
		if err := n.Bind(t.Context(), app, "lobby", "c", false); err != nil {
			t.Fatalf("Bind(c, false): got %v, want nil", err)
		}
		n = n.restart()
		g, err := n.Group(t.Context(), app, "lobby", "", 1)
		if err != nil || !slices.Equal(g.Devices, []string{"a"}) || g.Next != "a" {
			t.Errorf("Group: got %+v, error %v, want a and a next page", g, err)
		}
		if g, err = n.Group(t.Context(), app, "lobby", g.Next, 10); err != nil || !slices.Equal(g.Devices, []string{"b"}) || g.Next != "" {
			t.Errorf("Group, second page: got %+v, error %v, want b", g, err)
		}
		n.want(n.push(`{"to":{"group":"lobby"},"payload":"x"}`).ID, "a stored", "b stored")
		n.stop()
	})
}

// TestManyRecipients sends more in one request than it may, to groups and to lists of devices.
func TestManyRecipients(t *testing.T) {
	inBubble(t, func(t *testing.T, n *node) {
		for i := range 60_000 {
			n.disk.SetValue(app, fmt.Sprintf("g/large\x00%d", i), []byte{}, time.Time{}, nil)
		}
		at := time.Now().Add(time.Hour).Format(time.RFC3339)
		request := func(to string) *push.Request {
			r, err := push.DecodeRequest([]byte(fmt.Sprintf(`{"to":%s,"payload":"x","not_before":%q}`, to, at)))
			if err != nil {
				t.Fatalf("DecodeRequest: got %v, want nil", err)
			}
			return r
		}
		group, one := request(`{"group":"large"}`), request(`{"device":"a"}`)
		list := request(`{"devices":["0"` + strings.Repeat(`,"0"`, push.MaxDevices-1) + `]}`)
		for i := range list.To.Devices {
			list.To.Devices[i] = fmt.Sprint(i)
		}
		got := n.Send(t.Context(), app, 0, group, group, one, list, list, list, list, one)
		for i, fits := range []bool{true, false, true, true, true, true, false, true} {
			if f := got[i].Fault; fits != (f == nil) || !fits && f.Code != push.TooLarge {
				t.Errorf("push %d: got %v, want it to fit: %t", i, f, fits)
			}
		}
		n.stop()
	})
}

// TestTopic counts whom a message to a topic reaches.
func TestTopic(t *testing.T) {
	inBubble(t, func(t *testing.T, n *node) {
		if a := n.push(`{"to":{"topic":"news"},"payload":"x"}`); *a.Subscribers {
			t.Errorf("without subscribers: got %+v, want subscribers false", a)
		}
		a, b := n.connect("a", false, "news", "broadcast/"+app), n.connect("b", true, "news", "broadcast/"+app)
		for _, to := range []string{`{"topic":"news"}`, `{"broadcast":true}`} {
			answer := n.push(`{"to":` + to + `,"payload":"x"}`)
			for _, state := range []string{"at once", "stored"} {
				synctest.Wait()
				m, err := n.Message(t.Context(), app, answer.ID, "")
				if err != nil || m.Counts == nil || m.Counts.Sent != 2 || m.Counts.Acknowledged != 1 || m.Counts.Failed != 0 {
					t.Errorf("%s, %s: got %+v, error %v, want 2 sent and 1 acknowledged", to, state, m.Counts, err)
				}
				time.Sleep(time.Minute)
			}
			if _, err := n.Withdraw(t.Context(), app, answer.ID); (err == nil) != strings.Contains(to, "broadcast") {
				t.Errorf("Withdraw, %s: got error %v, want a conflict for a topic only", to, err)
			}
		}
		a.leave()
		b.leave()
		n.stop()
	})
}

// TestWait waits until a device has acknowledged, or the time is over.
func TestWait(t *testing.T) {
	inBubble(t, func(t *testing.T, n *node) {
		d := n.connect("a", false)
		start := time.Now()
		a, f := n.try(`{"to":{"device":"a"},"payload":"x"}`, time.Minute)
		if f != nil || a.Status != push.Acknowledged || time.Since(start) > 0 {
			t.Errorf("device: got %+v, error %v after %v, want acknowledged at once", a, f, time.Since(start))
		}
		a, f = n.try(`{"to":{"devices":["a","b"]},"payload":"x"}`, time.Minute)
		if f != nil || a.Status != push.Stored || time.Since(start) != time.Minute {
			t.Errorf("one is away: got %+v, error %v after %v, want stored after a minute", a, f, time.Since(start))
		}
		d.leave()
		n.stop()
	})
}

// TestFull refuses messages for a full mailbox, and sends to the others.
func TestFull(t *testing.T) {
	inBubble(t, func(t *testing.T, n *node) {
		for range 100 {
			n.push(`{"to":{"device":"full"},"payload":"x"}`)
		}
		if _, f := n.try(`{"to":{"device":"full"},"payload":"x","idempotency_key":"k"}`, 0); f == nil || f.Code != push.Full {
			t.Errorf("full mailbox: got %v, want Full", f)
		}
		a := n.push(`{"to":{"devices":["full","free"]},"payload":"x"}`)
		if len(a.Refused) != 1 || a.Refused[0].Device != "full" {
			t.Errorf("two devices: got %+v, want full refused", a)
		}
		m, err := n.Message(context.Background(), app, a.ID, "")
		if err != nil || len(m.Recipients) != 2 || m.Recipients[0].Status != push.Stored || m.Recipients[1].Status != push.Refused {
			t.Errorf("receipts: got %+v, error %v, want one stored and one refused", m, err)
		}
		d := n.connect("full", false)
		d.take()
		if a = n.push(`{"to":{"device":"full"},"payload":"x","idempotency_key":"k"}`); a.Repeated { // nothing was sent under the key
			t.Errorf("after there was room: got %+v, want a new message", a)
		}
		d.leave()
		n.stop()
	})
}
