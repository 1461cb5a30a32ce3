package miop

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/holdfast-mqtt/holdfast/bridge/miop/packet"
	"github.com/holdfast-mqtt/holdfast/internal/shardtest"
)

// TestThreeNodes runs the tests of this package against a cluster.
func TestThreeNodes(t *testing.T) {
	const slow = "the nodes would ping each other for hours of fake time"
	shardtest.RunAgain(t, map[string]string{
		"TestCluster.*":               "they have run",
		"TestHeapPerConnection":       "it measures a single node",
		"TestRestart":                 "only one shard would have the data directory",
		"TestRefusalsAreTold/silence": slow,
		"TestDeadlines/t_100.*":       slow,
		"TestRebindIsNoNewPresence|TestNothingAcknowledged": slow,
	})
}

func userIn(n int) string { return shardtest.NameIn(n, "m:") }

// eachPlace runs f with a client that is bound in shard 0 with appid 7, and in shard n with appid 8. Shard 3 is at the
// node of shard 0, and shard 1 is not.
func eachPlace(t *testing.T, cfg setup, f func(t *testing.T, s *testServer, c *client, n int)) {
	cfg.cluster, cfg.miop.Profile.Full = true, true
	for _, n := range []int{1, 3} {
		t.Run(fmt.Sprint("shard ", n), func(t *testing.T) {
			inBubble(t, cfg, func(t *testing.T, s *testServer) {
				c := bound(s, "u:"+userIn(0)+"@7")
				c.do(5, packet.Bind, []string{"u:" + userIn(n) + "@8"}, "BindAck id:8 r:0")
				f(t, s, c, n)
			})
		})
	}
}

// The takeover of a bind in another shard ends the connection, and the Session keeps what was not acknowledged.
func TestClusterTakeover(t *testing.T) {
	eachPlace(t, setup{}, func(t *testing.T, s *testServer, c *client, n int) {
		u := "u:" + userIn(n) + "@8"
		s.publish("miop-7", "inbox/m:"+userIn(0), "here", 1)
		c.expect("Msg ack:1 [7 here]")
		s.publish("miop-8", "inbox/m:"+userIn(n), "one", 1)
		s.publish("miop-8", "inbox/m:"+userIn(n), "two", 1)
		c.expect("Msg ack:2 [8 one]", "Msg ack:3 [8 two]")
		c.ack(2)
		synctest.Wait()
		next := bound(s, u)
		c.expect("Kick id:8 "+u+" r:1", "EOF")
		next.expect("Msg ack:1 [8 two]")
		next.quiet()
	})
}

// The client never gets a message for a replaced user behind the BindAck of the next one.
func TestClusterReplace(t *testing.T) {
	eachPlace(t, setup{}, func(t *testing.T, s *testServer, c *client, n int) {
		for _, next := range []int{2, 0, n} {
			for i := range 50 {
				s.publish("miop-8", "inbox/m:"+userIn(n), fmt.Sprint(i), 0)
			}
			c.send(frame(5, packet.Bind, []string{"u:" + userIn(next) + "@8"}))
			for strings.HasPrefix(c.line(), "Msg") {
			}
			synctest.Wait()
			c.quiet()
			if s.connected("miop-8", "m:"+userIn(n)) || !s.connected("miop-8", "m:"+userIn(next)) {
				t.Errorf("shard %d is connected or %d is not, want the other way round", n, next)
			}
			n = next
		}
	})
}

// A client that does not read holds the other shard back, and gets all messages in order afterwards.
func TestClusterSlowReader(t *testing.T) {
	const messages = 24
	eachPlace(t, setup{}, func(t *testing.T, s *testServer, c *client, n int) {
		body := strings.Repeat("x", 100_000)
		c.nc.(interface{ BlockReads(bool) }).BlockReads(true)
		for i := range messages {
			s.publish("miop-8", "inbox/m:"+userIn(n), fmt.Sprint(i, body), 1)
		}
		synctest.Wait()
		if got := s.broker.Stats().Inflight; got >= messages {
			t.Errorf("got %d messages in flight, want some to wait", got)
		}
		c.nc.(interface{ BlockReads(bool) }).BlockReads(false)
		for i := range messages {
			if got := c.line(); got != fmt.Sprintf("Msg ack:%d [8 %d%s]", i+1, i, body) {
				t.Fatalf("got %.30s, want message %d", got, i)
			}
			c.ack(i + 1)
		}
		for i := range messages { // more than may wait for the other shard
			c.send(frame(5, packet.UploadData, []string{"u:" + userIn(n) + "@8", fmt.Sprint("ack:", i)}, uploads(body)))
			c.expect(fmt.Sprintf("UploadDataAck ack:%d r:0", i))
		}
	})
}

// The loss of a shard ends the connections that have a bind there, and no others.
func TestClusterShardFails(t *testing.T) {
	eachPlace(t, setup{}, func(t *testing.T, s *testServer, c *client, n int) {
		left := bound(s, "u:"+userIn(2)+"@7")
		left.do(5, packet.Bind, []string{"u:" + userIn(n) + "@9"}, "BindAck id:9 r:0")
		left.do(5, packet.Unbind, []string{"u:" + userIn(n) + "@9"}, "UnbindAck id:9 r:0")
		s.broker.Cluster.Fail(n)
		c.expect("EOF")
		synctest.Wait()
		left.quiet()
		left.do(5, packet.Bind, []string{"u:" + userIn(n) + "@9"}, "EOF") // any answer would make it give up for good
	})
}

// A shard of an older release takes no inner connections. The bind is refused, and the others go on.
func TestClusterOlderRelease(t *testing.T) {
	inBubble(t, setup{cluster: true, older: true}, func(t *testing.T, s *testServer) {
		c := bound(s, "u:"+userIn(0)+"@7")
		c.do(5, packet.Bind, []string{"u:" + userIn(1) + "@8"}, "BindAck id:8 r:3")
		c.quiet()
		c.do(5, packet.Bind, []string{"u:" + userIn(1) + "@7"}, "EOF")
	})
}
