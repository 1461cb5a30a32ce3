package ximp

import (
	"github.com/holdfast-mqtt/holdfast/bridge/rooms"
	"github.com/holdfast-mqtt/holdfast/bridge/ximp/packet"
	"github.com/holdfast-mqtt/holdfast/broker"
)

// Limits for bundles of room messages: the minimum and the maximum number of messages in one.
const (
	bundleFrom = 3
	bundleMost = 10
)

// deliverRoom queues a room's message if there is space for it.
func (c *conn) deliverRoom(d *broker.Delivery) broker.Verdict {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.gone:
		return broker.Gone
	case d.Message.Size()+infoOverhead > packet.MaxPage:
		return broker.Oversized
	case !c.roomsLocked().Deliver(d.Message):
		count(&c.ls.srv.stats.dropped)
		return broker.Full
	}
	c.wantAttention()
	return broker.Sent
}

// speak sends the waiting room messages. The first one is sent at once, and those that follow soon
// after are collected.
func (c *conn) speak() {
	c.mu.Lock()
	in := c.inRooms
	c.mu.Unlock()
	now := c.nc.Now()
	if in == nil || in.settling > 0 || !c.web && now < in.gather {
		return
	}
	talk := in.Take()
	if len(talk) == 0 {
		return
	}
	in.gather = now + gatherTime
	for len(talk) > 0 {
		n := 1
		if !c.web && len(talk) >= bundleFrom {
			n = sameRoom(talk)
		}
		if n >= bundleFrom {
			c.putBundle(talk[:n])
		} else {
			for i := range n {
				c.putTalk(&talk[i])
			}
		}
		talk = talk[n:]
	}
}

// sameRoom returns how many of the first messages can be sent in one bundle. Large messages are
// sent alone. Their gzip members are not cached, so they would have to be compressed for each
// member of the room.
func sameRoom(talk []rooms.Message) int {
	n := 0
	for n < min(len(talk), bundleMost) && talk[n].TopicName == talk[0].TopicName && talk[n].Size() <= maxZipKept {
		n++
	}
	return max(n, 1)
}

// putTalk sends one message. The message is dropped if the client does not read.
func (c *conn) putTalk(t *rooms.Message) {
	m := c.roomMessageOf(t)
	id := int64(0)
	if m.ID.Set {
		id = int64(m.ID.Value)
	}
	c.putRoomNotify(m.RoomID, &packet.RoomDown{Payload: packet.RoomNewMessage, New: m}, string(m.Sender.UserID), id, 1)
}

// putBundle sends several messages, each as a gzip member.
func (c *conn) putBundle(talk []rooms.Message) {
	d := &packet.RoomDown{Payload: packet.RoomBundle}
	counts := c.countsOf(talk[0].TopicName)
	for i := range talk {
		d.Bundle = append(d.Bundle, packet.RoomBundled{
			Registered: packet.Some(counts.Registered), Members: packet.Some(counts.Members),
			Type: int32(packet.RoomNewMessage), Data: c.ls.zipped.of(talk[i].Message, func() []byte {
				return packet.Gzip(packet.Append(nil, c.roomMessageOf(&talk[i])))
			}),
		})
	}
	c.putRoomNotify([]byte(rooms.ID(talk[0].TopicName)), d, "", 0, len(talk))
}

func (c *conn) putRoomNotify(room []byte, d *packet.RoomDown, sender string, id int64, n int) {
	p := packet.RoomPacket{RoomID: room, Down: d, App: packet.Some(uint32(c.app))}
	ok := c.offer(notification(sender, "", &packet.Notify{NewMessage: &packet.NewMessage{
		InfoType: []byte(packet.BoxRoom), Content: packet.Append(nil, &p), ID: packet.Some(id), QueryAfter: packet.Some(uint32(0)),
	}}, packet.IDNewMessage))
	if ok {
		c.ls.srv.stats.roomMessages.Add(uint64(n))
	} else {
		c.ls.srv.stats.dropped.Add(uint64(n))
	}
}

// roomMessageOf returns a message in the form for clients.
func (c *conn) roomMessageOf(t *rooms.Message) *packet.RoomMessage {
	counts := c.countsOf(t.TopicName)
	id := rooms.Number(t.Message)
	if id > counts.Newest { // the room does not accept that number
		id = 0
	}
	return newRoomMessage(t.Message, id, counts, t.Arrived)
}

// countsOf returns the counts for the room with this topic. They are zero if the connection has left
// the room.
func (c *conn) countsOf(topicName string) (n rooms.Counts) {
	if r := c.rooms().Room(topicName); r != nil {
		n = r.Counts()
	}
	return n
}

// newRoomMessage returns a message in the form for clients. sent is the time of its arrival in ms
// since 1970. id is its number, or 0. Only the number may be missing, because some clients read the
// other fields without checking that they exist.
func newRoomMessage(msg *broker.Message, id uint32, n rooms.Counts, sent int64) *packet.RoomMessage {
	m := &packet.RoomMessage{
		RoomID: []byte(rooms.ID(msg.TopicName)), Sender: &packet.RoomUser{UserID: []byte(property(msg, propFrom))},
		Type: packet.Some(int32(0)), Content: msg.Payload,
		Registered: packet.Some(n.Registered), Members: packet.Some(n.Members),
		MaxID: packet.Some(max(id, n.Newest)), Timestamp: packet.Some(uint64(sent)),
	}
	if m.Content == nil {
		m.Content = []byte{}
	}
	if id != 0 {
		m.ID = packet.Some(id)
	}
	return m
}

// zipCache keeps recent room messages as gzip members. All members of a room on one loop share
// them. It has space for the bundles of several rooms.
type zipCache struct {
	kept [64]struct {
		msg *broker.Message
		zip []byte
	}
	next int
}

// maxZipKept is the maximum size, in bytes, of a message in a bundle.
const maxZipKept = 16 << 10

// of returns the gzip member of m. It calls zip if the cache does not have it.
func (z *zipCache) of(m *broker.Message, zip func() []byte) []byte {
	for i := range z.kept {
		if z.kept[i].msg == m {
			return z.kept[i].zip
		}
	}
	k := &z.kept[z.next]
	z.next = (z.next + 1) % len(z.kept)
	k.msg, k.zip = m, zip()
	return k.zip
}
