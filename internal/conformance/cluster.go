package conformance

import (
	"fmt"
	"path"
	"strings"
)

// Play says how a script is played on a cluster.
type Play string

// The ways to play a script on three nodes.
const (
	Spread     Play = ""            // the clients are in three shards
	NoCounters Play = "no counters" // like Spread, without the command stats
	OneShard   Play = "one shard"
	NotPlayed  Play = "not played"
)

// Exception is a script that is not played on a cluster in the ordinary way.
type Exception struct {
	Script string // "file: title", without the folder
	Play   Play
	Reason string
}

// ReadExceptions parses cluster.txt.
func ReadExceptions(text string) (all []Exception, err error) {
	var section Exception
	for line := range strings.SplitSeq(text, "\n") {
		head, isHead := strings.CutPrefix(line, sectionMark)
		switch {
		case line == "" || line[0] == '#':
		case isHead:
			play, reason, _ := strings.Cut(head, ": ")
			section = Exception{Play: Play(play), Reason: reason}
			if p := section.Play; p != NoCounters && p != OneShard && p != NotPlayed || reason == "" {
				return nil, fmt.Errorf("%s: %q is not a way to play, with a reason", clusterFile, line)
			}
		case section.Play == Spread, PlayOf(all, line) != Spread:
			return nil, fmt.Errorf("%s: %q must be in exactly one section", clusterFile, line)
		default:
			section.Script = line
			all = append(all, section)
		}
	}
	return all, nil
}

// PlayOf returns how a script, written "file: title", is played.
func PlayOf(exceptions []Exception, script string) Play {
	for _, e := range exceptions {
		if e.Script == script {
			return e.Play
		}
	}
	return Spread
}

// tableTest is the one Go test whose cases TestScriptsOnCluster plays as well.
const tableTest = "TestBadInput"

// OnCluster returns the best way in which a proof of a statement is played on a cluster: Spread, OneShard or NotPlayed.
func (s *Survey) OnCluster(v Version, label string) Play {
	best := NotPlayed
	for _, c := range s.Proofs(v, label) {
		if test, _, _ := strings.Cut(c.Test, ": "); test == tableTest && path.Dir(c.File) == "broker/mqtt" {
			return Spread
		}
		if path.Dir(c.File) != scriptFolder {
			continue
		}
		switch PlayOf(s.Exceptions, path.Base(c.File)+": "+c.Test) {
		case Spread, NoCounters:
			return Spread
		case OneShard:
			best = OneShard
		}
	}
	return best
}
