package placement

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// modelSeed is a node of the join list.
type modelSeed struct {
	*Founding
	cluster NodeID          // its founder; empty until the node has entered one
	answers map[string]Seed // of this round
	heardOf NodeID
}

// Each question of each round happens at a random time or is lost, and answers grow old before they are used.
// Once, a node loses its disk.
func TestNeverTwoClusters(t *testing.T) {
	names := []string{"a", "b", "c"}
	for seed := range 300 * *seeds {
		r, nodes := rand.New(rand.NewPCG(seed, 0)), make(map[string]*modelSeed)
		boot := func(name string, disk int) {
			nodes[name] = &modelSeed{Founding: NewFounding(NodeID(fmt.Sprint(name, "/", disk))), answers: map[string]Seed{}}
		}
		for _, name := range names {
			boot(name, 0)
		}
		for steps, wiped := 0, false; ; steps++ {
			if !wiped && nodes["a"].cluster != "" && r.IntN(3) == 0 {
				boot(names[r.IntN(2)], 1)
				wiped = true
			}
			n := nodes[names[r.IntN(3)]]
			for range 1 + r.IntN(12) {
				n.step(nodes, names, r)
			}
			clusters := map[NodeID]int{}
			for _, n := range nodes {
				clusters[n.cluster]++
			}
			waiting := clusters[""]
			if delete(clusters, ""); len(clusters) > 1 || steps > 10000 {
				t.Fatalf("seed %d: got the clusters %v after %d steps, want one", seed, slices.Collect(maps.Keys(clusters)), steps)
			}
			if waiting == 0 && wiped {
				break
			}
		}
	}
}

func (n *modelSeed) step(nodes map[string]*modelSeed, names []string, r *rand.Rand) {
	if n.cluster != "" {
		return
	}
	if name := names[r.IntN(len(names))]; len(n.answers) < len(names) {
		switch other := nodes[name]; {
		case r.IntN(20) == 0:
			n.answers[name] = Seed{}
		case other.cluster != "":
			n.answers[name], n.heardOf = Seed{}, other.cluster
		default:
			n.answers[name] = Seed{Member: Member{ID: other.self, Address: name}, Sees: other.Sees()}
		}
		return
	}
	if n.heardOf == "" {
		if _, err := n.Decide(n.answers); err == nil {
			n.cluster = n.self
		}
	} else {
		n.cluster = n.heardOf
	}
	n.answers, n.heardOf = map[string]Seed{}, ""
}

func TestDecideSaysWhy(t *testing.T) {
	b := Seed{Member: Member{ID: "b/1", Address: "b"}, Sees: []NodeID{"a/1", "b/1"}}
	a := Seed{Member: Member{ID: "a/1", Address: "a"}, Sees: b.Sees}
	for want, seeds := range map[string]map[string]Seed{
		"no answer from a":    {"a": {}, "b": b},
		"list each node once": {"a": b, "b": b},
		"both named b":        {"a": {Member: Member{ID: "b/2"}}, "b": b},
		"have no cluster yet": {"a": a},
		"a does not see":      {"a": {Member: a.Member}, "b": b},
		"a is about to":       {"a": a, "b": b},
	} {
		if _, err := NewFounding("b/1").Decide(seeds); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
