package history

import (
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker/mqtt/packet"
)

// patience turns a hang, or a message that is lost, into a failure.
const patience = 30 * time.Second

// markerPrefix begins the topic of the message that ends a round.
const markerPrefix = "marker/"

// play is one history that is played to one server.
type play struct {
	name    string
	address func(node int) string
	readers sync.WaitGroup
	changed chan struct{}
	all     []*conn

	mu         sync.Mutex       // guards the fields below, and those of each conn
	conns      map[string]*conn // of the clients that are connected
	round      *round
	answers    map[string][]string // of this round, by client
	deliveries map[string][]delivery
}

func newPlay(name string, address func(node int) string) *play {
	return &play{
		name: name, address: address, changed: make(chan struct{}, 1),
		conns: make(map[string]*conn), answers: make(map[string][]string), deliveries: make(map[string][]delivery),
	}
}

func (p *play) close() {
	for _, c := range p.all {
		c.nc.Close()
	}
	p.readers.Wait()
}

// change calls f with p.mu held, and wakes await.
func (p *play) change(f func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	f()
	select {
	case p.changed <- struct{}{}:
	default:
	}
}

// await waits until done, which is called with p.mu held, returns true.
func (p *play) await(what string, done func() bool) error {
	for late := time.After(patience); ; {
		p.mu.Lock()
		ok := done()
		p.mu.Unlock()
		if ok {
			return nil
		}
		select {
		case <-p.changed:
		case <-late:
			return fmt.Errorf("waited in vain for %s", what)
		}
	}
}

// play plays round n, and returns what the clients have seen. It waits until that is enough.
func (p *play) play(n int, r *round, enough func(view []string) bool) (view []string, err error) {
	p.change(func() { p.round = r })
	err = p.run(n, r)
	if err == nil {
		_ = p.await("", func() bool { return enough(p.viewLocked()) }) // the caller compares
	}
	p.change(func() {
		view, err = p.viewLocked(), errors.Join(err, p.checkRaceLocked(), p.checkRetainedLocked())
		clear(p.answers)
		clear(p.deliveries)
	})
	return view, err
}

func (p *play) run(n int, r *round) error {
	var c *conn
	for i := range r.bursts {
		var err error
		if c, err = p.send(&r.bursts[i]); err != nil {
			return err
		}
		if r.bursts[i].end != stays && i < len(r.bursts)-1 {
			if err := c.end(r.bursts[i].end); err != nil {
				return err
			}
		}
	}
	if r.last().end != stays {
		return p.await("the server to close", func() bool { return c.ended })
	}
	if r.racer != nil {
		if err := p.await("answers", func() bool { return c.unanswered <= r.racesAt }); err != nil {
			return err
		}
		if _, err := p.send(r.racer); err != nil {
			return err
		}
	}
	return p.mark(c, strconv.Itoa(n))
}

// send writes a burst. It waits for nothing but CONNACK, which orders the connections of a client.
func (p *play) send(b *burst) (*conn, error) {
	c := p.conns[b.client]
	if b.connect != nil {
		nc, err := net.Dial("tcp", p.address(b.node))
		if err != nil {
			return nil, err
		}
		c = &conn{play: p, nc: nc.(*net.TCPConn), client: b.client, version: b.connect.Version}
		p.all = append(p.all, c)
		p.readers.Go(c.read)
	}
	p.change(func() {
		c.unanswered += b.answers
		if p.conns[b.client], c.givenUp = c, b.end != stays; c.givenUp {
			delete(p.conns, b.client)
		}
		c.write(b.bytes)
	})
	return c, p.await("CONNACK", func() bool { return c.accepted })
}

func (c *conn) end(how ending) error {
	switch how {
	case hangUp:
		return c.nc.CloseWrite()
	case disconnect, withWill:
		return c.nc.Close()
	}
	return nil
}

// mark waits for all answers. Then c retains a marker, and all connected clients wait for it. c itself subscribes
// to it, and gets it behind the retained messages of its other subscriptions.
func (p *play) mark(c *conn, marker string) error {
	all := func(ok func(*conn) bool) func() bool {
		return func() bool {
			return !slices.ContainsFunc(slices.Collect(maps.Values(p.conns)), func(c *conn) bool { return !ok(c) })
		}
	}
	answered := all(func(c *conn) bool { return c.unanswered == 0 })
	name := markerPrefix + p.name
	for _, b := range [][]byte{
		packet.AppendPublish(nil, c.version, &packet.PublishOut{Topic: name, QoS: 1, Retain: true, PacketID: markerID, Payload: []byte(marker)}),
		packet.AppendSubscribe(nil, c.version, &packet.Subscribe{PacketID: markerID, Filters: []packet.Filter{{TopicFilter: name, QoS: 1}}}),
	} {
		if err := p.await("answers", answered); err != nil {
			return err
		}
		p.change(func() {
			c.unanswered++
			c.write(b)
		})
	}
	return p.await("the marker", all(func(o *conn) bool {
		return o.unanswered == 0 && o.marker.payload == marker && (o != c || o.marker.retained)
	}))
}

// viewLocked returns what the clients have seen in this round, without what may lawfully differ. It has a line for
// each answer, and one for each client, Topic Name and QoS.
func (p *play) viewLocked() (view []string) {
	r := p.round
	for client, answers := range p.answers {
		for i, a := range answers {
			if strings.HasPrefix(a, "CONNACK") {
				a = fmt.Sprint(i, " ", a) // they come first, and their order counts
			}
			view = append(view, client+" < "+a)
		}
	}
	series := make(map[string]string)
	for client, deliveries := range p.deliveries {
		for _, d := range deliveries {
			key := fmt.Sprintf("%s < %s q=%d:", client, d.topic, d.qos)
			switch own := client == r.last().client; {
			case r.racer != nil && client == r.racer.client:
				series[client+" < "+d.topic+" ends with"] = " " + d.payload
			case own && d.retained && r.unsettled[d.topic]:
			case own && !d.retained && d.qos == 0 && d.number() < r.firstKept && len(r.bursts) > 1:
			case d.retained:
				series[key] += " retained:" + d.payload
			default:
				series[key] += " " + strconv.Quote(d.payload)
			}
		}
	}
	for key, payloads := range series {
		view = append(view, key+payloads)
	}
	slices.Sort(view)
	return view
}

// checkRetainedLocked checks that no retained message comes after one that was published behind its SUBSCRIBE. Only
// QoS 0 may pass it, as it passes everything that waits in a mailbox.
func (p *play) checkRetainedLocked() error {
	client := p.round.last().client
	newer := make(map[string]delivery)
	for _, d := range p.deliveries[client] {
		if before, ok := newer[d.topic]; ok && d.retained && (before.qos > 0 || d.qos == 0) {
			return fmt.Errorf("%s got %+v after %+v", client, d, before)
		}
		if at, ok := p.round.subscribedAt[d.topic]; ok && !d.retained && d.number() > at {
			newer[d.topic] = d
		}
	}
	return nil
}

// checkRaceLocked checks the messages of a race's subscriber. On each topic the payloads must grow, and only the
// first may be a retained message.
func (p *play) checkRaceLocked() error {
	if p.round.racer == nil {
		return nil
	}
	last := make(map[string]delivery)
	for _, d := range p.deliveries[p.round.racer.client] {
		before, ok := last[d.topic]
		catchesUp := before.retained && d.qos == 0 // see the package comment
		if ok && (d.retained || d.number() <= before.number() && !catchesUp) {
			return fmt.Errorf("%s got %+v after %+v", p.round.racer.client, d, before)
		}
		last[d.topic] = d
	}
	return nil
}
