package mqtt

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/internal/conformance"
)

const (
	clustersAtOnce  = 8  // they mostly wait
	scriptsPerStage = 80 // so that the many scripts without settings are played side by side
	clusterAttempts = 3  // if elections disturb a script
)

// script is a part of a file in testdata/script, and how to play it.
type script struct {
	name  string // "file: title"
	steps []step

	play    conformance.Play
	differs bool // it is played to show that it needs its exception
}

func (s script) settings() string {
	if settings, ok := strings.CutPrefix(s.steps[0].line, "config "); ok {
		return settings
	}
	return ""
}

// index returns the first command that contains text, or -1.
func (s script) index(text string) int {
	return slices.IndexFunc(s.steps, func(st step) bool { return !strings.HasPrefix(st.line, "#") && strings.Contains(st.line, text) })
}

func (s script) contains(text string) bool { return s.index(text) >= 0 }

func (s script) shutsDown() bool {
	return slices.ContainsFunc(s.steps, func(st step) bool { return st.line == "shutdown" })
}

var longestMessage = regexp.MustCompile(` pub .* expiry=4294967295`)

// needsNewCluster reports whether the script cannot share a cluster. A message's life is counted from ClusterEpoch
// between shards, so the longest fits only then.
func (s script) needsNewCluster() bool {
	return s.shutsDown() || slices.ContainsFunc(s.steps, func(st step) bool { return longestMessage.MatchString(st.line) })
}

// exceptionByRule returns the exception that follows from the commands. These scripts could pass by chance, so
// playing them would not show that they need it.
func (s script) exceptionByRule() conformance.Play {
	if inMemoryOnly(s.steps) || s.shutsDown() && s.index("stats ") > s.index("shutdown") {
		return conformance.NotPlayed
	}
	if strings.Contains(s.settings(), "retained=") {
		return conformance.OneShard
	}
	if at := s.index("stats "); at >= 0 && strings.Contains(s.steps[at].line, " refused") {
		return conformance.NoCounters
	}
	members := make(map[string]string) // by Shared Subscription
	for _, st := range s.steps {
		w := strings.Fields(st.line)
		for i := 2; i < len(w) && w[1] == "sub"; i++ {
			filter, _, _ := strings.Cut(w[i], ",")
			if first := cmp.Or(members[filter], w[0]); first != w[0] && strings.HasPrefix(filter, "$share/") {
				return conformance.OneShard
			}
			members[filter] = w[0]
		}
	}
	return conformance.Spread
}

func readScripts(t *testing.T) (all []script) {
	files, err := filepath.Glob("testdata/script/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatalf("found %d scripts, error %v", len(files), err)
	}
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		_, rest, _ := strings.Cut(string(text), "== ")
		for s := range strings.SplitSeq(rest, "\n== ") {
			title, body, _ := strings.Cut(s, "\n")
			all = append(all, script{name: filepath.Base(file) + ": " + title, steps: parseScript(body)})
		}
	}
	return all
}

// badInputScripts returns the cases of TestBadInput as scripts.
func badInputScripts() (all []script) {
	for _, group := range []struct {
		name, begin string
		packets     []badPacket
	}{
		{"v5", "a connect v5 id=a clean\n  a < CONNACK 00", badV5},
		{"v3", "a connect v4 id=a clean\n  a < CONNACK 00", badV3},
		{"first", "a open", badConnect},
	} {
		var steps []step
		for _, p := range group.packets {
			send := step{line: "a send " + p.bytes, wants: []string{"a < " + p.answer, "a < EOF"}}
			if p.answer == "" {
				send.wants = send.wants[1:]
			}
			steps = append(append(steps, parseScript(group.begin)...), send)
		}
		all = append(all, script{name: "bad input: " + group.name, steps: steps})
	}
	return all
}

// applyExceptions returns what is to be played. It checks that cluster.txt has the scripts that a rule names, and
// only scripts that exist. Others in that file are also played in the ordinary way, where they must fail.
func applyExceptions(t *testing.T, scripts []script) (played []script) {
	text, err := os.ReadFile("testdata/conformance/cluster.txt")
	if err != nil {
		t.Fatal(err)
	}
	exceptions, err := conformance.ReadExceptions(string(text))
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range exceptions {
		if !slices.ContainsFunc(scripts, func(s script) bool { return s.name == e.Script }) {
			t.Errorf("cluster.txt names %q, which is no script", e.Script)
		}
	}
	for _, s := range scripts {
		s.play = conformance.PlayOf(exceptions, s.name)
		switch rule := s.exceptionByRule(); {
		case rule != conformance.Spread && s.play != rule:
			t.Errorf("%s: got %q in cluster.txt, want %q", s.name, s.play, rule)
			continue
		case rule != s.play:
			played = append(played, script{name: s.name + " (differs)", steps: s.steps, differs: true})
		}
		if s.play != conformance.NotPlayed {
			played = append(played, s)
		}
	}
	return played
}

// PlayScriptsOnClusters is TestScriptsOnCluster. Scripts with the same settings share a cluster.
func PlayScriptsOnClusters(t *testing.T, start StartCluster) {
	groups := make(map[string][]script)
	for _, s := range append(applyExceptions(t, readScripts(t)), badInputScripts()...) {
		key := strings.TrimSpace(cmp.Or(s.settings(), "defaults"))
		if s.needsNewCluster() {
			key = s.name
		} else if s.play == conformance.OneShard {
			key += ", one shard"
		}
		groups[key] = append(groups[key], s)
	}
	var playing sync.WaitGroup
	slots := make(chan struct{}, clustersAtOnce)
	for _, key := range slices.Sorted(maps.Keys(groups)) {
		for scripts := range slices.Chunk(groups[key], scriptsPerStage) {
			slots <- struct{}{}
			playing.Go(func() {
				defer func() { <-slots }()
				for attempt := 1; len(scripts) > 0; attempt++ {
					todo := scripts
					scripts = nil
					t.Run(key, func(t *testing.T) { scripts = playOnCluster(t, start, todo, attempt < clusterAttempts) })
				}
			})
		}
	}
	playing.Wait()
}

// playOnCluster plays scripts on a new cluster. If one fails after an election and may be played again, it returns
// that script and those behind it.
func playOnCluster(t *testing.T, start StartCluster, scripts []script, again bool) (left []script) {
	apps := []string{broker.DefaultApp}
	for i := range scripts[1:] {
		apps = append(apps, fmt.Sprint("script", i))
	}
	shards := 3
	if scripts[0].play == conformance.OneShard {
		shards = 1
	}
	st := newClusterStage(t, start, shards, strings.Fields(scripts[0].settings()), apps)
	disturbed := func() bool { return again && st.Leaderships() != st.leaderships }
	if err := st.ready(); err != nil {
		if disturbed() {
			return scripts
		}
		t.Fatal(err)
	}
	for i, s := range scripts {
		t.Run(s.name, func(t *testing.T) {
			p := &clusterPlayer{t: t, stage: st, listener: i, app: apps[i], counters: s.play != conformance.NoCounters, wait: patience}
			if s.differs {
				p.wait = time.Second
			}
			switch err := p.play(s); {
			case err == nil && s.differs:
				t.Error("the script passes without its exception: take it out of cluster.txt")
			case err == nil, s.differs:
			case disturbed():
				t.Logf("playing again, because a leader has changed: %v", err)
				left = scripts[i:]
			default:
				t.Error(err)
			}
		})
		if left != nil {
			break
		}
	}
	return left
}
