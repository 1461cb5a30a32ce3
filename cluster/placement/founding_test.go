package placement

import (
	"cmp"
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
	cluster NodeID            // its founder; empty until the node has entered one
	answers map[string][]Seed // of this round
	heardOf NodeID
}

// Each question of each round happens at a random time or is lost, and answers grow old before they are used.
// Once, a node loses its disk.
func TestNeverTwoClusters(t *testing.T) {
	names := []string{"a", "b", "c"}
	for seed := range 300 * *seeds {
		r, nodes := rand.New(rand.NewPCG(seed, 0)), make(map[string]*modelSeed)
		boot := func(name string, disk int) {
			nodes[name] = &modelSeed{Founding: NewFounding(NodeID(fmt.Sprint(name, "/", disk)), 0), answers: map[string][]Seed{}}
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
			n.answers[name] = []Seed{{}}
		case other.cluster != "":
			n.answers[name], n.heardOf = []Seed{{}}, other.cluster
		default:
			n.answers[name] = []Seed{{Member: Member{ID: other.self, Address: name}, Sees: other.Sees()}}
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
	n.answers, n.heardOf = map[string][]Seed{}, ""
}

// A name stands for five nodes, three are expected, and each look-up gives any of them. Nobody hears of a cluster
// but by asking one of its members.
func TestNeverTwoClustersFromOneName(t *testing.T) {
	names, formed := []string{"a", "b", "c", "d", "e"}, 0
	for seed := range 300 * *seeds {
		r, nodes := rand.New(rand.NewPCG(seed, 0)), make(map[string]*modelSeed)
		for _, name := range names {
			nodes[name] = &modelSeed{Founding: NewFounding(NodeID(name+"/0"), 3)}
		}
		var listed []string
		var founders []NodeID
		for step := range 200 {
			if step%20 == 0 {
				listed = slices.DeleteFunc(slices.Clone(names), func(string) bool { return r.IntN(3) == 0 })
			}
			n := nodes[names[r.IntN(len(names))]]
			var answers []Seed
			for _, name := range listed {
				n.cluster = cmp.Or(n.cluster, nodes[name].cluster)
				answers = append(answers, Seed{Member: Member{ID: nodes[name].self, Address: name}, Sees: nodes[name].Sees()})
			}
			if n.cluster != "" {
				continue
			}
			if _, err := n.Decide(map[string][]Seed{"all": answers}); err == nil {
				n.cluster, founders = n.self, append(founders, n.self)
			}
		}
		if formed += len(founders); len(founders) > 1 {
			t.Fatalf("seed %d: got clusters of %v, want one", seed, founders)
		}
	}
	if formed < 100 {
		t.Errorf("got a cluster in %d runs, want most", formed)
	}
}

func TestDecideSaysWhy(t *testing.T) {
	b := Seed{Member: Member{ID: "b/1", Address: "b"}, Sees: []NodeID{"a/1", "b/1"}}
	a := Seed{Member: Member{ID: "a/1", Address: "a"}, Sees: b.Sees}
	type entries = map[string][]Seed
	for _, tt := range []struct {
		want    string
		expect  int
		entries entries
	}{
		{"no answer from a", 0, entries{"a": {{}}, "b": {b}}},
		{"list each node once", 0, entries{"a": {b}, "b": {b}}},
		{"both named b", 0, entries{"a": {{Member: Member{ID: "b/2"}}}, "b": {b}}},
		{"have no cluster yet", 0, entries{"a": {a}}},
		{"a does not see", 0, entries{"a": {{Member: a.Member}}, "b": {b}}},
		{"a is about to", 0, entries{"a": {a}, "b": {b}}},
		{"all stands for several", 0, entries{"all": {a, b}}},
		{"2 of the 3 nodes", 3, entries{"all": {a, b}, "b": {b}}},
		{"no answer from all (at c)", 2, entries{"all": {a, b, {Why: "at c"}}}},
		{"a is about to", 2, entries{"all": {a, b}, "b": {b}}},
	} {
		if _, err := NewFounding("b/1", tt.expect).Decide(tt.entries); err == nil || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("got %v, want %q", err, tt.want)
		}
	}
}
