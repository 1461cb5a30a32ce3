package route

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker"
)

// split cuts the links between some nodes and all others. Without nodes it repairs all links.
func (w *world) split(side ...int) {
	for a := range w.nodes {
		for b := range w.nodes {
			for _, service := range []string{serviceRoutes, serviceMessages} {
				w.lose(fmt.Sprintf("%d>%d %s", a, b, service), slices.Contains(side, a) != slices.Contains(side, b))
			}
		}
	}
}

// after returns o when some time has passed.
func (o outcome) after(d time.Duration) outcome {
	pass(d)
	return o
}

// twoDown stops nodes 0 and 1 of five. Shard 0 is lost with its subscriptions, and shard 1 gets a new leader.
func (w *world) twoDown() {
	w.connect(0, "s").subscribe("exact").subscribe("wide/+").subscribe("$share/g/group").leave(3600)
	w.stop(0, 1)
	pass(2 * time.Second)
	w.lead(1, 4)
	pass(time.Minute)
}

// needsOnlyItsOwn checks that publishers in a shard wait for shard 0 only if that has subscribed.
func (w *world) needsOnlyItsOwn(n int) {
	w.t.Helper()
	w.connect(n, "p").publish("other", "x").is(w.t, broker.NoSubscribers)
	for _, name := range []string{"exact", "wide/1", "group"} {
		w.connect(n, "p").publish(name, "x").after(patience+tick).is(w.t, broker.StoreFailed)
	}
}

func TestLostShardHarmsOnlyItsOwn(t *testing.T) {
	inWorldOf(t, 5, func(w *world) {
		w.twoDown()
		s := w.connect(2, "s")
		s.ask(nameIn(3, "t"), false).after(tick).is(w.t, broker.Accepted)
		for n := 1; n < testShards; n++ {
			w.connect(n, "p").publish(nameIn(3, "t"), "x").is(w.t, broker.Accepted)
			w.needsOnlyItsOwn(n)
		}
		s.has("x", "x", "x")

		o := w.connect(2, "p").publish("exact", "back")
		w.start(0)
		w.lead(0, 0)
		o.after(2*time.Second).is(w.t, broker.Accepted)
		w.connect(0, "s").ask("new", false).after(2*time.Second).is(w.t, broker.Accepted)
		w.connect(2, "p").publish("new", "new").is(w.t, broker.Accepted)
		w.connect(0, "s").has("back", "new")
	})
}

func TestRestartedNodesGetTheRoutesOfALostShard(t *testing.T) {
	inWorldOf(t, 5, func(w *world) {
		w.twoDown()
		for node, n := range []int{2: 2, 3: 3, 4: 1} { // in the end, no node has ever been told by the shard itself
			if n != 0 {
				w.stop(node)
				pass(time.Minute)
				w.start(node)
				w.lead(n, node)
				pass(silence + time.Second)
				w.needsOnlyItsOwn(n)
			}
		}
	})
}

func TestNodeThatWasCutOffGetsNewerRoutes(t *testing.T) {
	inWorldOf(t, 5, func(w *world) {
		w.split(2, 3)
		w.connect(0, "s").ask("late", false).after(leaseEnded+time.Second).is(w.t, broker.Accepted)
		w.stop(0, 1)
		w.split()
		pass(lease)
		w.connect(2, "p").publish("other", "x").is(w.t, broker.NoSubscribers)
		w.connect(2, "p").publish("late", "x").is(w.t, broker.Pending)
	})
}

// Only node 4 survives of those that know a subscription, and it restarts.
func TestNobodyRoutesIfNewerRoutesAreForgotten(t *testing.T) {
	for _, disk := range []string{"kept", "lost"} {
		inWorldOf(t, 5, func(w *world) {
			w.split(2, 3)
			w.connect(0, "s").ask("late", false).after(leaseEnded+time.Second).is(w.t, broker.Accepted)
			w.stop(0, 1, 4)
			if disk == "lost" {
				w.records[4] = new(record)
			}
			w.start(4)
			w.split()
			pass(lease)
			w.connect(2, "p").publish("late", "x").after(patience+tick).is(w.t, broker.StoreFailed)
		})
	}
}

func TestMinorityAcknowledgesNoSubscription(t *testing.T) {
	inWorldOf(t, 5, func(w *world) {
		w.split(0, 1)
		o := w.connect(0, "s").ask("t", false)
		o.after(time.Minute).is(w.t, broker.Pending)
		w.connect(2, "p").publish("t", "x").is(w.t, broker.NoSubscribers)

		w.split(2, 3) // node 4 changes sides, but what it has confirmed still holds
		o.after(lease/2).is(w.t, broker.Pending)
		w.connect(2, "p").publish("t", "x").is(w.t, broker.NoSubscribers)
		o.after(lease).is(w.t, broker.Accepted)
		w.connect(2, "p").publish("t", "x").is(w.t, broker.Pending)
	})
}

func TestSubscriptionWaitsForDisksOnlyWhileANodeIsMissing(t *testing.T) {
	inWorldOf(t, 5, func(w *world) {
		w.records[2].failing.Store(true)
		w.connect(2, "s").subscribe("t")
		w.twoDown()
		o := w.connect(2, "s").ask("u", false)
		o.after(time.Minute).is(w.t, broker.Pending)
		w.records[2].failing.Store(false)
		o.after(time.Second).is(w.t, broker.Accepted)
	})
}

// A leader of the last release may acknowledge subscriptions beyond a cut, without a quorum.
func TestNoQuorumWhileANodeIsNotUpgraded(t *testing.T) {
	inWorldOf(t, 5, func(w *world) {
		w.stop(0)
		w.mu.Lock()
		w.old["0"] = true
		w.mu.Unlock()
		w.start(0)
		w.lead(0, 0)
		pass(2 * time.Second)
		w.twoDown()
		w.connect(2, "p").publish("other", "x").after(patience+tick).is(w.t, broker.StoreFailed)
	})
}

// Nodes are cut off, stop and start at random, and shards move. No publish may be answered with "no subscribers"
// once a subscription to it has been acknowledged.
func TestAcknowledgedSubscriptionIsNeverMissed(t *testing.T) {
	for seed := range uint64(2) {
		inWorldOf(t, 5, func(w *world) {
			random := rand.New(rand.NewPCG(seed, 0))
			asked, routed := make(map[string]outcome), 0
			var acknowledged []string
			for step := range 60 {
				w.disturb(random)
				for n, h := range w.homes {
					if name := fmt.Sprint("t", step, n); !h.lost.Load() {
						asked[name] = w.connect(n, name).askWithoutRetained(name)
					}
				}
				pass(time.Duration(random.IntN(40)) * tick)
				for name, o := range asked {
					if len(o) > 0 && (<-o).OK() {
						acknowledged = append(acknowledged, name)
					}
				}
				for n, h := range w.homes {
					h.port.dispatch(func(d *dispatcher) {
						for _, name := range acknowledged {
							if d.ended || !d.table.fresh(d.began, d.now) {
								break
							}
							if d.table.match("a", name, &d.found); d.found.shards == 0 {
								w.t.Errorf("seed %d, step %d: shard %d misses %s", seed, step, n, name)
							}
							routed++
						}
					})
				}
			}
			if routed == 0 {
				w.t.Errorf("seed %d: nothing was checked", seed)
			}
		})
	}
}

func (c *client) askWithoutRetained(filter string) outcome {
	o := make(outcome, 1)
	if _, _, err := c.Session.Subscribe(c.sc, c.Epoch, []broker.Subscribe{{TopicFilter: filter}}, o); err != nil {
		c.t.Fatal(err)
	}
	return o
}

// disturb makes one random change.
func (w *world) disturb(random *rand.Rand) {
	node, n := random.IntN(len(w.nodes)), random.IntN(testShards)
	switch what := random.IntN(8); {
	case w.routers[node] == nil:
		w.start(node)
	case what < 3:
		w.split(random.Perm(len(w.nodes))[:random.IntN(3)]...)
	case what == 3:
		w.stop(node)
	case what == 4:
		w.stop(node)
		w.start(node)
	default:
		w.depose(n)
		w.lead(n, node)
	}
}

func TestPositionsInAFile(t *testing.T) {
	file := File(filepath.Join(t.TempDir(), "routes"))
	want, none := positions{witness: 2, reported: []position{{1, 2}, {3, 1 << 40}}}, positions{reported: make([]position, 2)}
	check := func(what string, want positions) {
		t.Helper()
		if got := decodePositions(file.Load(), 2); !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %v, want %v", what, got, want)
		}
	}
	check("no file", none)
	for at := range want.encode() {
		damaged := want.encode()
		damaged[at]++
		if err := os.WriteFile(string(file), damaged, 0o600); err != nil {
			t.Fatal(err)
		}
		check(fmt.Sprint("damage at ", at), none)
	}
	if err := file.Save(want.encode()); err != nil {
		t.Fatal(err)
	}
	check("saved", want)
	if err := File(filepath.Join(string(file), "below")).Save(nil); err == nil {
		t.Error("got no error for a file that cannot be made")
	}
}
