package ximp

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-mqtt/holdfast/bridge/ximp/packet"
	"github.com/holdfast-mqtt/holdfast/cluster/shard"
	"github.com/holdfast-mqtt/holdfast/internal/peers"
	"github.com/holdfast-mqtt/holdfast/internal/shardtest"
)

// TestThreeNodes runs the tests of this package against a cluster.
func TestThreeNodes(t *testing.T) {
	const slow = "the nodes would ping each other for hours of fake time"
	shardtest.RunAgain(t, map[string]string{
		"TestCluster.*":                       "they have run",
		"TestHeapPerConnection":               "it measures a single node",
		"TestAppFull":                         "package node divides the limits of an App",
		"TestIdentity":                        "an authenticator must not rename a client into another shard",
		"TestDrain|TestDrainPaused":           "a door that stops waits for a second, and a shard does not wait",
		"TestRefusalsAreTold/silence":         slow,
		"TestTimeSent/2h0m0s":                 slow,
		"TestIDsGrowByOne/sleep|two_restarts": slow,
		"TestTimes/period_above_the_most":     slow,
		"TestUnreadable":                      "a cluster stops reading where a single node refuses the 17th waiting pull",
		"TestSlowPacket":                      slow,
	})
}

// userIn logs a user of shard n in.
func (s *testServer) userIn(n int) *client { return s.connect(shardtest.NameIn(n, "x:")).login("d") }

// member logs a user of shard n in, who joins the room r.
func (s *testServer) member(n int) *client {
	c := s.userIn(n)
	c.room("r", joinOf("r"))
	return c
}

// wantMembers asks how many members the room r has.
func (c *client) wantMembers(when string, want int) {
	c.t.Helper()
	p := c.room("r", queryOfRoom("r")).Query.Room.Properties
	if got := string(p[1].Value); got != fmt.Sprint(want) {
		c.t.Errorf("%s: got %s members, want %d", when, got, want)
	}
}

// wantStatus asks for the status of users, and compares the digits.
func (c *client) wantStatus(when, want string, users ...string) {
	c.t.Helper()
	r := new(packet.StatusRequest)
	for _, u := range users {
		r.Users = append(r.Users, packet.UserQuery{UserID: []byte(u), UserType: []byte("jid")})
	}
	c.request(packet.IDQueryStatus, packet.Request{QueryStatus: r})
	got := ""
	for i, u := range c.next().Response.QueryStatus.Users {
		if got += fmt.Sprint(u.Status); string(u.UserID) != users[i] || string(u.UserType) != "jid" {
			c.t.Errorf("%s: got %s %s, want %s back", when, u.UserType, u.UserID, users[i])
		}
	}
	if got != want {
		c.t.Errorf("%s: got status %s, want %s", when, got, want)
	}
}

// peers returns the Peers of the front in shard n.
func (s *testServer) peers(n int) *peers.Peers { return s.ximp[shardtest.Nodes+n].cfg.Peers }

// Members of all shards count, for a client whose shard has none too. Messages have the same counts.
func TestClusterCounts(t *testing.T) {
	inBubble(t, setup{cluster: true}, func(s *testServer) {
		outsider, first := s.userIn(0), s.member(1)
		others := []*client{s.member(2), s.member(3), s.member(4)}
		outsider.wantMembers("outside", 4)
		others[0].room("r", quitOf("r"))
		first.wantMembers("after a quit", 3)
		others[1].close()
		synctest.Wait()
		s.say("r", 7)
		if _, p := first.talk(); p.Down.New.Members.Value != 2 {
			t.Errorf("got %d members in a message, want 2", p.Down.New.Members.Value)
		}
		if got := outsider.room("r", queryOfRoom("r")).Query.Room.MaxID.Value; got != 7 {
			t.Errorf("got maxmsgid %d, want 7", got)
		}
	})
}

// A client that is the only member in its shard gets what it has missed, and what came before it joined.
func TestClusterMissed(t *testing.T) {
	inBubble(t, setup{cluster: true, ximp: Config{KeptFor: 20 * time.Second}}, func(s *testServer) {
		first := s.member(0)
		s.say("r", 1)
		first.close()
		synctest.Wait()
		s.say("r", 2)
		first = s.userIn(0)
		first.wantFetch("back", "r", []int64{1, 2, 3}, "1:1 2:2 3", 2)

		pass(15 * time.Second) // shard 0 alone knows the room, and its time is nearly up
		s.say("r", 3)
		late := s.member(1)
		s.say("r", 4, 1<<31)
		pass(10 * time.Second)
		s.say("r", 5)
		late.wantFetch("late", "r", []int64{2, 3, 4, 5, 1 << 31}, "2 3:3 4:4 5:5 2147483648", 5)

		late.close()
		pass(time.Minute)
		if got := s.peers(2).Subscribers(testApp, "group/r"); got != 0 {
			t.Errorf("shards %b still get the messages of a room that everybody has left", got)
		}
	})
}

// A shard that begins a room does not believe a number that the others would refuse.
func TestClusterNumberJumps(t *testing.T) {
	inBubble(t, setup{cluster: true}, func(s *testServer) {
		s.member(0)
		s.say("r", 5)
		late := s.member(1)
		s.say("r", 1<<31)
		if _, p := late.talk(); p.Down.New.ID.Set || p.Down.New.MaxID.Value != 5 {
			t.Errorf("got number %v of %d, want none of 5", p.Down.New.ID, p.Down.New.MaxID.Value)
		}
	})
}

// Messages from other shards fill a page like any others. None is called gone because it did not fit.
func TestClusterPage(t *testing.T) {
	inBubble(t, setup{cluster: true, ximp: Config{KeptRoomBytes: 4 << 20}}, func(s *testServer) {
		s.member(0)
		for id := range 5 {
			s.publish("group/r", noise(200_000), 0, "from", "bob", "x-room-msgid", fmt.Sprint(id+1))
		}
		got, _ := s.member(1).fetch("r", 1, 2, 3, 4, 5)
		if len(got) != 2 || !strings.HasPrefix(got[0], "4:") || !strings.HasPrefix(got[1], "5:") {
			t.Errorf("got %.9q, want the last 2", got)
		}
	})
}

// Requests that are sent together take effect in order, although their answers wait for other shards.
func TestClusterOrder(t *testing.T) {
	inBubble(t, setup{cluster: true}, func(s *testServer) {
		s.member(0)
		defer s.product(new(product), chatTopic)()
		c := s.userIn(1)
		first := c.sendRoom("r", queryOfRoom("r"))
		for _, up := range []*packet.RoomUp{joinOf("r"), queryOfRoom("r"), quitOf("r"), queryOfRoom("r")} {
			c.sendRoom("r", up)
		}
		c.chat("bob", "x")
		c.sendRoom("r", quitOf("r"))
		c.chat("bob", "y")
		last := c.request(packet.IDLogout, packet.Request{Logout: &packet.LogoutRequest{}})
		counts := ""
		for sn := first; sn <= last; sn++ {
			m := c.next()
			if m == nil || m.SN != sn || m.Response.Error != nil {
				t.Fatalf("got %s, want the answer to %d", show(m), sn)
			}
			var p packet.RoomPacket
			if r := m.Response.Service; r != nil && packet.Decode(r.Response, &p) == nil && p.Down.Query != nil {
				counts += string(p.Down.Query.Room.Properties[1].Value)
			}
		}
		if counts != "121" {
			t.Errorf("got the counts %s, want 121", counts)
		}
	})
}

// Any Session that is subscribed to a user's topic counts, in whichever shard it is.
func TestClusterStatus(t *testing.T) {
	inBubble(t, setup{cluster: true}, func(s *testServer) {
		c, online, away := s.userIn(0), s.userIn(1), s.userIn(2)
		away.close()
		synctest.Wait()
		users := []string{online.user, away.user, "nobody", c.user}
		c.wantStatus("at first", "3203", users...)
		defer s.product(new(product), userTopic(away.user))()
		c.wantStatus("with another protocol", "3303", users...)
	})
}

// The members of a shard without a leader are gone, and the others go on. Its next leader gets the kept messages from them.
func TestClusterShardFails(t *testing.T) {
	inBubble(t, setup{cluster: true}, func(s *testServer) {
		down := (shard.Of(shardtest.Publisher, shardtest.Shards) + 1) % shardtest.Shards
		other, third := (down+1)%shardtest.Shards, (down+2)%shardtest.Shards
		stays, lost, comes := s.member(other), s.member(down), s.userIn(third)
		s.say("r", 1)
		stays.talk()
		s.broker.Cluster.Fail(down)
		pass(2 * time.Second)
		stays.wantMembers("without a leader", 1)
		stays.wantStatus("without a leader", "23", lost.user, comes.user)
		comes.room("r", joinOf("r"))
		stays.wantMembers("after a join", 2)
		s.broker.Cluster.Lead(down, 0)
		s.say("r", 2)
		stays.talk()
		back := s.member(down)
		back.wantFetch("with a new leader", "r", []int64{1, 2}, "1:1 2:2", 2)
		back.wantMembers("with a new leader", 3)
		stays.wantMembers("with a new leader", 3)
	})
}

// A device reads its inbox while the shard that would have a retained broadcast has no leader.
func TestClusterPullWithoutShard(t *testing.T) {
	inBubble(t, setup{cluster: true}, func(s *testServer) {
		down := shard.OfTopic("broadcast/"+testApp, shardtest.Shards)
		n := (down + 1) % shardtest.Shards
		c := s.userIn(n)
		s.publish(userTopic(c.user), "hello", 1)
		c.close()
		s.broker.Cluster.Fail(down)
		pass(30 * time.Second)
		if got, _ := s.userIn(n).pull("peer", 0, 5); len(got) != 1 {
			t.Errorf("got %q, want the message", bodies(got))
		}
	})
}

// A shard of an older release answers no calls. Its members are not counted, and its users are not on line.
func TestClusterOlderRelease(t *testing.T) {
	inBubble(t, setup{cluster: true, older: shard.Only(1)}, func(s *testServer) {
		old, c := s.member(1), s.member(0)
		s.say("r", 2)
		c.talk()
		c.wantMembers("beside an older release", 1)
		c.wantFetch("beside an older release", "r", []int64{1, 2}, "1 2:2", 2)
		c.wantStatus("beside an older release", "2", old.user)
	})
}

// Reports that are late, or make no sense, change nothing.
func TestClusterBadReports(t *testing.T) {
	inBubble(t, setup{cluster: true}, func(s *testServer) {
		c, _ := s.member(0), s.member(1)
		from := s.peers(1)
		_, term := from.Self()
		for _, tt := range []struct{ shard, term, version int }{{-1, 1, 99}, {shardtest.Shards, 1, 99}, {0, 1, 99}, {1, int(term) - 1, 99}, {1, int(term), 1}} {
			q := fmt.Sprintf(`{"Shard":%d,"Term":%d,"Version":%d,"Rooms":[{"App":%q,"Topic":"group/r","Members":50}]}`, tt.shard, tt.term, tt.version, testApp)
			if _, err := peers.Method[json.RawMessage, any]("rooms.report").Call(context.Background(), from, 0, []byte(q)); err != nil {
				t.Fatal(err)
			}
			c.wantMembers(q, 2)
		}
	})
}
