package placement

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

var (
	rewrite = flag.Bool("rewrite", false, "write the results into the transcripts")
	seeds   = flag.Uint64("seeds", 2, "how many random lives of a cluster to try")
)

// In a transcript, the indented lines are what the line before them has led to.
func TestTranscripts(t *testing.T) {
	files, _ := filepath.Glob("testdata/*.txt")
	if len(files) == 0 {
		t.Fatal("no transcripts")
	}
	for _, file := range files {
		want, _ := os.ReadFile(file)
		var nodes, shards int
		if _, err := fmt.Sscanf(string(want), "cluster nodes=%d shards=%d", &nodes, &shards); err != nil {
			t.Fatalf("%s: %v", file, err)
		}
		w := newWorld(t, 1, nodes, shards)
		for line := range strings.Lines(string(want)) {
			if line[0] != ' ' {
				w.do(strings.TrimSpace(line))
			}
		}
		if got := w.events.String(); *rewrite {
			_ = os.WriteFile(file, []byte(got), 0o644)
		} else if got != string(want) {
			t.Errorf("%s: got\n%s", file, got)
		}
	}
}

func (w *world) checkEven() {
	held, led := w.shares()
	if slices.Max(held) > slices.Min(held)+1 || slices.Max(led) > slices.Min(led)+1 {
		w.Fatalf("%sgot copies %v and leaders %v, want them even", &w.events, held, led)
	}
}

func TestNewClustersAreEven(t *testing.T) {
	for nodes := 1; nodes <= 12; nodes++ {
		for _, shards := range []int{1, 2, 7, 16, 64} {
			w := newWorld(t, 0, nodes, shards)
			w.run(tick)
			w.checkEven()
		}
	}
}

func TestMovesAreBounded(t *testing.T) {
	w := newWorld(t, 0, 3, 16)
	w.do("join n4")
	w.do("join n5")
	for range 2 * time.Minute / tick {
		if w.run(tick); count(w.groups, func(c Copy) bool { return len(c.Learners) > 0 }) > maxMoves {
			t.Fatalf("%smore than %d groups fill a copy", &w.events, maxMoves)
		}
	}
	w.checkEven()
}

// A node that answers but is of no use must not leave shards with two copies, while others could take the third.
func TestUselessNode(t *testing.T) {
	for _, life := range []string{
		"break-disk n1",
		"join n5, break-disk n5, run 10s, stop n1",
		"stop n1, run 58s, join n5, run 3s, fill-disk n5",
	} {
		w := newWorld(t, 0, 4, 8)
		for line := range strings.SplitSeq(life+", run 6m", ", ") {
			w.do(line)
		}
		if held, _ := w.shares(); !slices.Equal(held[:4], []int{0, 8, 8, 8}) {
			t.Errorf("%s: got copies %v, want all on n2, n3 and n4", life, held)
		}
	}
}

// Whatever happens, the world's checks hold, and the cluster comes to rest when it is left alone.
func TestRandomLives(t *testing.T) {
	verbs := []string{"join", "join", "remove", "stop", "start", "start", "new-planner"}
	for seed := range *seeds {
		w := newWorld(t, seed, 3+int(seed%3), 8)
		w.do(fmt.Sprint("# seed ", seed))
		for range 30 {
			w.do(fmt.Sprintf("network drop=%d repeat=%d delay=%d", w.rand.IntN(40), w.rand.IntN(40), 1<<w.rand.IntN(5)))
			w.do(fmt.Sprintf("%s n%d", verbs[w.rand.IntN(len(verbs))], 1+w.rand.IntN(6)))
			w.do(fmt.Sprintf("run %ds", 1<<w.rand.IntN(6)))
		}
		for _, m := range w.table.Members {
			w.do("start " + m.ID.Name())
		}
		w.do("network drop=0 repeat=0 delay=0")
		w.do("run 2m")
		w.checkEven()
		for g, c := range w.groups {
			if !c.Leads || len(c.Voters) != w.table.Size(g) || len(c.Learners)+len(w.table.Groups[g].Old) > 0 || w.table.staying() < len(w.table.Members) {
				t.Fatalf("%sgroup %d is %+v with %+v", &w.events, g, c, w.table)
			}
		}
		before := w.events.Len()
		if w.run(20 * time.Second); w.events.Len() > before {
			t.Fatalf("%sthe cluster does not come to rest", &w.events)
		}
	}
}

// A node claims to lead everything, alone and in a later term, and names groups that do not exist.
func TestLyingReport(t *testing.T) {
	w := newWorld(t, 0, 3, 3)
	w.do("join n4")
	w.do("remove n1")
	w.run(3 * tick)
	liar := w.nodes[2]
	r := Report{Version: w.table.Version, Copies: map[int]Copy{-1: {Leads: true}, 99: {Lost: true}}}
	for g, c := range liar.copies {
		r.Copies[g] = Copy{ID: c.ID, Leads: true, Term: 99, Ticket: 1, Voters: []CopyID{c.ID}}
	}
	w.planner.Observe(liar.id, w.now+time.Second, r)
	w.run(time.Minute)
	w.checkEven()
}

// Elections leave the numbers uneven. Evening them out at once would disturb shards that have kept their leaders.
func TestNoHandOverDuringAFailover(t *testing.T) {
	later := 0
	for n := range 5 {
		w := newWorld(t, uint64(n), 5, 32)
		w.run(20 * time.Second)
		w.do(fmt.Sprint("stop n", n+1))
		if w.run(9 * time.Second); strings.Contains(w.events.String(), string(HandOver)) {
			t.Errorf("%swant no hand-over yet", &w.events)
		}
		w.run(10 * time.Second)
		later += strings.Count(w.events.String(), string(HandOver))
	}
	if later == 0 {
		t.Error("got no hand-over later, want some")
	}
}
