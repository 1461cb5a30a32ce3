package ximp

import (
	"bytes"
	"context"
	"slices"

	"github.com/holdfast-mqtt/holdfast/bridge/rooms"
	"github.com/holdfast-mqtt/holdfast/bridge/ximp/packet"
	"github.com/holdfast-mqtt/holdfast/broker"
)

// onGetMultiInfos answers with messages of a room that the client has missed. The client names them
// by their numbers. Only the last numbers are answered, as many as are allowed and fit into a page.
// If the client may not get the messages, the answer is that all of them are gone.
func (c *conn) onGetMultiInfos(sn uint64, r *packet.GetMultiInfosRequest) {
	out := &packet.GetMultiInfosResponse{InfoType: bytes.Clone(r.InfoType), SParameter: bytes.Clone(r.SParameter), LastID: packet.Some(int64(0))}
	var room *rooms.Room
	var ids []int64
	if string(r.InfoType) == packet.BoxRoom {
		room = c.rooms().Kept(string(r.SParameter))
		ids = slices.Clone(r.IDs[max(len(r.IDs)-max(c.ls.srv.cfg.MaxMultiInfos, 0), 0):])
		c.relaxRooms()
	}
	finish := func(elsewhere map[int64]rooms.Found) {
		if room != nil {
			out.LastID = packet.Some(int64(room.Counts().Newest))
		}
		out.Infos = c.fetchRoom(room, ids, elsewhere)
		c.put(answer(packet.IDGetMultiInfos, sn, &packet.Response{GetMultiInfos: out}))
	}
	find := c.ls.srv.rooms.FindElsewhere(room, ids)
	if find == nil {
		finish(nil)
		return
	}
	c.askPeers(sn, func(ctx context.Context) func() {
		found := find(ctx)
		return func() { finish(found) }
	})
}

// fetchRoom returns the answer for each number. r is nil if the client may not get any messages of
// the room. elsewhere has those that other shards have kept.
func (c *conn) fetchRoom(r *rooms.Room, ids []int64, elsewhere map[int64]rooms.Found) []packet.Info {
	var infos []packet.Info
	size := 0
	for _, id := range slices.Backward(ids) {
		s := packet.Stored{Valid: packet.Some(uint32(0)), ID: packet.Some(id)}
		f, ok := elsewhere[id]
		if !ok {
			f.Encoded, f.Arrived, ok = c.ls.srv.rooms.Find(r, id, func(m *broker.Message, number uint32, arrived int64) []byte {
				return encodeKept(m, number, r.Counts(), arrived)
			})
		}
		if ok {
			s.Valid, s.Body, s.Sent = packet.Some(uint32(1)), f.Encoded, packet.Some(uint64(f.Arrived))
		}
		if size += len(s.Body) + infoOverhead; size > packet.MaxPage && len(infos) > 0 {
			break
		}
		infos = append(infos, s.Info())
	}
	slices.Reverse(infos)
	return infos
}

// encodeKept returns a kept message in the form for clients.
func encodeKept(m *broker.Message, number uint32, n rooms.Counts, arrived int64) []byte {
	return packet.Gzip(packet.Append(nil, newRoomMessage(m, number, n, arrived)))
}
