package mqttlink

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/broker/mqtt/packet"
)

// ring links each of three sites to the next.
func ring(t *testing.T, configs [3]Config) (sites [3]*site) {
	for i := range sites {
		sites[i] = newSite(t, broker.Config{})
	}
	for i, s := range sites {
		s.link(&sites[(i+1)%3].road, configs[i])
	}
	return sites
}

// wantCopies checks how many messages each site gets, and that there is silence afterwards.
func wantCopies(t *testing.T, sites [3]*site, least, most int) {
	t.Helper()
	pass(time.Minute)
	for i, s := range sites {
		if got := len(s.seen.take()); got < least || got > most {
			t.Errorf("site %d: got %d messages, want %d to %d", i, got, least, most)
		}
	}
	pass(time.Minute)
	for _, s := range sites {
		s.seen.want(t)
	}
}

func TestCirclesEnd(t *testing.T) {
	const byTrial = suspectCopies + trialRounds + 1
	for _, c := range []struct {
		versions [3]packet.Version
		in, out  bool
		copies   int // of one message at one site, at most
	}{
		{[3]packet.Version{5, 5, 5}, false, true, 1},
		{[3]packet.Version{5, 5, 5}, true, false, 2},
		{[3]packet.Version{5, 5, 5}, true, true, 2},
		{[3]packet.Version{4, 4, 4}, false, true, 1},
		{[3]packet.Version{4, 4, 4}, true, false, suspectCopies + 1},
		{[3]packet.Version{4, 4, 4}, true, true, 3},
		{[3]packet.Version{4, 5, 5}, false, true, 1},
		{[3]packet.Version{5, 4, 5}, false, true, byTrial},
		{[3]packet.Version{5, 4, 4}, false, true, byTrial},
		{[3]packet.Version{5, 4, 5}, true, false, suspectCopies + 2}, // the first time round it has no mark
		{[3]packet.Version{5, 4, 5}, true, true, 2 * byTrial},
	} {
		t.Run(fmt.Sprint(c), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var configs [3]Config
				for i, v := range c.versions {
					configs[i] = Config{Version: v, Routes: everything(c.in, c.out)}
				}
				sites := ring(t, configs)
				sites[0].publish("a on")
				wantCopies(t, sites, 1, c.copies)
				sites[0].publish("a on", "a on", "a off", "a on")
				wantCopies(t, sites, 4, 4*c.copies)
			})
		})
	}
}

// The other two brokers do nothing against circles, and the message is from one of them.
func TestCircleOfStrangers(t *testing.T) {
	inBothVersions(t, func(t *testing.T, v packet.Version) {
		stranger := Config{Version: packet.V311, LoopWindow: -1}
		sites := ring(t, [3]Config{{Version: v}, stranger, stranger})
		sites[1].publish("a first")
		wantCopies(t, sites, 1, suspectCopies+trialRounds+1)
		sites[1].publish("a second")
		wantCopies(t, sites, 1, 2)
	})
}

// As in a cluster, the Guard that sees the messages arrive does not know the Link.
func TestCircleWithTheGuardElsewhere(t *testing.T) {
	for origin := range 2 {
		inBothVersions(t, func(t *testing.T, v packet.Version) {
			stranger := Config{Version: packet.V311, LoopWindow: -1}
			sites := ring(t, [3]Config{{Version: v, Guard: new(Guard)}, stranger, stranger})
			sites[origin].publish("a 1")
			wantCopies(t, sites, 1, suspectCopies+trialRounds+1)
		})
	}
}

func TestCircleThatAddsPrefixes(t *testing.T) {
	inBothVersions(t, func(t *testing.T, v packet.Version) {
		c := Config{Version: v, Routes: []Route{{Pattern: "#", Out: true, QoS: 1, RemotePrefix: "x/"}}}
		sites := ring(t, [3]Config{c, c, c})
		sites[0].publish("a 1")
		wantCopies(t, sites, 1, map[packet.Version]int{packet.V5: 2, packet.V311: maxLevels/3 + 1}[v])
	})
}

func TestRepetitionsAreNoCircle(t *testing.T) {
	for _, gap := range []time.Duration{0, 30 * time.Millisecond, 500 * time.Millisecond} {
		inBothVersions(t, func(t *testing.T, v packet.Version) {
			edge, middle := twoSites(t)
			cloud := newSite(t, broker.Config{})
			edge.link(&middle.road, Config{Version: packet.V311, MaxInflight: 2, Routes: everything(true, true)})
			middle.link(&cloud.road, Config{Version: v, Routes: everything(true, true)})
			for range 100 {
				edge.publish("door open")
				pass(gap)
			}
			pass(time.Minute)
			cloud.seen.want(t, slices.Repeat([]string{"door open"}, 100)...)
		})
	}
}

// A slow circle cannot be told from this device. So nothing is dropped, and the operator is told.
func TestSlowRepetitionsAreLogged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		middle, cloud := twoSites(t)
		fetch := Config{Version: packet.V311, Routes: everything(true, false)}
		newSite(t, broker.Config{}).link(&middle.road, fetch)
		middle.link(&cloud.road, fetch)
		for range 40 {
			cloud.publish("door open")
			pass(2 * time.Second)
		}
		middle.seen.want(t, slices.Repeat([]string{"door open"}, 40)...)
		middle.log.contains(t, "bridge_may_circle")
	})
}

func TestAnswerWithCopiedMarks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		edge, cloud := twoSites(t)
		edge.link(&cloud.road, Config{Routes: everything(true, true)})
		edge.publish("a question")
		pass(time.Second)
		cloud.send(&broker.Message{TopicName: "a", Payload: []byte("answer"), Properties: cloud.last.Properties})
		pass(time.Second)
		edge.seen.want(t, "a question", "a answer")
	})
}

func TestMemoryIsBounded(t *testing.T) {
	m := memory{window: time.Hour}
	for f := range fingerprint(2*maxTraces + 1) {
		m.sent(f, true, false)
	}
	if oldest, newer := m.returned(0), m.returned(maxTraces); oldest || !newer {
		t.Errorf("remembered: got %v and %v, want only the newer one", oldest, newer)
	}
}
