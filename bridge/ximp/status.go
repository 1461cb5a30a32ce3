package ximp

import (
	"bytes"
	"context"
	"sync"

	"github.com/holdfast-mqtt/holdfast/bridge/ximp/packet"
	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/cluster/shard"
	"github.com/holdfast-mqtt/holdfast/internal/peers"
)

// maxStatus is the maximum number of users in a status request.
const maxStatus = 100

// onQueryStatus answers which users are on line. A user is on line if a Session is subscribed to
// the user's topic, whatever protocol the client speaks. In a cluster, that may be in any shard.
func (c *conn) onQueryStatus(sn uint64, r *packet.StatusRequest) {
	if len(r.Users) > maxStatus {
		c.refuse(sn, packet.CodeQuery, "too many users")
		return
	}
	app, p := c.session.App(), c.ls.srv.cfg.Peers
	out := new(packet.StatusResponse)
	var open openStatus
	for i := range r.Users {
		q := &r.Users[i]
		if max(len(q.UserID), len(q.UserType)) > maxName { // no user has such a long name, and the answer would repeat it
			c.refuse(sn, packet.CodeQuery, "user id is too long")
			return
		}
		id := bytes.Clone(q.UserID) // the answer may be sent later
		s := packet.UserStatus{UserID: id, UserType: bytes.Clone(q.UserType), JID: id, App: q.App, Status: packet.StatusUnknown}
		if !q.App.Set || q.App.Value == uint32(c.app) {
			t := userTopic(string(id))
			if s.Status = statusOf(c.ls.scratch, app, t); s.Status != packet.StatusOnline {
				open.add(i, p.Subscribers(app.Name(), t))
			}
		}
		out.Users = append(out.Users, s)
	}
	finish := func() { c.put(answer(packet.IDQueryStatus, sn, &packet.Response{QueryStatus: out})) }
	if open.shards == 0 {
		finish()
		return
	}
	c.askPeers(sn, func(ctx context.Context) func() {
		open.ask(ctx, p, app.Name(), out.Users)
		return finish
	})
}

// statusOf returns the status of the user with this topic, as far as one Broker knows it.
func statusOf(sc *broker.Scratch, app *broker.App, topicName string) int32 {
	connected, away := app.Audience(sc, topicName)
	switch {
	case connected > 0:
		return packet.StatusOnline
	case away > 0:
		return packet.StatusReachable
	}
	return packet.StatusUnknown
}

// callStatus returns statusOf for each topic.
const callStatus peers.Method[statusQuestion, []int32] = "ximp.status"

type statusQuestion struct {
	App    string
	Topics []string
}

// serveStatus offers callStatus to the other shards.
func (srv *Server) serveStatus() {
	var mu sync.Mutex
	sc := srv.broker.NewScratch(nil)
	callStatus.Serve(srv.cfg.Peers, func(q statusQuestion) (all []int32) {
		app := srv.broker.App(q.App)
		mu.Lock()
		defer mu.Unlock()
		for _, t := range q.Topics[:min(len(q.Topics), maxStatus)] {
			all = append(all, statusOf(sc, app, t))
		}
		return all
	})
}

// openStatus says about which users of a request other shards must be asked.
type openStatus struct {
	shards shard.Set
	users  map[int][]int // indexes in the request, by shard
}

func (o *openStatus) add(user int, shards shard.Set) {
	for n := range shards.Each() {
		if o.users == nil {
			o.users = make(map[int][]int)
		}
		o.users[n] = append(o.users[n], user)
	}
	o.shards |= shards
}

// ask raises the status of users to what the shards say. If one does not answer, its route still shows that the
// user has a Session there, so the user is reachable.
func (o *openStatus) ask(ctx context.Context, p *peers.Peers, app string, users []packet.UserStatus) {
	var mu sync.Mutex
	peers.Each(o.shards, func(n int) {
		q := statusQuestion{App: app}
		for _, i := range o.users[n] {
			q.Topics = append(q.Topics, userTopic(string(users[i].UserID)))
		}
		said, err := callStatus.Call(ctx, p, n, q)
		mu.Lock()
		defer mu.Unlock()
		for k, i := range o.users[n] {
			status := int32(packet.StatusReachable)
			if err == nil && k < len(said) && said[k] <= packet.StatusOnline {
				status = said[k]
			}
			users[i].Status = max(users[i].Status, status)
		}
	})
}
