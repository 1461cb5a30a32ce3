package main

import (
	"context"

	"github.com/holdfast-mqtt/holdfast/bench"
	"github.com/holdfast-mqtt/holdfast/bench/nodes"
)

const benchClusterNotes = `Starts three nodes of this binary on loopback, and a single one to compare them with. Measures QoS 1 to transient and to
persistent Sessions. Then kills nodes in turn, and measures when their shards acknowledge again.

Examples:
  holdfast bench cluster
  holdfast bench cluster --duration 0 --kills 3 --sessions 1000000

Exit codes: 0 measured, 1 a run failed or messages were lost, 2 wrong command line.
`

func runBenchCluster(ctx context.Context, args []string, stdio Stdio) int {
	const name = "bench cluster"
	fs := newFlagSet(stdio, name, name+" [flags]", benchClusterNotes)
	o := nodes.Defaults()
	fs.DurationVar(&o.Duration, "duration", o.Duration, "how long each rate is measured; 0 leaves them out")
	fs.IntVar(&o.Pairs, "pairs", o.Pairs, "publishers, each with a subscriber")
	fs.IntVar(&o.Kills, "kills", o.Kills, "how often a node is killed")
	fs.IntVar(&o.Sessions, "sessions", o.Sessions, "how many Sessions are stored before that")
	fs.StringVar(&o.Holdfast, "holdfast", "", "the `program` to measure (default this one)")
	fs.StringArrayVar(&o.HoldfastArgs, "holdfast-arg", nil, "further `argument` of its serve command (repeatable)")
	format := fs.String("format", "text", "text, json or markdown")
	if code, done := parse(fs, stdio, args); done {
		return code
	}
	if err := o.Validate(); err != nil {
		return usageError(stdio, name, err)
	}
	if code, done := readyReport(stdio, name, *format, &o.Holdfast); done {
		return code
	}
	bar := newBenchBar(stdio.Err, "")
	r, err := nodes.Run(ctx, o, func(step string, p bench.Progress) {
		bar.mode = step
		bar.update(p)
	})
	if bar.clear(); err == nil {
		err = printReport(stdio, r, *format)
	}
	if err != nil {
		return failure(stdio, name, err)
	}
	return exitOK
}
