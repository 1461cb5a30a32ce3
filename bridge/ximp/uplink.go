package ximp

import (
	"strconv"
	"sync/atomic"
	"time"

	"github.com/holdfast-mqtt/holdfast/bridge/rooms"
	"github.com/holdfast-mqtt/holdfast/bridge/ximp/packet"
	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/broker/login"
	mqtt "github.com/holdfast-mqtt/holdfast/broker/mqtt/packet"
	"github.com/holdfast-mqtt/holdfast/broker/netloop"
	"github.com/holdfast-mqtt/holdfast/broker/refusal"
)

// Topics for messages from clients that go to the product's server.
const (
	chatTopic = "up/chat"
	talkTopic = "up/room"
)

// uplink is a client's message that is being published. It is the broker's Deferrer and Completion,
// and also the task that brings the result to the connection's loop.
type uplink struct {
	c       *conn
	answer  func(ok bool)
	size    int // size of the packet in bytes
	pending bool
	result  atomic.Uint32
}

// Defer implements broker.Deferrer.
func (u *uplink) Defer() broker.Completion {
	u.pending = true
	u.c.uplinks.Begin(u.size)
	return u
}

// Published implements broker.Completion.
func (u *uplink) Published(r broker.Result) {
	u.result.Store(uint32(r))
	u.c.nc.Loop().Post(u)
}

// Run implements netloop.Task.
func (u *uplink) Run(*netloop.Loop) {
	u.c.uplinks.End(u.size)
	r := broker.Result(u.result.Load())
	u.c.ls.front.TellResult(u.c, r, "")
	u.finish(r)
	if c := u.c; c.rare != nil && c.rare.next != nil && !c.publishing() && c.state != closed {
		next := c.rare.next
		c.rare.next = nil
		next()
		c.resume()
		c.relax()
	}
}

// publishing reports whether publishes have yet to take effect in a cluster. A request that changes what the
// client gets, or ends its Session, must not overtake them.
func (c *conn) publishing() bool { return c.ls.srv.cfg.Peers != nil && c.uplinks != login.Waiting{} }

// afterPublishing calls handle when all publishes have their result. Nothing is read until then.
func (c *conn) afterPublishing(handle func()) {
	c.more().next = handle
	c.pause()
}

// finish answers the client.
func (u *uplink) finish(r broker.Result) {
	st := &u.c.ls.srv.stats
	if r.OK() {
		count(&st.uplinks)
	} else {
		count(&st.uplinksRefused)
	}
	if u.c.state == loggedIn || u.c.state == moving {
		u.answer(r.OK())
	}
}

// publish publishes a message of the client with QoS 1. It calls done with the result, now or
// later. payload must be valid only during the call. size is the size of the packet in bytes.
func (c *conn) publish(name string, payload []byte, props *mqtt.MessageProperties, life time.Duration, size int, done func(ok bool)) {
	u := &uplink{c: c, answer: done, size: size}
	defer c.measure(size)
	if !c.uplinks.HasSpace(size, c.ls.srv.cfg.MaxUplinks) {
		c.tell(refusal.Rate, name, whyWaits)
		u.finish(broker.QuotaExceeded)
		return
	}
	if !c.allows(broker.ActionPublish, name, 1) {
		u.finish(broker.Rejected)
		return
	}
	ls := c.ls
	ls.props = props.Append(ls.props[:0])
	ls.msg = broker.Message{TopicName: name, Payload: payload, QoS: 1, Properties: ls.props}
	if life > 0 {
		ls.msg.Expires = ls.srv.broker.Clock().Now().Add(life)
	}
	ls.msg.Borrow()
	ls.pub = broker.Publish{App: c.session.App(), Message: &ls.msg, Session: c.session, Epoch: c.epoch, Deferrer: u}
	switch r := ls.srv.broker.Publish(ls.scratch, &ls.pub); r {
	case broker.Pending:
	case broker.Stale: // taken over; the connection is about to end
	default:
		ls.front.TellResult(c, r, name)
		u.finish(r)
	}
}

// measure stops reading from the client for a while if it publishes too fast.
func (c *conn) measure(size int) {
	if c.rare == nil {
		return
	}
	if c.rare.pace != nil { // then PacketsPerMinute does not apply
		c.uncount()
	}
	if c.ls.front.TooFast(c, c.rare.pace, c.nc.Now(), size) && c.state == loggedIn {
		c.nc.PauseRead()
		c.arm()
	}
}

// onChat publishes a chat message.
func (c *conn) onChat(m *packet.Message, r *packet.ChatRequest, size int) {
	if len(m.Receiver) > maxName { // nobody can log in with such a long id
		c.refuse(m.SN, packet.CodeReceiver, packet.CodeReceiver.String())
		return
	}
	name := chatTopic
	if c.from.rules().Direct && len(m.Receiver) > 0 {
		name = userTopic(string(m.Receiver))
	}
	var p properties
	p.add(propFrom, c.user)
	p.add("to", string(m.Receiver))
	p.add("to-type", string(m.ReceiverType))
	p.add("body-type", strconv.FormatUint(uint64(r.BodyType), 10))
	p.add("sn", strconv.FormatUint(m.SN, 10))
	if r.BodyID.Set {
		p.add("body-id", strconv.FormatUint(uint64(r.BodyID.Value), 10))
	}
	if r.More.Set {
		p.add("more", strconv.FormatUint(uint64(r.More.Value), 10))
	}
	if r.ExpireTime.Value > 0 {
		p.add("expire", strconv.FormatUint(uint64(r.ExpireTime.Value), 10))
	}
	if c.from.rules().Direct {
		p.add(propBox, packet.BoxIM)
	}
	sn, id := m.SN, r.BodyID
	c.publish(name, r.Body, &p.m, time.Duration(r.ExpireTime.Value)*time.Second, size, func(ok bool) {
		out := &packet.ChatResponse{BodyID: id}
		if !ok {
			out.Result = 1
		}
		c.put(answer(packet.IDChat, sn, &packet.Response{Chat: out}))
	})
}

// sendRoom publishes a message to a room.
func (c *conn) sendRoom(sn uint64, room string, r *packet.RoomSendRequest, size int) {
	name := talkTopic
	if c.from.rules().Direct {
		name = rooms.Topic(room)
	}
	var p properties
	p.add(propFrom, c.user)
	p.add("room", room)
	p.add("sn", strconv.FormatUint(sn, 10))
	p.add("room-msg-type", strconv.FormatInt(int64(r.Type), 10))
	c.publish(name, r.Content, &p.m, 0, size, func(ok bool) {
		d := &packet.RoomDown{Payload: packet.RoomSend, Send: &packet.RoomSendAnswer{}}
		if !ok {
			d.Result, d.Reason = rooms.Denied, []byte("not accepted")
		}
		c.putRoom(sn, []byte(room), d)
	})
}

// properties collects User Properties. It leaves out values that are empty, not valid text, or
// longer than any name.
type properties struct{ m mqtt.MessageProperties }

func (p *properties) add(key, value string) {
	if value != "" && len(value) <= maxName && isText(value) {
		p.m.User = append(p.m.User, mqtt.UserProperty{Key: key, Value: value})
	}
}
