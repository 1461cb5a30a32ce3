package ximp

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"strconv"
	"time"

	"github.com/holdfast-mqtt/holdfast/bridge/rooms"
	"github.com/holdfast-mqtt/holdfast/bridge/ximp/packet"
	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/broker/login"
	"github.com/holdfast-mqtt/holdfast/broker/refusal"
)

// inRooms is what a client has to do with chat rooms. Package rooms does the work. This file turns
// requests into its calls, and roomtalk.go messages into packets.
type inRooms struct {
	*rooms.Member

	// owned by the loop
	gather   time.Duration // the loop time until which messages are collected
	settling int           // number of answers that wait for other shards; messages wait behind them
}

// rooms returns c.inRooms and creates it if necessary.
func (c *conn) rooms() *inRooms {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.roomsLocked()
}

func (c *conn) roomsLocked() *inRooms {
	if c.inRooms == nil {
		c.inRooms = &inRooms{Member: c.ls.srv.rooms.Member(rooms.Visitor{
			Client: c, Session: c.session, Epoch: c.epoch, Scratch: c.ls.scratch, User: c.user, Registered: isRegistered(c.user),
		})}
	}
	return c.inRooms
}

// relaxRooms frees c.inRooms if nothing is in it.
func (c *conn) relaxRooms() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if in := c.inRooms; in != nil && in.Idle() && in.gather <= c.nc.Now() {
		c.inRooms = nil
	}
}

// roomsDue returns the loop time at which something must be done for rooms, or 0 if nothing waits.
func (c *conn) roomsDue() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	in := c.inRooms
	if in == nil {
		return 0
	}
	at := in.Due()
	if in.Waits() && in.settling == 0 && in.gather > 0 && (at == 0 || in.gather < at) {
		at = in.gather
	}
	return at
}

// expireJoins answers the joins that were not decided in time.
func (c *conn) expireJoins(now time.Duration) {
	c.mu.Lock()
	in := c.inRooms
	c.mu.Unlock()
	if in != nil {
		in.Expire(now)
	}
}

// loseRooms records that the client is losing its connection. It may be called on any goroutine.
func (c *conn) loseRooms(reason error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.inRooms != nil {
		c.inRooms.Lost(errors.Is(reason, broker.ErrKicked) || errors.Is(reason, errLoggedOut))
	}
}

// leaveRooms ends all memberships.
func (c *conn) leaveRooms() {
	c.mu.Lock()
	in := c.inRooms
	c.inRooms = nil
	c.mu.Unlock()
	if in != nil {
		in.Leave()
	}
}

// onRoom handles a request to the room service.
func (c *conn) onRoom(sn uint64, raw []byte, size int) {
	var p packet.RoomPacket
	if err := packet.Decode(raw, &p); err != nil || !isRoomID(p.RoomID) || p.Up == nil {
		c.refuse(sn, packet.CodeParameter, packet.CodeParameter.String())
		return
	}
	if p.Up.Payload != packet.RoomSend && c.publishing() {
		raw = bytes.Clone(raw)
		c.afterPublishing(func() { c.onRoom(sn, raw, size) })
		return
	}
	up, id := p.Up, bytes.Clone(p.RoomID) // the answer may be sent later
	switch {
	case up.Payload == packet.RoomJoin && up.Join != nil && len(up.Join.RoomID) > 0:
		c.rooms().Join(c.nc.Now(), sn, c.roomEntry(string(id), up.Join))
		c.arm()
	case up.Payload == packet.RoomQuit && up.Quit != nil && len(up.Quit.RoomID) > 0:
		c.rooms().Quit(string(id))
		c.putSettled(sn, id, string(id), &packet.RoomDown{Quit: &packet.RoomAnswer{Room: &packet.Room{RoomID: id}}, Payload: up.Payload})
	case up.Payload == packet.RoomQuery && up.Query != nil && len(up.Query.RoomID) > 0:
		c.queryRoom(sn, id)
	case up.Payload == packet.RoomSubscribe && up.Subscribe != nil && isRoomID(up.Subscribe.RoomID):
		c.subscribeRoom(sn, id, up.Subscribe)
	case up.Payload == packet.RoomSend && up.Send != nil && len(up.Send.RoomID) > 0:
		c.sendRoom(sn, string(id), up.Send, size)
		return
	default:
		c.refuse(sn, packet.CodeParameter, packet.CodeParameter.String())
	}
	c.relaxRooms()
}

// isRoomID reports whether id is allowed as the id of a room. It must not be empty. Its length is
// limited, because it stays in memory while somebody is in the room.
func isRoomID(id []byte) bool { return len(id) > 0 && len(id) <= maxName }

// putRoom answers a request about a room.
func (c *conn) putRoom(sn uint64, id []byte, d *packet.RoomDown) {
	p := packet.RoomPacket{RoomID: id, Down: d, App: packet.Some(uint32(c.app))}
	c.put(answer(packet.IDService, sn, &packet.Response{
		Service: &packet.ServiceResponse{ServiceID: packet.ServiceRoom, Response: packet.Append(nil, &p)},
	}))
}

// putSettled is putRoom for a request that has changed a room. In a cluster, the answer and the client's
// later packets wait until the other shards know the change.
func (c *conn) putSettled(sn uint64, id []byte, room string, d *packet.RoomDown) {
	in := c.rooms()
	waits := in.Settle(room, func() {
		if in.settling--; c.state == closed {
			return
		}
		c.putRoom(sn, id, d)
		c.resume()
		if c.state == loggedIn {
			c.speak()
			c.arm()
		}
	})
	if !waits {
		c.putRoom(sn, id, d)
		return
	}
	in.settling++
	c.pause()
}

// queryRoom answers with the number of members in a room.
func (c *conn) queryRoom(sn uint64, id []byte) {
	count := c.rooms().CountElsewhere(string(id))
	if count == nil {
		c.putCounts(sn, id, c.rooms().Counts(string(id)))
		return
	}
	c.askPeers(sn, func(ctx context.Context) func() {
		n := count(ctx)
		return func() { c.putCounts(sn, id, n) }
	})
}

func (c *conn) putCounts(sn uint64, id []byte, n rooms.Counts) {
	if n.Members == 0 {
		c.answerError(sn, packet.CodeRefused, "no such room")
		return
	}
	c.putRoom(sn, id, &packet.RoomDown{Payload: packet.RoomQuery, Query: &packet.RoomAnswer{Room: &packet.Room{
		RoomID: id, MaxID: packet.Some(uint64(n.Newest)), Properties: memberCounts(n),
	}}})
}

// subscribeRoom turns the messages of a room on or off.
func (c *conn) subscribeRoom(sn uint64, outer []byte, s *packet.RoomSubscription) {
	s.RoomID = bytes.Clone(s.RoomID)
	d := &packet.RoomDown{Payload: packet.RoomSubscribe, Subscribe: s}
	if !s.On.Value {
		c.rooms().Ignore(string(s.RoomID))
	} else if d.Result = c.rooms().Listen(string(s.RoomID)); d.Result == 0 {
		c.putSettled(sn, outer, string(s.RoomID), d)
		return
	}
	c.putRoom(sn, outer, d)
}

func memberCounts(n rooms.Counts) []packet.RoomPair {
	return []packet.RoomPair{
		{Key: []byte(packet.RoomRegisteredCount), Value: strconv.AppendInt(nil, int64(n.Registered), 10)},
		{Key: []byte(packet.RoomMemberCount), Value: strconv.AppendInt(nil, int64(n.Members), 10)},
	}
}

// roomEntry returns the description of a client that wants to join a room.
func (c *conn) roomEntry(name string, r *packet.RoomJoinRequest) *rooms.Entry {
	e := &rooms.Entry{
		App: c.session.App().Name(), AppID: c.app, Room: name, User: c.user, ClientID: c.session.ClientID(),
		Remote: login.Remote(c.nc), Audience: !c.web && !r.NoUserList.Value, UserData: slices.Clone(r.UserData),
	}
	if r.Room != nil {
		for i := range r.Room.Properties {
			p := &r.Room.Properties[i]
			e.Arguments = append(e.Arguments, rooms.Argument{Key: string(p.Key), Value: slices.Clone(p.Value)})
		}
	}
	return e
}

// MayListen implements rooms.Client.
func (c *conn) MayListen(topicName string) bool {
	return c.allows(broker.ActionSubscribe, topicName, 0)
}

// Refused implements rooms.Client.
func (c *conn) Refused(kind refusal.Kind, topicName, reason string) { c.tell(kind, topicName, reason) }

// Post implements rooms.Client.
func (c *conn) Post(f func()) bool {
	return c.nc.Loop().PostFunc(func() {
		f()
		c.relaxRooms()
	})
}

// Joined implements rooms.Client. It sends the result of a join to the client.
func (c *conn) Joined(sn uint64, name string, a rooms.Answer) {
	id := []byte(name)
	d := &packet.RoomDown{
		Payload: packet.RoomJoin, Result: a.Result, Join: &packet.RoomJoinAnswer{Room: &packet.Room{RoomID: id}, PullLost: packet.Some(true)},
	}
	if a.Reason != "" {
		d.Reason = []byte(a.Reason)
	}
	if a.Result == 0 {
		d.Join.Room = &packet.Room{
			RoomID: id, Version: packet.Some(uint64(0)), MaxID: packet.Some(uint64(0)), Type: []byte{},
			Properties: memberCounts(rooms.Counts{}), Members: []packet.RoomUser{{UserID: []byte(c.user)}}, PartnerData: a.PartnerData,
		}
		c.putSettled(sn, id, name, d)
		return
	}
	c.putRoom(sn, id, d)
}
