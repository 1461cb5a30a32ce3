package mqttlink

import (
	"errors"
	"net/url"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/broker/mqtt/packet"
	ram "github.com/holdfast-mqtt/holdfast/storage/memory"
	"github.com/holdfast-mqtt/holdfast/storage/storetest"
)

func TestRoutes(t *testing.T) {
	inBothVersions(t, func(t *testing.T, v packet.Version) {
		edge, cloud := twoSites(t)
		l := edge.link(&cloud.road, Config{Version: v, URLs: []*url.URL{{Scheme: "mqtt", Host: "gone.test"}}, Routes: []Route{
			{Pattern: "#", Out: true, QoS: 2, LocalPrefix: "up/", RemotePrefix: "site/"},
			{Pattern: "+", In: true, QoS: 1, LocalPrefix: "do/", RemotePrefix: "orders/"},
			{In: true, Out: true, LocalPrefix: "here", RemotePrefix: "there"},
		}})
		edge.publish("up/a 1", "up 2", "do/a 3", "other 4", "up/b 5 retained", "here 6")
		pass(time.Second)
		cloud.seen.want(t, "site/a 1", "site 2", "site/b 5 retained", "there 6")
		edge.seen.take()
		cloud.publish("orders/a 1 retained", "orders/a/b 2", "site/a 3", "there 6")
		pass(10 * time.Minute)
		edge.seen.want(t, "do/a 1 retained", "here 6")
		if got := l.stats.failures.Load(); got != 1 {
			t.Errorf("got %d failures, want only that of the first URL: %s", got, edge.log.take())
		}
	})
}

func TestPropertiesCross(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		edge, cloud := twoSites(t)
		edge.link(&cloud.road, Config{Routes: everything(true, true)})
		want := packet.MessageProperties{PayloadFormat: 1, ContentType: "text", ResponseTopic: "r", CorrelationData: []byte{0}, User: []packet.UserProperty{{Key: "k", Value: "v"}}}
		for from, to := range map[*site]*site{edge: cloud, cloud: edge} {
			expires := time.Now().Add(time.Hour)
			from.send(&broker.Message{TopicName: "a", QoS: 1, Properties: want.Append(nil), Expires: expires})
			pass(time.Second)
			got := packet.ParseMessageProperties(to.last.Properties)
			if got.User = got.User[:len(got.User)-1]; !reflect.DeepEqual(got, want) || to.last.Expires.Sub(expires).Abs() > 2*time.Second {
				t.Errorf("got %+v until %v, want %+v until %v", got, to.last.Expires, want, expires)
			}
		}
	})
}

// The Session outlasts the bounds of ordinary ones, and goes on in another Broker with the same Store.
func TestDaysWithoutTheLink(t *testing.T) {
	inBothVersions(t, func(t *testing.T, v packet.Version) {
		settings := broker.Config{Store: ram.New(), MaxQueuedMessages: 10, MaxSessionExpiry: time.Hour}
		edge, cloud := newSite(t, settings), newSite(t, broker.Config{})
		c := Config{Version: v, Routes: everything(true, true)}
		l := edge.link(&cloud.road, c)
		cloud.cut(true)
		edge.publish(numbered("up", 500)...)
		cloud.publish(numbered("down", 500)...)
		cloud.seen.take()
		pass(48 * time.Hour)
		l.Close()
		edge.close()
		edge.log.contains(t, "no such host")
		edge = newSite(t, settings)
		cloud.cut(false)
		edge.link(&cloud.road, c)
		pass(time.Minute)
		cloud.seen.want(t, numbered("up", 500)...)
		edge.seen.want(t, numbered("down", 500)...)
	})
}

func TestCutsAndRestartsLoseNothing(t *testing.T) {
	inBothVersions(t, func(t *testing.T, v packet.Version) {
		edge, cloud := twoSites(t)
		c := Config{Version: v, MaxInflight: 10, Routes: everything(true, true)}
		l := edge.link(&cloud.road, c)
		up, down := numbered("up", 600), numbered("down", 600)
		for i := range 20 {
			edge.publish(up[30*i:][:30]...)
			cloud.publish(down[30*i:][:30]...)
			pass(time.Duration(i) * 3 * time.Millisecond)
			if cloud.cut(false); i%3 == 0 {
				l.Close()
				l = edge.link(&cloud.road, c)
			}
			pass(time.Minute)
		}
		firsts(cloud.seen.take(), "up").want(t, up...)
		firsts(edge.seen.take(), "down").want(t, down...)
	})
}

func TestFullQueueKeepsTheNewest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		edge, cloud := newSite(t, broker.Config{Reserved: reserved(Config{Name: "up", MaxQueuedMessages: 10})}), newSite(t, broker.Config{})
		cloud.cut(true)
		edge.link(&cloud.road, Config{})
		edge.publish(numbered("a", 50)...)
		if c := edge.connect(&broker.Connect{ClientID: "$bridge:up", CleanStart: true}); !errors.Is(c.Err, broker.ErrNotAuthorized) {
			t.Errorf("a client with the Link's identifier: got %v, want it refused", c.Err)
		}
		cloud.cut(false)
		pass(time.Minute)
		cloud.seen.want(t, numbered("a", 50)[40:]...)
	})
}

func TestLargeBacklog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		edge, cloud := twoSites(t)
		edge.link(&cloud.road, Config{})
		lines := slices.Repeat([]string{"a " + strings.Repeat("x", maxDeliveryBytes/8)}, 12)
		edge.publish(lines...)
		pass(time.Minute)
		cloud.seen.want(t, lines...)
	})
}

func TestFailingDiskAcknowledgesNothing(t *testing.T) {
	inBothVersions(t, func(t *testing.T, v packet.Version) {
		store := storetest.NewFaulty(t, ram.New(), 1)
		edge, cloud := newSite(t, broker.Config{Store: store}), newSite(t, broker.Config{})
		c := Config{Version: v, Routes: []Route{{Pattern: "+", In: true, QoS: 1, LocalPrefix: "inbox/"}}}
		l := edge.link(&cloud.road, c)
		store.Fail(func(storetest.Call) error { return broker.ErrStoreFull })
		cloud.publish(numbered("lamp", 3)...)
		pass(time.Minute)
		edge.log.contains(t, "bridge_waits")
		store.Hold(true)
		pass(time.Minute)
		l.Close() // it must not wait for the Store
		store.Hold(false)
		pass(time.Second)
		store.Fail(nil)
		wantCount(t, l, in, forwarded, 0)
		wantCount(t, edge.link(&cloud.road, c), in, forwarded, 3)
	})
}

func TestRetainedMessages(t *testing.T) {
	inBothVersions(t, func(t *testing.T, v packet.Version) {
		edge, cloud := twoSites(t)
		edge.publish("a old retained")
		cloud.publish("b old retained")
		edge.link(&cloud.road, Config{Version: v, Routes: everything(true, true)})
		edge.seen.want(t, "a old retained", "b old retained")
		cloud.seen.want(t, "b old retained", "a old retained")
		cloud.cut(true)
		edge.publish("b new retained")
		cloud.publish("a new retained")
		cloud.cut(false)
		pass(time.Minute)
		edge.seen.want(t, "b new retained", "a new retained")
		cloud.seen.want(t, "a new retained", "b new retained")
	})
}

func TestStateTopic(t *testing.T) {
	inBothVersions(t, func(t *testing.T, v packet.Version) {
		edge, cloud := twoSites(t)
		edge.link(&cloud.road, Config{Version: v, StateTopic: "state"}).Close()
		pass(time.Second)
		cloud.seen.want(t, "state 1 retained", "state 0 retained")
	})
}

func TestChangedLinksLeaveNothing(t *testing.T) {
	inBothVersions(t, func(t *testing.T, v packet.Version) {
		edge, cloud := twoSites(t)
		for _, pattern := range []string{"old", "new"} {
			edge.link(&cloud.road, Config{Version: v, Routes: []Route{{Pattern: pattern, In: true, Out: true, QoS: 1}}}).Close()
		}
		for _, s := range []*site{edge, cloud} {
			if got := s.broker.Stats().Subscriptions; got != 2 {
				t.Errorf("got %d subscriptions, want the watcher's and one more", got)
			}
		}
	})
}

func TestRetiredLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		edge, nowhere := newSite(t, broker.Config{}), &road{down: true}
		c := Config{Name: "up", MaxQueuedMessages: 7, MaxQueuedBytes: 8000}
		edge.link(nowhere, c).Close()
		missing, err := Missing(t.Context(), edge.store, nil)
		if err != nil || len(missing) != 1 || missing[0].Session() != c.Session() || missing[0].Reservation() != c.Reservation() {
			t.Fatalf("got %+v, %v, want the Link with its bounds", missing, err)
		}
		_, err = Retire(t.Context(), edge.broker, c)
		must(t, err)
		edge.link(nowhere, c).Close()
		if got := edge.broker.ClientsOf(t.Context(), []broker.SessionKey{c.Session()}); len(got) != 1 || got[0].Expiry >= 0 {
			t.Errorf("got %+v, want a Session that never expires", got)
		}
		for i, wait := range []time.Duration{0, retiredExpiry - time.Hour, 2 * time.Hour} { // the second call gives no more time
			pass(wait)
			if exists, err := Retire(t.Context(), edge.broker, c); err != nil || exists != (i < 2) {
				t.Errorf("call %d: got %v, %v, want %v", i, exists, err, i < 2)
			}
		}
	})
}

func TestOperatorEmptiesTheQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		edge, cloud := twoSites(t)
		cloud.cut(true)
		edge.link(&cloud.road, Config{})
		edge.publish("a before")
		must(t, edge.broker.EndSession(t.Context(), broker.DefaultApp, "$bridge:up"))
		pass(time.Minute)
		edge.publish("a after")
		cloud.cut(false)
		pass(time.Minute)
		cloud.seen.want(t, "a after")
	})
}
