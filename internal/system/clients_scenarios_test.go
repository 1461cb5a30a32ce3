//go:build system

package system

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// pair is two programs that use the same client library and version of MQTT. They have their own
// Topic Names and Client Identifiers.
type pair struct {
	name    string // start of their Topic Names and Client Identifiers; at most 20 bytes (MQTT 3.1 allows 23)
	present string // Session Present for a resumed Session: 0 in MQTT 3.1, which has no such flag
	node    *node  // its API says who is connected
	start   func() *program
	a, b    *program // disconnected between scenarios
}

// newPair starts both programs. The programs from start must live until all scenarios have
// finished.
func newPair(name string, n *node, start func() *program) *pair {
	return &pair{name: name, node: n, present: "1", start: start, a: start(), b: start()}
}

// scenarios lists what is tested with every client library, in this order. A scenario that ends a
// program starts another one.
var scenarios = []struct {
	name string
	run  func(*pair, *testing.T)
}{
	{"QoS", (*pair).qos},
	{"retained", (*pair).retained},
	{"Will", (*pair).will},
	{"Session after DISCONNECT", func(p *pair, t *testing.T) { p.session(t, false) }},
	{"Session after a crash", func(p *pair, t *testing.T) { p.session(t, true) }},
}

// connect connects both programs with a clean Session.
func (p *pair) connect(t *testing.T) {
	t.Helper()
	p.a.do(t, "connect "+p.name+"-a 1", "connected 0")
	p.b.do(t, "connect "+p.name+"-b 1", "connected 0")
}

func (p *pair) disconnect(t *testing.T) {
	t.Helper()
	p.a.do(t, "disconnect", "disconnected")
	p.b.do(t, "disconnect", "disconnected")
}

// awaitGone waits until the server has ended the connection of a client.
func (p *pair) awaitGone(t *testing.T, id string) {
	t.Helper()
	for end, tick := time.Now().Add(deadline), time.Tick(10*time.Millisecond); (<-tick).Before(end); {
		if strings.Contains(p.node.answer(t, "/v1/clients?state=connected&client_id="+id), `"clients":[]`) {
			return
		}
	}
	t.Fatalf("%s is still connected", id)
}

// qos: a message with each QoS must pass through a subscription with each QoS. It must arrive once,
// with the lower QoS of the two.
func (p *pair) qos(t *testing.T) {
	p.connect(t)
	for sub := range 3 {
		topic := fmt.Sprintf("%s/qos/%d", p.name, sub)
		p.a.do(t, fmt.Sprintf("subscribe %s %d", topic, sub), fmt.Sprintf("subscribed %d", sub))
		for pub := range 3 {
			p.b.do(t, fmt.Sprintf("publish %s %d 0 %d-%d", topic, pub, sub, pub), "published")
			p.a.expect(t, fmt.Sprintf("%s %d 0 %d-%d", topic, min(sub, pub), sub, pub))
		}
	}
	p.disconnect(t)
}

// retained: a new subscription gets the last retained message, with the RETAIN flag, until an empty
// message deletes it.
func (p *pair) retained(t *testing.T) {
	topic := p.name + "/kept"
	p.connect(t)
	p.b.do(t, "publish "+topic+" 1 1 first", "published")
	p.b.do(t, "publish "+topic+" 1 1 second", "published")
	p.a.do(t, "subscribe "+p.name+"/+ 1", "subscribed 1")
	p.a.expect(t, topic+" 1 1 second")
	p.b.do(t, "publish "+topic+" 1 1 third", "published")
	p.a.expect(t, topic+" 1 0 third")
	p.b.do(t, "publish "+topic+" 1 1", "published")
	p.a.expect(t, topic+" 1 0 ")
	p.a.do(t, "disconnect", "disconnected")
	p.a.do(t, "connect "+p.name+"-a 1", "connected 0")
	p.a.do(t, "subscribe "+p.name+"/+ 1", "subscribed 1")
	p.b.do(t, "publish "+topic+" 1 0 live", "published")
	p.a.expect(t, topic+" 1 0 live")
	p.disconnect(t)
}

// will: the Will is published when the program dies, and is retained if requested. It is not
// published after a DISCONNECT.
func (p *pair) will(t *testing.T) {
	topic := p.name + "/will"
	connect := "connect " + p.name + "-a 1 " + topic + " 1 1 gone"
	p.b.do(t, "connect "+p.name+"-b 1", "connected 0")
	p.b.do(t, "subscribe "+topic+" 1", "subscribed 1")
	p.a.do(t, connect, "connected 0")
	p.a.do(t, "disconnect", "disconnected")
	p.awaitGone(t, p.name+"-a") // or the next connection may take over before the DISCONNECT is read
	p.a.do(t, connect, "connected 0")
	p.b.do(t, "publish "+topic+" 1 0 alive", "published")
	p.b.expect(t, topic+" 1 0 alive")
	p.a.kill(t)
	p.b.expect(t, topic+" 1 0 gone")
	p.b.do(t, "subscribe "+topic+" 1", "subscribed 1")
	p.b.expect(t, topic+" 1 1 gone")
	p.b.do(t, "publish "+topic+" 1 1", "published") // cleans up for the next run with the same broker
	p.b.expect(t, topic+" 1 0 ")
	p.b.do(t, "disconnect", "disconnected")
	p.a = p.start()
}

// session: messages published while the client is away wait in its Session. They arrive in order
// and only once.
func (p *pair) session(t *testing.T, crash bool) {
	const count = 20
	topic := p.name + "/away/"
	p.b.do(t, "connect "+p.name+"-b 1", "connected 0")
	p.a.do(t, "connect "+p.name+"-s 0", "connected 0")
	p.a.do(t, "subscribe "+topic+"# 2", "subscribed 2")
	if crash {
		p.a.kill(t)
		p.a = p.start()
	} else {
		p.a.do(t, "disconnect", "disconnected")
	}
	for i := range count {
		qos := 1 + i%2
		p.b.do(t, fmt.Sprintf("publish %s%d %d 0 m%d", topic, qos, qos, i), "published")
	}
	p.a.do(t, "connect "+p.name+"-s 0", "connected "+p.present)
	// The order holds only per topic. A library may pass on a QoS 2 message only at its PUBREL,
	// when later QoS 1 messages have already arrived.
	var got, want [3][]string
	for i := range count {
		qos := 1 + i%2
		want[qos] = append(want[qos], fmt.Sprintf("%s%d %d 0 m%d", topic, qos, qos, i))
		m := p.a.next(t, &p.a.messages, fmt.Sprintf("message %d of %d", i+1, count))
		if strings.HasPrefix(m, topic+"1") {
			got[1] = append(got[1], m)
		} else {
			got[2] = append(got[2], m)
		}
	}
	if fmt.Sprint(got) != fmt.Sprint(want) {
		t.Fatalf("got %q, want %q", got, want)
	}
	p.b.do(t, "publish "+topic+"end 2 0 end", "published")
	p.a.expect(t, topic+"end 2 0 end") // the subscription still exists, and no message came twice
	p.disconnect(t)
	p.a.do(t, "connect "+p.name+"-s 1", "connected 0")
	p.a.do(t, "disconnect", "disconnected")
}
