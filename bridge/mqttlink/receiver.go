package mqttlink

import (
	"errors"
	"strings"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/broker/mqtt/packet"
)

var errNoSpace = errors.New("a mailbox, the App or the disk of this node is full, or the disk fails")

// arrive hands a message to receive. It blocks while too many wait, and then nothing is read from the
// remote broker.
func (c *connection) arrive(m incoming) { put(c.ctx, c.arrivals, m) }

// arrival is an incoming message on its way into the Broker.
type arrival struct {
	incoming
	fate   fate
	tried  bool
	result outcome
}

// outcome gets the result of a publish. It must have room for it.
type outcome chan broker.Result

func (o outcome) Defer() broker.Completion  { return o }
func (o outcome) Published(r broker.Result) { o <- r }

// receive publishes the messages of the remote broker until the connection must end. It takes all
// that have arrived at once, so that they share a write to the disk.
func (c *connection) receive() error {
	for {
		first, err := await(c.ctx, c.arrivals)
		if err != nil {
			return err
		}
		batch := []arrival{{incoming: first, fate: c.adopt(first.Message)}}
		for range len(c.arrivals) {
			m := <-c.arrivals
			batch = append(batch, arrival{incoming: m, fate: c.adopt(m.Message)})
		}
		if err := c.publishAll(batch); err != nil {
			return err
		}
	}
}

// adopt makes a local message of m, or returns why it does not cross.
func (c *connection) adopt(m *broker.Message) fate {
	l := c.link
	if name, skipped := strings.CutPrefix(m.TopicName, skippedPrefix); skipped {
		m.TopicName = name
		return oversized
	}
	lane := l.lanes[in].find(m.TopicName)
	if lane == nil {
		return unrouted
	}
	name, ok := lane.rename(m.TopicName)
	if !ok {
		return unrouted
	}
	if strings.HasPrefix(name, "$SYS/") || !packet.Printable([]byte(name)) || !packet.PrintableProperties(m.Properties) {
		return refused // as from any client
	}
	ms, mark := marksOf(m.Properties), newMark(l.id, in, m.Payload, name)
	// In MQTT 5 a message without marks is taken for one that a client of the remote broker has published.
	leaks := (c.version != packet.V5 || len(ms) > 0) && l.cfg.Guard.isHub(l.cfg.App)
	if ms.crossed(mark) || ms.visited(l.id, m.Payload, name) {
		return looped
	}
	switch drop, doubtful := l.memory.mirrored(fingerprintOf(name, m.Payload), leaks); {
	case drop:
		return looped
	case doubtful && l.stats.circleLines.due():
		l.log.Warn("bridge_may_circle", "topic", shortened(name))
	}
	m.TopicName, m.QoS, m.Properties = name, min(m.QoS, 1), withMark(m.Properties, mark)
	return forwarded
}

// publishAll publishes and acknowledges the messages in their order. If the Broker has no space for one,
// it pauses and goes on from that one.
func (c *connection) publishAll(batch []arrival) error {
	var pause backoff
	for most := len(batch); len(batch) > 0; {
		offered := c.offer(batch[:min(most, len(batch))])
		taken, err := c.acknowledge(offered)
		if err != nil {
			return err
		}
		if batch = batch[taken:]; taken == len(offered) {
			most, pause = len(batch), 0
			continue
		}
		most = 1
		c.link.stats.retry(in, batch[0].TopicName, errNoSpace)
		if err := pause.wait(c.ctx); err != nil {
			return err
		}
	}
	return nil
}

// offer publishes messages until one is refused at once. It returns those that it has dealt with.
func (c *connection) offer(batch []arrival) []arrival {
	l := c.link
	for i := range batch {
		a := &batch[i]
		if a.fate != forwarded {
			continue
		}
		a.result = make(outcome, 1)
		r := l.broker.Publish(l.scratch[in], &broker.Publish{
			App: l.app, Message: new(*a.Message), Session: c.local.Session, Epoch: c.local.Epoch, Dup: a.tried, Deferrer: a.result,
		})
		if a.tried = true; r == broker.Pending {
			continue
		}
		if a.result <- r; !r.OK() {
			return batch[:i+1]
		}
	}
	return batch
}

// acknowledge waits for the results, and acknowledges the messages before the first that must be
// repeated. It returns their number.
func (c *connection) acknowledge(offered []arrival) (int, error) {
	for i, a := range offered {
		if a.fate == forwarded {
			switch r, err := await(c.ctx, a.result); {
			case err != nil:
				return i, err
			case r.OK():
				c.link.stats.messages[in][forwarded].Add(1)
			case r == broker.Rejected || a.QoS == 0:
				a.fate = refused
			default:
				return i, nil
			}
		}
		if a.fate != forwarded {
			c.link.stats.drop(in, a.fate, a.TopicName)
		}
		a.ack()
	}
	return len(offered), nil
}
